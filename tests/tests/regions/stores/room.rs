//! The actor of the suite of all stores, and of the tests of rows.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use futures_util::future::BoxFuture;
use quorate::durable::{ReadError, Table};
use quorate::prelude::*;
use quorate::testing::Log;
use quorate_regions::testing::TestNode;
use quorate_regions::{ClusterBuilder, ClusterSupervisor};
use tests::three_regions::until;
use tokio::task::JoinSet;

pub(crate) static HALL: Name<Room> = Name::new("hall");
pub(crate) static ROOMS: Name<Room> = Name::new("rooms");
pub(crate) static BOOTHS: Name<ClusterSupervisor<Room, u8>> = Name::new("booths");
static LINES: Table<u32, String> = Table::new("lines");
pub(crate) const HOUR: Duration = Duration::from_hours(1);

pub(super) type Script = Box<dyn FnOnce(&mut Context<Room>) -> BoxFuture<'_, ()> + Send>;

/// The things that a test shares with all instances of its room.
#[derive(Clone, Default)]
pub struct Probe {
    pub(super) scripts: Log<Script>,
    pub(super) heard: Log<u32>,
    /// Keeps `hear` from ending.
    pub(super) hangs: Arc<AtomicBool>,
}

/// A chat room that counts its visits.
#[actor]
pub struct Room(#[autosaved] u32, Probe);

#[actor]
impl Room {
    #[init]
    fn open(probe: Probe, #[autosaved] visits: u32) -> Self {
        Self(visits, probe)
    }

    /// Saves lines that have their numbers as text. The width 0 removes them.
    pub async fn write(
        &mut self,
        numbers: Vec<u32>,
        width: u16,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let mut saving = cx.save(&self.0);
        for number in numbers {
            saving = match usize::from(width) {
                0 => saving.remove(LINES, &number),
                width => saving.put(LINES, &number, &(" ".repeat(width) + &number.to_string())),
            };
        }
        saving.await
    }

    /// Returns the numbers of all lines, which it reads in each way.
    pub async fn numbers(&mut self, cx: &mut Context<Self>) -> Result<Vec<u32>, ReadError> {
        let lines = cx.range(LINES, ..).limit(100_000).collect().await?;
        let reversed = cx.range(LINES, ..).rev().collect().await?;
        assert!(reversed.iter().rev().eq(&lines));
        assert!(
            lines
                .iter()
                .all(|(number, it)| it.ends_with(&format!(" {number}")))
        );
        if let Some((number, line)) = lines.first() {
            assert_eq!(cx.get(LINES, number).await?.as_ref(), Some(line));
        }
        Ok(lines.into_iter().map(|it| it.0).collect())
    }

    /// Returns the number of this visit.
    pub fn visit(&mut self) -> u32 {
        self.0 += 1;
        self.0
    }

    /// Forgets the lines and the visits.
    pub async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = 0;
        cx.forget().await
    }

    /// Counts a visit as `visit` does, but waits for its save.
    pub fn enter(&mut self) -> u32 {
        self.0 += 1;
        self.0
    }

    /// Sets seven visits, and reminders of more than 1 MiB.
    pub fn overflow(&mut self, cx: &mut Context<Self>) {
        let (text, hour) = ("x".repeat(60_000), Duration::from_hours(1));
        self.0 = 7;
        for name in 0..18 {
            cx.remind(&name.to_string(), |me| me.ignore(&text), hour)
                .stage();
        }
    }

    /// Returns the number of visits.
    pub fn visits(&self) -> u32 {
        self.0
    }

    /// Appends a digit to the number of visits, which so shows the order of the messages.
    pub async fn hear(&mut self, digit: u32) {
        self.1.heard.add(digit);
        if self.1.hangs.load(SeqCst) {
            std::future::pending::<()>().await;
        }
        self.0 = self.0 * 10 + digit;
    }

    /// Runs the script that the test has left in the probe.
    pub async fn run(&mut self, cx: &mut Context<Self>) {
        self.1.scripts.take().remove(0)(cx).await;
    }

    /// Lets a reminder be as large as a test needs.
    pub fn ignore(&self, _text: &str) {}

    /// Ends this instance.
    pub fn panic(&self) {
        panic!("as asked");
    }
}

pub(crate) fn only_hall(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(HALL, Room::spec(Probe::default()))
}

pub(crate) fn only_rooms(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(ROOMS, |key| match key {
        "brief" => Room::spec(Probe::default()).forget_after(HOUR),
        _ => Room::spec(Probe::default()),
    })
}

pub(crate) fn all_kinds(node: ClusterBuilder) -> ClusterBuilder {
    only_rooms(only_hall(node)).supervisor(BOOTHS, |_, _| Room::spec(Probe::default()))
}

/// Returns a singleton, a keyed actor and a child.
pub(crate) async fn each_kind(node: &TestNode) -> [ActorRef<Room>; 3] {
    let booths = node.supervisor(BOOTHS);
    let booth = until("a child", async || booths.start_or_get("a", 0).await.ok()).await;
    [node.singleton(HALL), node.keyed(ROOMS).get("a"), booth]
}

pub(crate) async fn write(room: &ActorRef<Room>, numbers: Range<u32>, width: u16) {
    for part in numbers
        .collect::<Vec<_>>()
        .chunks(100_000 / (100 + usize::from(width)))
    {
        until("a save", async || {
            room.write(part.to_vec(), width).await.ok()?.ok()
        })
        .await;
    }
}

pub(crate) async fn assert_lines(room: &ActorRef<Room>, numbers: Range<u32>) {
    let read = until("the lines", async || room.numbers().await.ok()?.ok()).await;
    assert_eq!(read, numbers.collect::<Vec<_>>());
}

/// Visits once for each idempotency key. Returns the highest number of these visits.
pub(crate) async fn visit(room: &ActorRef<Room>, keys: Range<u32>) -> u32 {
    let mut visits = Vec::new();
    for part in keys.collect::<Vec<_>>().chunks(250) {
        let mut calls = JoinSet::new();
        for key in part {
            let (room, key) = (room.clone(), key.to_string());
            calls.spawn(async move { room.visit().once(key).await.expect("a reply") });
        }
        visits.extend(calls.join_all().await);
    }
    visits.into_iter().max().expect("a visit")
}
