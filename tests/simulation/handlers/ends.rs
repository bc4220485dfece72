//! Actors end, and start again, only when that loses nothing.

use std::cell::Cell;

use futures_util::future::try_join_all;
use quorate::testing::Simulation;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, schema_check};

use super::{one_node, problems, seconds};
use crate::Outcome;

static METERS: Name<Meter> = Name::new("meters");
static JOBS: Name<ClusterSupervisor<Meter, ()>> = Name::new("jobs");

thread_local! {
    static STARTS: Cell<u32> = const { Cell::new(0) };
    static ADDED: Cell<u32> = const { Cell::new(0) };
}

#[actor]
struct Meter {
    #[autosaved]
    count: u32,
    waiting: Option<ReplyPort<()>>,
}

#[actor]
impl Meter {
    #[init]
    fn open(#[autosaved] count: u32) -> Self {
        STARTS.set(STARTS.get() + 1);
        Self {
            count,
            waiting: None,
        }
    }

    pub(super) async fn add(&mut self, cx: &mut Context<Self>) -> Result<u32, SaveError> {
        self.count += 1;
        cx.save(&self.count).await?;
        ADDED.set(ADDED.get() + 1);
        Ok(self.count)
    }

    pub(super) async fn tell(
        &self,
        to: ActorRef<Self>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.send(to.add()).await
    }

    pub(super) async fn plan(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.stop();
        cx.remind("bill", |me| me.add_slowly(), Duration::from_secs(5))
            .await
    }

    pub(super) fn add_slowly(&self, cx: &mut Context<Self>) {
        cx.pipe(seconds(20), |me, ()| me.add()).unwrap();
    }

    /// Stops after a save that is refused.
    pub(super) async fn finish(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.stop();
        cx.remind_every("never", Duration::ZERO, |me| me.add())
            .await
    }

    pub(super) fn wait(&mut self, port: ReplyPort<()>) {
        self.waiting = Some(port);
    }
}

fn run(test: impl AsyncFn(&TestCluster, KeyedActors<Meter>) -> Outcome + Sync) {
    Simulation::new().replays(0).run(async || {
        let cluster = one_node(|it| {
            it.keyed(METERS, |_| {
                Meter::spec().stop_after_idle(Duration::from_secs(2))
            })
        })
        .await?;
        test(&cluster, cluster.node("east", 0).keyed(METERS)).await
    });
}

#[test]
fn bookkeeping_does_not_start_a_key_that_was_forgotten() {
    run(async |_, meters| {
        meters.get("ann").tell(meters.get("bob")).await??;
        tokio::time::sleep(Duration::from_millis(200)).await;
        assert_eq!((ADDED.get(), STARTS.get()), (1, 2));
        meters.forget("bob").await?;
        seconds(10).await;
        assert_eq!(STARTS.get(), 2);
        assert_eq!(meters.keys_after("").next().await?, None);
        Ok(())
    });
}

#[test]
fn a_node_that_leaves_first_sends_the_casts_that_wait_for_their_actors() {
    Simulation::new().replays(0).run(async || {
        let program = |it: ClusterBuilder| it.keyed(METERS, |_| Meter::spec());
        let cluster = TestCluster::start(&[("east", 3)], program).await?;
        cluster.settle().await?;
        let node = cluster.node("east", 1);
        for key in 0..200 {
            node.keyed(METERS).get(&key.to_string()).add().cast()?;
        }
        node.leave().await?;
        seconds(1).await;
        assert_eq!(ADDED.get(), 200);
        Outcome::Ok(())
    });
}

#[test]
fn a_caller_at_a_port_prevents_the_idle_end_until_its_deadline() {
    run(async |_, meters| {
        assert_eq!(meters.get("ann").wait().await, Err(CallError::Timeout));
        seconds(3).await;
        meters.get("ann").add().await??;
        assert_eq!(STARTS.get(), 2);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn all_actors_that_reminders_have_woken_keep_their_pipes() {
    run(async |_, meters| {
        let plans = (0..1_500).map(async |it| meters.get(&it.to_string()).plan().await);
        try_join_all(plans).await?;
        seconds(40).await;
        assert_eq!((STARTS.get(), ADDED.get()), (3_000, 1_500));
        Ok(())
    });
}

#[test]
fn a_child_that_stops_after_a_failed_write_keeps_its_state() {
    Simulation::new().replays(0).run(async || {
        let cluster = one_node(|node| {
            node.supervisor(JOBS, |id, ()| match id {
                "temporary" => Meter::spec().restart(Restart::Temporary),
                _ => Meter::spec().restart(Restart::Transient),
            })
        });
        let cluster = cluster.await?;
        let jobs = cluster.node("east", 0).supervisor(JOBS);
        for id in ["transient", "temporary"] {
            jobs.start(id, ()).await?.add().await??;
            assert!(jobs.get(id).finish().await?.is_err());
            seconds(1).await;
            assert_eq!(jobs.start(id, ()).await.is_ok(), id == "temporary");
            assert_eq!(jobs.get(id).add().await??, 2);
        }
        Outcome::Ok(())
    });
}

#[test]
fn the_status_names_stored_data_until_a_node_runs_it_or_it_is_retired() {
    Simulation::new().replays(0).run(async || {
        let program = |it: ClusterBuilder| {
            it.keyed(METERS, |_| Meter::spec())
                .supervisor(JOBS, |_, ()| Meter::spec())
        };
        let cluster = TestCluster::start_with(
            &[("east", 1)],
            |it| it.set("node.retired", ["jobs"]),
            program,
        )
        .await?;
        cluster.settle().await?;
        let node = cluster.node("east", 0);
        node.keyed(METERS).get("ann").add().await??;
        node.supervisor(JOBS).start("ann", ()).await?;
        node.restart_with(|it| it).await?;
        seconds(30).await;
        let found = problems(&cluster).await;
        assert!(
            found.contains("no node runs global/meters, whose"),
            "{found}"
        );
        node.restart_with(program).await?;
        cluster.settle().await?;
        assert_eq!(problems(&cluster).await, "");
        Outcome::Ok(())
    });
}

#[test]
fn the_schema_check_names_a_changed_name_and_keys_that_become_a_singleton() {
    let check = |name| schema_check(|it| it.keyed(Name::new(name), |_| Meter::spec()).schemas(""));
    let singleton = schema_check(|it| it.singleton(METERS, Meter::spec()).schemas(""));
    for changed in [check("gauges"), singleton] {
        let report = changed.compare(&check("meters").compare("").updated);
        let errors = report.errors.concat();
        assert!(errors.starts_with("name meters/*, line"), "{report}");
    }
}
