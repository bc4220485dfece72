//! A service gets an optional field and a variant, and is rolled out and back under load.

use std::cell::Cell;

use futures_util::future::join_all;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode, schema_check};
use tests::simulate;
use tests::three_regions::until;
use tokio::sync::RwLock;

/// Defines the service. Its post is a message, a reply, a part of states, and the argument of
/// children.
macro_rules! service {
    ($name:ident, { $($field:tt)* }, { $($variant:tt)* }) => {
        #[allow(clippy::needless_update)]
        mod $name {
            use quorate_regions::prelude::*;
            use quorate_regions::testing::TestNode;
            use quorate_regions::{ClusterBuilder, ClusterSupervisor};

            pub(super) static ROOMS: Name<Room> = Name::new("rooms");
            pub(super) static BOTS: Name<ClusterSupervisor<Room, Post>> = Name::new("bots");
            static LOBBY: Name<Room> = Name::new("lobby");

            #[message]
            #[derive(Clone, Debug, Default, PartialEq)]
            pub(super) struct Post { $($field)* pub(super) text: String, pub(super) kind: Kind }

            #[message]
            #[derive(Clone, Debug, Default, PartialEq)]
            pub(super) enum Kind { $($variant)* #[default] Text }

            #[actor]
            pub(super) struct Room(#[autosaved] Vec<Post>);

            #[actor(name = "chat::Room")]
            impl Room {
                #[init]
                fn open(#[autosaved] posts: Vec<Post>) -> Self {
                    Self(posts)
                }

                pub(super) fn say(
                    &mut self,
                    post: Post,
                ) -> Post {
                    self.0.push(post.clone());
                    post
                }

                pub(super) fn posts(&self) -> Vec<Post> {
                    self.0.clone()
                }
            }

            pub(super) fn program(file: &str) -> impl Fn(ClusterBuilder) -> ClusterBuilder + use<> {
                let file = file.to_owned();
                let bot = |id: &str, greeting: Post| {
                    assert_eq!(greeting, post(id));
                    Room::spec()
                };
                move |node| {
                    let node = node.keyed(ROOMS, |_| Room::spec()).singleton(LOBBY, Room::spec());
                    node.supervisor(BOTS, bot).schemas(&file)
                }
            }

            pub(super) fn post(text: &str) -> Post {
                Post { text: text.to_owned(), ..Post::default() }
            }

            /// Says a number, or repeats it, and checks that the room has each number up to it.
            pub(super) async fn say(node: &TestNode, key: &str, number: usize) {
                let room = match key {
                    "lobby" => node.singleton(LOBBY),
                    "old bot" | "new bot" => node.supervisor(BOTS).get(key),
                    _ => node.keyed(ROOMS).get(key),
                };
                let all: Vec<_> = (0..=number).map(|it| post(&it.to_string())).collect();
                let said = room.say(all[number].clone()).once(number.to_string()).await;
                assert_eq!(said, Ok(all[number].clone()), "{key} from {}", node.name());
                assert_eq!(room.posts().await, Ok(all), "{key} from {}", node.name());
            }
        }
    };
}

service!(old, {}, {});
service!(new, { pub(super) reply_to: Option<u64>, }, { Picture(String), });

/// Returns the schema files of the old and of the new version.
fn files() -> [String; 2] {
    let old = schema_check(old::program("")).compare("").updated;
    let new = schema_check(new::program("")).compare(&old);
    assert!(
        new.errors.is_empty() && new.updated.contains("children bots {reply_to"),
        "{new}"
    );
    [old, new.updated]
}

async fn install(node: &TestNode, is_new: bool, [old, new]: &[String; 2]) {
    node.leave().await.unwrap();
    if is_new {
        node.restart_with(new::program(new)).await.unwrap();
    } else {
        node.restart_with(old::program(old)).await.unwrap();
    }
}

/// Upgrades three nodes of five, takes them back, and then upgrades all.
async fn roll_out_and_back(files: &[String; 2]) {
    let regions = [("east", 3), ("south", 1), ("west", 1)];
    let site = TestCluster::start(&regions, old::program(&files[0]))
        .await
        .unwrap();
    for (a, b, millis) in [
        ("east", "south", 60),
        ("east", "west", 90),
        ("south", "west", 150),
    ] {
        site.set_round_trip(a, b, Duration::from_millis(millis));
    }
    // A node says whether it is new. It is locked while it restarts, as if it took no requests.
    let nodes: Vec<_> = site.nodes().map(|it| (it, RwLock::new(false))).collect();
    let (is_done, across_versions) = (Cell::new(false), Cell::new(0));
    let load = async |key: &str| {
        let mut ready = nodes
            .iter()
            .cycle()
            .filter_map(|(node, it)| Some((node, it.try_read().ok()?)));
        for number in (0..).take_while(|_| !is_done.get()) {
            let mut versions = Vec::new();
            for (node, is_new) in ready.by_ref().take(2) {
                if *is_new {
                    new::say(node, key, number).await;
                } else {
                    old::say(node, key, number).await;
                }
                versions.push(*is_new);
                drop(is_new);
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            across_versions.update(|it| it + usize::from(versions[0] != versions[1]));
        }
    };
    let set = async |indices: &[usize], to_new| {
        for (node, is_new) in indices.iter().map(|it| &nodes[*it]) {
            let mut is_new = is_new.write().await;
            install(node, to_new, files).await;
            *is_new = to_new;
            drop(is_new);
            site.settle().await.unwrap();
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    nodes[0]
        .0
        .supervisor(old::BOTS)
        .start("old bot", old::post("old bot"))
        .await
        .unwrap();
    let roll = async {
        set(&[0], true).await;
        nodes[0]
            .0
            .supervisor(new::BOTS)
            .start("new bot", new::post("new bot"))
            .await
            .unwrap();
        tokio::join!(load("new bot"), async {
            set(&[3, 1], true).await;
            set(&[1, 3, 0], false).await;
            set(&[0, 1, 2, 3, 4], true).await;
            is_done.set(true);
        });
    };
    tokio::join!(
        roll,
        join_all(["lobby", "old bot", "a", "b", "c"].map(&load))
    );
    assert!(across_versions.get() > 50, "{across_versions:?}");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_call_fails_and_no_state_changes_in_a_rollout_with_a_rollback() {
    simulate(async || Box::pin(roll_out_and_back(&files())).await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_rollout_with_a_rollback_also_works_without_a_schema_file() {
    simulate(async || Box::pin(roll_out_and_back(&Default::default())).await);
}

#[test]
fn after_a_rollback_a_state_with_a_new_part_is_reported_and_kept() {
    simulate(async || {
        let files = files();
        let site = TestCluster::start(&[("east", 1)], new::program(&files[1]))
            .await
            .unwrap();
        let node = site.node("east", 0);
        let answer = new::Post {
            reply_to: Some(1),
            ..new::post("yes")
        };
        node.keyed(new::ROOMS)
            .get("threads")
            .say(answer.clone())
            .await
            .unwrap();
        new::say(node, "plain", 0).await;

        install(node, false, &files).await;
        site.settle().await.unwrap();
        assert_eq!(
            node.keyed(old::ROOMS).saved("plain").await.unwrap(),
            Some(vec![old::post("0")])
        );
        old::say(node, "plain", 1).await;
        let error = node
            .keyed(old::ROOMS)
            .get("threads")
            .posts()
            .await
            .unwrap_err();
        assert!(error.to_string().contains("`.reply_to` is set"), "{error}");
        until("the status names the key", async || {
            let problems = node.cluster().status().await?.problems();
            problems
                .iter()
                .any(|it| it.contains("threads"))
                .then_some(())
        })
        .await;

        install(node, true, &files).await;
        site.settle().await.unwrap();
        assert_eq!(
            node.keyed(new::ROOMS).get("threads").posts().await,
            Ok(vec![answer])
        );
    });
}

#[test]
fn a_node_with_a_damaged_schema_file_does_not_join() {
    simulate(async || {
        let program = old::program("\nstate chat::Room vec<");
        let error = TestCluster::start(&[("east", 1)], program)
            .await
            .unwrap_err();
        assert!(
            error.to_string().contains("line 2 of the schema file"),
            "{error}"
        );
    });
}
