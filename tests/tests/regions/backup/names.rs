//! Places and regional names are taken as the options say, and can be restored elsewhere (B3).

use quorate_regions::prelude::*;
use tests::simulate;
use tests::three_regions::ONE_NODE_EACH;

use super::cart::{CARTS, Cart, TILL, add, only_till, till_and_carts, until_items};
use super::world::World;

static BANK: Name<Cart> = Name::new("bank");

/// Takes a backup, and returns the first item of each of its actors.
async fn taken(world: &World, options: &str) -> Vec<u64> {
    world.folder.write("a.jsonl", "");
    world
        .run(&format!("backup a.jsonl {options}"))
        .await
        .unwrap();
    let lines = world.folder.export("a.jsonl").await;
    let mut items: Vec<_> = lines
        .iter()
        .filter_map(|it| it["state"]["items"][0].as_u64())
        .collect();
    items.sort_unstable();
    items
}

#[test]
fn a_regional_name_leaves_its_region_only_by_an_option_and_its_messages_follow_it() {
    simulate(async || {
        let program = |node| only_till(node).singleton(BANK, Cart::spec(0));
        let world = World::start(
            &ONE_NODE_EACH,
            |it| it.set("singletons.till.scope", "region"),
            program,
        )
        .await;
        for (item, node) in (1..).zip(world.cluster.nodes()) {
            add(&node.singleton(TILL), item).await;
        }
        let (bank, west) = (
            world.node().singleton(BANK),
            world.node().cluster().singleton_at(TILL, "west"),
        );
        add(&bank, 0).await;
        west.set_closed(true).await.unwrap();
        bank.give(west, 9).await.unwrap();

        for command in ["backup a.jsonl", "backup a.jsonl --name till"] {
            world
                .refuses(command, "region:south/till would leave its region")
                .await;
        }
        world
            .refuses("backup a.jsonl --region wset", "no region \"wset\"")
            .await;
        assert_eq!(taken(&world, "--global").await, [0]);
        assert_eq!(taken(&world, "--region south").await, [2]);
        assert_eq!(taken(&world, "--name till@west").await, [3]);
        assert_eq!(taken(&world, "--all-regions --exact").await, [0, 1, 2, 3]);

        world.cluster.kill("south").await;
        world
            .refuses(
                "backup a.jsonl --all-regions",
                "region:south/till may have saved data",
            )
            .await;
        assert_eq!(
            taken(&world, "--global --region east --region west").await,
            [0, 1, 3]
        );

        let world = world
            .successor(|it| it.set("singletons.till.scope", "region"), program)
            .await;
        // The message would otherwise reach the till before its restore.
        world
            .restart_with("node.paused", Some(vec!["*"].into()))
            .await;
        let restore = "restore a.jsonl --name till --name bank --unsent run --region west=north";
        world
            .refuses(restore, "no live node runs region:east/till")
            .await;
        world
            .refuses(
                &format!("{restore} --region east=north"),
                "would become region:north/till",
            )
            .await;
        world
            .prints(&format!("{restore} --skip till@east"), "restored 2 actors")
            .await;
        world.restart_with("node.paused", None).await;
        world.till().set_closed(false).await.unwrap();
        until_items(&world.till(), &[3, 9]).await;
    });
}

#[test]
fn a_place_is_taken_alone_and_restored_as_another() {
    simulate(async || {
        let world = World::with_places(till_and_carts).await;
        let cart = |place, key| world.node().keyed(CARTS).at(place).get(key);
        add(&world.till(), 0).await;
        add(&cart("eu", "ann"), 1).await;
        add(&cart("us", "bob"), 2).await;
        cart("us", "bob").set_closed(true).await.unwrap();
        cart("us", "bob").give(cart("us", "bob"), 3).await.unwrap();

        world
            .refuses("backup a.jsonl --place asia", "no name has the place")
            .await;
        assert_eq!(taken(&world, "--place eu").await, [1]);
        assert_eq!(taken(&world, "--name carts@us").await, [2]);
        assert_eq!(taken(&world, "--name carts").await, [1, 2]);
        for narrower in ["--place eu", "--name carts --key anm"] {
            world
                .refuses(
                    &format!("backup a.jsonl {narrower}"),
                    "that this backup would lack",
                )
                .await;
        }
        world
            .refuses(
                "restore a.jsonl --name carts --region us=eu",
                "no regional name",
            )
            .await;

        let restore = "restore a.jsonl --name carts@us --unsent run --rename";
        world
            .refuses(&format!("{restore} carts=carts@eu"), "write one of those")
            .await;
        world
            .prints(&format!("{restore} carts@us=carts@eu"), "restored 1 actors")
            .await;
        cart("eu", "bob").set_closed(false).await.unwrap();
        until_items(&cart("eu", "bob"), &[2, 3]).await;
    });
}
