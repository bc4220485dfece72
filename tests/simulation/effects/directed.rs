//! Effects at a distance, across restarts and restores, and in the hands of an operator.

use quorate::durable::{Effect, GaveUp};
use quorate::host::ActorMutation;
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::prelude::*;
use quorate_regions::testing::{DiskFailure, TestCluster, TestNode};
use tokio::time::{Instant, sleep};

use super::customer::{Customer, Purchase, has_recent};
use super::outside::{self, FAILS_ANSWERS, IS_AWAY, OUTSIDE};
use super::{CUSTOMERS, PAY, with_keys};
use crate::one_node::{command, one_node, problems};
use crate::planted::is_found;
use crate::sweeps::REGIONS;
use crate::{Outcome, observer};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

pub(super) fn run(scenario: impl AsyncFn() -> Outcome + Sync) {
    Simulation::new().replays(0).run(async || {
        observer::watch_panics();
        scenario().await?;
        Ok(observer::check()?)
    });
}

fn ann(node: &TestNode) -> ActorRef<Customer> {
    node.keyed(CUSTOMERS).get("ann")
}

async fn buy(node: &TestNode, id: u32) -> Outcome {
    Ok(ann(node).buy(Purchase { id, customer: 0 }).await?)
}

async fn answers(node: &TestNode) -> Result<Vec<Result<u32, GaveUp>>, SimulationError> {
    Ok(ann(node).books().await?.answers.into_values().collect())
}

fn attempts() -> Vec<Instant> {
    OUTSIDE.with_borrow(|it| it.attempts.clone())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_effect_begins_one_round_trip_after_its_save() {
    run(async || {
        let [a, b, c] = REGIONS;
        let cluster = TestCluster::start_apart(
            &REGIONS.map(|it| (it, 1)),
            &[(a, b, 60 * MS), (a, c, 90 * MS), (b, c, 150 * MS)],
            |config| config.set("singletons.customers.home", vec![a]),
            with_keys,
        )
        .await?;
        cluster.settle().await?;
        let node = cluster.node(a, 0);
        answers(node).await?;
        // The disks of the world take a random time for each write.
        let mut delays = Vec::new();
        for id in 0..9 {
            let saved_at = Instant::now();
            buy(node, id).await?;
            let confirmed_at = Instant::now();
            sleep(SECOND).await;
            let began = attempts()[id as usize];
            assert!(
                began <= confirmed_at + MS,
                "it has waited for more than its save"
            );
            delays.push(began - saved_at);
        }
        delays.sort_unstable();
        println!("the effects began after {delays:?}");
        assert!(delays[0] >= 60 * MS && delays[4] <= 72 * MS, "{delays:?}");
        Ok(())
    });
}

#[test]
fn an_effect_runs_after_all_nodes_were_down_and_its_answer_starts_the_actor() {
    run(async || {
        let cluster = one_node(with_keys).await?;
        let node = cluster.node("east", 0);
        IS_AWAY.set(true);
        buy(node, 1).await?;
        node.kill().await;
        IS_AWAY.set(false);
        node.restart().await?;
        sleep(30 * SECOND).await;
        let state = command(node, "state customers ann").await;
        assert!(
            state.contains(r#""Ok": 1"#) || state.contains(r#""Ok":1"#),
            "{state}"
        );
        Ok(())
    });
}

static FIND: Effect<(), ActorRef<Customer>> = Effect::new("find");
static SCOUT: Name<Scout> = Name::new("scout");

#[actor]
#[derive(Default)]
struct Scout;

#[actor]
impl Scout {
    pub async fn search(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.run(FIND.with(()).then(Self::found)).await
    }

    pub async fn found(
        &mut self,
        it: Result<ActorRef<Customer>, GaveUp>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.send(
            it.expect("it is found")
                .buy(Purchase { id: 7, customer: 0 }),
        )
        .await
    }
}

#[test]
fn an_answer_may_have_a_ref() {
    run(async || {
        let cluster = one_node(|node| with_keys(node).singleton(SCOUT, Scout::spec())).await?;
        let node = cluster.node("east", 0);
        let customer = ann(node);
        node.cluster()
            .system()
            .effect(FIND, async move |_, ()| Ok(customer));
        node.singleton(SCOUT).search().await??;
        sleep(5 * SECOND).await;
        assert_eq!(answers(node).await?, [Ok(7)]);
        Ok(())
    });
}

/// The actor ends after each call, much sooner than an attempt.
async fn short_lives() -> Outcome {
    let cluster = one_node(|node| {
        with_keys(node).effect(PAY, async |attempt, purchase| {
            let paid = outside::pay(attempt, purchase).await;
            sleep(2 * SECOND).await;
            paid
        })
    });
    let cluster = cluster.await?;
    let node = cluster.node("east", 0);
    buy(node, 1).await?;
    for _ in 0..20 {
        ann(node).leave().await?;
        sleep(300 * MS).await;
    }
    assert_eq!(attempts().len(), 1, "the effect was repeated");
    assert_eq!(answers(node).await?, [Ok(1)]);
    Ok(())
}

#[test]
fn an_attempt_outlives_the_instances_of_its_actor() {
    run(short_lives);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_attempt_for_each_instance() {
    is_found(
        ActorMutation::RepeatsAtEachStart,
        short_lives,
        "was repeated",
    );
}

#[test]
fn the_status_names_a_stuck_effect_and_an_operator_retries_or_drops_it() {
    run(async || {
        let cluster = one_node(with_keys).await?;
        let node = cluster.node("east", 0);
        IS_AWAY.set(true);
        buy(node, 1).await?;
        sleep(300 * SECOND).await;
        let [problem] = problems(node).await.try_into().expect("one problem");
        for part in [
            "\"ann\"",
            "keeps a message or an effect",
            "`pay`",
            "the provider is away",
        ] {
            assert!(problem.contains(part), "{problem}");
        }

        let before = attempts().len();
        let listed = command(node, "messages customers --method pay --retry").await;
        assert!(
            listed.contains("effect:pay") && listed.contains("\"id\":1"),
            "{listed}"
        );
        sleep(100 * MS).await;
        assert_eq!(attempts().len(), before + 1);

        command(node, "messages customers --to effect:pay --drop --yes").await;
        sleep(30 * SECOND).await;
        let [answer] = answers(node).await?.try_into().expect("one answer");
        assert!(answer.is_err_and(|it| it.may_have_happened() && it.reason().contains("operator")));
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn an_effect_in_a_backup_runs_with_its_key_once_it_is_restored() {
    run(async || {
        let cluster = one_node(with_keys).await?;
        let node = cluster.node("east", 0);
        let file = node.config_file().with_file_name("backup.jsonl");
        IS_AWAY.set(true);
        buy(node, 1).await?;
        command(node, &format!("backup {}", file.display())).await;
        command(node, "messages customers --drop --yes").await;
        node.keyed(CUSTOMERS).forget("ann").await?;
        IS_AWAY.set(false);
        let restore = format!(
            "restore {0} --all --replace --prune --undo {0}.undo",
            file.display()
        );
        command(node, &restore).await;
        sleep(60 * SECOND).await;
        // The provider has seen the key before the backup, and objects to a second one.
        assert_eq!(answers(node).await?, [Ok(1)]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_answer_that_its_method_refuses_is_named_and_outlasts_a_restore_that_drops_reminders() {
    run(async || {
        let cluster = one_node(with_keys).await?;
        let node = cluster.node("east", 0);
        let file = node.config_file().with_file_name("backup.jsonl");
        FAILS_ANSWERS.set(true);
        buy(node, 1).await?;
        sleep(200 * SECOND).await;
        let problem = problems(node).await.concat();
        assert!(
            problem.contains("the answer of an effect for the method `paid`"),
            "{problem}"
        );
        assert!(!problem.contains("cancel-reminder"), "{problem}");

        command(node, &format!("backup {}", file.display())).await;
        node.keyed(CUSTOMERS).forget("ann").await?;
        sleep(600 * SECOND).await;
        FAILS_ANSWERS.set(false);
        let restore = format!(
            "restore {0} --all --replace --prune --undo {0}.undo",
            file.display()
        );
        command(node, &(restore + " --overdue drop")).await;
        sleep(60 * SECOND).await;
        assert_eq!(answers(node).await?, [Ok(1)]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_effect_may_call_its_own_actor_while_that_moves() {
    run(async || {
        let cluster = TestCluster::start(&[("east", 3)], with_keys).await?;
        cluster.settle().await?;
        for index in 0..3 {
            let ask_back = |node: &TestNode| {
                let customer = ann(node);
                (node.cluster().system()).effect(PAY, async move |attempt, purchase| {
                    sleep(200 * MS).await;
                    customer.books().await?;
                    outside::pay(attempt, purchase).await
                });
            };
            cluster.nodes().for_each(ask_back);
            let (node, other) = (
                cluster.node("east", index),
                cluster.node("east", (index + 1) % 3),
            );
            let purchases = async {
                for id in 0..20 {
                    buy(other, 20 * index as u32 + id).await?;
                    sleep(50 * MS).await;
                }
                Outcome::Ok(())
            };
            let leave = async {
                sleep(300 * MS).await;
                let began = Instant::now();
                node.leave().await?;
                assert!(began.elapsed() < 5 * SECOND, "{:?}", began.elapsed());
                Ok(())
            };
            tokio::try_join!(purchases, leave)?;
            node.restart().await?;
            cluster.settle().await?;
        }
        sleep(20 * SECOND).await;
        let expected: Vec<_> = (0..60).map(Ok).collect();
        assert_eq!(answers(cluster.node("east", 0)).await?, expected);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn expired_entries_leave_a_full_store() {
    run(async || {
        let cluster = one_node(with_keys).await?;
        let node = cluster.node("east", 0);
        buy(node, 1).await?;
        sleep(10 * SECOND).await;
        node.fail_disk(DiskFailure::NearlyFull);
        sleep(5 * SECOND).await;
        let refused = ann(node).buy(Purchase { id: 2, customer: 0 }).await;
        assert_eq!(refused, Err(CallError::NotSaved(SaveError::Full)));
        let state = command(node, "state customers ann").await;
        assert!(has_recent(&state), "{state}");
        sleep(120 * SECOND).await;
        let state = command(node, "state customers ann").await;
        assert!(!has_recent(&state), "{state}");
        Ok(())
    });
}
