//! A node runs no more keyed actors than `node.actors_max`, and evicts only idle ones.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use quorate::streams::{ReplyStream, StreamSender};
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use super::{MS, SECOND};
use crate::{Outcome, observer};

static PAGES: Name<Page> = Name::new("pages");
const ACTORS_MAX: u32 = 40;

thread_local! {
    static RUNNING: Cell<u32> = const { Cell::new(0) };
    static RUNNING_MAX: Cell<u32> = const { Cell::new(0) };
    static STARTS: RefCell<BTreeMap<String, u32>> = RefCell::default();
}

#[actor]
struct Page {
    #[autosaved]
    visits: u32,
    watcher: Option<StreamSender<u32>>,
}

#[actor]
impl Page {
    #[init]
    fn open(#[autosaved] visits: u32, cx: &mut Context<Self>) -> Self {
        RUNNING.set(RUNNING.get() + 1);
        RUNNING_MAX.set(RUNNING_MAX.get().max(RUNNING.get()));
        let key = cx.key().expect("it has a key").to_owned();
        STARTS.with_borrow_mut(|it| *it.entry(key).or_default() += 1);
        let watcher = None;
        Self { visits, watcher }
    }

    #[stopped]
    fn stopped(&mut self) {
        RUNNING.set(RUNNING.get() - 1);
    }

    pub(crate) fn read(&self) -> u32 {
        self.visits
    }

    pub(crate) fn visit(&mut self) -> u32 {
        self.visits += 1;
        self.visits
    }

    pub(crate) fn watch(&mut self, cx: &mut Context<Self>) -> ReplyStream<u32> {
        let (watcher, stream) = cx.channel(1);
        self.watcher = Some(watcher);
        stream
    }

    pub(crate) async fn wait(&mut self, seconds: u32) {
        sleep(seconds * SECOND).await;
    }
}

async fn start() -> Result<(TestCluster, KeyedActors<Page>), SimulationError> {
    observer::watch_panics();
    let cluster = TestCluster::start_with(
        &[("east", 1)],
        |config| config.set("node.actors_max", i64::from(ACTORS_MAX)),
        |node| {
            node.keyed(PAGES, |key| {
                if key.starts_with("kept") {
                    Page::spec().never_evict()
                } else {
                    Page::spec()
                }
            })
        },
    )
    .await?;
    cluster.settle().await?;
    let pages = cluster.node("east", 0).keyed(PAGES);
    Ok((cluster, pages))
}

#[test]
fn a_crawler_evicts_only_its_own_actors() {
    Simulation::new().replays(0).run(async || {
        let (_cluster, pages) = start().await?;
        let spared = ["popular", "watched", "waiting", "kept"];
        let [popular, watched, waiting, kept] = spared.map(|it| pages.get(it));
        popular.read().await?;
        popular.read().await?;
        let _stream = watched.watch().await?;
        waiting.wait(600).cast()?;
        kept.read().await?;
        let crawler = async |first: u32| {
            for number in (first..600).step_by(4) {
                pages.get(&number.to_string()).read().await?;
                if number % 20 == 0 {
                    popular.read().await?;
                }
            }
            Outcome::Ok(())
        };
        try_join_all((0..4).map(crawler)).await?;
        assert_eq!(RUNNING_MAX.get(), ACTORS_MAX);
        assert_eq!(spared.map(|it| STARTS.with_borrow(|all| all[it])), [1; 4]);
        Outcome::Ok(observer::check()?)
    });
}

#[test]
fn more_callers_than_actors_lose_no_call_and_no_save() {
    Simulation::new().replays(0).run(async || {
        let (cluster, pages) = start().await?;
        let visitor = async |number: u32| {
            for visits in 1..=4 {
                assert_eq!(pages.get(&number.to_string()).visit().await?, visits);
                sleep(10 * MS).await;
            }
            Outcome::Ok(())
        };
        try_join_all((0..3 * ACTORS_MAX).map(visitor)).await?;
        assert_eq!(RUNNING_MAX.get(), ACTORS_MAX);
        let status = cluster.node("east", 0).cluster().status().await;
        assert_eq!(status.ok_or("no status")?.problems(), [""; 0]);
        Outcome::Ok(observer::check()?)
    });
}

#[test]
fn a_key_is_refused_while_no_actor_can_be_evicted_and_the_status_says_so() {
    Simulation::new().replays(0).run(async || {
        let (cluster, pages) = start().await?;
        for number in 1..ACTORS_MAX {
            pages.get(&format!("kept {number}")).read().await?;
        }
        pages.get("waiting").wait(8).cast()?;
        sleep(100 * MS).await;
        assert_eq!(pages.get("late").read().await, Err(CallError::Busy));
        sleep(2 * SECOND).await;
        let status = cluster.node("east", 0).cluster().status().await;
        let problems = status.ok_or("no status")?.problems();
        let is_named = |it: &String| it.contains("raise node.actors_max");
        assert!(problems.iter().any(is_named), "{problems:?}");
        sleep(8 * SECOND).await;
        assert_eq!(pages.get("late").read().await, Ok(0));
        assert_eq!(RUNNING_MAX.get(), ACTORS_MAX);
        Outcome::Ok(observer::check()?)
    });
}

#[test]
fn a_cast_starts_its_receiver_beyond_the_bound() {
    Simulation::new().replays(0).run(async || {
        let (_cluster, pages) = start().await?;
        for number in 0..ACTORS_MAX {
            pages.get(&format!("kept {number}")).read().await?;
        }
        pages.get("late").visit().cast()?;
        sleep(5 * SECOND).await;
        assert_eq!(pages.get("late").read().await, Ok(1));
        Outcome::Ok(observer::check()?)
    });
}
