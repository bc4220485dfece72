//! Subscribers learn by a monitor that a failed save has made their publisher forget them.

use std::sync::Mutex;

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::scripted_store::ScriptedStore;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};

static ROOMS: Name<Room> = Name::new("rooms");
static LOBBY: Name<Room> = Name::new("lobby");
static PLAIN: GroupName<Room> = GroupName::new("plain");

/// Keeps its listeners outside of its saved state.
#[actor]
struct Room(Mutex<Vec<ActorRef<Listener>>>, #[autosaved] ());

#[actor]
impl Room {
    /// Takes `&self`, so that it saves nothing in a store that always fails.
    pub fn subscribe(&self, listener: ActorRef<Listener>) {
        let mut listeners = self.0.lock().unwrap();
        if !listeners.contains(&listener) {
            listeners.push(listener);
        }
    }

    pub fn listeners(&self) -> u64 {
        self.0.lock().unwrap().len() as u64
    }

    pub async fn overflow(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        // The store refuses the record, whose size is known only when it is written.
        let text = "x".repeat(60_000);
        for name in 0..20 {
            cx.remind(&name.to_string(), |me| me.ignore(&text), Duration::MAX)
                .stage();
        }
        cx.save(&self.1).await
    }

    pub fn ignore(&self, _text: &str) {}
}

/// Subscribes as the page `saved-state` says, and counts the failed saves that it hears of.
#[actor]
struct Listener {
    room: ActorRef<Room>,
    failed_saves: u64,
}

#[actor]
impl Listener {
    #[init]
    fn new(room: ActorRef<Room>) -> Self {
        let failed_saves = 0;
        Self { room, failed_saves }
    }

    pub async fn subscribe(&mut self, cx: &mut Context<Self>) {
        cx.monitor(&self.room);
        let subscribed = self.room.subscribe(cx.me()).timeout(PATIENCE).await;
        subscribed.expect("the room answers");
    }

    pub fn failed_saves(&self) -> u64 {
        self.failed_saves
    }

    #[down]
    async fn forgotten(&mut self, down: Down, cx: &mut Context<Self>) {
        self.failed_saves += u64::from(down.reason.to_string().contains("not saved"));
        self.subscribe(cx).await;
    }
}

#[test]
fn monitors_on_all_nodes_hear_each_failed_save_of_a_plain_keyed_or_singleton_actor() {
    simulate(async || {
        let program = |node: ClusterBuilder| {
            if node.config().node.name.as_str() != "n0" {
                return node.follow(LOBBY).follow_keyed(ROOMS);
            }
            node.singleton(LOBBY, Room::spec())
                .keyed(ROOMS, |_| Room::spec())
        };
        let site = TestCluster::start(&[("solo", 2)], program).await.unwrap();
        site.settle().await.unwrap();
        let first = site.node("solo", 0);
        let system = first.cluster().system().clone();
        let broken = ScriptedStore::default();
        broken.fail_all(Some(SaveError::InDoubt));
        let plain = Room::spec().store(broken).group(PLAIN);
        let plain = system.spawn(plain).await.unwrap();

        let mut listeners = Vec::new();
        for node in site.nodes() {
            let member = until("the member", async || node.group(PLAIN).each().pop()).await;
            for room in [member, node.singleton(LOBBY), node.keyed(ROOMS).get("a")] {
                let system = node.cluster().system().clone();
                let listener = system.spawn(Listener::spec(room)).await.unwrap();
                listener.subscribe().timeout(PATIENCE).await.unwrap();
                listeners.push(listener);
            }
        }
        let rooms = [plain, first.singleton(LOBBY), first.keyed(ROOMS).get("a")];
        for failed_saves in 0..=2 {
            for listener in &listeners {
                let has_heard =
                    async || (listener.failed_saves().await == Ok(failed_saves)).then_some(());
                until("a Down for each failed save", has_heard).await;
            }
            for room in &rooms {
                assert_eq!(room.listeners().timeout(PATIENCE).await, Ok(2));
                assert_ne!(room.overflow().timeout(PATIENCE).await, Ok(Ok(())));
            }
        }
    });
}
