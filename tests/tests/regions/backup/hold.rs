//! A restore holds the durable messages and reminders of its names back until it ends (B13 to B16).

use std::time::Duration;

use quorate::host::ActorMutation;
use quorate::testing::Simulation;
use quorate_protocol::id::shard_of;
use quorate_protocol::mutations::Mutation;
use tests::simulate;
use tokio::time::{Instant, sleep};

use super::cart::{add, all_kinds, items, only_carts, till_and_carts, until_items};
use super::world::World;

const SECOND: Duration = Duration::from_secs(1);
const TOTAL: &str = "restore a.jsonl --name carts --replace --prune --undo";
const HELD: &str = "a restore holds the durable messages and reminders of global/";
const WELL: &str = "All is well";

#[test]
fn all_of_an_exact_backup_comes_back_with_each_message_once_and_needs_no_decision() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        let (till, ann, bob) = (world.till(), world.cart("ann"), world.cart("bob"));
        bob.set_closed(true).await.unwrap();
        for item in [1, 2] {
            ann.give(bob.clone(), item).await.unwrap();
        }
        world.run("backup a.jsonl --exact").await.unwrap();
        bob.set_closed(false).await.unwrap();
        till.give(ann.clone(), 3).await.unwrap();
        until_items(&bob, &[1, 2]).await;
        until_items(&ann, &[3]).await;

        let restore = "restore a.jsonl --all --replace --prune --undo u.jsonl";
        let printed = world.run(restore).await.unwrap();
        assert!(!printed.contains("warning"), "{printed}");
        assert!(!printed.contains("paused"), "{printed}");
        assert!(items(&bob).await.is_empty());
        bob.set_closed(false).await.unwrap();
        until_items(&bob, &[1, 2]).await;
        assert!(items(&ann).await.is_empty());
        world.until_status(WELL).await;
    });
}

/// Interrupts the restore of one name, and lets its actor exchange messages with one of another.
async fn interrupted_restore(kind: usize) {
    let world = World::alone(all_kinds).await;
    world.start_job("job", 0).await;
    let name = ["till", "carts", "jobs"][kind];
    let pair = || [kind, (kind + 1) % 3].map(|it| world.each_kind()[it].clone());
    let [held, other] = pair();
    add(&held, 0).await;
    let epoch = held.epoch().await;
    world.run("backup a.jsonl").await.unwrap();
    let restore = format!("restore a.jsonl --name {name} --undo u.jsonl");
    drop(world.begin_backup(&restore).await);
    assert_eq!(held.epoch().await, epoch);

    other.give(held.clone(), 1).await.unwrap();
    held.give(other.clone(), 2).await.unwrap();
    held.plan(3, SECOND).await.unwrap();
    other.plan(4, SECOND).await.unwrap();
    for has_moved in [false, true] {
        if has_moved {
            world.node().restart().await.unwrap();
        }
        sleep(15 * SECOND).await;
        let [held, other] = pair();
        assert_eq!(items(&held).await, [0], "a held actor has changed");
        assert_eq!(items(&other).await, [4], "a held actor has sent");
        world.refuses("status", &format!("{HELD}{name} back")).await;
    }

    let going_on = format!("of global/{name} go on");
    world.prints("restore --abandon", &going_on).await;
    let [held, other] = pair();
    until_items(&held, &[0, 3, 1]).await;
    until_items(&other, &[4, 2]).await;
    world.until_status(WELL).await;
    world.node().restart().await.unwrap();
    world.prints("restore --abandon", "no restore holds").await;
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_hold_of_a_singleton_outlasts_its_command_and_its_holder_until_it_is_abandoned() {
    simulate(async || interrupted_restore(0).await);
}

#[test]
fn the_hold_of_keyed_actors_outlasts_its_command_and_its_holder_until_it_is_abandoned() {
    simulate(async || interrupted_restore(1).await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_hold_of_children_outlasts_its_command_and_its_holder_until_it_is_abandoned() {
    simulate(async || interrupted_restore(2).await);
}

/// Stops a restore in its undo file, and calls the actor that it is going to replace.
async fn call_during_a_restore(kind: usize, keys: &str) {
    let world = World::alone(all_kinds).await;
    world.start_job("job", 0).await;
    let name = ["till", "carts", "jobs"][kind];
    let actor = || world.each_kind()[kind].clone();
    add(&actor(), 0).await;
    world.run("backup a.jsonl").await.unwrap();
    add(&actor(), 1).await;
    let restore = |undo| format!("restore a.jsonl --name {name}{keys} --replace --undo {undo}");
    drop(world.begin_backup(&restore("u.jsonl")).await);

    for has_moved in [false, true] {
        if has_moved {
            world.node().restart().await.unwrap();
        }
        assert_eq!(items(&actor()).await, [0, 1]);
        let plain = actor().add(2).await;
        let once = actor().add(2).once("request").await;
        for answer in [plain, once] {
            let refusal = answer.expect_err("a save is confirmed that the undo file lacks");
            assert!(refusal.to_string().contains("a restore"), "{refusal}");
        }
    }
    if !keys.is_empty() {
        let mut others = (0..).map(|it| format!("other-{it}"));
        let neighbour = others.find(|it| shard_of(it) == shard_of("ann")).unwrap();
        assert_eq!(world.cart(&neighbour).add(3).await, Ok(Ok(1)));
    }
    world.run(&restore("v.jsonl")).await.unwrap();
    assert_eq!(actor().add(2).once("request").await, Ok(Ok(2)));
}

#[test]
fn a_call_cannot_change_a_key_while_a_restore_replaces_it_but_can_change_its_neighbour() {
    simulate(async || call_during_a_restore(1, " --key ann").await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_call_changes_no_actor_of_a_name_that_a_restore_replaces() {
    for kind in 0..3 {
        simulate(async || call_during_a_restore(kind, "").await);
    }
}

async fn exact_backup_during_a_restore() {
    let world = World::alone(only_carts).await;
    add(&world.cart("ann"), 1).await;
    world.run("backup a.jsonl --exact").await.unwrap();
    drop(world.begin_backup(&format!("{TOTAL} u.jsonl")).await);

    let printed = world.run("backup b.jsonl --pause-limit 2s").await;
    let refusal = printed.expect_err("a half restored cluster has passed for one moment");
    assert!(refusal.contains("restore holds global/carts"), "{refusal}");
    let began = Instant::now();
    world.refuses("backup b.jsonl", "restore --abandon").await;
    assert!(began.elapsed() < 5 * SECOND);
    world.run("backup b.jsonl --any-moment").await.unwrap();
    world.run("restore --abandon").await.unwrap();
    world.run("backup c.jsonl --exact").await.unwrap();
}

#[test]
fn an_unfinished_restore_has_no_exact_backup() {
    simulate(exact_backup_during_a_restore);
}

/// The attempt waits in the mailbox of an actor that has no data, which the restore leaves alone.
async fn attempt_from_before_the_restore() {
    let world = World::alone(only_carts).await;
    let (ann, bob) = (world.cart("ann"), world.cart("bob"));
    add(&ann, 1).await;
    world.run("backup a.jsonl --exact").await.unwrap();
    items(&bob).await;
    bob.nap(20 * SECOND).cast().unwrap();
    ann.give(bob.clone(), 2).await.unwrap();
    sleep(SECOND).await;
    let busy = "warning: the key \"bob\" of global/carts is still busy";
    world.prints(&format!("{TOTAL} u.jsonl"), busy).await;
    sleep(20 * SECOND).await;
    assert_eq!(items(&bob).await, [0; 0], "an undone message has arrived");
    ann.give(bob.clone(), 3).await.unwrap();
    until_items(&bob, &[3]).await;
}

#[test]
fn an_attempt_from_before_a_restore_is_refused_after_it() {
    simulate(attempt_from_before_the_restore);
}

async fn abandoned_restore() {
    let world = World::alone(only_carts).await;
    add(&world.cart("ann"), 1).await;
    world.run("backup a.jsonl").await.unwrap();
    add(&world.cart("ann"), 2).await;
    let restore = format!("{TOTAL} u.jsonl");
    let restore = world.begin_backup(&restore).await;
    world
        .prints("restore --abandon --name carts", "go on")
        .await;
    let (Ok(printed) | Err(printed)) = restore.await;
    let now = items(&world.cart("ann")).await;
    assert_eq!(now, [1, 2], "an abandoned restore has written");
    assert!(printed.contains("this restore was abandoned"), "{printed}");
}

#[test]
fn a_restore_that_was_abandoned_writes_no_more() {
    simulate(abandoned_restore);
}

#[test]
fn only_a_finished_restore_of_the_same_extent_ends_the_hold_of_an_interrupted_one() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let ann = world.cart("ann");
        add(&ann, 1).await;
        world.run("backup a.jsonl").await.unwrap();
        let without_undo = format!("{TOTAL} missing/u.jsonl");
        world.refuses(&without_undo, "undo file has failed").await;
        world.prints("restore --abandon", "no restore holds").await;

        drop(world.begin_backup(&format!("{TOTAL} u.jsonl")).await);
        world.refuses(&without_undo, "--abandon").await;
        world
            .refuses("restore a.jsonl --name carts --key ann", "finish that one")
            .await;
        ann.plan(2, SECOND).cast().unwrap();
        sleep(5 * SECOND).await;
        assert_eq!(items(&ann).await, [1]);

        world.run(&format!("{TOTAL} v.jsonl")).await.unwrap();
        ann.plan(3, SECOND).await.unwrap();
        until_items(&ann, &[1, 3]).await;
        world.until_status(WELL).await;
    });
}

/// Declares tests that a scenario fails with a deliberate fault, and for this reason.
macro_rules! finds {
    ($($name:ident: $fault:expr, $scenario:expr, $reason:literal;)*) => {$(
        #[test]
        #[ignore = "slow: .ci/run scenarios"]
        fn $name() {
            let failure = Simulation::new().replays(0).find_failure(async || {
                let _fault = quorate::host::plant(Some($fault));
                $scenario.await;
            });
            let failure = failure.expect("the fault is found");
            assert!(failure.reason().contains($reason), "{failure}");
        }
    )*};
}

finds! {
    finds_a_restore_that_holds_nothing_back:
        Mutation::HoldsNothing, interrupted_restore(0), "a held actor has changed";
    finds_a_send_under_the_hold:
        ActorMutation::SendsUnderHold, interrupted_restore(1), "a held actor has sent";
    finds_a_delivery_under_the_hold:
        ActorMutation::AcceptsUnderHold, interrupted_restore(1), "a held actor has changed";
    finds_a_reminder_under_the_hold:
        ActorMutation::RemindsUnderHold, interrupted_restore(1), "a held actor has changed";
    finds_a_confirmed_save_that_a_restore_overwrites:
        ActorMutation::SavesCallsUnderHold, call_during_a_restore(1, ""), "the undo file lacks";
    finds_a_hold_that_is_not_saved:
        Mutation::SavesNoHold, interrupted_restore(1), "a held actor has changed";
    finds_an_attempt_from_before_the_hold:
        ActorMutation::TakesAttemptsFromBeforeHold, attempt_from_before_the_restore(), "undone message";
    finds_a_write_without_the_hold:
        Mutation::RestoresWithoutHold, abandoned_restore(), "an abandoned restore has written";
    finds_a_snapshot_under_the_hold:
        Mutation::MarksHeldParts, exact_backup_during_a_restore(), "has passed for one moment";
}
