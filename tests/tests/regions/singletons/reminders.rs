//! Reminders of singletons, by the clock of the regions.

use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::joining::JoinError;
use quorate_regions::testing::{TestCluster, TestClusterError};
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};

static GLOBAL: Name<Bell> = Name::new("global");
static REGIONAL: Name<Bell> = Name::new("regional");

/// Has no saved state. Knows the reminders that this instance has got.
#[actor]
#[derive(Default)]
struct Bell(Vec<u64>);

#[actor]
impl Bell {
    pub async fn set(&mut self, hours: u64, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let after = Duration::from_hours(hours);
        cx.remind(&hours.to_string(), |me| me.ring(hours), after)
            .await
    }

    pub fn ring(&mut self, hours: u64) {
        self.0.push(hours);
    }

    pub fn rung(&self, cx: &mut Context<Self>) -> (Vec<u64>, String) {
        (self.0.clone(), cx.system().node().name.to_string())
    }
}

/// A later program, which has lost the method.
#[actor]
#[derive(Default)]
struct Mute;

#[actor]
impl Mute {}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(GLOBAL, Bell::spec())
        .singleton(REGIONAL, Bell::spec())
}

async fn set(bell: &ActorRef<Bell>, hours: u64) {
    until("a saved reminder", async || {
        bell.set(hours).await.ok()?.ok()
    })
    .await;
}

/// Waits until the running instance has got exactly these reminders. Returns its region.
async fn has_rung(bell: &ActorRef<Bell>, hours: &[u64]) -> String {
    let rung = async || bell.rung().await.ok().filter(|it| it.0 == hours);
    until("the reminders", rung).await.1.replace("/n0", "")
}

#[test]
fn reminders_outlive_a_fail_over_and_a_region_that_is_cut_off_has_its_own_clock() {
    simulate(async || {
        let cluster = TestCluster::start_with(
            &ONE_NODE_EACH,
            |it| {
                it.set("singletons.regional.scope", "region")
                    .set("timings.lease", "4s")
            },
            program,
        );
        let cluster = cluster.await.unwrap();
        let bell = cluster.node("east", 0).singleton(GLOBAL);
        set(&bell, 1).await;
        set(&bell, 3).await;
        let first = has_rung(&bell, &[]).await;
        let mut others = ONE_NODE_EACH
            .iter()
            .map(|it| it.0)
            .filter(|it| *it != first);
        let (alone, other) = (others.next().unwrap(), others.next().unwrap());

        // This node has not asked for the time yet.
        cluster.cut(alone);
        let regional = cluster.node(alone, 0).singleton(REGIONAL);
        set(&regional, 0).await;
        assert_eq!(has_rung(&regional, &[0]).await, alone);
        cluster.heal();

        cluster.kill(&first).await;
        cluster.pass(Duration::from_hours(2)).await;
        let bell = cluster.node(other, 0).singleton(GLOBAL);
        assert_ne!(has_rung(&bell, &[1]).await, first);
        cluster.pass(Duration::from_hours(1)).await;
        has_rung(&bell, &[1, 3]).await;
    });
}

#[test]
fn an_unreadable_reminder_is_in_the_status_until_a_program_reads_it() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 1)], program).await.unwrap();
        let node = cluster.node("east", 0);
        set(&node.singleton(GLOBAL), 24).await;
        node.kill().await;
        cluster.pass(Duration::from_hours(24)).await;
        let mute = |node: ClusterBuilder| node.singleton(Name::new("global"), Mute::spec());
        node.restart_with(mute).await.unwrap();
        let is_listed = async || {
            let problems = node.cluster().status().await.unwrap().problems();
            problems.iter().any(|it| {
                it.contains("global cannot deliver a reminder, which is kept: the reminder \"24\"")
            })
        };
        until("the problem", async || is_listed().await.then_some(())).await;

        node.restart_with(program).await.unwrap();
        cluster.pass(Duration::from_hours(1)).await;
        has_rung(&node.singleton(GLOBAL), &[24]).await;
        assert!(!is_listed().await);

        let mortal =
            |node: ClusterBuilder| node.singleton(GLOBAL, Bell::spec().forget_after(Duration::MAX));
        let refused = node.restart_with(mortal).await.unwrap_err();
        assert!(matches!(
            refused,
            TestClusterError::Join(JoinError::LifetimeOfSingleton("global"))
        ));
    });
}
