//! A message changes its receiver once, however that receiver fails, ends or changes (D3, D5, D8).

use futures_util::future::join_all;
use quorate::host::{ActorMutation, plant};
use quorate_regions::prelude::*;
use tests::simulate;

use super::Ending::{Forget, Stay, Stop};
use super::{ACCOUNTS, Account, BANK, HOUR, JOBS, World, eventually, pay, received, sorted};

/// A later bank, which cannot read the arguments of `add`.
#[actor]
#[derive(Default)]
struct TextBank(String);

#[actor(name = "tests::Account")]
impl TextBank {
    pub fn add(&mut self, number: String) {
        self.0 = number;
    }
}

/// A later bank, whose `add` has a further argument.
#[actor]
#[derive(Default)]
struct NotingBank(Option<(u32, Option<String>)>);

#[actor(name = "tests::Account")]
impl NotingBank {
    pub fn add(&mut self, number: u32, note: Option<String>) {
        self.0 = Some((number, note));
    }

    pub fn last(&self) -> Option<(u32, Option<String>)> {
        self.0.clone()
    }
}

/// Lets a receiver save the number 1 from `ann`, which hears no confirmation.
async fn deliver_unconfirmed(world: &World, key: &str, to: &ActorRef<Account>) {
    let _early = plant(Some(ActorMutation::WritesCheckpointOfMessage));
    world.probe.faults.add(format!("{key} does not confirm"));
    pay(&world.get("ann"), to, 1, Stay).await;
    assert_eq!(received(to, 1).await, [1]);
    world.probe.faults.take();
}

#[test]
fn a_receiver_that_fails_holds_up_only_its_own_messages() {
    simulate(async || {
        let world = World::apart().await;
        let (ann, bank) = (world.get("ann"), world.node().singleton(BANK));
        let failing = [
            world.get("bob"),
            world.get("eve"),
            world.node().supervisor(JOBS).get("late"),
        ];
        world.probe.faults.add("bob refuses 1");
        world.probe.faults.add("eve panics");
        for number in 0..3 {
            for to in failing.iter().chain([&bank]) {
                pay(&ann, to, number, Stay).await;
            }
        }
        assert_eq!(received(&bank, 3).await, [0, 1, 2]);
        assert_eq!(received(&failing[0], 1).await, [0]);
        world.probe.faults.take();
        world.child("late").await;
        for to in &failing {
            assert_eq!(received(to, 3).await, [0, 1, 2]);
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_reply_port_and_a_full_mailbox_lose_and_repeat_nothing() {
    simulate(async || {
        let world = World::apart().await;
        let (bob, narrow) = (world.get("bob"), world.get("narrow"));
        world.get("ann").ask(bob.clone()).await.unwrap().unwrap();
        assert_eq!(received(&bob, 1).await, [1]);
        assert_eq!(world.probe.count("bob answers"), 2);

        join_all(
            (0..30).map(async |it| pay(&world.get(&(it % 6).to_string()), &narrow, it, Stay).await),
        )
        .await;
        assert_eq!(
            sorted(received(&narrow, 30).await),
            (0..30).collect::<Vec<_>>()
        );
    });
}

#[test]
fn a_repetition_after_two_days_does_not_run() {
    simulate(async || {
        let world = World::alone().await;
        deliver_unconfirmed(&world, "bob", &world.get("bob")).await;
        world.outage(48 * HOUR).await;
        assert!(
            world
                .run("state accounts ann")
                .await
                .unwrap()
                .contains("unsent")
        );
        pay(&world.get("ann"), &world.get("bob"), 2, Stay).await;
        assert_eq!(received(&world.get("bob"), 2).await, [1, 2]);
    });
}

#[test]
fn marks_outlive_a_state_that_its_actor_forgets_or_that_expires() {
    simulate(async || {
        let world = World::alone().await;
        for (key, ending) in [("bob", Forget), ("brief", Stop)] {
            let to = world.get(key);
            deliver_unconfirmed(&world, key, &to).await;
            to.end(ending).await.unwrap().unwrap();
            world.cluster.pass(2 * HOUR).await;
            eventually("no state", async || {
                world.saved(key).await.is_none().then_some(())
            })
            .await;
            pay(&world.get("ann"), &to, 2, Stay).await;
            assert_eq!(received(&to, 1).await, [2]);
        }
    });
}

#[test]
fn an_unconfirmed_message_comes_again_to_a_deleted_key_but_not_to_the_next_child() {
    simulate(async || {
        let world = World::alone().await;
        let (bob, job) = (world.get("bob"), world.child("job").await);
        deliver_unconfirmed(&world, "bob", &bob).await;
        world.node().keyed(ACCOUNTS).forget("bob").await.unwrap();
        deliver_unconfirmed(&world, "job", &job).await;
        world.node().supervisor(JOBS).stop("job").await.unwrap();
        for (to, numbers) in [(bob, &[1, 2][..]), (world.child("job").await, &[2])] {
            pay(&world.get("ann"), &to, 2, Stay).await;
            assert_eq!(received(&to, numbers.len()).await, numbers);
        }
    });
}

#[test]
fn a_message_waits_for_a_program_that_has_its_receiver_and_reads_its_arguments() {
    simulate(async || {
        let world = World::alone().await;
        let (node, spec) = (world.node(), Account::spec(world.probe.clone()));
        world.probe.faults.add("bank refuses");
        pay(&world.get("ann"), &node.singleton(BANK), 1, Stop).await;
        let senders = move |node: ClusterBuilder| {
            let spec = spec.clone();
            node.keyed(ACCOUNTS, move |_| spec.clone())
        };
        node.restart_with(senders.clone()).await.unwrap();
        world.until_problem("has not registered the name").await;

        let others = senders.clone();
        node.restart_with(move |it| others(it).singleton(Name::new("bank"), TextBank::spec()))
            .await
            .unwrap();
        world.until_problem("cannot read it").await;

        let bank = Name::new("bank");
        node.restart_with(move |it| senders(it).singleton(bank, NotingBank::spec()))
            .await
            .unwrap();
        let last = eventually("the message", async || {
            node.singleton(bank).last().await.ok()?
        })
        .await;
        assert_eq!(last, (1, None));
    });
}
