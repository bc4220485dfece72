//! The commands say what their options select, and what that can do (B3, B6, B8).

use std::net::TcpListener;

use quorate_regions::testing::TestCluster;
use tests::simulate;

use super::cart::{CARTS, add, items, only_carts, till_and_carts, write};
use super::world::{Folder, World};
use crate::cluster::config_file;

#[test]
fn a_key_of_several_places_is_replaced_only_in_a_named_place() {
    simulate(async || {
        let world = World::with_places(only_carts).await;
        let cart = |place, key| world.node().keyed(CARTS).at(place).get(key);
        for (place, key) in [("eu", "ann"), ("us", "ann"), ("us", "bob"), ("us", "eve")] {
            add(&cart(place, key), 1).await;
        }
        world.run("backup a.jsonl").await.unwrap();
        cart("eu", "ann").clear().await.unwrap();
        for (place, key) in [("us", "ann"), ("eu", "bob"), ("us", "bob"), ("us", "eve")] {
            add(&cart(place, key), 2).await;
        }

        let printed = world.run("restore a.jsonl --name carts --key ann").await;
        let printed = printed.unwrap();
        assert!(printed.contains("\"ann\" of global/carts@eu is restored"));
        assert!(printed.contains("\"ann\" of global/carts@us stays"));
        assert!(!printed.contains("--replace"), "{printed}");

        let replace = |name, key| {
            format!("restore a.jsonl --name {name} --key {key} --replace --undo {key}.jsonl")
        };
        // Only the cluster has the second Bob.
        for key in ["ann", "bob"] {
            let both = "exists in global/carts@eu and in global/carts@us";
            world.refuses(&replace("carts", key), both).await;
            assert_eq!(items(&cart("us", key)).await, [1, 2]);
        }
        for (name, key) in [("carts@us", "bob"), ("carts", "eve")] {
            let place = "of global/carts@us is restored";
            world.prints(&replace(name, key), place).await;
            assert_eq!(items(&cart("us", key)).await, [1]);
        }
        assert_eq!(items(&cart("eu", "bob")).await, [2]);
    });
}

#[test]
fn a_selection_that_matches_nothing_is_reported() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        for key in ["ann", "bob"] {
            add(&world.cart(key), 1).await;
        }
        let backup = |file, keys| format!("backup {file}.jsonl --name carts --key {keys}");
        let no_data = "the key \"anm\" has no saved data";
        world.refuses(&backup("b", "anm"), no_data).await;
        assert!(!world.folder.path("b.jsonl").exists());
        world.prints(&backup("b", "ann --key anm"), no_data).await;
        world.run(&backup("c", "ann")).await.unwrap();
        world.refuses(&backup("c", "bob"), "would lack").await;
        world
            .prints(&backup("c", "ann --key bob"), "2 actors")
            .await;

        world.run("backup a.jsonl").await.unwrap();
        for (options, why) in [
            (
                "carts --key anm --replace --prune --undo u.jsonl",
                "neither the backup nor the cluster has the key \"anm\"",
            ),
            ("carts --drop-reminder ad-1", "no reminder \"ad-1\""),
            ("till", "the backup has no actor of these names"),
        ] {
            let restore = format!("restore a.jsonl --name {options}");
            world.refuses(&restore, why).await;
        }

        let paused = Some(vec!["crats"].into());
        world.restart_with("node.paused", paused).await;
        world.until_status("[\"crats\"] in `paused`, but").await;
        let status = world.run("status").await.unwrap_err();
        assert!(!status.contains("runs none of those actors"), "{status}");
    });
}

#[test]
fn a_dry_run_counts_the_actors_that_it_would_replace_and_delete() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        for key in ["ann", "bob", "eve"] {
            add(&world.cart(key), 1).await;
        }
        world.run("backup a.jsonl").await.unwrap();
        world.run("forget carts eve --yes").await.unwrap();
        // A page ends within these lines.
        write(&world.cart("joe"), 30, 50_000).await;

        for (options, counts) in [
            ("", "replace 0 actors and delete 0"),
            (" --replace", "replace 2 actors and delete 0"),
            (" --replace --prune", "replace 2 actors and delete 1"),
            (
                " --replace --prune --key joe",
                "replace 0 actors and delete 1",
            ),
        ] {
            let restore = format!("restore a.jsonl --name carts --undo u.jsonl --dry-run{options}");
            world.prints(&restore, counts).await;
        }
        world.prints("backup b.jsonl", "3 actors").await;
        world.prints("restore --abandon", "no restore holds").await;
    });
}

#[test]
fn a_restore_that_replaces_less_than_all_of_one_moment_warns_of_exchanged_messages() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        for cart in [world.till(), world.cart("ann")] {
            add(&cart, 1).await;
        }
        world.run("backup a.jsonl --exact").await.unwrap();
        world.run("backup b.jsonl --any-moment").await.unwrap();
        let unasked = "restore b.jsonl --all --prune --replace --undo u.jsonl";
        world
            .refuses(unasked, "accept that with --any-moment")
            .await;
        for (options, cause) in [
            ("a.jsonl --name carts --key ann", "other keys or names keep"),
            (
                "a.jsonl --name carts --name till",
                "other keys or names keep",
            ),
            ("a.jsonl --name carts --prune", "global/till keeps"),
            (
                "b.jsonl --all --prune --any-moment",
                "each actor at another moment",
            ),
        ] {
            let restore = format!("restore {options} --replace --undo u.jsonl --dry-run");
            let printed = world.run(&restore).await.unwrap();
            assert!(printed.contains(cause), "{printed}");
            assert!(printed.contains("received since the backup is lost"));
        }
    });
}

/// The test needs the kernel, which accepts connections for a listener that never does.
#[tokio::test]
async fn the_command_gets_past_the_silent_nodes_of_its_own_region() {
    let cluster = TestCluster::start(&[("west", 1)], only_carts)
        .await
        .unwrap();
    let node = cluster.node("west", 0);
    let silent = [(); 6].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let addresses = (silent.each_ref()).map(|it| it.local_addr().unwrap().to_string());
    for (key, value) in [
        ("cluster.form", "false"),
        ("node.region", "\"east\""),
        ("regions.east.voters", "3"),
        ("regions.east.discovery.method", "\"fixed\""),
        ("regions.east.discovery.nodes", &format!("{addresses:?}")),
    ] {
        config_file::set(node, key, value);
    }
    let world = World {
        cluster,
        folder: Folder::new(),
    };
    let backup = world.prints("backup a.jsonl", "the backup is complete");
    tokio::time::timeout(tests::PATIENCE, backup).await.unwrap();
}
