//! An effect that is given up, and whose answer no method takes, stays for the operator (F15).

use std::cell::RefCell;

use quorate::durable::EffectError;
use quorate_regions::prelude::*;
use tests::simulate;
use tokio::time::sleep;

use super::cart::{SHIP, all_kinds, items};
use super::world::World;

const SECOND: Duration = Duration::from_secs(1);
const GIVEN_UP: &str = "was given up, and has not happened: no such address";

thread_local! {
    static ATTEMPTS: RefCell<Vec<u32>> = RefCell::default();
}

/// Only even items can be shipped.
fn program(node: ClusterBuilder) -> ClusterBuilder {
    all_kinds(node).effect(SHIP, async |_, item| {
        ATTEMPTS.with_borrow_mut(|it| it.push(item));
        match item % 2 {
            0 => Ok(()),
            _ => Err(EffectError::permanent("no such address").without_effect()),
        }
    })
}

/// Returns the lines of `quorate messages` that show an effect.
async fn listed(world: &World, name: &str) -> Vec<String> {
    let printed = world.run(&format!("messages {name}")).await.unwrap();
    let lines = printed.lines().filter(|it| it.contains("effect:ship"));
    lines.map(str::to_owned).collect()
}

#[test]
fn an_effect_that_is_given_up_is_shown_until_it_is_dropped_and_never_runs_again() {
    for (kind, name) in ["till", "carts"].into_iter().enumerate() {
        simulate(async || {
            ATTEMPTS.take();
            let world = World::alone(program).await;
            let cart = || world.each_kind()[kind].clone();
            for item in [1, 2] {
                cart().ship(item).await.unwrap();
            }
            sleep(5 * SECOND).await;
            assert_eq!(listed(&world, name).await.len(), 1);
            world.until_status(GIVEN_UP).await;

            // The keyed actor does not run after the restart.
            world.node().restart().await.unwrap();
            world.until_status(GIVEN_UP).await;
            world.run("backup a.jsonl").await.unwrap();
            world.prints("export a.jsonl", GIVEN_UP).await;
            let restore = "restore a.jsonl --all --replace --prune --undo u.jsonl";
            world.run(restore).await.unwrap();
            world
                .run(&format!("messages {name} --retry"))
                .await
                .unwrap();
            sleep(90 * SECOND).await;
            assert_eq!(listed(&world, name).await.len(), 1);
            world.until_status(GIVEN_UP).await;

            let drop = format!("messages {name} --drop --yes");
            world.run(&drop).await.unwrap();
            world.until_status("All is well").await;
            items(&cart()).await;
            assert!(listed(&world, name).await.is_empty());
            assert_eq!(ATTEMPTS.take(), [1, 2]);
        });
    }
}

#[test]
fn an_actor_keeps_only_64_effects_that_are_given_up_and_each_can_be_dropped_alone() {
    simulate(async || {
        let world = World::alone(program).await;
        for _ in 0..70 {
            world.cart("ann").ship(1).await.unwrap();
        }
        sleep(5 * SECOND).await;
        let lines = listed(&world, "carts").await;
        assert_eq!(lines.len(), 64);

        let (_, rest) = lines[9].split_once("unsent ").unwrap();
        let (number, _) = rest.split_once(':').unwrap();
        let drop = format!("drop-message carts ann {number}");
        world.run(&drop).await.unwrap();
        assert_eq!(listed(&world, "carts").await.len(), 63);
        world.until_status(GIVEN_UP).await;
    });
}
