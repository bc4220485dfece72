//! A restore checks the file, its options and the cluster before its first write (B6).

use quorate_regions::prelude::*;
use tests::simulate;

use super::cart::{Cart, add, items, only_till, till_and_carts};
use super::files::refused_files;
use super::world::World;

/// An actor that cannot read the state of a cart.
#[actor]
struct Note(#[autosaved] String);

#[actor]
impl Note {
    pub fn text(&self) -> String {
        self.0.clone()
    }
}

#[test]
fn a_refused_restore_and_a_dry_run_write_nothing() {
    simulate(async || {
        let world = World::alone(only_till).await;
        add(&world.till(), 1).await;
        world.run("backup a.jsonl").await.unwrap();
        add(&world.till(), 2).await;

        for (bytes, why) in refused_files(&world.folder.read("a.jsonl")) {
            world.folder.write("b.jsonl", bytes);
            world
                .refuses("restore b.jsonl --name till --replace --undo u.jsonl", why)
                .await;
        }
        for (options, why) in [
            ("--dry-run", "--all"),
            ("--name tlil", "it has global/till"),
            ("--name till --replace", "--undo"),
            ("--name till --prune --undo u.jsonl", "--replace"),
            ("--name till --replace --undo a.jsonl", "must be a new file"),
            ("--name till --replace --undo -", "must be a new file"),
            (
                "--name till --replace --undo missing/u.jsonl",
                "the undo file has failed",
            ),
            ("--all --replace --undo u.jsonl", "--all needs paused nodes"),
        ] {
            world
                .refuses(&format!("restore a.jsonl {options}"), why)
                .await;
        }
        let restore = "restore a.jsonl --name till --replace --undo u.jsonl";
        world
            .prints(
                &format!("{restore} --dry-run"),
                "all checks pass for 1 actors",
            )
            .await;

        world
            .restart_with("cluster.allow_restore", Some(false.into()))
            .await;
        world
            .refuses(restore, "east/n0 has `allow_restore = false`")
            .await;
        world.prints("backup c.jsonl", "1 actors").await;
        assert_eq!(items(&world.till()).await, [1, 2]);
        assert!(!world.folder.path("u.jsonl").exists());

        world.restart_with("cluster.allow_restore", None).await;
        let of_windows = format!(
            "\u{feff}{}",
            world.folder.read("a.jsonl").replace('\n', "\r\n")
        );
        world.folder.write("a.jsonl", of_windows);
        world.run(restore).await.unwrap();
        assert_eq!(items(&world.till()).await, [1]);
    });
}

#[test]
fn a_name_that_the_program_lacks_or_has_changed_needs_an_option() {
    simulate(async || {
        let world = World::alone(till_and_carts).await;
        add(&world.till(), 1).await;
        add(&world.cart("ann"), 2).await;
        world.run("backup a.jsonl").await.unwrap();
        world.till().clear().await.unwrap();

        let file = world.node().config_file();
        let text = std::fs::read_to_string(file).unwrap();
        std::fs::write(file, format!("node.retired = ['carts']\n{text}")).unwrap();
        world.node().restart_with(only_till).await.unwrap();
        world.cluster.settle().await.unwrap();
        world
            .refuses(
                "restore a.jsonl --name till --name carts",
                "no live node runs global/carts",
            )
            .await;

        let changed = |node: ClusterBuilder| {
            node.singleton(Name::new("till"), Note::spec())
                .singleton(Name::new("carts"), Cart::spec(0))
        };
        let world = world.successor(|it| it, changed).await;
        world
            .refuses(
                "restore a.jsonl --name carts",
                "has the kind \"singleton\" here",
            )
            .await;
        world
            .refuses("restore a.jsonl --name till", "cannot read the type")
            .await;
        world.prints("backup c.jsonl", "0 actors").await;
        world
            .run("restore a.jsonl --name till --rename till=carts")
            .await
            .unwrap();
        assert_eq!(
            items(&world.node().singleton(Name::new("carts"))).await,
            [1]
        );
        world
            .prints("restore a.jsonl --name till --force", "restored 1 actors")
            .await;
    });
}
