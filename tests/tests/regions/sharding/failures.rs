//! Failures that hit many keyed actors or supervised children at once.

use std::sync::{Arc, Mutex, mpsc};

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{Cluster, ClusterBuilder, ClusterSupervisor, StartChildError};
use tests::log_capture::LogCapture;
use tests::three_regions::{ThreeRegions, until};
use tests::{PATIENCE, simulate};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tracing::Level;

static CARTS: Name<Cart> = Name::new("carts");
static JOBS: Name<ClusterSupervisor<Job, ()>> = Name::new("jobs");
const MANY: usize = 1_000;

/// Holds a reference, by which a test counts the carts that live.
#[actor]
struct Cart {
    _counted: Arc<()>,
}

#[actor]
impl Cart {
    #[init]
    fn open(key: String, counted: Arc<()>) -> Result<Self, String> {
        if key.starts_with("bad") {
            return Err(key + " is not in the database");
        }
        Ok(Self { _counted: counted })
    }

    pub fn touch(&mut self) {}

    pub fn fail(&mut self, cx: &mut Context<Self>) {
        cx.stop_with(ExitReason::error("as asked"));
    }
}

/// Returns a program that runs carts in the region `east`, each with a clone of `counted`.
fn shop(counted: &Arc<()>) -> impl Fn(ClusterBuilder) -> ClusterBuilder + use<> {
    let counted = Arc::downgrade(counted);
    let spec = move |key: &str| {
        let (key, counted) = (key.to_owned(), counted.clone());
        Cart::spec_with(move || Cart::open(key.clone(), counted.upgrade().unwrap_or_default()))
    };
    move |node| match node.config().node.region.as_str() {
        "east" => node.keyed(CARTS, spec.clone()),
        _ => node,
    }
}

/// Calls [`MANY`] carts at once. Returns the number of answers.
async fn touch_many(cluster: &Cluster, prefix: &str) -> usize {
    let calls = (0..MANY).map(|number| {
        let cart = cluster.keyed(CARTS).get(&format!("{prefix}-{number}"));
        async move { cart.touch().timeout(PATIENCE).await }
    });
    let answers = calls.collect::<JoinSet<_>>().join_all().await;
    answers.iter().flatten().count()
}

async fn until_all_have_ended(counted: &Arc<()>) {
    let ended = async || (Arc::strong_count(counted) == 1).then_some(());
    until("the end of all carts", ended).await;
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_actors_of_lost_leases_end_without_a_log_line_for_each() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::WARN);
        let (regions, counted) = ([("east", 1), ("south", 1), ("west", 1)], Arc::new(()));
        let cluster = TestCluster::start(&regions, shop(&counted)).await;
        let cluster = cluster.expect("it starts");
        assert!(touch_many(&cluster.node("east", 0).cluster(), "good").await > 0);
        cluster.cut("east");
        until_all_have_ended(&counted).await;
        let mut lines = log.take();
        lines.retain(|line| line.contains("lost its lease"));
        assert_eq!(lines.len(), 0, "{:?}", lines.first());
    });
}

/// The first of these actors to be dropped blocks its thread until the channel closes.
#[actor]
struct Stuck(Arc<Mutex<Option<mpsc::Receiver<()>>>>);

#[actor]
impl Stuck {
    pub fn touch(&mut self) {}
}

impl Drop for Stuck {
    fn drop(&mut self) {
        let first = self.0.lock().expect("no panic").take();
        if let Some(closed) = first {
            tokio::task::block_in_place(|| closed.recv().ok());
        }
    }
}

#[tokio::test]
#[ignore = "slow: .ci/run scenarios"]
async fn a_stuck_actor_of_a_lost_lease_keeps_no_other_from_ending() {
    static STUCK: Name<Stuck> = Name::new("stuck");
    let counted = Arc::new(Mutex::new(None));
    let weak = Arc::downgrade(&counted);
    let open = move || Stuck(weak.upgrade().unwrap_or_default());
    let spec = move |_: &str| Stuck::spec_with(open.clone());
    let program = move |node: ClusterBuilder| match node.config().node.name.as_str() {
        "n1" => node.keyed(STUCK, spec.clone()),
        _ => node,
    };
    let cluster = TestCluster::start(&[("east", 2)], program).await;
    let cluster = cluster.expect("it starts");
    let host = cluster.node("east", 1);
    for key in 0..MANY / 2 {
        let actor = host.keyed(STUCK).get(&key.to_string());
        until("an answer", async || actor.touch().await.ok()).await;
    }
    let (_open, closed) = mpsc::channel();
    *counted.lock().expect("no panic") = Some(closed);
    host.cut();
    let ended = async || (Arc::strong_count(&counted) <= 2).then_some(());
    until("the end of all other actors", ended).await;
}

/// The node runs its actors on the one thread of the test, so no task ends between the two counts.
#[tokio::test]
#[ignore = "slow: .ci/run scenarios"]
async fn ending_the_leases_takes_no_task_for_each_actor() {
    let (regions, counted) = (ThreeRegions::new(3), Arc::new(()));
    let join = |node| shop(&counted)(Cluster::builder(regions.config(node))).join();
    let (east, _south, _west) = tokio::try_join!(join(0), join(1), join(2)).expect("they join");
    assert!(touch_many(&east, "good").await > 0);
    let runtime = tokio::runtime::Handle::current().metrics();
    let before = runtime.num_alive_tasks();
    drop(east);
    let spawned = runtime.num_alive_tasks().saturating_sub(before);
    assert!(spawned < MANY / 4, "{spawned} tasks");
    until_all_have_ended(&counted).await;
}

#[test]
fn failing_starts_share_few_log_lines_and_hide_no_other_failure() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::INFO);
        let cluster = TestCluster::start(&[("east", 1)], shop(&Arc::new(()))).await;
        let cluster = cluster.expect("it starts");
        let east = cluster.node("east", 0).cluster();
        assert_eq!(touch_many(&east, "bad").await, 0);
        let mut lines = log.take();
        lines.retain(|line| line.contains("is not in the database"));
        assert!((1..MANY / 20).contains(&lines.len()), "{}", lines.len());
        for part in ["ERROR", "name=\"carts\"", "key=\"bad-", "last_10s="] {
            assert!(lines[0].contains(part), "{}", lines[0]);
        }

        let cart = east.keyed(CARTS).get("ann");
        until("an answer", async || cart.fail().await.ok()).await;
        let is_about_ann =
            |line: &String| line.contains("key=\"ann\"") && line.contains("as asked");
        until("its line", async || {
            log.take().into_iter().find(is_about_ann)
        })
        .await;
    });
}

/// With a semaphore, the job `start` never finishes its start, and no job its stop. A job that
/// begins to hang adds a permit.
#[actor(shutdown = infinity)]
struct Job(Option<Arc<Semaphore>>);

#[actor]
impl Job {
    #[init]
    async fn open(id: String, hanging: Option<Arc<Semaphore>>) -> Self {
        let mut job = Self(hanging);
        if id == "start" {
            job.hang().await;
        }
        job
    }

    #[stopped]
    async fn hang(&mut self) {
        if let Some(hanging) = &self.0 {
            hanging.add_permits(1);
            std::future::pending::<()>().await;
        }
    }
}

#[test]
fn a_supervisor_asks_again_when_a_node_is_lost_before_it_answers() {
    simulate(async || {
        let program = |hanging: Option<Arc<Semaphore>>| {
            let spec = move |id: &str, ()| Job::spec(id.to_owned(), hanging.clone());
            move |node: ClusterBuilder| match node.config().node.name.as_str() {
                "n1" => node.supervisor(JOBS, spec.clone()),
                _ => node.follow_supervisor(JOBS),
            }
        };
        let hanging = Arc::new(Semaphore::new(0));
        let cluster = TestCluster::start(&[("east", 2)], program(Some(Arc::clone(&hanging)))).await;
        let cluster = cluster.expect("it starts");
        let (jobs, host) = (
            cluster.node("east", 0).supervisor(JOBS),
            cluster.node("east", 1),
        );
        jobs.start("stop", ()).await.expect("it starts");
        jobs.children().await.expect("all shards answer");
        let list_and_lose = async {
            drop(hanging.acquire_many(2).await);
            host.cut();
            let replace = async {
                host.kill().await;
                host.heal();
                host.restart_with(program(None)).await.expect("it joins");
            };
            tokio::join!(jobs.children(), replace)
        };
        let (started, stopped, (listed, ())) =
            tokio::join!(jobs.start("start", ()), jobs.stop("stop"), list_and_lose);
        let is_started = matches!(started, Ok(_) | Err(StartChildError::AlreadyStarted(_)));
        assert!(
            is_started && stopped.is_ok() && listed.is_ok(),
            "{started:?}, {stopped:?}, {listed:?}"
        );
        let children = jobs.children().await.expect("all shards answer");
        let ids: Vec<_> = children.into_iter().map(|child| child.id).collect();
        assert_eq!(ids, ["start"]);
    });
}
