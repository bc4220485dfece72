//! Actors reach the singletons, keyed actors and supervisors of their cluster by themselves.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};

static FRONT: Name<Front> = Name::new("front");
static TOTAL: Name<Counter> = Name::new("total");
static COUNTERS: Name<Counter> = Name::new("counters");
static JOBS: Name<ClusterSupervisor<Counter, ()>> = Name::new("jobs");
static ALL: GroupName<Counter> = GroupName::new("all");

#[actor]
struct Counter(#[autosaved] u64);

#[actor]
impl Counter {
    pub fn add(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }

    pub async fn close(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.stop();
        cx.forget().await
    }
}

/// Takes its refs at its start, which may come before the end of `join`.
#[actor]
struct Front {
    total: ActorRef<Counter>,
    counters: KeyedActors<Counter>,
    jobs: ClusterSupervisor<Counter, ()>,
}

#[actor]
impl Front {
    #[init]
    fn open(cx: &mut Context<Self>) -> Self {
        Self {
            total: cx.singleton(TOTAL),
            counters: cx.keyed(COUNTERS),
            jobs: cx.supervisor(JOBS),
        }
    }

    /// Counts the request `key` in all three.
    pub async fn count(&mut self, key: String) -> Option<[u64; 3]> {
        self.jobs.start_or_get("job", ()).await.ok()?;
        let all = [
            self.total.clone(),
            self.counters.get("ann"),
            self.jobs.get("job"),
        ];
        let mut counts = [0; 3];
        for (counter, count) in all.iter().zip(&mut counts) {
            *count = counter.add().once(&key).timeout(PATIENCE).await.ok()?;
        }
        Some(counts)
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(FRONT, Front::spec())
        .singleton(TOTAL, Counter::spec())
        .keyed(COUNTERS, |_| {
            Counter::spec().forget_after(Duration::from_mins(1))
        })
        .supervisor(JOBS, |_, ()| Counter::spec())
}

/// Returns the errors of all kinds of requests through the handles of a system.
async fn errors(system: &System) -> Vec<String> {
    let (counters, jobs) = (system.keyed(COUNTERS), system.supervisor(JOBS));
    vec![
        system.singleton(TOTAL).add().await.unwrap_err().to_string(),
        counters.get("ann").add().await.unwrap_err().to_string(),
        counters.saved::<u64>("ann").await.unwrap_err().to_string(),
        counters
            .saved_nearby::<u64>("ann")
            .await
            .unwrap_err()
            .to_string(),
        counters.forget("ann").await.unwrap_err().to_string(),
        counters
            .keys_after("")
            .next()
            .await
            .unwrap_err()
            .to_string(),
        jobs.start("job", ()).await.unwrap_err().to_string(),
        jobs.stop("job").await.unwrap_err().to_string(),
        jobs.children().await.unwrap_err().to_string(),
    ]
}

#[test]
fn a_singleton_calls_all_kinds_of_actors_and_their_keys_outlive_the_node() {
    simulate(async || {
        let site = TestCluster::start(&[("solo", 1)], program).await.unwrap();
        let node = site.node("solo", 0);
        let count = async |key: &str| {
            let front = node.singleton(FRONT);
            until("the counts", async || front.count(key.into()).await.ok()?).await
        };
        assert_eq!([count("a").await, count("b").await], [[1; 3], [2; 3]]);
        node.kill().await;
        // The state of the keyed actor ends meanwhile, but the keys of its requests stay.
        site.pass(Duration::from_hours(20)).await;
        node.restart().await.unwrap();
        assert_eq!([count("a").await, count("c").await], [[1; 3], [3, 1, 3]]);
    });
}

#[test]
fn a_record_with_nothing_but_keys_goes_after_their_day() {
    simulate(async || {
        let program = |node: ClusterBuilder| node.keyed(COUNTERS, |_| Counter::spec());
        let site = TestCluster::start(&[("solo", 1)], program).await.unwrap();
        site.settle().await.unwrap();
        let counters = site.node("solo", 0).keyed(COUNTERS);
        let ann = counters.get("ann");
        assert_eq!(ann.close().once("a").timeout(PATIENCE).await, Ok(Ok(())));
        assert_eq!(counters.saved::<u64>("ann").await, Ok(None));
        let first = async || counters.keys_after("").next().await;
        assert_eq!(first().await, Ok(Some("ann".to_owned())));
        until("the record is deleted", async || {
            site.pass(Duration::from_hours(6)).await;
            (first().await == Ok(None)).then_some(())
        })
        .await;
    });
}

#[test]
fn a_missing_name_or_cluster_fails_each_request_with_the_line_to_add() {
    simulate(async || {
        let site = TestCluster::start(&[("solo", 1)], |node| node)
            .await
            .unwrap();
        let system = site.node("solo", 0).cluster().system().clone();
        for error in errors(&system).await {
            assert!(error.contains("with `ClusterBuilder::"), "{error}");
        }
        let alone = System::new("alone");
        alone.spawn(Front::spec()).await.expect("it starts");
        let of_group = alone.group(ALL).any().add().await.unwrap_err().to_string();
        site.kill("solo").await;
        for error in [errors(&alone).await, errors(&system).await, vec![of_group]].concat() {
            assert!(error.contains("belongs to no running cluster"), "{error}");
        }
    });
}
