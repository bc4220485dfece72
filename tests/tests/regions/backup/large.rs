//! An actor of several pages is read and written as a whole, whatever happens meanwhile (B2, B7).

use quorate_regions::prelude::*;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};
use tokio::time::{Instant, timeout};

use super::cart::{Cart, HOUR, lines, only_carts, only_till, write};
use super::world::World;

/// A table of 3.2 MB, whose lines in a backup pass through a temporary file.
const LINES: u32 = 160;
const WIDTH: u16 = 20_000;

/// Changes, removes and adds lines all over the table, for ever.
async fn rewrite(cart: &ActorRef<Cart>) {
    for step in 0..u32::MAX {
        let lines = vec![step * 37 % LINES, LINES + step % 7];
        cart.write(lines, [5_000, 5_000, 0][step as usize % 3])
            .await
            .unwrap()
            .unwrap();
    }
}

async fn assert_is_of_one_moment(world: &World, name: &str, cart: ActorRef<Cart>) {
    write(&cart, LINES, WIDTH).await;
    let command = format!("backup a.jsonl --name {name}");
    let backup = world.begin_backup(&command).await;
    // The backup stands still for a moment, so that saves meet it on each schedule.
    let backup = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        backup.await
    };
    tokio::select! {
        printed = backup => drop(printed.unwrap()),
        () = rewrite(&cart) => unreachable!(),
    }
    let newest = lines(&cart).await.into_values().max().unwrap();
    cart.clear().await.unwrap();
    world
        .run(&format!("restore a.jsonl --name {name}"))
        .await
        .unwrap();
    let restored = lines(&cart).await.into_values().max().unwrap();
    assert!(
        restored + 2 < newest,
        "too few saves met the backup: {restored}, {newest}"
    );
}

/// Runs a restore until it has written some rows of a name, and returns the rest of it.
async fn begin_restore(world: &World, name: &str, command: &str) -> impl Future<Output = ()> {
    let (before, mut restore) = (
        world.rows(name).await,
        Box::pin(world.prints(command, "restored 1 actors")),
    );
    let new_rows = async || Some(world.rows(name).await - before).filter(|it| *it > 10);
    tokio::select! {
        () = &mut restore => panic!("the restore has ended too early"),
        rows = until("new rows", new_rows) => assert!(rows < LINES.into(), "all rows are there"),
    }
    restore
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_singleton_that_is_rewritten_while_it_is_read_is_of_one_moment() {
    simulate(async || {
        let world = World::alone(only_till).await;
        assert_is_of_one_moment(&world, "till", world.till()).await;
    });
}

#[test]
fn a_key_that_is_rewritten_while_it_is_read_is_of_one_moment() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        assert_is_of_one_moment(&world, "carts --key ann", world.cart("ann")).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_backup_and_a_restore_begin_an_actor_again_when_its_holder_is_killed() {
    simulate(async || {
        let world = World::start(
            &ONE_NODE_EACH,
            |it| it.set("singletons.till.home", ["west", "south", "east"]),
            only_till,
        )
        .await;
        let till = world.till();
        write(&till, LINES, WIDTH).await;
        let (backup, began) = (world.begin_backup("backup a.jsonl").await, Instant::now());
        backup.await.unwrap();
        let half = began.elapsed() / 2;

        let mut backup = world.begin_backup("backup b.jsonl").await;
        timeout(half, &mut backup).await.unwrap_err();
        world.cluster.kill("west").await;
        let change = until("a save", async || {
            till.write(vec![0, LINES - 1], 1).await.ok()?.ok()
        });
        tokio::join!(backup, change).0.unwrap();

        world.cluster.restart("west").await.unwrap();
        world.run("hand-off till south").await.unwrap();
        till.clear().await.unwrap();
        world
            .cluster
            .until(async || world.rows("till").await == 0)
            .await
            .unwrap();
        let restore = begin_restore(&world, "till", "restore b.jsonl --name till").await;
        world.cluster.kill("south").await;
        restore.await;
        assert_eq!(lines(&till).await.len(), LINES as usize);

        world.cluster.restart("south").await.unwrap();
        world.cluster.pass(25 * HOUR).await;
        world.until_rows("till", LINES.into()).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_abandoned_restore_leaves_the_actor_as_it_was_and_its_rows_go() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let ann = world.cart("ann");
        write(&ann, LINES, WIDTH).await;
        world.run("backup a.jsonl").await.unwrap();
        ann.clear().await.unwrap();
        write(&ann, 10, 1_000).await;
        world.until_rows("carts", 10).await;

        drop(
            begin_restore(
                &world,
                "carts",
                "restore a.jsonl --name carts --replace --undo u.jsonl",
            )
            .await,
        );
        world.until_rows("carts", 10).await;
        assert_eq!(lines(&ann).await.len(), 10);
    });
}
