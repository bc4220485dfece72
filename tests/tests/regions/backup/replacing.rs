//! A restore overwrites only when it is told to, and can be undone (B7 to B9).

use tests::simulate;

use super::cart::{JOBS, POISON, add, all_kinds, items, lines, only_carts, only_till, write};
use super::world::World;

const ALL_NAMES: &str = "--name till --name carts --name jobs";

#[test]
fn forgotten_actors_come_back_and_those_with_data_stay() {
    simulate(async || {
        let world = World::alone(all_kinds).await;
        world.start_job("job", 7).await;
        let ([till, ann, job], [bob, eve]) =
            (world.each_kind(), ["bob", "eve"].map(|it| world.cart(it)));
        for cart in [&till, &ann, &job, &bob, &eve] {
            add(cart, 1).await;
            write(cart, 10, 1_000).await;
        }
        world.run("backup a.jsonl").await.unwrap();
        for cart in [&till, &ann, &job] {
            add(cart, 2).await;
        }
        // Bob's actor goes on, and his record keeps this idempotency key.
        bob.clear().once("clear").await.unwrap();
        world.run("forget carts eve --yes").await.unwrap();

        world
            .prints(
                "restore a.jsonl --name carts --key bob",
                "restored 1 actors",
            )
            .await;
        assert_eq!([items(&bob).await, items(&eve).await], [vec![1], vec![]]);
        world
            .refuses("restore a.jsonl --name carts --key ann", "stay as they are")
            .await;
        world
            .refuses("restore a.jsonl --name carts --key joe", "no key \"joe\"")
            .await;
        let (restore, epoch) = (
            format!("restore a.jsonl {ALL_NAMES}"),
            till.epoch().await.unwrap(),
        );
        world
            .prints(&restore, "restored 1 actors\n4 actors have saved data")
            .await;
        assert_eq!(till.epoch().await, Ok(epoch));
        for cart in [&till, &ann, &job] {
            assert_eq!(items(cart).await, [1, 2]);
            cart.clear().await.unwrap();
        }

        world.node().supervisor(JOBS).stop("job").await.unwrap();
        world.prints(&restore, "restored 3 actors").await;
        for cart in [&till, &ann, &job, &bob, &eve] {
            assert_eq!(items(cart).await, [1]);
            assert_eq!(lines(cart).await.len(), 10);
        }
        assert!(till.epoch().await.unwrap() > epoch);
    });
}

#[test]
fn a_pruning_restore_is_taken_back_by_its_undo_file_and_leaves_no_old_rows() {
    simulate(async || {
        let world = World::alone(all_kinds).await;
        let assert_lines = async |count: u64| {
            for (name, cart) in ["till", "carts", "jobs"].into_iter().zip(world.each_kind()) {
                assert_eq!(lines(&cart).await.len() as u64, count);
                world.until_rows(name, count).await;
            }
        };
        world.start_job("job", 1).await;
        for cart in world.each_kind() {
            write(&cart, 10, 1_000).await;
        }
        world.run("backup a.jsonl").await.unwrap();
        world.node().supervisor(JOBS).stop("job").await.unwrap();
        world.start_job("job", 2).await;
        for cart in world.each_kind() {
            write(&cart, 30, 1_000).await;
        }
        let later = [world.cart("later"), world.start_job("later", 3).await];
        for cart in &later {
            add(cart, 4).await;
        }

        let options = format!("{ALL_NAMES} --replace --prune --undo");
        world
            .prints(
                &format!("restore a.jsonl {options} u.jsonl"),
                "restored 3 actors\ndeleted 2 actors",
            )
            .await;
        assert_lines(10).await;
        assert_eq!(world.job("job").argument().await, Ok(1));
        assert!(items(&later[0]).await.is_empty());
        later[1].items().await.unwrap_err();
        assert_eq!(world.run("keys jobs").await.unwrap(), "job\n");

        world
            .prints(
                &format!("restore u.jsonl {options} v.jsonl --any-moment"),
                "restored 5 actors\ndeleted 0 actors",
            )
            .await;
        assert_lines(30).await;
        assert_eq!(world.job("job").argument().await, Ok(2));
        for cart in &later {
            assert_eq!(items(cart).await, [4]);
        }
    });
}

#[test]
fn the_undo_file_of_some_keys_prunes_no_other_key() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let [ann, bob, eve] = ["ann", "bob", "eve"].map(|it| world.cart(it));
        let all = async || [items(&ann).await, items(&bob).await, items(&eve).await];
        add(&ann, 1).await;
        add(&bob, 1).await;
        world.run("backup a.jsonl").await.unwrap();
        add(&ann, 2).await;
        bob.clear().await.unwrap();
        add(&eve, 3).await;

        let options = "--name carts --replace --prune --undo";
        world
            .run(&format!(
                "restore a.jsonl {options} u.jsonl --key ann --key bob"
            ))
            .await
            .unwrap();
        assert_eq!(all().await, [[1], [1], [3]]);
        world.prints("verify u.jsonl", "limited to the keys").await;
        world
            .refuses(
                &format!("restore u.jsonl {options} v.jsonl --key eve"),
                "no key \"eve\"",
            )
            .await;
        world
            .run(&format!("restore u.jsonl {options} v.jsonl"))
            .await
            .unwrap();
        assert_eq!(all().await, [vec![1, 2], vec![], vec![3]]);

        world
            .run("restore a.jsonl --name carts --replace --undo w.jsonl")
            .await
            .unwrap();
        assert_eq!(all().await, [[1], [1], [3]]);
    });
}

#[test]
fn odd_keys_come_back_with_their_tables() {
    simulate(async || {
        let world = World::alone(only_carts).await;
        let (long, last) = ("k".repeat(1_024), "\u{10ffff}".repeat(256));
        let keys = [
            "",
            "\0",
            "a",
            "a\0",
            "\x1b[2J\u{9b}",
            "\"\\\r\n",
            "--all",
            &long,
            "\u{10ffff}",
            &last,
        ];
        for (count, key) in (10..).zip(keys) {
            write(&world.cart(key), count, 1_000).await;
        }
        let named = keys.map(|it| format!(" --key={it}")).concat();
        for options in ["", " --exact", &named] {
            world.folder.write("a.jsonl", "");
            world
                .prints(
                    &format!("backup a.jsonl --name carts{options}"),
                    "10 actors",
                )
                .await;
            let exported = world.folder.export("a.jsonl").await;
            for key in keys {
                assert!(exported.iter().any(|it| it["key"] == key), "{key:?}");
            }
        }
        for key in keys {
            world.cart(key).clear().await.unwrap();
        }
        world
            .prints(
                "restore a.jsonl --name carts --key= --key --all",
                "restored 2 actors",
            )
            .await;
        world
            .prints("restore a.jsonl --name carts", "restored 8 actors")
            .await;
        for (count, key) in (10..).zip(keys) {
            assert_eq!(lines(&world.cart(key)).await.len(), count, "{key:?}");
        }
    });
}

#[test]
fn a_singleton_that_cannot_start_is_backed_up_and_restored() {
    simulate(async || {
        let world = World::alone(only_till).await;
        world.prints("backup empty.jsonl", "0 actors").await;
        write(&world.till(), 10, 1_000).await;
        world.run("backup good.jsonl").await.unwrap();
        add(&world.till(), POISON).await;
        world.node().restart().await.unwrap();
        world.till().items().await.unwrap_err();

        for command in ["backup bad.jsonl", "backup bad.jsonl --exact"] {
            world.prints(command, "1 actors, 11 entries").await;
            assert_eq!(
                world.folder.export("bad.jsonl").await[0]["state"]["items"][0],
                POISON
            );
        }
        world
            .run("restore good.jsonl --name till --replace --undo u.jsonl")
            .await
            .unwrap();
        assert_eq!(lines(&world.till()).await.len(), 10);

        world
            .prints(
                "restore empty.jsonl --name till --replace --prune --undo v.jsonl",
                "deleted 1 actors",
            )
            .await;
        assert!(lines(&world.till()).await.is_empty());
    });
}
