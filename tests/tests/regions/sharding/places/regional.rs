//! Regional names answer callers in all regions, and their states stay in their own.

use std::fs;
use std::path::Path;

use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::simulate;
use tests::three_regions::until;

use super::{
    NOTES, Note, Page, assert_fails, client_beside, next_of, until_it_is, until_it_prints, write,
};

static BOSS: Name<Note> = Name::new("boss");
static GLOBAL: Name<Note> = Name::new("a.shard-3");

fn has_text(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(files) => files.flatten().any(|it| has_text(&it.path(), text)),
        Err(_) => fs::read(path).is_ok_and(|it| String::from_utf8_lossy(&it).contains(text)),
    }
}

fn stores(node: &TestNode, text: &str) -> bool {
    has_text(&node.config_file().with_extension(""), text)
}

#[test]
fn a_regional_name_is_called_from_outside_and_no_other_region_has_a_byte_of_its_states() {
    simulate(async || {
        let site = TestCluster::start_with(
            &[("east", 2), ("south", 1), ("west", 1)],
            |it| {
                it.set("singletons.notes.scope", "region")
                    .set("singletons.notes.home", ["east", "west"])
                    .set("singletons.boss.scope", "region")
                    .set("timings.lease_max", "2s")
                    .set("singletons.'a.shard-3'.home", ["west"])
            },
            |node| {
                node.keyed(NOTES, |_| Note::spec())
                    .singleton(BOSS, Note::spec())
                    .singleton(GLOBAL, Note::spec())
            },
        );
        let site = site.await.expect("it starts");
        site.settle().await.expect("it settles");
        let [east, south, west] = ["east", "south", "west"].map(|it| site.node(it, 0));
        let notes = west.keyed(NOTES);
        assert_eq!(notes.own_place(), Some("west"));
        assert_eq!(notes.at("west").get("ann"), notes.get("ann"));
        assert_fails(notes.at("south").get("ann"), "does not run in").await;

        // The second node has no vote, so the region outlives it.
        let (notes, mut keys) = (notes.at("east"), 0..);
        let key = until("a key on the second node", async || {
            let key = format!("key-{}", keys.next()? % 64);
            let seen = notes.get(&key).describe().await.ok()?;
            seen.ends_with("east/n1").then_some(key)
        })
        .await;
        let (note, boss) = (notes.get(&key), west.cluster().singleton_at(BOSS, "east"));
        write(&note, "private-note", None).await;
        write(&boss, "private-boss", None).await;
        write(&west.singleton(GLOBAL), "public", Some(note.clone())).await;
        until_it_is(&south.singleton(GLOBAL), "public of none on west").await;
        let received = next_of(&south.singleton(GLOBAL)).await;

        site.node("east", 1).kill().await;
        until_it_is(&note, "private-note of east on east/n0").await;
        until_it_is(&received, "private-note of east on east/n0").await;
        until_it_is(&boss, "private-boss of east on east/n0").await;
        let nearby = notes.saved_nearby::<Page>(&key).await.expect("an answer");
        assert_eq!(nearby.expect("a state").state.text, "private-note");
        let client = client_beside(west).await;
        until_it_is(&client.keyed(NOTES).at("east").get(&key), "private-note").await;
        until_it_is(&client.singleton_at(BOSS, "east"), "private-boss").await;
        until_it_prints(west, &["keys", "notes@east"], "key-").await;

        // A region whose disk went back in time recovers, and copies the states of the others.
        let disk = south.config_file().with_extension("").join("quorate.redb");
        let kill = async || {
            south.kill().await;
            // The node's threads write until they have closed the file, which frees its lock.
            until("a closed file", async || {
                fs::File::open(&disk).ok()?.try_lock().ok()
            })
            .await;
        };
        kill().await;
        let files = [disk.clone(), disk.with_file_name("raft.log")];
        let backup = files.map(|it| (fs::read(&it).expect("a data file"), it));
        south.restart().await.expect("it starts");
        write(&south.singleton(BOSS), "lost", None).await;
        kill().await;
        for (bytes, file) in backup {
            fs::write(file, bytes).expect("a data file");
        }
        south.restart().await.expect("it starts");
        write(&south.singleton(BOSS), "recovered", None).await;
        assert!(stores(east, "private-note") && stores(east, "private-boss"));
        assert!(stores(south, "recovered"));
        assert!(!stores(south, "private-") && !stores(west, "private-"));
    });
}
