//! Durable messages that keep failing harm nobody else, and an operator can deal with them.

use std::cell::{Cell, RefCell};

use quorate::testing::Simulation;
use quorate_regions::cli::Exit;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;

use super::{one_node, problems, seconds};
use crate::Outcome;
use crate::sweeps::run_command;

static PURSES: Name<Purse> = Name::new("purses");
static BANK: Name<Purse> = Name::new("bank");

thread_local! {
    static IS_AWAY: Cell<bool> = const { Cell::new(true) };
    static ATTEMPTS: RefCell<Vec<u32>> = RefCell::default();
}

/// Counts the messages that it has handled.
#[actor]
struct Purse(#[autosaved] u32);

#[actor]
impl Purse {
    pub(super) fn pay(&self, to: ActorRef<Self>, count: u32, cx: &mut Context<Self>) {
        let me = cx.me();
        (0..count).for_each(|_| cx.send(to.credit(me.clone())).stage());
    }

    pub(super) fn credit(
        &mut self,
        from: ActorRef<Self>,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        self.0 += 1;
        if IS_AWAY.get() {
            return Err(HandlerError::new(503, "the service is away"));
        }
        cx.send(from.count()).stage();
        Ok(())
    }

    pub(super) async fn poison(
        &self,
        to: ActorRef<Self>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.send(to.explode()).await
    }

    /// Takes some time, so that other calls wait behind it.
    pub(super) async fn explode(&self, cx: &mut Context<Self>) {
        ATTEMPTS.with_borrow_mut(|it| it.push(cx.attempt()));
        tokio::time::sleep(Duration::from_millis(50)).await;
        panic!("scripted");
    }

    pub(super) async fn pay_on_mars(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.send(cx.keyed(PURSES).at("mars").get("bob").count())
            .await
    }

    pub(super) fn count(&self) -> u32 {
        self.0
    }
}

fn run(test: impl AsyncFn(&TestCluster, &dyn Fn(&str) -> ActorRef<Purse>) -> Outcome + Sync) {
    Simulation::new().replays(0).run(async || {
        let cluster = one_node(|it| {
            it.keyed(PURSES, |_| Purse::spec())
                .singleton(BANK, Purse::spec())
        })
        .await?;
        let node = cluster.node("east", 0);
        let purse = |key: &str| match key {
            "bank" => node.singleton(BANK),
            _ => node.keyed(PURSES).get(key),
        };
        test(&cluster, &purse).await
    });
}

/// Runs `quorate messages`, and returns the lines after its list.
async fn messages(cluster: &TestCluster, words: &str) -> String {
    let (exit, output) = run_command(cluster.node("east", 0), &format!("messages {words}")).await;
    assert_eq!(exit, Exit::Well, "{output}");
    let (listed, rest): (Vec<_>, Vec<_>) = output.lines().partition(|it| it.contains(" unsent "));
    assert!(
        rest[0].starts_with(&format!("messages: {};", listed.len())),
        "{output}"
    );
    rest.join("; ")
}

#[test]
fn a_singleton_serves_others_while_many_messages_panic_in_it() {
    run(async |cluster, purse| {
        for sender in 0..10 {
            purse(&sender.to_string()).poison(purse("bank")).await??;
        }
        for _ in 0..350 {
            purse("bank")
                .count()
                .timeout(Duration::from_secs(1))
                .await?;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        assert!(problems(cluster).await.contains("`explode`"));
        Ok(())
    });
}

#[test]
fn the_status_names_a_message_that_ends_its_own_sender() {
    run(async |cluster, purse| {
        purse("ann").poison(purse("ann")).await??;
        seconds(35).await;
        assert!(problems(cluster).await.contains("`explode`"));
        assert_eq!(ATTEMPTS.take()[..3], [1, 2, 3]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_operator_lists_drops_and_retries_the_messages_of_many_senders() {
    run(async |cluster, purse| {
        for sender in ["ann", "eve", "bank"] {
            purse(sender).pay(purse("bob"), 2).await?;
            purse(sender).poison(purse("bob")).await??;
            purse(sender).pay(purse("bob"), 1).await?;
            purse(sender).pay(purse("kim"), 5).await?;
        }
        for (words, result) in [
            ("purses", "messages: 18; senders: 2"),
            ("purses ann --to purses", "messages: 9; senders: 1"),
            ("purses --to bank --drop", "messages: 0; senders: 0"),
            (
                "purses --to-key kim --drop --yes",
                "messages: 10; senders: 2; dropped: 10",
            ),
            (
                "purses --method explode --drop --yes",
                "messages: 2; senders: 2; dropped: 2",
            ),
            (
                "bank --method explode --drop --yes",
                "messages: 1; senders: 1; dropped: 1",
            ),
        ] {
            assert_eq!(messages(cluster, words).await, result);
        }
        seconds(40).await;
        IS_AWAY.set(false);
        messages(cluster, "purses --retry").await;
        messages(cluster, "bank --retry").await;
        seconds(1).await;
        assert_eq!(
            [purse("bob").count().await?, purse("kim").count().await?],
            [9, 5]
        );
        seconds(3).await;
        assert_eq!(problems(cluster).await, "");
        Ok(())
    });
}

#[test]
fn a_send_to_an_unknown_place_names_that_place() {
    run(async |_, purse| {
        let error = purse("ann").pay_on_mars().await?.unwrap_err().to_string();
        assert!(error.contains("place"), "{error}");
        Ok(())
    });
}

async fn fill(from: &ActorRef<Purse>, to: &ActorRef<Purse>) -> Outcome {
    for _ in 0..16 {
        from.pay(to.clone(), 1_024)
            .timeout(Duration::from_secs(30))
            .await?;
    }
    assert!(from.pay(to.clone(), 1).await.is_err());
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn two_full_outboxes_for_each_other_drain() {
    run(async |_, purse| {
        let [ann, bob] = ["ann", "bob"].map(purse);
        fill(&ann, &bob).await?;
        fill(&bob, &ann).await?;
        IS_AWAY.set(false);
        seconds(90).await;
        assert_eq!([ann.count().await?, bob.count().await?], [16_384; 2]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_full_outbox_has_a_bounded_reserve_for_others_and_is_dropped_by_one_command() {
    run(async |cluster, purse| {
        fill(&purse("ann"), &purse("bob")).await?;
        purse("ann").pay(purse("kim"), 1_024).await?;
        assert!(purse("ann").pay(purse("kim"), 1).await.is_err());
        let dropped = messages(cluster, "purses ann --to-key bob --drop --yes").await;
        assert!(dropped.ends_with("dropped: 16384"), "{dropped}");
        IS_AWAY.set(false);
        seconds(30).await;
        assert_eq!(
            [purse("bob").count().await?, purse("kim").count().await?],
            [0, 1_024]
        );
        Ok(())
    });
}
