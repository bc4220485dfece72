//! A deploy changes the function of an index, and not its version.

use std::cell::Cell;
use std::collections::HashSet;

use quorate_protocol::id::shard_of;
use quorate_regions::ClusterBuilder;
use quorate_regions::keyed::Index;
use tokio::time::sleep;

use super::{
    Details, PHOTOS, SECOND, TAGGED, one_node, run, tag, tag_many, tagged, without_indexes,
};

/// Returns a program that indexes the tags from `lowest` on, always with the same function.
fn from_tag(lowest: u8) -> impl Fn(ClusterBuilder) -> ClusterBuilder {
    move |node| {
        let row = move |it: &Details| Some((*it.tags.iter().find(|tag| **tag >= lowest)?, ()));
        without_indexes(node).index(PHOTOS, TAGGED, row)
    }
}

#[test]
fn a_changed_setting_of_a_function_never_gives_the_old_rows() {
    run(async || {
        let cluster = one_node(|node| from_tag(9)(node)).await?;
        let node = cluster.node("east", 0);
        tag_many(node, 50).await?;
        sleep(10 * SECOND).await;
        assert_eq!(tagged(node).await?.len(), 5);
        node.restart_with(from_tag(5)).await?;
        assert_eq!(tagged(node).await?.len(), 25);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_new_function_reaches_the_keys_that_no_sample_has() {
    run(async || {
        let cluster = one_node(|node| from_tag(200)(node)).await?;
        let node = cluster.node("east", 0);
        tag_many(node, 2_500).await?;
        tag(node, "last", &[100]).await?;
        sleep(10 * SECOND).await;
        let row = |it: &Details| it.tags.contains(&100).then_some((100, ()));
        let program = move |node| without_indexes(node).index(PHOTOS, TAGGED, row);
        node.restart_with(program).await?;
        sleep(30 * SECOND).await;
        assert_eq!(tagged(node).await?, [(100, "last".to_owned())]);
        Ok(())
    });
}

static TAG_SETS: Index<u8, Vec<u8>> = Index::new("tag-sets");
/// The tag of a key that no sample has.
const RARE: u8 = 200;

thread_local! {
    static HAS_SEEN_RARE: Cell<bool> = const { Cell::new(false) };
}

/// Returns a program whose rows have the tags in the order of a `HashSet`, or else sorted.
fn tag_sets(is_sorted: bool) -> impl Fn(ClusterBuilder) -> ClusterBuilder {
    move |node| {
        let row = move |it: &Details| {
            HAS_SEEN_RARE.set(HAS_SEEN_RARE.get() || it.tags.contains(&RARE));
            let set: HashSet<u8> = it.tags.iter().copied().collect();
            let mut tags = Vec::from_iter(set);
            if is_sorted {
                tags.sort_unstable();
            }
            Some((0, tags))
        };
        without_indexes(node).index(PHOTOS, TAG_SETS, row)
    }
}

#[test]
fn the_order_of_a_hash_set_does_not_count_as_a_changed_function() {
    run(async || {
        let cluster = one_node(|node| tag_sets(false)(node)).await?;
        let node = cluster.node("east", 0);
        let keys = (0..).map(|it| format!("{it:05}"));
        let mut keys = keys.filter(|it| shard_of(it) == 0);
        for key in keys.by_ref().take(20) {
            tag(node, &key, &[1, 2, 3, 4, 5]).await?;
        }
        tag(node, &keys.next().unwrap(), &[RARE]).await?;
        sleep(10 * SECOND).await;
        for is_changed in [false, true] {
            node.restart_with(tag_sets(is_changed)).await?;
            HAS_SEEN_RARE.set(false);
            sleep(30 * SECOND).await;
            assert_eq!(HAS_SEEN_RARE.get(), is_changed, "whether it is filled anew");
        }
        Ok(())
    });
}
