//! A message that a child has handled before its end counts as delivered, and no other does (D8).

use quorate::host::{ActorMutation, plant};
use quorate_regions::prelude::*;
use tests::simulate;

use super::Ending::{Forget, Stay, StopAndFail};
use super::{JOBS, World, pay, received};

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_child_that_ends_after_the_time_of_its_batch_leaves_no_key() {
    simulate(async || {
        let _early = plant(Some(ActorMutation::WritesCheckpointOfMessage));
        let world = World::alone().await;
        world.probe.faults.add("job is slow");
        world.probe.faults.add("job is done");
        pay(&world.get("ann"), &world.child("job").await, 1, Forget).await;
        world.until_problem("still busy").await;
        world.until_no_keys("accounts").await;
        world.until_no_keys("jobs").await;
        world.until_no_problem().await;
        assert_eq!(world.probe.count("job adds"), 1);
    });
}

#[test]
fn after_an_outage_only_the_unhandled_message_waits_for_the_next_child() {
    simulate(async || {
        let _early = plant(Some(ActorMutation::WritesCheckpointOfMessage));
        let world = World::alone().await;
        let job = world.child("job").await;
        // The stop takes seconds, so the courier then pauses for longer than the next steps take.
        world.probe.faults.add("job is slow");
        pay(&world.get("ann"), &job, 1, Stay).await;
        let has_added = async || (world.probe.count("job adds") == 1).then_some(());
        tests::until("the delivery", has_added).await;
        world.probe.faults.take();
        world.node().supervisor(JOBS).stop("job").await.unwrap();
        pay(&world.get("ann"), &job, 2, Forget).await;
        let unsent = async || {
            let state = world.run("state accounts ann").await.unwrap();
            state.lines().filter(|it| it.starts_with("unsent ")).count()
        };
        assert_eq!(unsent().await, 2);
        world.outage(Duration::ZERO).await;
        world
            .until_problem("does not run: there is no child with this id")
            .await;
        assert_eq!(unsent().await, 1);

        assert_eq!(received(&world.child("job").await, 1).await, [2]);
        world.node().supervisor(JOBS).stop("job").await.unwrap();
        world.until_no_keys("accounts").await;
        world.until_no_keys("jobs").await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn children_that_pay_themselves_or_each_other_and_end_leave_no_key() {
    simulate(async || {
        let _early = plant(Some(ActorMutation::WritesCheckpointOfMessage));
        let world = World::apart().await;
        let pairs = [("ann", "bob"), ("bob", "ann"), ("eve", "eve")];
        for (from, to) in pairs {
            world.probe.faults.add(format!("{to} refuses"));
            pay(&world.child(from).await, &world.child(to).await, 1, Stay).await;
        }
        world.probe.faults.take();
        for (id, _) in pairs {
            world.probe.faults.add(format!("{id} is done"));
        }
        // This child ends by its panic, so its message to itself is never confirmed.
        world.probe.faults.add("temporary does not confirm");
        let temporary = world.child("temporary").await;
        pay(&temporary, &temporary, 1, Stay).await;
        world.until_no_keys("jobs").await;
        for id in ["ann", "bob", "eve", "temporary"] {
            assert_eq!(world.probe.count(&format!("{id} adds")), 1, "{id}");
        }
    });
}

#[test]
fn a_child_that_stops_keeps_its_state_if_an_error_has_dropped_its_message() {
    simulate(async || {
        let world = World::alone().await;
        let (job, bob) = (world.child("job").await, world.get("bob"));
        job.add(7).await.unwrap().unwrap();
        let paid = job.pay(bob, 1, StopAndFail).await;
        assert!(matches!(paid, Ok(Err(_))), "{paid:?}");
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(job.numbers().await, Ok(vec![7]));

        // An error that has dropped no message ends the child.
        job.end(StopAndFail).await.unwrap().unwrap_err();
        world.until_no_keys("jobs").await;
    });
}
