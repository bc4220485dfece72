//! Time does not go back with a restore: reminders, unsent messages and lifetimes (B10).

use std::time::Duration;

use tests::simulate;

use super::cart::{HOUR, add, items, only_carts, till_and_carts, until_items};
use super::world::World;

#[test]
fn overdue_reminders_need_a_decision_and_later_ones_stay() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let cases = [
            ("ann", "--overdue run", &[1, 2, 3][..]),
            ("bob", "--overdue drop", &[3]),
            (
                "eve",
                "--drop-reminder add-1 --drop-reminder add-3",
                &[2, 3],
            ),
        ];
        for (key, ..) in cases {
            world
                .cart(key)
                .fall_behind()
                .timeout(Duration::from_millis(200))
                .await
                .unwrap_err();
        }
        world.run("backup a.jsonl").await.unwrap();

        let overdue = "than an hour:\n  3 of the name \"add-1\"\n";
        world.prints("verify a.jsonl", overdue).await;
        world
            .refuses(
                "restore a.jsonl --name carts --drop-reminder other",
                overdue,
            )
            .await;
        for (key, options, _) in cases {
            let options = format!("--key {key} {options} --replace --undo {key}.jsonl");
            world
                .run(&format!("restore a.jsonl --name carts {options}"))
                .await
                .unwrap();
        }
        // No call has woken this actor.
        let has_run = async || {
            world
                .run("state carts ann")
                .await
                .unwrap()
                .contains("[1,2]")
        };
        world.cluster.until(has_run).await.unwrap();
        world.cluster.pass(HOUR).await;
        for (key, _, expected) in cases {
            until_items(&world.cart(key), expected).await;
        }
    });
}

#[test]
fn unsent_messages_need_a_decision_and_later_ones_still_arrive() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        let (till, ann, bob) = (world.till(), world.cart("ann"), world.cart("bob"));
        till.set_closed(true).await.unwrap();
        // So many messages are kept in rows.
        let mut expected: Vec<_> = (0..60).collect();
        for item in &expected {
            ann.give(till.clone(), *item).await.unwrap();
        }
        bob.give(till.clone(), 100).await.unwrap();
        assert!(world.rows("carts").await > 0);
        world.run("backup a.jsonl").await.unwrap();

        let restore = "restore a.jsonl --name carts --replace --undo";
        world
            .refuses(&format!("{restore} u.jsonl"), "had 61 unsent messages")
            .await;
        world
            .prints(
                &format!("{restore} u.jsonl --unsent drop"),
                "warning: it has 61 unsent",
            )
            .await;
        till.set_closed(false).await.unwrap();
        world
            .run(&format!("{restore} v.jsonl --unsent run --key ann"))
            .await
            .unwrap();
        until_items(&till, &expected).await;
        for (cart, item) in [(&ann, 101), (&bob, 102)] {
            cart.give(till.clone(), item).await.unwrap();
            expected.push(item);
            until_items(&till, &expected).await;
        }

        // The receiver must not take a new message for one that the restore has undone.
        world
            .run(&format!("{restore} w.jsonl --unsent run --key ann"))
            .await
            .unwrap();
        ann.give(till.clone(), 103).await.unwrap();
        world
            .cluster
            .until(async || items(&till).await.ends_with(&[103]))
            .await
            .unwrap();
    });
}

#[test]
fn a_lifetime_begins_anew_with_a_restore() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        add(&world.cart("brief"), 1).await;
        world.node().restart().await.unwrap();
        world.cluster.pass(9 * HOUR).await;
        world.run("backup a.jsonl").await.unwrap();
        // The first restore replaces a record, and the second finds none.
        for options in [" --replace --undo u.jsonl", ""] {
            world
                .prints(
                    &format!("restore a.jsonl --name carts{options}"),
                    "restored 1 actors",
                )
                .await;
            world.cluster.pass(9 * HOUR).await;
            world.prints("backup b.jsonl", "1 actors").await;
            world.cluster.pass(3 * HOUR).await;
            world.prints("backup b.jsonl", "0 actors").await;
        }
    });
}
