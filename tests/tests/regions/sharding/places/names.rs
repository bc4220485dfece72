//! Names that get places later, that look like shards, or that a node must refuse.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::simulate;

use super::{NOTES, Note, until_it_is, until_it_prints, write};

#[test]
fn unplaced_keeps_the_old_keys_and_a_singleton_may_be_named_like_a_shard() {
    simulate(async || {
        static LOOKALIKE: Name<Note> = Name::new("a.shard-3");
        let site = TestCluster::start(&[("solo", 1)], |node| {
            node.keyed(NOTES, |_| Note::spec())
                .singleton(LOOKALIKE, Note::spec())
        });
        let site = site.await.expect("it starts");
        let node = site.node("solo", 0);
        write(&node.keyed(NOTES).get("ann"), "tea", None).await;
        node.leave().await.expect("it leaves");
        let mut file = std::fs::read_to_string(node.config_file()).expect("a file");
        file.push_str("singletons.notes = { places.eu = ['solo'], unplaced = true }");
        std::fs::write(node.config_file(), file).expect("a file");
        node.restart().await.expect("it starts");
        until_it_is(&node.keyed(NOTES).get("ann"), "tea of none").await;
        until_it_is(&node.keyed(NOTES).at("eu").get("ann"), " of eu").await;

        until_it_is(&node.singleton(LOOKALIKE), " of none").await;
        let status = node.cluster().status().await.expect("it runs").to_string();
        assert!(status.contains("singleton global/a.shard-3:"), "{status}");
        until_it_prints(node, &["status"], "global/a.shard-3").await;
    });
}

#[test]
fn a_node_refuses_places_that_collide_are_too_long_or_belong_to_a_singleton() {
    simulate(async || {
        let too_long = format!("notes.places.{}", "x".repeat(46));
        for (key, words) in [
            ("notes.places.eu", "notes@eu and notes.at-eu would share"),
            (too_long.as_str(), "more than 50 bytes"),
            ("boss.places.eu", "write `home` instead of `places`"),
        ] {
            let site = TestCluster::start_with(
                &[("solo", 1)],
                |it| it.set(&format!("singletons.{key}"), ["solo"]),
                |node| {
                    node.follow_keyed(NOTES)
                        .follow_keyed(Name::<Note>::new("notes.at-eu"))
                        .follow(Name::<Note>::new("boss"))
                },
            );
            let error = site.await.expect_err("it is refused").to_string();
            assert!(error.contains(words), "{error}");
        }
    });
}

#[test]
fn a_regional_name_cannot_become_a_place_with_the_name_of_its_region() {
    simulate(async || {
        let site = TestCluster::start(&[("solo", 1)], |node| {
            if node.config().singletons.is_empty() {
                node
            } else {
                node.keyed(NOTES, |_| Note::spec())
            }
        });
        let site = site.await.expect("it starts");
        let node = site.node("solo", 0);
        let file = std::fs::read_to_string(node.config_file()).expect("a file");
        let restart_with = async |line: &str| {
            node.leave().await.expect("it leaves");
            std::fs::write(node.config_file(), format!("{file}singletons.notes.{line}"))
                .expect("a file");
            node.restart().await
        };
        restart_with("scope = 'region'").await.expect("it starts");
        site.settle().await.expect("it settles");
        let error = restart_with("places.solo = ['solo']")
            .await
            .expect_err("it is refused");
        assert!(error.to_string().contains("two actors"), "{error}");
    });
}
