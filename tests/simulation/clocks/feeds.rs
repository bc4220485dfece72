//! The numbers of a feed rise across each end of a state, although a clock was ahead (F6).

use std::time::{Duration, SystemTime};

use quorate::durable::{Effect, EffectAttempt};
use quorate::host::ActorMutation;
use quorate::testing::{Log, Simulation, SimulationError};
use quorate_regions::ClusterSupervisor;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use super::one_wrong::{ERROR, dispute};
use super::{ROUND, SECOND};
use crate::Outcome;
use crate::planted::is_found;
use crate::sweeps::{REGIONS, run_command};

static METERS: Name<Meter> = Name::new("meters");
static GAUGES: Name<ClusterSupervisor<Meter, ()>> = Name::new("gauges");
static READINGS: Effect<String> = Effect::new("readings").in_order();

/// The keys, which are named after the way in which their states end.
const KEYS: [&str; 4] = ["stateless", "forgets", "is forgotten", "expires"];
const CHILD: &str = "is stopped";

#[actor]
#[derive(Default)]
struct Meter(#[autosaved] u8);

#[actor]
impl Meter {
    pub fn read(&self, key: String, cx: &mut Context<Self>) {
        cx.run(READINGS.with(key)).stage();
    }

    pub fn read_and_count(&mut self, key: String, cx: &mut Context<Self>) {
        self.0 = self.0.wrapping_add(1);
        self.read(key, cx);
    }

    pub async fn forget(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.forget().await
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn numbers_rise_after_the_wrong_clock_is_set() {
    Simulation::new().replays(0).run(readings_around_a_dispute);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_last_number_that_ends_by_the_latest_time() {
    let fault = ActorMutation::ExpiresByLatestTime;
    is_found(fault, readings_around_a_dispute, "has fallen");
}

async fn readings_around_a_dispute() -> Outcome {
    let (cluster, numbers) = start().await?;
    let [east, south, west] = REGIONS.map(|region| cluster.node(region, 0));
    dispute(&cluster, SystemTime::now() + ERROR).await?;
    sleep(ROUND).await;
    read_and_end(east).await?;
    south.set_wall_clock(SystemTime::now());
    west.restart().await?;
    sleep(ROUND).await;
    read_and_end(east).await?;
    for key in KEYS.into_iter().chain([CHILD]) {
        let own = numbers.all().into_iter().filter(|it| it.0 == key);
        let own: Vec<_> = own.map(|it| it.1).collect();
        assert!(own.first() < own.last(), "{key}: it has fallen: {own:?}");
    }
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_last_number_leaves_no_record_once_its_time_has_passed() {
    Simulation::new().replays(0).run(async || {
        let (cluster, numbers) = start().await?;
        let [east, south, west] = REGIONS.map(|region| cluster.node(region, 0));
        dispute(&cluster, SystemTime::now() + 3 * ROUND).await?;
        sleep(ROUND).await;
        read_and_end(east).await?;
        assert_eq!(records(east).await, numbers.all().len());
        south.set_wall_clock(SystemTime::now());
        west.restart().await?;
        sleep(Duration::from_mins(5)).await;
        assert_eq!(records(east).await, 0);
        Outcome::Ok(())
    });
}

/// Lets each meter save a reading, and ends its state when the outbox is empty.
async fn read_and_end(node: &TestNode) -> Outcome {
    let (meters, gauges) = (node.keyed(METERS), node.supervisor(GAUGES));
    for key in KEYS {
        match key {
            "stateless" => meters.get(key).read(key.to_owned()).await?,
            _ => meters.get(key).read_and_count(key.to_owned()).await?,
        }
    }
    let child = gauges.start(CHILD, ()).await?;
    child.read_and_count(CHILD.to_owned()).await?;
    sleep(5 * SECOND).await;
    meters.get("forgets").forget().await??;
    meters.forget("is forgotten").await?;
    gauges.stop(CHILD).await?;
    sleep(10 * SECOND).await;
    Ok(())
}

/// Returns the number of records of both names, as the status shows it.
async fn records(node: &TestNode) -> usize {
    let (_, status) = run_command(node, "status").await;
    let rows = status.lines().filter_map(|it| it.split_once("\tregions\t"));
    let counts = rows.filter_map(|(_, rest)| rest.split('\t').next()?.parse().ok());
    let counts: Vec<usize> = counts.collect();
    assert_eq!(counts.len(), 2, "{status}");
    counts.iter().sum()
}

async fn start() -> Result<(TestCluster, Log<(String, u64)>), SimulationError> {
    let numbers = Log::default();
    let seen = numbers.clone();
    let program = move |node: ClusterBuilder| {
        let seen = seen.clone();
        let spec = |key: &str| match key {
            "expires" => Meter::spec().forget_after(SECOND),
            _ => Meter::spec(),
        };
        node.keyed(METERS, move |key| spec(key).stop_after_idle(6 * SECOND))
            .supervisor(GAUGES, |_, ()| Meter::spec())
            .effect(READINGS, async move |attempt: EffectAttempt, key| {
                seen.add((key, attempt.number()));
                Ok(())
            })
    };
    let cluster = TestCluster::start(&REGIONS.map(|it| (it, 1)), program).await?;
    cluster.settle().await?;
    Ok((cluster, numbers))
}
