//! Each kind of message, before a creation and after a `forget`.

use quorate::testing::Simulation;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::workflows::{Steps, Workflow, WorkflowOutcome};
use tokio::time::sleep;

use super::wallet::{Book, INITS, PAYERS, Refused, UNDELIVERED, WALLETS, Wallet, program};
use crate::Outcome;
use crate::one_node::problems;

const SECOND: Duration = Duration::from_secs(1);

static TIPS: Workflow<(), (), Refused> = Workflow::new("tips");

async fn tip(w: Steps, (): ()) -> Result<(), Refused> {
    w.call("tip", w.keyed(WALLETS).get(w.id()).credit(9)).await
}

/// Runs a test on two nodes, so that some of its calls are local and some are remote.
fn run(test: impl AsyncFn(&TestCluster, KeyedActors<Wallet>) -> Outcome + Sync) {
    Simulation::new().replays(0).run(async || {
        let cluster =
            TestCluster::start(&[("east", 2)], |it| program(it).workflow(TIPS, tip)).await?;
        cluster.settle().await?;
        test(&cluster, cluster.node("east", 0).keyed(WALLETS)).await
    });
}

#[test]
fn a_call_or_a_cast_before_the_creation_runs_no_init_and_stores_nothing() {
    run(async |_, wallets| {
        for key in ["ann", "bob", "eve", "kim"] {
            let wallet = wallets.get(key);
            assert_eq!(wallet.credits().await, Err(CallError::NotFound));
            assert_eq!(wallet.credit(1).await, Err(CallError::NotFound));
            assert_eq!(wallet.credit(2).once("2").await, Err(CallError::NotFound));
            wallet.credit(3).cast()?;
        }
        sleep(SECOND).await;
        assert_eq!((INITS.take().len(), UNDELIVERED.take()), (0, vec![3; 4]));
        assert_eq!(wallets.keys_after("").next().await?, None);

        let ann = wallets.get("ann");
        let serial = ann.open(true).await?.unwrap();
        assert_eq!(ann.credit(2).once("2").await?, Ok(()));
        let credits = vec![2];
        assert_eq!(wallets.saved("ann").await?, Some(Book { serial, credits }));
        assert_eq!(INITS.take(), ["ann"]);
        Ok(())
    });
}

#[test]
fn a_creation_that_fails_leaves_neither_the_value_nor_the_reminder_of_its_init() {
    run(async |_, wallets| {
        let ann = wallets.get("ann");
        assert_eq!(ann.open(false).await?, Err(Refused::BadPapers));
        assert_eq!(ann.credits().await, Err(CallError::NotFound));
        let broken = wallets.get("broken").open(true).once("open").await;
        assert!(broken.unwrap_err().to_string().contains("it cannot start"));
        assert_eq!(wallets.keys_after("").next().await?, None);
        assert_eq!(INITS.take(), ["ann", "broken"]);
        assert!(ann.open(true).await?.is_ok());
        Ok(())
    });
}

#[test]
fn a_durable_call_and_a_step_get_not_found_as_their_reply() {
    run(async |cluster, wallets| {
        let node = cluster.node("east", 0);
        let payer = node.keyed(PAYERS).get("shop");
        payer.call(wallets.get("ann"), 1).await?;
        let tip = node.workflows(TIPS).get("ann");
        tip.start(()).await??;
        sleep(20 * SECOND).await;
        assert_eq!(payer.reply(1).await?, Some(Err(Refused::NoWallet)));
        assert_eq!(
            tip.outcome().await?,
            WorkflowOutcome::Failed(Refused::NoWallet)
        );
        assert_eq!(wallets.saved::<Book>("ann").await?, None);
        cluster.pass(Duration::from_hours(3)).await;
        sleep(120 * SECOND).await;
        assert_eq!(wallets.keys_after("").next().await?, None);
        assert_eq!(INITS.take().len(), 0);
        Ok(())
    });
}

#[test]
fn a_durable_send_waits_for_the_creation_and_is_named_meanwhile() {
    run(async |cluster, wallets| {
        let node = cluster.node("east", 0);
        let (payers, ann) = (node.keyed(PAYERS), wallets.get("ann"));
        payers.get("shop").send(ann.clone(), 1).await?;
        sleep(40 * SECOND).await;
        let named = problems(node).await.concat();
        assert!(named.contains("its receiver does not exist"), "{named}");
        assert_eq!(INITS.take().len(), 0);

        payers.get("clerk").open(ann.clone()).await?;
        sleep(120 * SECOND).await;
        assert_eq!(ann.credits().await?, [1]);
        assert_eq!(problems(node).await.concat(), "");
        Ok(())
    });
}

#[test]
fn nothing_that_a_forgotten_actor_has_left_behind_brings_it_back() {
    run(async |cluster, wallets| {
        let node = cluster.node("east", 0);
        let (ann, bob) = (wallets.get("ann"), wallets.get("bob"));
        let first = ann.open(true).once("open").await?;
        bob.open(true).await?.unwrap();
        ann.close(bob.clone()).once("close").await?;
        ann.close(bob.clone()).once("close").await?;
        assert_eq!(ann.open(true).once("open").await?, first);
        sleep(60 * SECOND).await;
        assert_eq!(ann.credits().await, Err(CallError::NotFound));
        assert_eq!(
            (bob.credits().await?, UNDELIVERED.take()),
            (vec![0], vec![1])
        );
        assert_eq!(INITS.take().iter().filter(|it| *it == "ann").count(), 1);
        assert_eq!(problems(node).await.concat(), "");
        assert_ne!(ann.open(true).await?, first);
        Ok(())
    });
}
