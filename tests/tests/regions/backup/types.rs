//! A restore checks each value against the types of the program, before it replaces any (B6).

use quorate::durable::{ReadError, Table};
use quorate_regions::prelude::*;
use tests::simulate;

use super::world::World;

/// Declares one version of an actor, whose state and table have these types.
macro_rules! version {
    ($module:ident, {$($field:ident: $type:ty),*}, $line:ty) => {
        mod $module {
            use super::*;

            pub(super) static USERS: Name<User> = Name::new("users");
            static LINES: Table<u8, $line> = Table::new("lines");

            #[message]
            #[derive(Clone, Default)]
            pub(super) struct Profile {
                $(pub(super) $field: $type),*
            }

            #[actor]
            pub(super) struct User(#[autosaved] Profile);

            #[actor(name = "tests::User")]
            impl User {
                pub fn set(&mut self, profile: Profile) {
                    self.0 = profile;
                }

                pub async fn put(&mut self, line: $line, cx: &mut Context<Self>) {
                    cx.put(LINES, &0, &line).await.unwrap();
                }

                pub async fn has_line(&self, cx: &mut Context<Self>) -> Result<bool, ReadError> {
                    Ok(cx.get(LINES, &0).await?.is_some())
                }
            }

            pub(super) fn program(node: ClusterBuilder) -> ClusterBuilder {
                node.keyed(USERS, |_| User::spec())
            }
        }
    };
}

version!(old, { age: u32 }, u32);
version!(new, { age: u32, nickname: Option<String> }, String);

const RESTORE: &str = "restore a.jsonl --name users --replace --undo u.jsonl";

async fn roll_back(world: &World, program: fn(ClusterBuilder) -> ClusterBuilder) {
    world.run("backup a.jsonl").await.unwrap();
    world.node().restart_with(program).await.unwrap();
    world.cluster.settle().await.unwrap();
}

#[test]
fn one_unreadable_state_among_readable_ones_of_its_type_refuses_the_restore() {
    simulate(async || {
        let world = World::alone(new::program).await;
        let user = |key: &str| world.node().keyed(new::USERS).get(key);
        for age in 0..8 {
            let profile = new::Profile {
                age,
                nickname: None,
            };
            user(&age.to_string()).set(profile).await.unwrap();
        }
        // The last actor of the file is not the first of its type.
        world.run("backup a.jsonl").await.unwrap();
        let last = world.folder.export("a.jsonl").await.pop().unwrap()["key"].clone();
        let profile = new::Profile {
            age: 9,
            nickname: Some("Ann".to_owned()),
        };
        user(last.as_str().unwrap()).set(profile).await.unwrap();
        world.run("backup b.jsonl").await.unwrap();
        world.node().restart_with(old::program).await.unwrap();
        world.cluster.settle().await.unwrap();

        let why = format!("global/users {last} has in the backup for its state");
        world.refuses(&RESTORE.replace("a.j", "b.j"), &why).await;
        world.prints(RESTORE, "restored 8 actors").await;
    });
}

#[test]
fn the_values_of_a_table_are_checked_by_its_use_or_by_the_schema_file() {
    simulate(async || {
        let unreadable = "\"ann\" has in the backup for a value of its table \"lines\"";
        let world = World::alone(new::program).await;
        let ann = world.node().keyed(new::USERS).get("ann");
        ann.put("text".to_owned()).await.unwrap();

        roll_back(&world, old::program).await;
        let unknown = "warning: the values in the table \"lines\" of global/users are not checked";
        world.prints(&format!("{RESTORE} --dry-run"), unknown).await;
        let bob = world.node().keyed(old::USERS).get("bob");
        assert!(!bob.has_line().await.unwrap().unwrap());
        world.refuses(RESTORE, unreadable).await;

        let listed = |node| old::program(node).schemas("table tests::User.lines u32");
        roll_back(&world, listed).await;
        world.refuses(RESTORE, unreadable).await;

        let listed = |node| new::program(node).schemas("table tests::User.lines string");
        roll_back(&world, listed).await;
        let printed = world.run(RESTORE).await.unwrap();
        assert!(!printed.contains("not checked"), "{printed}");
    });
}
