//! Restores an exact backup into a new cluster, which loses a node meanwhile (B7, B11).

use std::fs;
use std::path::Path;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate_regions::testing::TestNode;
use tokio::time::sleep;

use super::account::REFUSES;
use super::bank::{Bank, account};
use super::export::Export;
use super::{command, two_nodes};
use crate::Outcome;

/// The most backups that wait for the delivery of the restored messages.
const LOOKS_MAX: usize = 20;

pub(super) async fn into_new_cluster(file: &Path) -> Outcome {
    let (original, verified) = (Export::of(file).await, command::read("verify", file).await);
    let (_, epoch) = verified.split_once("epochs_after = ").unwrap();
    let epoch: i64 = epoch.trim().parse()?;
    let bank = Bank::start(&[1, 1, 1], |it| {
        it.set("cluster.epochs_after", epoch)
            .set("node.paused", ["*"])
    })
    .await?;
    let (cluster, [node, victim]) = (&bank.cluster, two_nodes(&bank));

    let mut restore = Box::pin(command::run(node, "restore --all", file, Duration::ZERO));
    let has_rows = async || {
        cluster
            .row_counts("accounts")
            .await
            .values()
            .any(|it| *it > 0)
    };
    tokio::select! {
        ended = &mut restore => panic!("the restore has ended before the kill: {ended:?}"),
        begun = cluster.until(has_rows) => begun?,
    }
    victim.kill().await;
    restore.await?;
    victim.restart().await?;
    assert_eq!(
        bank.backup(node).await?,
        original,
        "the paused cluster differs from its backup"
    );

    // After a refusal, a message of this age would wait for up to a minute.
    REFUSES.set(false);
    join_all(cluster.nodes().map(TestNode::kill)).await;
    for file in cluster.nodes().map(TestNode::config_file) {
        fs::write(
            file,
            fs::read_to_string(file)?.replace(r#"node.paused = ["*"]"#, ""),
        )?;
    }
    try_join_all(cluster.nodes().map(TestNode::restart)).await?;
    cluster.settle().await?;
    await_delivery(&bank, node).await?;
    for (number, cents) in (0..).zip(original.final_cents()) {
        let books = account(node, number).books().await?;
        assert_eq!(books.cents, cents, "a restored account has {books:?}");
    }
    Ok(())
}

/// Looks through backups, because a call would wake a sender that the restore has left asleep.
async fn await_delivery(bank: &Bank, node: &TestNode) -> Outcome {
    for _ in 0..LOOKS_MAX {
        sleep(Duration::from_secs(3)).await;
        if !bank.backup(node).await?.has_unsent() {
            return Ok(());
        }
    }
    Err("the restored messages do not all arrive".into())
}
