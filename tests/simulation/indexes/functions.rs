//! A deploy changes the function of an index, and not its version.

use quorate_regions::ClusterBuilder;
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
