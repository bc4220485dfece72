//! An archive does not fail in silence.

use tests::simulate;
use tokio::time::{sleep, timeout};

use super::super::cart::{add, only_till, till_and_carts};
use super::super::world::World;
use super::{ArchiveFolder, SECOND};

#[test]
fn the_status_says_when_no_command_follows_the_cluster() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_till).await;
        sleep(60 * SECOND).await;
        world
            .refuses("status", "no `quorate archive run` follows this cluster")
            .await;
        let well = world.prints(
            "status",
            "The newest moment that the archive can restore is",
        );
        world.archiving(well).await;
        sleep(60 * SECOND).await;
        world
            .refuses("status", "`quorate archive run` has stopped")
            .await;
    });
}

#[test]
fn the_archive_of_another_region_does_not_stand_in_for_that_of_a_node() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_till).await;
        // The node keeps the URL with which it has started.
        world.set_in_files("archive.url", Some(&"..".into()));
        let unheard = async {
            sleep(60 * SECOND).await;
            world.refuses("status", "for the archive ., so").await;
        };
        world.archiving(unheard).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_status_says_when_a_new_name_cannot_be_archived() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let regional = |it| archive.add_to(it).set("singletons.carts.scope", "region");
        let world = World::start(
            &[("east", 1), ("south", 1), ("west", 1)],
            regional,
            only_till,
        )
        .await;
        let deploy = async {
            let west = world.cluster.node("west", 0);
            west.restart_with(till_and_carts).await.unwrap();
            sleep(100 * SECOND).await;
            world.refuses("status", "the search for names fails").await;
        };
        world.archiving(deploy).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_status_says_when_objects_vanish_before_their_time() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_till).await;
        let loss = async {
            world.set_in_files("archive.keep", Some(&"1m".into()));
            drop(timeout(300 * SECOND, world.run("archive run")).await);
            sleep(180 * SECOND).await;
            world.refuses("status", "have vanished").await;
        };
        world.archiving(loss).await;
    });
}

#[test]
fn the_command_names_the_nodes_that_keep_no_journal() {
    simulate(async || {
        let (archive, world) = (ArchiveFolder::new(), World::alone(only_till).await);
        world
            .refuses("archive run", "the file has no section [archive]")
            .await;
        let (file, place) = (world.node().config_file(), archive.0.path().display());
        let text = std::fs::read_to_string(file).unwrap();
        let with = |url: &str| {
            let section =
                format!("{text}\narchive.url = \"{url}\"\narchive.key_file = \"{place}/key\"\n");
            std::fs::write(file, section).unwrap();
        };
        with(&place.to_string());
        world
            .refuses("archive run", "east/n0: its file has no section [archive]")
            .await;
        world.refuses("archive verify", "has no moment").await;
        with(&format!("{place}/unmounted"));
        world
            .refuses("archive run", "there is no such folder")
            .await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_name_joins_the_archive_with_its_deploy_and_holds_it_up_when_no_node_runs_it() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_till).await;
        // Without data, the till could pass for the carts under a new name.
        add(&world.till(), 1).await;
        let deploys = async {
            world.node().leave().await.unwrap();
            world.node().restart_with(till_and_carts).await.unwrap();
            // Without commit marks, the restarted voter first waits for the end of its old leases.
            let cart = world.cart("ann");
            cart.add(1).timeout(60 * SECOND).await.unwrap().unwrap();
            world.until_archived().await;
            assert_eq!(world.history("carts ann").await, [Some(vec![1])]);
            world.node().leave().await.unwrap();
            world.node().restart_with(only_till).await.unwrap();
            sleep(70 * SECOND).await;
            world
                .refuses("status", "it waits for the holders of global/carts")
                .await;
        };
        tokio::select! {
            ended = world.run("archive run") => panic!("the command has ended: {ended:?}"),
            () = async { (world.until_archived().await, deploys.await).1 } => {}
        }
        tokio::select! {
            ended = world.run("archive run --skip carts") => panic!("the command has ended: {ended:?}"),
            () = world.until_archived() => {}
        }
    });
}
