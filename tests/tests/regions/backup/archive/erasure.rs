//! An erased key leaves all of the history, and no restore brings it back (H8).

use tests::simulate;
use tokio::time::sleep;

use super::super::cart::{CARTS, add, items, only_carts, write};
use super::{ArchiveFolder, SECOND, mark};

const ERASE: &str = "archive erase carts ann";

#[test]
fn an_erased_key_is_in_no_moment_and_no_earlier_message_brings_it_back() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_carts).await;
        let (ann, bob) = (world.cart("ann"), world.cart("bob"));
        write(&ann, 20, 1_000).await;
        let work = async {
            ann.set_closed(true).await.unwrap();
            bob.give(ann.clone(), 4).await.unwrap();
            let moment = mark().await;
            ann.set_closed(false).await.unwrap();
            // Some segments are merged meanwhile.
            sleep(80 * SECOND).await;
            for erase in [ERASE, &format!("{ERASE} --without-cluster")] {
                world.refuses(erase, "still has data").await;
            }
            world.node().keyed(CARTS).forget("ann").await.unwrap();
            world.prints(ERASE, "is erased").await;
            world
                .prints("archive erase carts anne", "check its spelling")
                .await;
            // A look at the key adds no state.
            assert_eq!(items(&ann).await, [0; 0]);
            moment
        };
        let moment = world.archiving(work).await;
        world.has_no_history("carts ann").await;
        let restore = format!("restore --at {moment} --all --replace --prune --undo a.jsonl");
        world
            .prints(&restore, "1 messages to erased keys are left out")
            .await;
        sleep(70 * SECOND).await;
        assert_eq!(world.run("keys carts").await.unwrap(), "bob\n");

        world.archiving(add(&ann, 5)).await;
        assert_eq!(world.history("carts ann").await, [Some(vec![5])]);
        world
            .prints("archive verify", "are whole; there are 2 erasures")
            .await;
    });
}

#[test]
fn a_key_can_be_erased_after_the_loss_of_its_cluster() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_carts).await;
        world.archiving(add(&world.cart("ann"), 1)).await;
        world.node().kill().await;
        world.refuses(ERASE, "add --without-cluster").await;
        assert_eq!(world.history("carts ann").await, [Some(vec![1])]);
        world
            .prints(&format!("{ERASE} --without-cluster"), "is erased")
            .await;
        world.has_no_history("carts ann").await;
    });
}
