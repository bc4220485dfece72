//! Refs to singletons, keyed actors and children follow them in messages and in saved states.

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{Client, ClusterBuilder, ClusterSupervisor, Config};
use tests::three_regions::until;
use tests::{PATIENCE, simulate};

static BOSS: Name<Worker> = Name::new("boss");
static CLERKS: Name<Worker> = Name::new("clerks");
static TEMPS: Name<ClusterSupervisor<Worker, ActorRef<Desk>>> = Name::new("temps");
static DESK: Name<Desk> = Name::new("desk");

#[actor]
struct Worker {
    name: String,
    desk: Option<ActorRef<Desk>>,
}

#[actor]
impl Worker {
    #[init]
    fn new(name: String, desk: Option<ActorRef<Desk>>) -> Self {
        Self { name, desk }
    }

    pub fn name(&mut self) -> String {
        self.name.clone()
    }

    pub fn desk(&mut self) -> Option<ActorRef<Desk>> {
        self.desk.clone()
    }

    pub fn me(&mut self, cx: &mut Context<Self>) -> ActorRef<Worker> {
        cx.me()
    }
}

/// Saves refs to workers.
#[actor]
struct Desk(#[autosaved] Vec<ActorRef<Worker>>);

#[actor]
impl Desk {
    pub async fn hire(&mut self, workers: Vec<ActorRef<Worker>>, cx: &mut Context<Self>) -> bool {
        self.0 = workers;
        cx.save(&self.0).await.is_ok()
    }

    pub fn workers(&mut self) -> Vec<ActorRef<Worker>> {
        self.0.clone()
    }
}

async fn start(nodes: usize, program: fn(ClusterBuilder) -> ClusterBuilder) -> TestCluster {
    let cluster = TestCluster::start(&[("home", nodes)], program).await;
    cluster.unwrap()
}

fn clerks(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(CLERKS, |key| Worker::spec(key.to_owned(), None))
}

/// Runs the desk on `n0`, and the workers on `n1`.
fn office(node: ClusterBuilder) -> ClusterBuilder {
    if node.config().node.name.as_str() == "n0" {
        let node = node.singleton(DESK, Desk::spec()).follow(BOSS);
        return node.follow_keyed(CLERKS).follow_supervisor(TEMPS);
    }
    clerks(node)
        .follow(DESK)
        .singleton(BOSS, Worker::spec("boss".to_owned(), None))
        .supervisor(TEMPS, |id, desk| Worker::spec(id.to_owned(), Some(desk)))
}

async fn names(workers: &[ActorRef<Worker>]) -> Vec<String> {
    let mut names = Vec::new();
    for worker in workers {
        names.push(until("an answer", async || worker.name().await.ok()).await);
    }
    names
}

#[test]
fn refs_that_were_sent_or_saved_reach_the_next_instances_of_their_actors() {
    simulate(async || {
        let cluster = start(2, office).await;
        cluster.settle().await.unwrap();
        let (front, back) = (cluster.node("home", 0), cluster.node("home", 1));
        let (temps, far_desk) = (back.supervisor(TEMPS), back.singleton(DESK));
        let temp = temps.start("tim", far_desk.clone()).await.unwrap();
        let mut workers = vec![back.singleton(BOSS), back.keyed(CLERKS).get("ann"), temp];
        for worker in workers.clone() {
            workers.push(worker.me().timeout(PATIENCE).await.unwrap());
        }
        workers.push(back.keyed(CLERKS).get("never called"));
        assert_eq!(far_desk.hire(workers).timeout(PATIENCE).await, Ok(true));

        let desk = front.singleton(DESK);
        let sent = desk.workers().timeout(PATIENCE).await.unwrap();
        sent[1].name().cast().expect("the sender knew the location");
        let client = Client::connect(Config::load(front.config_file()).unwrap());
        let client = client.await.unwrap();
        let boss = client.singleton(BOSS);
        let at_client = client.singleton(DESK).workers().timeout(PATIENCE).await;
        assert_eq!(at_client.unwrap()[0], boss);

        back.leave().await.unwrap();
        back.restart().await.unwrap();
        let expected = ["boss", "ann", "tim", "boss", "ann", "tim", "never called"];
        assert_eq!(names(&sent).await, expected);
        let argument = sent[2].desk().timeout(PATIENCE).await;
        assert_eq!(argument, Ok(Some(desk.clone())));

        let last = ActorRef::pin(&desk);
        ActorRef::kill(&last);
        ActorRef::exited(&last).await;
        let saved = until("the desk starts", async || desk.workers().await.ok()).await;
        assert_eq!(names(&saved).await, expected);
        assert_eq!(saved, sent);
        // Later releases must read this form.
        let stored = Archive::of(&saved[1]).as_bytes().to_vec();
        assert!(stored.starts_with(b"\0ntest/clerks\0ann"), "{stored:?}");
        let json = quorate::durable::StoredState::of(&saved[1]).to_json();
        assert_eq!(json.unwrap(), r#"{"name":"test/clerks","key":"ann"}"#);
    });
}

#[test]
fn a_ref_to_a_regional_singleton_leads_to_the_same_region_at_its_receiver() {
    simulate(async || {
        let regional = |node: ClusterBuilder| {
            let region = node.config().node.region.to_string();
            node.singleton(BOSS, Worker::spec(region, None))
        };
        let regions = [("east", 1), ("south", 1), ("west", 1)];
        let cluster = TestCluster::start_with(
            &regions,
            |it| it.set("singletons.boss.scope", "region"),
            regional,
        );
        let cluster = cluster.await.unwrap();
        let west = cluster.node("west", 0).cluster();
        let name = until("the boss of the east answers", async || {
            let boss = west.lookup(("east", "n0"), BOSS).await.ok()?;
            boss.me().await.ok()?.name().await.ok()
        });
        assert_eq!(name.await, "east");
    });
}

#[test]
fn a_cast_reaches_its_actor_however_many_other_keys_are_asked_for() {
    simulate(async || {
        let cluster = start(1, clerks).await;
        let clerks = cluster.node("home", 0).keyed(CLERKS);
        assert_eq!(names(&[clerks.get("ann")]).await, ["ann"]);
        for key in 0..25_000 {
            drop(clerks.get(&key.to_string()));
        }
        clerks.get("ann").name().cast().expect("its place is known");
    });
}
