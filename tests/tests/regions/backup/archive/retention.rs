//! Old objects expire, and readers do not notice that (H8).

use tests::simulate;
use tokio::time::{Instant, sleep, timeout};

use super::super::cart::{add, only_till, till_and_carts};
use super::super::world::World;
use super::{ArchiveFolder, SECOND, mark};

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_gap_that_is_longer_than_keep_leaves_the_last_moment_before_it() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(till_and_carts).await;
        world.set_in_files("archive.keep", Some(&"1m".into()));
        world.archiving(add(&world.cart("ann"), 1)).await;
        // The singleton gets new bases meanwhile, and no node holds the carts.
        world.node().leave().await.unwrap();
        world.node().restart_with(only_till).await.unwrap();
        let ended = timeout(400 * SECOND, world.run("archive run")).await;
        assert!(ended.is_err(), "the command has ended: {ended:?}");

        let extract = "archive extract --at latest a.jsonl";
        world.prints(extract, "has a gap in global/carts").await;
        let carts = world.folder.export("a.jsonl --name carts").await;
        assert_eq!(carts[0]["state"]["items"], serde_json::json!([1]));
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn readers_get_no_error_while_objects_are_merged_and_expire() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(till_and_carts).await;
        world.set_in_files("archive.keep", Some(&"1m".into()));
        let end = Instant::now() + 400 * SECOND;
        let saves = async {
            for item in (0..).take_while(|_| Instant::now() < end) {
                add(&world.cart("ann"), item).await;
                sleep(5 * SECOND).await;
            }
        };
        let reads = async |command| {
            sleep(5 * SECOND).await;
            while Instant::now() < end {
                world.run(command).await.expect(command);
            }
        };
        let (verify, states) = (reads("archive verify"), reads("archive states carts ann"));
        world
            .archiving(async { tokio::join!(saves, verify, states) })
            .await;
        let first = world.history("carts ann").await.remove(0).unwrap();
        assert!(first.len() > 20, "nothing has expired: {first:?}");
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_history_expires_only_by_its_own_keep_and_under_its_own_name() {
    for (keep, successor, is_deleted) in [
        ("30d", "shop", false),
        ("1m", "staging", false),
        ("1m", "shop", true),
    ] {
        simulate(async || {
            let archive = ArchiveFolder::new();
            let file = |config, name: &str, keep: &str| {
                let config = archive.add_to(config).set("cluster.name", name);
                config.set("archive.keep", keep)
            };
            let world = World::start(&[("east", 1)], |it| file(it, "shop", keep), only_till).await;
            world.archiving(add(&world.till(), 1)).await;
            let ended = mark().await;

            let world = world.successor(|it| file(it, successor, "1m"), only_till);
            let world = world.await;
            let printed = world.run_for("archive run", 400 * SECOND).await;
            assert_eq!(
                printed.contains("deleted the history shop-"),
                is_deleted,
                "{printed}"
            );
            let extract = format!("archive extract --at {ended} a.jsonl");
            let extracted = world.run(&extract).await;
            assert_eq!(extracted.is_err(), is_deleted, "{extracted:?}");
            let names_it = extracted.is_ok_and(|it| it.contains("is of the cluster shop"));
            assert_eq!(names_it, successor != "shop");
        });
    }
}
