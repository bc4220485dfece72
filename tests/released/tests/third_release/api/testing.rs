//! The schema check, simulations and their faults.

use std::error;
use std::fmt::{Debug, Display};
use std::path::Path;
use std::time::{Duration, Instant};

use quorate::message::Storable;
use quorate::testing::{
    SchemaCheck, SchemaReport, Simulation, SimulationError, SimulationFailure, SimulationOutcome,
    note, random_below,
};
use quorate::{Actor, Table, TableKey};
use quorate_regions::ClusterBuilder;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{
    self, DiskCopy, Disturbance, Faults, TestCluster, TestClusterError, TestNode,
};
use released::{Worker, any, implements, sent};

quorate::testing::simulation_hooks!();

#[cfg(target_os = "linux")]
#[test]
fn a_simulation_plays_a_seed() {
    Simulation::new().seeds(1).run(async || {
        let start = Instant::now();
        tokio::time::sleep(Duration::from_secs("1".parse()?)).await;
        assert!(start.elapsed() >= Duration::from_secs(1));
        // The type of the error is inferred only while `SimulationOutcome` has a single `Result`.
        Ok(())
    });
}

#[test]
fn a_schema_file_stays_complete() {
    let file = "# A comment.\n\
                state released::Worker u64\n\
                table released::Worker.lines string\n\
                method released::Worker.echo arguments{number:u64} u64\n";
    let lines = Table::<u64, String>::new("lines");
    let check = SchemaCheck::new().actor::<Worker>().table::<Worker>(lines);
    let report = check.compare(file);
    assert!(
        report.errors.is_empty() && report.missing.is_empty(),
        "{report}"
    );
    assert!(
        !check
            .compare("state released::Worker string")
            .errors
            .is_empty()
    );
}

async fn disturbance() {
    implements!(Disturbance<'_>: Debug + Send + Sync + Unpin);
    let _: Result<(), TestClusterError> = sent(any::<Disturbance<'_>>().end()).await;
    let _: Result<(), TestClusterError> = sent(any::<Disturbance<'_>>().stop()).await;
}

fn faults() {
    implements!(Faults: Clone + Copy + Debug + Eq + Send + Sync + Unpin);
    const _: &[Faults] = &[
        Faults::CLOCK_RATES,
        Faults::CUTS,
        Faults::FREEZES,
        Faults::JITTER,
        Faults::KILLS,
        Faults::LOST_DISKS,
        Faults::PLANNED_STOPS,
        Faults::POWER_LOSSES,
        Faults::all(),
    ];
    let _: Faults = any::<Faults>() | any::<Faults>();
    let _: Faults = any::<Faults>() - any::<Faults>();
}

fn schema_check<A: Actor, K: TableKey, V: Storable, P: AsRef<Path>, I>(file: &str)
where
    I: FnOnce(ClusterBuilder) -> ClusterBuilder,
{
    implements!(SchemaCheck: Debug + Default + Send + Sync + Unpin);
    let _: SchemaCheck = testing::schema_check(any::<I>());
    let _: SchemaCheck = any::<SchemaCheck>().actor::<A>();
    let _: SchemaCheck = any::<SchemaCheck>().table::<A>(any::<Table<K, V>>());
    let _: SchemaReport = any::<&SchemaCheck>().compare(file);
    let _: () = any::<SchemaCheck>().run(any::<P>());
}

fn schema_report(report: SchemaReport) {
    implements!(SchemaReport: Clone + Debug + Default + Display + Send + Sync + Unpin);
    let _: [Vec<String>; 3] = [report.errors, report.missing, report.notes];
    let _: String = report.updated;
}

fn simulation<T: SimulationOutcome, I: AsyncFn() -> T + Sync, D: Display>() {
    implements!(Simulation: Clone + Debug + Default + Send + Sync + Unpin);
    let _: Simulation = Simulation::new()
        .one_at_a_time()
        .replays(any::<u64>())
        .seeds(any::<u64>())
        .time_limit(any::<Duration>());
    let _: () = any::<Simulation>().run::<T>(any::<I>());
    let _: Option<SimulationFailure> = any::<Simulation>().find_failure::<T>(any::<I>());
    let _: () = note(any::<D>());
    let _: u64 = random_below(any::<u64>());
}

fn simulation_error<E: Display>() {
    implements!(SimulationError: Debug + Send + Sync + Unpin);
    let _: SimulationError = SimulationError::from(any::<E>());
}

fn simulation_failure(failure: &SimulationFailure) {
    implements!(SimulationFailure: Clone + Debug + Display + Send + Sync + Unpin + error::Error);
    let _: [&str; 2] = [failure.reason(), failure.time_line()];
    let _: u64 = failure.seed();
}

fn simulation_outcome() {
    struct Verdict;

    impl SimulationOutcome for Verdict {
        fn into_error(self) -> Option<String> {
            None
        }
    }

    implements!((): SimulationOutcome);
    implements!(Result<(), SimulationError>: SimulationOutcome);
}

async fn test_cluster(cluster: &TestCluster, region: &str, regions: &[(&str, usize)]) {
    let _: &TestNode = sent(cluster.any_node()).await;
    let _: Disturbance<'_> = cluster.disturb(any::<Faults>());
    let _: () = cluster.set_round_trip(region, region, any::<Duration>());
    let _: Result<(), TestClusterError> = any::<&mut TestCluster>().prepare_regions(regions);
}

async fn test_cluster_start_apart<C, P>(
    regions: &[(&str, usize)],
    round_trips: &[(&str, &str, Duration)],
) where
    C: FnOnce(ConfigBuilder) -> ConfigBuilder,
    P: Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync + 'static,
{
    let _: Result<TestCluster, TestClusterError> =
        TestCluster::start_apart(regions, round_trips, any::<C>(), any::<P>()).await;
}

async fn test_node(node: &TestNode) {
    implements!(DiskCopy: Clone + Debug + Send + Sync + Unpin);
    let _: DiskCopy = node.copy_disk();
    let _: () = sent(node.restore_disk(any::<&DiskCopy>())).await;
    let _: () = sent(node.lose_disk()).await;
    let _: () = sent(node.lose_power()).await;
    let _: () = node.cut_towards(any::<&TestNode>());
    let _: () = node.freeze(any::<Duration>());
    let _: () = node.set_clock_rate(any::<i32>());
    let _: bool = node.is_running();
}
