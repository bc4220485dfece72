//! A whole backup is restored into paused nodes (B11, B12).

use quorate_regions::prelude::*;
use tests::simulate;

use super::cart::{
    HOUR, JOBS, add, all_kinds, items, lines, only_till, till_and_carts, until_items, write,
};
use super::world::World;

#[test]
fn a_new_cluster_gets_the_states_tables_reminders_keys_and_messages_of_each_kind() {
    simulate(async || {
        let world = World::alone(all_kinds).await;
        world.start_job("job", 7).await;
        world.start_job("unsaved", 8).await;
        write(&world.cart("bob"), 2, 1).await;
        world.cart("bob").set_closed(true).await.unwrap();
        for cart in world.each_kind() {
            assert_eq!(cart.add(1).once("first").await, Ok(Ok(1)));
            add(&cart, 2).await;
            write(&cart, 20, 1_000).await;
            cart.plan(3, HOUR).await.unwrap();
            cart.give(world.cart("bob"), 4).await.unwrap();
        }
        let old_epoch = world.till().epoch().await.unwrap();
        world.prints("backup a.jsonl", "complete: 5 actors").await;
        let report = world.folder.run("verify a.jsonl").await.unwrap();
        assert!(
            report.contains("unsent messages: 3") && report.contains("of one moment"),
            "{report}"
        );
        let floor: i64 = report
            .split_once("epochs_after = ")
            .unwrap()
            .1
            .trim()
            .parse()
            .unwrap();

        let world = world
            .successor(
                |it| {
                    it.set("cluster.epochs_after", floor)
                        .set("node.paused", ["*"])
                },
                all_kinds,
            )
            .await;
        world
            .prints("restore a.jsonl --all", "restored 5 actors")
            .await;
        world
            .prints("restore a.jsonl --all", "restored 0 actors")
            .await;
        for cart in [world.cart("ann"), world.job("job")] {
            let error = cart.items().await.unwrap_err().to_string();
            assert!(error.contains("is paused"), "{error}");
        }
        let error = world
            .node()
            .supervisor(JOBS)
            .start_or_get("new", 0)
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains("is paused"), "{error}");
        world
            .till()
            .items()
            .timeout(Duration::from_millis(300))
            .await
            .unwrap_err();

        world.restart_with("node.paused", None).await;
        world.cart("bob").set_closed(false).await.unwrap();
        until_items(&world.cart("bob"), &[4, 4, 4]).await;
        assert_eq!(lines(&world.cart("bob")).await.len(), 2);
        assert_eq!(world.job("job").argument().await, Ok(7));
        assert_eq!(world.job("unsaved").argument().await, Ok(8));
        for cart in world.each_kind() {
            assert_eq!(cart.add(1).once("first").await, Ok(Ok(1)));
            assert_eq!(items(&cart).await, [1, 2]);
            assert_eq!(lines(&cart).await.len(), 20);
            assert!(cart.epoch().await.unwrap() > old_epoch.max(floor.cast_unsigned()));
        }
        world.cluster.pass(HOUR).await;
        for cart in world.each_kind() {
            until_items(&cart, &[1, 2, 3]).await;
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_paused_name_keeps_its_reminders_and_messages_back_while_other_names_run() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        world.till().set_closed(true).await.unwrap();
        world.cart("ann").give(world.till(), 1).await.unwrap();
        world.cart("bob").plan(2, HOUR).await.unwrap();
        world.run("backup a.jsonl").await.unwrap();

        world
            .restart_with("node.paused", Some(vec!["carts"].into()))
            .await;
        world.till().set_closed(false).await.unwrap();
        world.cluster.pass(HOUR).await;
        world.refuses("status", r#"`paused = ["carts"]`"#).await;
        world
            .refuses("restore a.jsonl --all", "east/n0 runs global/till")
            .await;
        let restore = "restore a.jsonl --all --skip till --replace --undo u.jsonl";
        world.refuses(restore, "had 1 unsent messages").await;
        world
            .prints(&format!("{restore} --unsent run"), "restored 2 actors")
            .await;
        // A courier or a reminder would act within this time.
        tokio::time::sleep(Duration::from_secs(3)).await;
        world.prints("state carts bob", r#""items":[]"#).await;
        assert!(items(&world.till()).await.is_empty());
        world.prints("backup b.jsonl --exact", "3 actors").await;

        world.restart_with("node.paused", None).await;
        until_items(&world.till(), &[1]).await;
        until_items(&world.cart("bob"), &[2]).await;
        // The status has named the old message, and learns of its delivery a moment later.
        let is_well = async || world.run("status").await.is_ok();
        world.cluster.until(is_well).await.unwrap();
    });
}

#[test]
fn a_cluster_with_low_epochs_refuses_a_whole_restore_and_warns_of_a_smaller_one() {
    simulate(async || {
        let world = World::alone(only_till).await;
        add(&world.till(), 1).await;
        world.run("backup a.jsonl").await.unwrap();
        let world = world
            .successor(|it| it.set("node.paused", ["*"]), only_till)
            .await;
        world
            .refuses("restore a.jsonl --all", "`epochs_after = ")
            .await;
        world
            .refuses("backup a.jsonl", "another or an earlier cluster")
            .await;
        world.refuses("state till", "no record").await;
        world
            .prints("restore a.jsonl --name till", "warning: the epochs")
            .await;
        world.prints("state till", r#""items":[1]"#).await;
        world.node().leave().await.unwrap();
    });
}
