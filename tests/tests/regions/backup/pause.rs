//! The pause beside nodes of the previous release gives one moment or fails, and harms no call
//! (B17). `--pause-limit` asks for it without such nodes.

use quorate_regions::prelude::*;
use tests::simulate;
use tests::three_regions::until;
use tokio::time::{sleep, timeout};

use super::cart::{Cart, add, items, lines, only_carts, till_and_carts, until_items, write};
use super::world::World;

const SECOND: Duration = Duration::from_secs(1);

/// Starts a handler that adds the item 100 to one cart, and after a delay to another.
async fn share(from: &ActorRef<Cart>, to: &ActorRef<Cart>, delay: Duration) {
    let waited = from.share(to.clone(), 100, delay).timeout(SECOND / 5).await;
    waited.unwrap_err();
}

/// Runs a backup until its pause holds calls to this cart back.
async fn until_held(backup: impl Future, cart: &ActorRef<Cart>) {
    tokio::select! {
        _ = backup => panic!("no call has waited"),
        _ = until("a held call", async || timeout(SECOND / 5, cart.items()).await.err()) => {}
    }
}

#[test]
fn a_running_handler_finishes_its_calls_and_held_messages_keep_their_order() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        let bob = world.cart("bob");
        share(&world.till(), &bob, 2 * SECOND).await;
        let mut backup = Box::pin(world.run("backup a.jsonl --exact --pause-limit 9s"));
        until_held(&mut backup, &bob).await;
        for item in 0..20 {
            bob.add(item).cast().unwrap();
        }
        backup.await.unwrap();
        until_items(&bob, &[100].into_iter().chain(0..20).collect::<Vec<_>>()).await;

        world
            .prints("verify a.jsonl", "all its actors are of one moment")
            .await;
        let actors = world.folder.export("a.jsonl").await;
        let taken: Vec<_> = actors
            .iter()
            .map(|it| it["state"]["items"].to_string())
            .collect();
        assert_eq!(taken, ["[100]", "[100]"]);
    });
}

#[test]
fn actors_that_keep_each_other_busy_come_to_rest_and_go_on() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        let (till, bob) = (world.till(), world.cart("bob"));
        till.rally(till.clone(), bob.clone()).await.unwrap();
        world.run("backup a.jsonl --pause-limit 2s").await.unwrap();
        let actors = world.folder.export("a.jsonl").await;
        let [first, second] =
            [0, 1].map(|it| actors[it]["state"]["items"].as_array().unwrap().len());
        assert_eq!(first, second);
        until("further items", async || {
            (items(&bob).await.len() > first + 2).then_some(())
        })
        .await;
    });
}

#[test]
fn a_busy_handler_fails_the_backup_with_its_key_and_no_pause_outlasts_its_limit() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let bob = world.cart("bob");
        share(&world.cart("ann"), &bob, 600 * SECOND).await;
        let calls = async {
            loop {
                add(&bob, 1).await;
                sleep(SECOND / 10).await;
            }
        };
        let why = "the key \"ann\" of global/carts was still busy";
        tokio::select! {
            () = world.refuses("backup a.jsonl --exact --pause-limit 300ms", why) => {}
            () = calls => {}
        }
        assert!(!world.folder.path("a.jsonl").exists() && world.folder.partial_bytes().is_none());

        // This command is dropped in its pause, so it never tells the node to go on.
        until_held(world.run("backup a.jsonl --pause-limit 2s"), &bob).await;
        add(&bob, 2).await;
        world
            .prints("backup a.jsonl --any-moment", "2 actors")
            .await;
        world
            .refuses(
                "backup b.jsonl --exact --pause-limit 60ms --name carts --key bob",
                "\"ann\"",
            )
            .await;
    });
}

#[test]
fn changes_after_the_moment_are_left_out_and_a_change_of_the_holder_fails_the_backup() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let [changed, cleared, new] = ["ann", "bob", "eve"].map(|it| world.cart(it));
        for cart in [&changed, &cleared] {
            write(cart, 20, 1_000).await;
        }
        // The records must not have these lines in their tails any more.
        for item in 0..8 {
            add(&changed, item).await;
            add(&cleared, item).await;
        }
        let backup = world.begin_backup("backup a.jsonl --pause-limit 2s").await;
        write(&changed, 30, 1_000).await;
        write(&changed, 5, 0).await;
        cleared.clear().await.unwrap();
        add(&new, 1).await;
        // The cleaner would delete the rows of the cleared cart within this time.
        sleep(4 * SECOND).await;
        backup.await.unwrap();
        world
            .run("restore a.jsonl --name carts --replace --prune --undo u.jsonl")
            .await
            .unwrap();
        for cart in [&changed, &cleared] {
            assert_eq!(lines(cart).await, (0..20).map(|it| (it, 1)).collect());
        }
        assert!(items(&new).await.is_empty());

        let (whole, backup) = (
            world.folder.read("a.jsonl"),
            world.begin_backup("backup a.jsonl --pause-limit 2s").await,
        );
        world.node().restart().await.unwrap();
        let why = backup.await.unwrap_err();
        assert!(why.contains("has lost the moment"), "{why}");
        assert_eq!(world.folder.read("a.jsonl"), whole);
    });
}
