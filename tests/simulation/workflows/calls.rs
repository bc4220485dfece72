//! The receiver of a durable call saves its turn and its reply in one write, or neither (D11, D12).

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::workflows::{Steps, WorkflowOutcome};
use tokio::time::{Instant, sleep};

use super::script::{
    DAY, Ending, FLAW, Flaw, GO, SCRIPTS, SECOND, WALLETS, deploy, done, expect_stall, only,
    outcome, program, run, start,
};
use crate::one_node::{one_node, problems};

async fn ask_flawed(w: Steps) -> Ending {
    let reply = w.call("ask", w.keyed(WALLETS).get(w.id()).flawed()).await;
    reply.map_err(|it| it.status().to_string())
}

async fn balance(cluster: &TestCluster, key: &str) -> Result<u64, CallError> {
    only(cluster).keyed(WALLETS).get(key).balance().await
}

#[test]
fn a_passing_error_is_repeated_for_days_and_any_other_is_the_reply() {
    run(async || {
        FLAW.set(Flaw::Status(503));
        let (cluster, script) = start(ask_flawed).await?;
        for flaw in [Flaw::Status(429), Flaw::Panic] {
            sleep(35 * SECOND).await;
            FLAW.set(flaw);
            cluster.pass(DAY).await;
        }
        sleep(5 * SECOND).await;
        let named = problems(only(&cluster)).await.concat();
        assert!(named.contains("the reply to its step \"ask\""), "{named}");
        FLAW.set(Flaw::None);
        assert_eq!(outcome(&script).await?, done("done"));

        FLAW.set(Flaw::Status(409));
        let refused = only(&cluster).workflows(SCRIPTS).get("b");
        refused.start(0).await??;
        assert_eq!(
            outcome(&refused).await?,
            WorkflowOutcome::Failed("409".to_owned())
        );
        assert_eq!(
            (balance(&cluster, "a").await?, balance(&cluster, "b").await?),
            (1, 0)
        );
        Ok(())
    });
}

#[test]
fn a_step_that_is_refused_within_an_ok_changes_nothing_and_is_not_undone() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.call("lend", ann.credit(5)).await;
            let debit = w.call("take", ann.checked_debit(8)).undo(ann.credit(8));
            let rest = debit.await.map_err(|it| it.to_string())??;
            Ok(rest.to_string())
        })
        .await?;
        let refused = WorkflowOutcome::Failed("not enough".to_owned());
        assert_eq!(outcome(&script).await?, refused);
        assert_eq!(balance(&cluster, "ann").await?, 5);
        Ok(())
    });
}

#[test]
fn a_turn_that_is_not_one_write_is_undone_and_stalls_its_workflow() {
    run(refused_turns);
}

pub(super) async fn refused_turns() -> crate::Outcome {
    deploy(ask_flawed);
    let cluster = one_node(program).await?;
    for (id, flaw, reason) in [
        ("a", Flaw::Checkpoint, "checkpoint"),
        ("c", Flaw::KeptPort, "has not answered"),
        ("d", Flaw::LargeReply, "more than 64 KiB"),
    ] {
        FLAW.set(flaw);
        let script = only(&cluster).workflows(SCRIPTS).get(id);
        script.start(0).await??;
        expect_stall(&script, reason).await?;
        assert_eq!(balance(&cluster, id).await?, 0);
        if flaw == Flaw::LargeReply {
            script.cancel().await??;
            assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
        } else {
            FLAW.set(Flaw::None);
            assert_eq!(outcome(&script).await?, done("done"));
            assert_eq!(balance(&cluster, id).await?, 1);
        }
    }
    Ok(())
}

#[test]
fn a_compensation_that_fails_stalls_the_workflow_until_it_succeeds() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.call("lend", ann.credit(5)).undo(ann.debit(8)).await;
            Err("no".to_owned())
        })
        .await?;
        expect_stall(&script, r#""undo lend" fails: {"Err":"not enough"}"#).await?;
        only(&cluster).keyed(WALLETS).get("ann").credit(4).await?;
        // Events do not put the next try off.
        for _ in 0..4 {
            sleep(SECOND).await;
            script.signal(GO, 0).await??;
        }
        assert!(script.status().await??.stage.has_ended());
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("no".to_owned())
        );
        assert_eq!(balance(&cluster, "ann").await?, 1);
        Ok(())
    });
}

#[test]
fn a_plain_actor_gets_the_reply_of_its_call() {
    run(async || {
        let cluster = one_node(program).await?;
        let node = only(&cluster);
        let (ann, bob) = (
            node.keyed(WALLETS).get("ann"),
            node.keyed(WALLETS).get("bob"),
        );
        bob.credit(10).await?;
        ann.collect("bob", 7).await?;
        ann.collect("bob", 7).await?;
        cluster
            .until(async || ann.balance().await == Ok(1_007))
            .await?;
        assert_eq!(bob.balance().await?, 3);

        FLAW.set(Flaw::LargeReply);
        ann.ask_flawed("bob").await?;
        sleep(40 * SECOND).await;
        let named = problems(node).await.concat();
        assert!(
            named.contains("`flawed`") && named.contains("more than 64 KiB"),
            "{named}"
        );
        FLAW.set(Flaw::None);
        cluster
            .until(async || ann.balance().await == Ok(1_011))
            .await?;
        assert_eq!(bob.balance().await?, 4);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_call_waits_and_is_named_while_its_receiver_has_no_state() {
    #[actor]
    #[derive(Default)]
    struct Stateless(u64);

    #[actor(name = "simulation::Wallet")]
    impl Stateless {
        pub(super) fn credit(&mut self, cents: u64) -> u64 {
            self.0 += cents;
            self.0
        }
    }

    run(async || {
        deploy(async |w| {
            Ok(w.call("fill", w.keyed(WALLETS).get("ann").credit(5))
                .await
                .to_string())
        });
        let old = |node: ClusterBuilder| match node.config().node.region.as_str() {
            "east" => program(node),
            _ => node.keyed(Name::new("wallets"), |_| Stateless::spec()),
        };
        let regions = [("east", 1), ("west", 1), ("south", 1)];
        let cluster = TestCluster::start_with(
            &regions,
            |it| it.set("singletons.wallets.home", ["west"]),
            old,
        )
        .await?;
        let (east, script) = (only(&cluster), only(&cluster).workflows(SCRIPTS).get("a"));
        cluster
            .until(async || script.start(0).await.is_ok())
            .await?;
        sleep(40 * SECOND).await;
        let named = problems(east).await.concat();
        assert!(named.contains("no `#[autosaved]` field"), "{named}");
        cluster.node("west", 0).restart_with(program).await?;
        assert_eq!(outcome(&script).await?, done("5"));
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_call_between_distant_regions_waits_for_two_writes() {
    run(async || {
        deploy(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.call("first", ann.credit(1)).await;
            w.wait("go", GO, DAY).await;
            for step in 0..10 {
                w.call(format!("credit {step}"), ann.credit(1)).await;
            }
            Ok(String::new())
        });
        let cluster =
            TestCluster::start(&[("east", 1), ("west", 1), ("south", 1)], program).await?;
        cluster.settle().await?;
        let round_trip = SECOND / 10;
        for (a, b) in [("east", "west"), ("east", "south"), ("west", "south")] {
            cluster.set_round_trip(a, b, round_trip);
        }
        let script = only(&cluster).workflows(SCRIPTS).get("a");
        script.start(0).await??;
        sleep(8 * SECOND).await;
        script.signal(GO, 0).await??;
        let began = Instant::now();
        outcome(&script).await?;
        let writes = began.elapsed().div_duration_f64(10 * round_trip);
        assert!(
            (2.0..2.5).contains(&writes),
            "a call takes {writes} round trips"
        );
        Ok(())
    });
}
