//! The round trips that calls and saves take between regions.
//!
//! A slow disk only adds time. So each test repeats its step until it has once been faster than
//! it could be with one more round trip.

use std::sync::atomic::{AtomicU32, Ordering};

use futures_util::future::join_all;
use quorate::ExitReason;
use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::{PATIENCE, simulate};
use tokio::time::{Instant, sleep};

static LISTS: Name<List> = Name::new("lists");
static LIST: Name<List> = Name::new("list");
static BROKEN_STARTS: AtomicU32 = AtomicU32::new(0);

const ROUND_TRIP: Duration = Duration::from_millis(200);

#[actor(mailbox = 8)]
struct List(#[autosaved] Vec<u32>);

#[actor]
impl List {
    #[init]
    fn open(#[autosaved] items: Vec<u32>, cx: &mut Context<Self>) -> Result<Self, String> {
        if cx.key() == Some("broken") {
            BROKEN_STARTS.fetch_add(1, Ordering::Relaxed);
            return Err("no such list".to_owned());
        }
        Ok(Self(items))
    }

    pub fn push(&mut self, item: u32) -> u32 {
        self.0.push(item);
        self.0.len() as u32
    }

    pub fn items(&self) -> Vec<u32> {
        self.0.clone()
    }
}

/// Starts a cluster whose actors run in the east, far from the other regions.
async fn cluster() -> TestCluster {
    let cluster = TestCluster::start_apart(
        &[("east", 1), ("west", 1), ("south", 1)],
        &[("east", "west", ROUND_TRIP), ("east", "south", ROUND_TRIP)],
        |config| {
            let config = config
                .set("timings.lease", "8s")
                .set("timings.lease_max", "8s");
            config
                .set("singletons.lists.home", ["east"])
                .set("singletons.list.home", ["east"])
        },
        |node| {
            node.singleton(LIST, List::spec())
                .keyed(LISTS, |key| match key {
                    "idle" => List::spec().stop_after_idle(2 * ROUND_TRIP),
                    _ => List::spec(),
                })
        },
    );
    let cluster = cluster.await.unwrap();
    cluster.settle().await.unwrap();
    cluster
}

async fn round_trips<T>(call: impl IntoFuture<Output = Result<T, CallError>>) -> f64 {
    let began = Instant::now();
    call.await.unwrap();
    began.elapsed().div_duration_f64(ROUND_TRIP)
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_first_calls_of_a_far_key_take_one_round_trip_and_keep_their_order() {
    simulate(async || {
        let cluster = cluster().await;
        let (lists, mut keys) = (cluster.node("west", 0).keyed(LISTS), 0..);
        let new_key = async || {
            let list = lists.get(&keys.next().unwrap().to_string());
            let calls = join_all((0..3).map(|_| round_trips(list.items().timeout(PATIENCE)))).await;
            assert!(
                ActorRef::is_alive(&list),
                "the address is known with the reply"
            );
            calls.iter().all(|it| *it < 2.0)
        };
        cluster.until(new_key).await.unwrap();

        let idle = lists.get("idle");
        idle.items().timeout(PATIENCE).await.unwrap();
        let after_idle_end = async || {
            ActorRef::exited(&idle).await;
            round_trips(idle.items().timeout(PATIENCE)).await < 2.0
        };
        cluster.until(after_idle_end).await.unwrap();

        // These are more than the mailbox holds, and the address arrives while they are being sent.
        let (list, mut calls) = (lists.get("ordered"), tokio::task::JoinSet::new());
        let probe = list.clone();
        calls.spawn(async move { probe.items().timeout(PATIENCE).await.map(drop) });
        sleep(ROUND_TRIP / 4).await;
        for item in 0..100 {
            let list = list.clone();
            calls.spawn(async move { list.push(item).timeout(PATIENCE).await.map(drop) });
            sleep(ROUND_TRIP / 50).await;
        }
        assert!(calls.join_all().await.iter().all(Result::is_ok));
        assert_eq!(list.items().timeout(PATIENCE).await, Ok((0..100).collect()));

        let broken = lists.get("broken");
        let plain = broken.items().timeout(PATIENCE).await;
        assert_eq!(BROKEN_STARTS.load(Ordering::Relaxed), 1);
        for failed in [plain, broken.items().once("a").timeout(PATIENCE).await] {
            let Err(CallError::Exited(ExitReason::Error(why))) = &failed else {
                panic!("{failed:?}");
            };
            assert!(why.contains("no such list"), "{failed:?}");
        }
        assert!(
            BROKEN_STARTS.load(Ordering::Relaxed) < 10,
            "`once` gives up"
        );
    });
}

#[test]
fn a_save_does_not_wait_for_the_writes_before_it_and_outlives_its_node() {
    simulate(async || {
        let cluster = cluster().await;
        let east = cluster.node("east", 0);
        let lists = || [east.singleton(LIST), east.keyed(LISTS).get("busy")];
        let mut saved = Vec::new();
        for list in lists() {
            let push = async |item| {
                sleep(ROUND_TRIP / 25 * item).await;
                round_trips(list.push(item).timeout(PATIENCE)).await
            };
            let overlapping = async || {
                let calls = join_all((0..8).map(&push)).await;
                assert!(
                    calls.iter().all(|it| *it >= 1.0),
                    "a reply waits for its write: {calls:?}"
                );
                calls.iter().all(|it| *it < 1.6)
            };
            cluster.until(overlapping).await.unwrap();
            saved.push(list.items().timeout(PATIENCE).await.unwrap());
        }
        east.kill().await;
        east.restart().await.unwrap();
        for (list, saved) in lists().into_iter().zip(saved) {
            assert_eq!(list.items().timeout(PATIENCE).await, Ok(saved));
        }
    });
}
