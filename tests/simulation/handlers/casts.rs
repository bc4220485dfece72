//! Casts that cross an orderly end of their actor arrive, in their order.

use std::cell::Cell;

use futures_util::future::try_join_all;
use quorate::testing::{Simulation, SimulationError, random_below};
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use super::seconds;
use crate::Outcome;

pub(super) static FIRST: Name<Tally> = Name::new("first");
pub(super) static KEYS: Name<Tally> = Name::new("keys");
pub(super) static CHILDREN: Name<ClusterSupervisor<Tally, ()>> = Name::new("children");

const ROUND_TRIP: Duration = Duration::from_millis(80);
const IDLE_TIME: Duration = Duration::from_secs(2);

thread_local! {
    pub(super) static STARTS: Cell<u32> = const { Cell::new(0) };
    pub(super) static STOPS_AT_START: Cell<bool> = const { Cell::new(false) };
    static ADDED: Cell<u32> = const { Cell::new(0) };
}

#[actor(mailbox = 8)]
pub(super) struct Tally {
    /// The number of casts that have arrived without a gap.
    #[autosaved]
    count: u32,
    waiting: Option<ReplyPort<()>>,
}

#[actor]
impl Tally {
    #[init]
    fn open(cx: &mut Context<Self>) -> Self {
        if STOPS_AT_START.get() {
            cx.stop();
        }
        STARTS.set(STARTS.get() + 1);
        Self {
            count: 0,
            waiting: None,
        }
    }

    pub(super) fn add(&mut self, number: u32) {
        self.count += u32::from(number == self.count);
        ADDED.set(ADDED.get() + 1);
    }

    pub(super) async fn add_slowly(&mut self, number: u32) {
        sleep(Duration::from_millis(10)).await;
        self.add(number);
    }

    pub(super) fn count(&self) -> u32 {
        self.count
    }

    pub(super) fn wait(&mut self, port: ReplyPort<()>) {
        self.waiting = Some(port);
    }

    pub(super) fn wake(&mut self) {
        self.waiting.take().expect("a caller waits").send(());
    }

    /// Lets a worker on another node cast once and stop. The reply follows the worker's `Down`.
    pub(super) fn employ(
        &mut self,
        worker: ActorRef<Worker>,
        port: ReplyPort<()>,
        cx: &mut Context<Self>,
    ) {
        cx.monitor(&worker);
        worker.finish().cast().expect("the worker runs");
        self.waiting = Some(port);
    }

    #[down]
    fn down(&mut self, _: Down) {
        assert_eq!(self.count, 1, "a cast is lost or late");
        self.wake();
    }

    /// Casts to another tally, and counts the cast if it is accepted.
    pub(super) fn pass_on(&mut self, to: ActorRef<Self>) {
        self.count += u32::from(to.increment().cast().is_ok());
    }

    pub(super) fn flood(&self, worker: ActorRef<Worker>) {
        for _ in 0..30 {
            worker.work().cast().expect("the worker has room");
        }
    }

    pub(super) fn stop(&self, cx: &mut Context<Self>) {
        cx.stop();
    }

    /// Casts to itself for as long as this instance runs.
    pub(super) async fn spin(&mut self, cx: &mut Context<Self>) {
        sleep(Duration::from_millis(10)).await;
        self.count += 1;
        cx.me().spin().cast().expect("the tally has room");
    }

    pub(super) fn increment(&mut self) {
        self.count += 1;
    }
}

#[actor(restart = temporary)]
pub(super) struct Worker(ActorRef<Tally>);

#[actor]
impl Worker {
    #[init]
    fn new(tally: ActorRef<Tally>) -> Self {
        Self(tally)
    }

    pub(super) async fn work(&self) {
        sleep(Duration::from_millis(100)).await;
        ADDED.set(ADDED.get() + 1);
    }

    pub(super) fn finish(&self, cx: &mut Context<Self>) {
        self.0.add(0).cast().expect("the singleton has a location");
        cx.stop();
    }
}

/// Starts three regions. The singleton runs in the west, and the other actors in the west or the
/// south. The node in the east casts.
pub(super) async fn start(actors_max: i64) -> Result<TestCluster, SimulationError> {
    let program = |node: ClusterBuilder| {
        node.singleton(FIRST, Tally::spec().stop_after_idle(10 * IDLE_TIME))
            .keyed(KEYS, |_| Tally::spec().stop_after_idle(IDLE_TIME))
            .supervisor(CHILDREN, |_, ()| Tally::spec())
    };
    let cluster = TestCluster::start_with(
        &[("west", 1), ("south", 1), ("east", 1)],
        |config| {
            let homes = ["first", "keys", "children"].map(|it| format!("singletons.{it}.home"));
            let config = config.set("node.actors_max", actors_max);
            (homes.iter()).fold(config, |it, home| it.set(home, ["west", "south"]))
        },
        program,
    )
    .await?;
    cluster.set_round_trip("east", "west", ROUND_TRIP);
    cluster.set_round_trip("east", "south", ROUND_TRIP);
    cluster.settle().await?;
    Ok(cluster)
}

/// Tries to cast after each pause, and then checks that the accepted casts have counted.
async fn cast_and_check(tally: ActorRef<Tally>, pauses: impl Iterator<Item = Duration>) -> Outcome {
    let mut accepted = 0;
    for pause in pauses {
        sleep(pause).await;
        accepted += u32::from(tally.add(accepted).cast().is_ok());
    }
    assert!(accepted > 0, "no cast was accepted");
    assert_eq!(tally.count().await?, accepted, "a cast is lost");
    Ok(())
}

async fn casts_across_a_move() -> Outcome {
    let cluster = start(1_000).await?;
    let (east, west) = (cluster.node("east", 0), cluster.node("west", 0));
    let mut tallies = vec![east.singleton(FIRST)];
    for key in ["ann", "bob", "cy", "di"] {
        tallies.push(east.keyed(KEYS).get(key));
        tallies.push(east.supervisor(CHILDREN).start(key, ()).await?);
    }
    let pauses = || std::iter::repeat_n(Duration::from_millis(20), 150);
    let casts = try_join_all(tallies.into_iter().map(|it| cast_and_check(it, pauses())));
    let end = async {
        // An early end also crosses the first casts, for which the refs have no permit yet.
        sleep(Duration::from_millis(random_below(400))).await;
        Ok(west.leave().await?)
    };
    tokio::try_join!(casts, end)?;
    assert!(STARTS.get() > 9, "no actor has moved");
    Ok(())
}

async fn casts_across_evictions() -> Outcome {
    let cluster = start(2).await?;
    let keys = cluster.node("east", 0).keyed(KEYS);
    let pauses = || (0..12).map(|_| Duration::from_millis(random_below(800)));
    let casts = (0..8).map(|it| cast_and_check(keys.get(&it.to_string()), pauses()));
    try_join_all(casts).await?;
    assert!(STARTS.get() > 8, "no actor was evicted");
    Ok(())
}

async fn casts_of_an_actor_that_moves() -> Outcome {
    let cluster = start(1_000).await?;
    let east = cluster.node("east", 0);
    let tallies = |name| (0..8).map(move |it| format!("{name}{it}"));
    let keys = east.keyed(KEYS);
    let pairs: Vec<_> = (tallies("from").zip(tallies("to")))
        .map(|(from, to)| (keys.get(&from), keys.get(&to)))
        .collect();
    let casts = async {
        for _ in 0..100 {
            sleep(Duration::from_millis(20)).await;
            for (from, to) in &pairs {
                from.pass_on(to.clone()).cast()?;
            }
        }
        Outcome::Ok(())
    };
    let end = async {
        sleep(Duration::from_millis(random_below(1_000))).await;
        Ok(cluster.node("west", 0).leave().await?)
    };
    tokio::try_join!(casts, end)?;
    seconds(3).await;
    for (from, to) in &pairs {
        let counts = (from.count().await?, to.count().await?);
        assert_eq!(counts, (100, 100), "a cast is lost");
    }
    Ok(())
}

async fn casts_in_a_mailbox_whose_sender_moves() -> Outcome {
    let cluster = start(1_000).await?;
    let east = cluster.node("east", 0).cluster();
    let tally = east.singleton(FIRST);
    let worker = east.system().spawn(Worker::spec(tally.clone())).await?;
    tally.flood(worker).await?;
    east.hand_off("first", HandOffTarget::Region("south".parse()?))
        .await?;
    // The reply tells the worker's node of the next holder.
    tally.count().await?;
    assert!(ADDED.get() < 30, "no cast waits");
    seconds(4).await;
    assert_eq!(ADDED.get(), 30, "a cast is lost");
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn casts_in_a_mailbox_survive_a_move_of_their_sender() {
    Simulation::new().run(casts_in_a_mailbox_whose_sender_moves);
}

#[cfg(feature = "slow")]
#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_fence_that_drops_the_casts_in_a_mailbox() {
    let fault = quorate::host::ActorMutation::FencesArrivedCasts;
    crate::planted::is_found(
        fault,
        casts_in_a_mailbox_whose_sender_moves,
        "a cast is lost",
    );
}

async fn a_worker_casts_and_stops() -> Outcome {
    let cluster = start(1_000).await?;
    let east = cluster.node("east", 0);
    let tally = east.singleton(FIRST);
    let worker = east
        .cluster()
        .system()
        .spawn(Worker::spec(tally.clone()))
        .await?;
    let answer = tally.employ(worker).await;
    assert_eq!(answer, Ok(()), "a cast is lost or late");
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn casts_survive_a_move_of_their_sender() {
    Simulation::new().seeds(4).run(casts_of_an_actor_that_moves);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_down_does_not_overtake_a_cast_that_waits_for_its_permit() {
    // In some seeds, the cast and the `Down` travel in different sessions.
    Simulation::new().seeds(8).run(a_worker_casts_and_stops);
}

#[cfg(feature = "slow")]
#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_end_that_does_not_wait_for_its_own_casts() {
    let fault = quorate::host::ActorMutation::EndsBeforeOwnCasts;
    crate::planted::is_found(fault, a_worker_casts_and_stops, "a cast is lost");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cast_that_wakes_a_dormant_singleton_survives_its_hand_off() {
    Simulation::new().seeds(4).run(async || {
        let cluster = start(1_000).await?;
        sleep(11 * IDLE_TIME).await;
        let tally = cluster.node("east", 0).singleton(FIRST);
        let hand_off = async {
            sleep(Duration::from_millis(60 + random_below(60))).await;
            let (west, south) = (cluster.node("west", 0), "south".parse()?);
            west.cluster()
                .hand_off("first", HandOffTarget::Region(south))
                .await?;
            Ok(())
        };
        tokio::try_join!(
            cast_and_check(tally, [Duration::ZERO].into_iter()),
            hand_off
        )?;
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_stop_of_a_child_does_not_overtake_a_cast() {
    Simulation::new().run(async || {
        let cluster = start(1_000).await?;
        let children = cluster.node("east", 0).supervisor(CHILDREN);
        children.start("ann", ()).await?.add(0).cast()?;
        children.stop("ann").await?;
        assert_eq!(ADDED.get(), 1);
        Outcome::Ok(())
    });
}

#[test]
fn casts_from_another_node_survive_a_move_of_each_kind_of_actor() {
    Simulation::new().replays(0).run(casts_across_a_move);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn casts_from_another_node_survive_evictions() {
    Simulation::new().seeds(4).run(casts_across_evictions);
}

#[cfg(feature = "slow")]
#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_move_that_does_not_wait_for_casts_on_their_way() {
    let fault = quorate::host::ActorMutation::EndsAmidCasts;
    crate::planted::is_found(fault, casts_across_a_move, "a cast is lost");
}

#[cfg(feature = "slow")]
#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_eviction_that_does_not_wait_for_casts_on_their_way() {
    let fault = quorate::host::ActorMutation::EndsAmidCasts;
    crate::planted::is_found(fault, casts_across_evictions, "a cast is lost");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_permit_puts_off_an_idle_stop_by_one_round_trip_only() {
    Simulation::new().run(async || {
        let cluster = start(1_000).await?;
        let tally = cluster.node("east", 0).keyed(KEYS).get("ann");
        cast_and_check(tally.clone(), [Duration::ZERO].into_iter()).await?;
        STARTS.take();
        sleep(IDLE_TIME + 2 * ROUND_TRIP).await;
        assert_eq!((tally.count().await?, STARTS.get()), (1, 1));
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_hand_off_waits_for_the_casts_in_front_of_a_full_mailbox() {
    Simulation::new().run(async || {
        let cluster = start(1_000).await?;
        let east = cluster.node("east", 0);
        let tally = east.singleton(FIRST);
        tally.count().await?;
        for number in 0..100 {
            tally.add_slowly(number).cast()?;
        }
        sleep(2 * ROUND_TRIP).await;
        let south = HandOffTarget::Region("south".parse()?);
        east.cluster().hand_off("first", south).await?;
        assert_eq!(tally.count().await?, 100);
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cast_reaches_a_moving_actor_whose_caller_waits_for_that_cast() {
    Simulation::new().run(async || {
        let cluster = start(1_000).await?;
        let tally = cluster.node("east", 0).singleton(FIRST);
        let leave = async {
            seconds(1).await;
            cluster.node("west", 0).leave().await
        };
        let wake = async {
            seconds(3).await;
            tally.wake().cast()
        };
        let (answer, left, cast) = tokio::join!(tally.wait().into_future(), leave, wake);
        left?;
        cast?;
        assert_eq!(answer, Ok(()));
        Outcome::Ok(())
    });
}
