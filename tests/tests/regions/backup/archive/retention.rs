//! Old objects expire, and readers do not notice that (H8).

use tests::simulate;
use tokio::time::{Instant, sleep, timeout};

use super::super::cart::{add, only_till, till_and_carts};
use super::{ArchiveFolder, SECOND};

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
