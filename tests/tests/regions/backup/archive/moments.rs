//! Actors go back to a moment, in their own cluster or in a new one (H7).

use quorate::durable::{Effect, EffectAttempt, EffectError};
use quorate_regions::prelude::*;
use serde_json::Value;
use tests::simulate;
use tokio::time::sleep;

use super::super::cart::{
    CARTS, HOUR, add, all_kinds, items, lines, only_carts, only_till, till_and_carts, until_items,
    write,
};
use super::{ArchiveFolder, SECOND, mark};

static ORDERS: Name<Order> = Name::new("orders");
/// Never ends for the amount 0.
static CHARGE: Effect<u32, ()> = Effect::new("charge");

#[actor]
struct Order(#[autosaved] u32);

#[actor]
impl Order {
    pub fn buy(&mut self, cents: u32, cx: &mut Context<Self>) {
        self.0 += 1;
        cx.run(CHARGE.with(cents)).stage();
    }
}

async fn charge(_: EffectAttempt, cents: u32) -> Result<(), EffectError> {
    sleep(if cents == 0 { HOUR } else { Duration::ZERO }).await;
    Ok(())
}

#[test]
fn a_new_cluster_gets_the_latest_states_tables_reminders_keys_and_messages_of_each_kind() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(all_kinds).await;
        world.start_job("job", 7).await;
        // The first lines are in a base, and the others in segments.
        for cart in world.each_kind() {
            write(&cart, 20, 1_000).await;
        }
        let work = async {
            world.cart("bob").set_closed(true).await.unwrap();
            for cart in world.each_kind() {
                assert_eq!(cart.add(1).once("first").await, Ok(Ok(1)));
                cart.write(vec![3, 30], 500).await.unwrap().unwrap();
                cart.write(vec![4, 5], 0).await.unwrap().unwrap();
                cart.plan(3, HOUR).await.unwrap();
                cart.give(world.cart("bob"), 4).await.unwrap();
            }
        };
        world.archiving(work).await;
        let floor = world.epochs_after().await;

        let paused = |it| {
            archive
                .add_to(it)
                .set("cluster.epochs_after", floor)
                .set("node.paused", ["*"])
        };
        let world = world.successor(paused, all_kinds).await;
        let restore = async {
            // A paused cluster is not archived, so its emptiness does not become the latest moment.
            sleep(10 * SECOND).await;
            world
                .prints("restore --at latest --all", "1 of global/carts for `add`")
                .await;
        };
        tokio::select! {
            ended = world.run("archive run") => panic!("the command has ended: {ended:?}"),
            () = restore => {}
        }
        world.restart_with("node.paused", None).await;
        world.cart("bob").set_closed(false).await.unwrap();
        until_items(&world.cart("bob"), &[4, 4, 4]).await;
        assert_eq!(world.job("job").argument().await, Ok(7));
        for cart in world.each_kind() {
            assert_eq!(cart.add(1).once("first").await, Ok(Ok(1)));
            assert_eq!(lines(&cart).await.len(), 19);
        }
        world.cluster.pass(HOUR).await;
        for cart in world.each_kind() {
            until_items(&cart, &[1, 3]).await;
        }

        world.archiving(async {}).await;
        world
            .refuses(
                "restore --at latest --name carts",
                "the archive has several clusters",
            )
            .await;
    });
}

#[test]
fn a_later_cluster_whose_key_is_missing_is_not_passed_over_in_silence() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_till).await;
        world.archiving(add(&world.till(), 1)).await;
        let (file, new_key) = (archive.0.path().join("key"), "n".repeat(32));
        let old_key = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, format!("{new_key}\n{old_key}")).unwrap();
        let world = world.successor(|it| archive.add_to(it), only_till).await;
        world.archiving(add(&world.till(), 2)).await;

        std::fs::write(&file, old_key).unwrap();
        let extract = "archive extract --at latest a.jsonl";
        let why = world.run(extract).await.unwrap_err();
        assert!(why.contains("no key in archive.key_file fits"), "{why}");
        let (_, history) = why.trim_end_matches(['.', '\n']).rsplit_once(' ').unwrap();
        let chosen = format!("{extract} --history {history}");
        world.prints(&chosen, "is a backup of that moment").await;
    });
}

#[test]
fn a_command_that_outlives_its_cluster_keeps_the_empty_one_out_of_the_history() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_till).await;
        let disaster = async {
            add(&world.till(), 1).await;
            world.until_archived().await;
            let floor = world.epochs_after().await;
            world.node().lose_disk().await;
            world.set_in_files("cluster.epochs_after", Some(&floor.into()));
            world
                .restart_with("node.paused", Some(vec!["*"].into()))
                .await;
            sleep(20 * SECOND).await;
            world
                .prints("restore --at latest --all", "restored 1 actors")
                .await;
        };
        tokio::select! {
            ended = world.run("archive run") => panic!("the command has ended: {ended:?}"),
            () = disaster => {}
        }
        world.restart_with("node.paused", None).await;
        assert_eq!(items(&world.till()).await, [1]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_base_of_a_singleton_has_the_entries_that_are_only_in_its_record() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(till_and_carts).await;
        write(&world.till(), 20, 1_000).await;
        sleep(SECOND).await;
        // The node dies before it has written these lines back, and then starts no till.
        world.node().set_disk_delay(SECOND / 10);
        world.till().write(vec![3, 30], 500).await.unwrap().unwrap();
        world.node().lose_power().await;
        world
            .restart_with("node.paused", Some(vec!["till"].into()))
            .await;
        sleep(3 * SECOND).await;
        world.archiving(async {}).await;
        let restore = "restore --at latest --name till --replace --undo a.jsonl";
        world.prints(restore, "restored 1 actors").await;
        world.restart_with("node.paused", None).await;
        assert_eq!(lines(&world.till()).await.len(), 21);
    });
}

#[test]
fn one_key_goes_back_to_a_moment_and_the_undo_file_takes_that_back() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_carts).await;
        let (ann, bob) = (world.cart("ann"), world.cart("bob"));
        let work = async {
            let empty = mark().await;
            add(&ann, 1).await;
            let good = mark().await;
            add(&ann, 2).await;
            add(&bob, 2).await;
            let bad = mark().await;
            world.node().keyed(CARTS).forget("ann").await.unwrap();
            mark().await;
            add(&ann, 3).await;
            [empty, good, bad]
        };
        let [empty, good, bad] = world.archiving(work).await;
        let states = [Some(vec![1]), Some(vec![1, 2]), None, Some(vec![3])];
        assert_eq!(world.history("carts ann").await, states);
        assert_eq!(
            world.history(&format!("carts ann --until {good}")).await,
            states[..1]
        );
        assert_eq!(
            world.history(&format!("carts ann --since {bad}")).await,
            states[1..]
        );
        world.has_no_history("carts nobody").await;

        let restore =
            |at: &str| format!("restore --at {at} --name carts --key ann --replace --undo a.jsonl");
        world
            .refuses(&restore(&empty), "that moment has no key \"ann\"")
            .await;
        world
            .refuses(&restore(good.trim_end_matches('Z')), "has no zone")
            .await;
        world
            .refuses(&restore("2001-01-01T00:00:00Z"), "the oldest moment")
            .await;
        world
            .refuses(&restore("2999-01-01T00:00:00Z"), "is in the future")
            .await;
        world
            .prints(
                &(restore(&good) + " --dry-run"),
                &format!("the moment is {good}"),
            )
            .await;
        assert_eq!(items(&ann).await, [3]);
        world.prints(&restore(&good), "is restored").await;
        assert_eq!([items(&ann).await, items(&bob).await], [[1], [2]]);
        world
            .prints(
                "restore a.jsonl --name carts --key ann --replace --undo b.jsonl",
                "is restored",
            )
            .await;
        assert_eq!(items(&ann).await, [3]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_time_within_a_gap_takes_the_moment_before_and_says_so() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let world = archive.world(only_carts).await;
        world.archiving(add(&world.cart("ann"), 1)).await;
        add(&world.cart("ann"), 2).await;
        let lost = mark().await;
        world.node().kill().await;
        world.node().restart().await.unwrap();
        world.archiving(async {}).await;
        world.prints("archive verify", "with a gap from").await;
        world
            .prints(
                &format!("archive extract --at {lost} a.jsonl"),
                "has a gap in global/carts",
            )
            .await;
        assert_eq!(
            world.folder.export("a.jsonl").await[0]["state"]["items"],
            serde_json::json!([1])
        );
        assert_eq!(
            world.history("carts ann").await,
            [Some(vec![1]), Some(vec![1, 2])]
        );
    });
}

#[test]
fn a_restore_lists_the_effects_that_may_have_happened_since_its_moment() {
    simulate(async || {
        let archive = ArchiveFolder::new();
        let program =
            |node: ClusterBuilder| node.keyed(ORDERS, |_| Order::spec()).effect(CHARGE, charge);
        let world = archive.world(program).await;
        let order = world.node().keyed(ORDERS).get("a");
        let work = async {
            for cents in [1, 0] {
                order.buy(cents).await.unwrap();
            }
            mark().await;
            let moment = mark().await;
            // These end within the second of their saves, or stay for many.
            for cents in [2, 3, 0] {
                order.buy(cents).await.unwrap();
                sleep(SECOND / 10).await;
            }
            mark().await;
            order.buy(4).await.unwrap();
            moment
        };
        let moment = world.archiving(work).await;
        let restore = format!(
            "restore --at {moment} --all --replace --prune --undo a.jsonl --dry-run --open-work work.jsonl"
        );
        world
            .prints(&restore, "4 of global/orders, of the kind `charge`")
            .await;
        let listed = world.folder.read("work.jsonl");
        let listed = listed
            .lines()
            .map(|it| serde_json::from_str::<Value>(it).unwrap());
        let listed: Vec<_> = listed
            .map(|it| format!("{} {}", it["work"].as_str().unwrap(), it["arguments"]))
            .collect();
        let later = ["2", "3", "0", "4"].map(|it| format!("later_effect {it}"));
        assert_eq!(listed, [&later[..], &["open_effect 0".to_owned()]].concat());
    });
}
