//! A backup has one moment for all actors without a pause, or says how to do without (B4).

use quorate_regions::prelude::*;
use tests::simulate;
use tokio::time::sleep;

use super::cart::{add, only_carts, till_and_carts, until_items, write};
use super::world::World;

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn a_slow_handler_neither_fails_a_backup_nor_lets_a_call_wait() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        let (till, ann, bob) = (world.till(), world.cart("ann"), world.cart("bob"));
        world
            .cart("eve")
            .share(bob.clone(), 100, 600 * SECOND)
            .cast()
            .unwrap();
        // The till always saves first, so no moment has more items in the cart.
        let calls = async {
            for item in 0.. {
                till.add(item).timeout(SECOND / 5).await.unwrap().unwrap();
                ann.add(item).timeout(SECOND / 5).await.unwrap().unwrap();
                sleep(SECOND / 50).await;
            }
        };
        add(&till, 9_999).await;
        add(&ann, 9_999).await;
        tokio::select! {
            printed = world.run("backup a.jsonl") => drop(printed.unwrap()),
            () = calls => {}
        }
        world
            .prints("verify a.jsonl", "all its actors are of one moment")
            .await;
        let count = async |options: &str| {
            let actors = world
                .folder
                .export(&format!("a.jsonl --name {options}"))
                .await;
            actors[0]["state"]["items"].as_array().unwrap().len()
        };
        let (first, second) = (count("till").await, count("carts --key ann").await);
        assert!(
            second > 1 && (first == second || first == second + 1),
            "{first}, {second}"
        );
        assert_eq!(world.folder.partial_bytes(), None);
    });
}

#[test]
fn a_backup_outlasts_one_crash_and_names_the_other_way_if_crashes_go_on() {
    simulate(async || {
        let world = World::start(&[("east", 3)], |it| it, only_carts).await;
        for key in 0..30 {
            write(&world.cart(&key.to_string()), 100, 1_000).await;
        }
        let crash = async |number| {
            sleep(2 * SECOND).await;
            world.cluster.node("east", number).restart().await.unwrap();
        };
        let backup = world.prints("backup a.jsonl --max-rate 1", "30 actors");
        tokio::join!(backup, crash(1));

        // The node that is left has no majority, so no shard gets a holder again.
        let crashes = async {
            sleep(2 * SECOND).await;
            for number in [1, 2] {
                world.cluster.node("east", number).kill().await;
            }
        };
        tokio::join!(
            world.refuses("backup b.jsonl --max-rate 1", "--any-moment"),
            crashes
        );
        assert!(!world.folder.path("b.jsonl").exists());
    });
}

#[test]
fn a_backup_has_a_name_that_gets_its_first_data_while_the_backup_runs() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        for key in 0..30 {
            write(&world.cart(&key.to_string()), 300, 1_000).await;
        }
        let deploy = async {
            sleep(SECOND).await;
            world.node().restart_with(till_and_carts).await.unwrap();
            // Without a commit mark, as on macOS, the node first waits out its old leases.
            let till = world.till();
            let gift = till.give(world.cart("0"), 7).timeout(60 * SECOND);
            gift.await.unwrap();
            until_items(&world.cart("0"), &[7]).await;
        };
        let backup = world.prints("backup a.jsonl --max-rate 1", "global/till is new");
        tokio::join!(backup, deploy);
        world.prints("verify a.jsonl", "global/till").await;
    });
}

#[test]
fn a_retired_name_is_left_out_and_fails_no_backup() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        add(&world.till(), 1).await;
        add(&world.cart("ann"), 1).await;
        world.node().restart_with(only_carts).await.unwrap();
        let remedies = "list it in node.retired, or add --skip global/till";
        world.refuses("backup a.jsonl", remedies).await;
        world.prints("backup b.jsonl --skip till", "1 actors").await;
        world.set_in_files("node.retired", Some(&vec!["till"].into()));
        let left_out = "global/till is retired and left out";
        world.prints("backup a.jsonl", left_out).await;
        world.prints("backup b.jsonl --skip till", "1 actors").await;
    });
}
