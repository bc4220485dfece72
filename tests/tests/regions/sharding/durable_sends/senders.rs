//! An outbox is delivered while its sender does not run, and outlives its state (D2, D8, D9).

use futures_util::future::join_all;
use quorate_regions::prelude::*;
use tests::simulate;
use tokio::time::Instant;

use super::Ending::{Forget, Stay, Stop};
use super::{ACCOUNTS, BANK, HOUR, JOBS, World, eventually, pay, received, sorted};

#[test]
fn a_sender_that_stops_at_once_delivers_within_a_second() {
    simulate(async || {
        let world = World::apart().await;
        let bob = world.get("bob");
        for sender in [world.get("ann"), world.child("job").await] {
            received(&bob, 0).await;
            world.probe.events.take();
            pay(&sender, &bob, 1, Stop).await;
            let began = Instant::now();
            world.probe.until("bob adds").await;
            assert!(
                began.elapsed() < Duration::from_secs(1),
                "{:?}",
                began.elapsed()
            );
        }
    });
}

#[test]
fn keyed_senders_deliver_after_each_kind_of_end_without_another_start() {
    simulate(async || {
        let world = World::apart().await;
        let (bob, keys) = (
            world.get("bob"),
            ["idle", "stops", "forgets", "forgotten", "deleted"],
        );
        world.probe.faults.add("bob refuses");
        for (number, (key, ending)) in
            (0..).zip(keys.into_iter().zip([Stay, Stop, Forget, Stay, Stop]))
        {
            pay(&world.get(key), &bob, number, ending).await;
        }
        world
            .node()
            .keyed(ACCOUNTS)
            .forget("forgotten")
            .await
            .unwrap();
        world.run("forget accounts deleted --yes").await.unwrap();
        world.probe.until("idle ends").await;
        for key in &keys[2..] {
            assert_eq!(world.saved(key).await, None);
        }

        world.probe.mend("bob refuses");
        assert_eq!(sorted(received(&bob, 5).await), [0, 1, 2, 3, 4]);
        world.until_no_keys("accounts --prefix forg").await;
        assert_eq!(world.saved("stops").await, Some(vec![]));
        assert_eq!(
            keys.map(|it| world.probe.count(&format!("{it} starts"))),
            [1; 5]
        );
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn children_deliver_after_each_kind_of_end_and_leave_no_record() {
    simulate(async || {
        let world = World::apart().await;
        let (bob, jobs) = (world.get("bob"), world.node().supervisor(JOBS));
        for fault in [
            "bob refuses",
            "unborn greets",
            "unborn cannot start",
            "temporary panics",
        ] {
            world.probe.faults.add(fault);
        }
        pay(&world.child("done").await, &bob, 0, Stop).await;
        for (number, id) in (1..).zip(["stopped", "deleted", "temporary"]) {
            pay(&world.child(id).await, &bob, number, Stay).await;
        }
        jobs.stop("stopped").await.unwrap();
        world.run("forget jobs deleted --yes").await.unwrap();
        assert!(jobs.get("temporary").add(0).await.is_err());
        assert!(jobs.start("unborn", ()).await.is_err());

        world.probe.mend("bob refuses");
        world.until_no_keys("jobs").await;
        assert_eq!(sorted(received(&bob, 5).await), [0, 1, 2, 3, 100]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_new_child_or_actor_takes_the_outbox_of_its_key_over_in_order() {
    simulate(async || {
        let world = World::apart().await;
        let (bob, eve) = (world.get("bob"), world.get("eve"));
        for number in 0..12 {
            let child = world.child("job").await;
            assert_eq!(received(&child, 0).await.len(), 0);
            child.add(9).await.unwrap().unwrap();
            pay(&child, &bob, number, Stay).await;
            world.node().supervisor(JOBS).stop("job").await.unwrap();
        }
        for number in 0..12 {
            pay(&world.get("ann"), &eve, number, Forget).await;
        }
        for receiver in [bob, eve] {
            assert_eq!(received(&receiver, 12).await, (0..12).collect::<Vec<_>>());
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn all_kinds_of_senders_deliver_after_moves_and_a_restart_of_all_nodes() {
    simulate(async || {
        let world = World::apart().await;
        let bob = world.get("bob");
        world.probe.faults.add("bob refuses");
        pay(&world.get("ann"), &bob, 0, Stay).await;
        pay(&world.node().singleton(BANK), &bob, 1, Stay).await;
        pay(&world.child("temporary").await, &bob, 2, Stay).await;
        pay(&world.child("done").await, &bob, 3, Stop).await;
        pay(&world.child("job").await, &bob, 4, Stay).await;
        world.outage(Duration::ZERO).await;
        world.probe.mend("bob refuses");
        let bob = world.get("bob");
        assert_eq!(sorted(received(&bob, 5).await), [0, 1, 2, 3, 4]);
        assert_eq!(world.probe.count("ann starts"), 1);

        world.probe.faults.add("bob refuses");
        join_all((5..25).map(async |it| pay(&world.get(&it.to_string()), &bob, it, Stay).await))
            .await;
        world.run("drain east/n0").await.unwrap();
        world.probe.mend("bob refuses");
        assert_eq!(
            sorted(received(&bob, 25).await),
            (0..25).collect::<Vec<_>>()
        );
    });
}

#[test]
fn senders_that_cannot_start_deliver_and_a_child_stays_in_its_list() {
    simulate(async || {
        let world = World::alone().await;
        let bob = world.get("bob");
        world.probe.faults.add("bob refuses");
        for (key, sender) in [("ann", world.get("ann")), ("job", world.child("job").await)] {
            pay(&sender, &bob, 1, Stay).await;
            sender.plan(Duration::from_secs(1)).await.unwrap().unwrap();
            world.probe.faults.add(format!("{key} cannot start"));
            world.probe.faults.add(format!("{key} panics"));
            assert!(sender.add(0).await.is_err());
        }
        eventually("a give-up", async || {
            world
                .node()
                .supervisor(JOBS)
                .children()
                .await
                .ok()?
                .pop()?
                .failure
        })
        .await;
        world.probe.mend("bob refuses");
        assert_eq!(received(&bob, 2).await, [1, 1]);

        world.outage(Duration::ZERO).await;
        world.probe.faults.take();
        assert_eq!(received(&world.get("bob"), 4).await, [1, 1, 200, 200]);
    });
}

#[test]
fn hooks_and_reminders_send_and_a_stuck_outbox_delays_no_reminder() {
    simulate(async || {
        let world = World::apart().await;
        let ann = world.get("ann");
        for fault in ["eve refuses", "ann greets", "ann says goodbye"] {
            world.probe.faults.add(fault);
        }
        ann.plan(Duration::from_secs(3)).await.unwrap().unwrap();
        let began = Instant::now();
        pay(&ann, &world.get("eve"), 1, Stop).await;
        world.probe.until("ann rings").await;
        assert!(began.elapsed() < Duration::from_secs(4));
        assert_eq!(
            received(&world.get("bob"), 5).await,
            [100, 300, 100, 200, 300]
        );
    });
}

#[test]
fn a_lifetime_ends_only_after_the_delivery_and_then_no_record_is_left() {
    simulate(async || {
        let world = World::alone().await;
        let bob = world.get("bob");
        world.probe.faults.add("bob refuses");
        pay(&world.get("brief"), &bob, 1, Stop).await;
        world.probe.until("bob refuses").await;
        world.cluster.pass(2 * HOUR).await;
        assert!(world.saved("brief").await.is_some());
        world.probe.mend("bob refuses");
        assert_eq!(received(&bob, 1).await, [1]);
        eventually("the end of the lifetime", async || {
            world.cluster.pass(HOUR).await;
            world.saved("brief").await.is_none().then_some(())
        })
        .await;
        bob.end(Forget).await.unwrap().unwrap();
        world.cluster.pass(2 * HOUR).await;
        world.until_no_keys("accounts").await;
    });
}

#[test]
fn a_sender_with_a_store_of_its_own_delivers_at_its_next_start() {
    simulate(async || {
        let world = World::alone().await;
        let (own, bob) = (world.get("own"), world.get("bob"));
        world.probe.faults.add("bob refuses");
        pay(&own, &bob, 1, Stop).await;
        world.probe.until("own ends").await;
        world.probe.mend("bob refuses");
        pay(&bob, &own, 2, Stay).await;
        assert_eq!(received(&bob, 1).await, [1]);
        assert_eq!(received(&own, 1).await, [2]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn more_stuck_senders_than_couriers_starve_nobody() {
    simulate(async || {
        let world = World::alone().await;
        let (bob, absent) = (
            world.get("bob"),
            world.node().supervisor(JOBS).get("absent"),
        );
        for number in 0..1_100 {
            pay(&world.get(&number.to_string()), &absent, number, Stop).await;
        }
        world.until_problem("no child with this id").await;
        let began = Instant::now();
        world
            .get("ann")
            .plan(Duration::from_secs(1))
            .await
            .unwrap()
            .unwrap();
        pay(&world.get("ann"), &bob, 1, Stop).await;
        assert_eq!(received(&bob, 2).await, [1, 200]);
        assert!(began.elapsed() < Duration::from_secs(3));

        // This sender loses its recent slot, and must wait for its turn in the backlog.
        world.probe.faults.add("bob refuses");
        pay(&world.get("eve"), &bob, 2, Stop).await;
        tokio::time::sleep(Duration::from_mins(1)).await;
        world.probe.mend("bob refuses");
        assert_eq!(received(&bob, 3).await, [1, 200, 2]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_sender_that_stops_after_each_of_many_calls_keeps_up() {
    simulate(async || {
        let world = World::apart().await;
        let (ann, bob) = (world.get("ann"), world.get("bob"));
        for number in 0..100 {
            pay(&ann, &bob, number, Stop).await;
        }
        let arrived = world.probe.count("bob adds");
        assert!(arrived > 50, "{arrived}");
        assert_eq!(received(&bob, 100).await, (0..100).collect::<Vec<_>>());
    });
}

#[test]
fn a_child_that_ends_after_its_message_leaves_no_work_with_the_sender() {
    simulate(async || {
        let world = World::alone().await;
        let job = world.child("job").await;
        pay(&world.get("ann"), &job, 1, Stay).await;
        world.probe.until("job adds").await;
        assert_eq!(job.end(Stop).await, Ok(Ok(())));
        assert_eq!(world.get("ann").end(Forget).await, Ok(Ok(())));
        world.until_no_keys("accounts").await;
    });
}
