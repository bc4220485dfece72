//! Restores an exact backup into a new cluster (B7, B11), and into the running one (B13 to B16).
//! Both lose a node meanwhile.

use std::fs;
use std::path::Path;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate::testing::random_below;
use quorate_regions::testing::TestNode;
use tokio::time::sleep;

use super::account::REFUSES;
use super::bank::{Bank, account};
use super::export::Export;
use super::{command, two_nodes};
use crate::Outcome;

/// The most backups that wait for the delivery of the restored messages.
const LOOKS_MAX: usize = 40;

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
    check_books(&bank, node, &original).await
}

/// Restores a backup into its own cluster, whose customers have gone and left messages under way.
pub(super) async fn into_running_cluster(bank: &Bank, file: &Path) -> Outcome {
    let has_fault = random_below(4) > 0;
    let ([node, victim], original) = (two_nodes(bank), Export::of(file).await);
    let restore = async |node| {
        let undo = file.with_file_name(format!("{}.jsonl", random_below(u64::MAX)));
        let words = format!("restore --all --replace --prune --undo {}", undo.display());
        command::run(node, &words, file, Duration::ZERO).await
    };
    // Half of the commands run on the node that is lost.
    let first = [node, victim][usize::from(has_fault && random_below(2) == 0)];
    let lose = async {
        if has_fault {
            sleep(Duration::from_millis(random_below(5_000))).await;
            match random_below(2) {
                0 => victim.kill().await,
                _ => drop(victim.leave().await),
            }
        }
    };
    let (restored, ()) = tokio::join!(restore(first), lose);
    if restored.is_err() && first.name() == victim.name() {
        sleep(Duration::from_secs(random_below(20))).await;
        restore(node).await?;
    } else {
        restored?;
    }
    if has_fault {
        victim.restart().await?;
    }
    bank.forget_saves();
    REFUSES.set(false);
    check_books(bank, node, &original).await
}

/// Checks that each message of the backup has arrived once, and no other.
pub(super) async fn check_books(bank: &Bank, node: &TestNode, original: &Export) -> Outcome {
    await_delivery(bank, node).await?;
    for (number, cents) in (0..).zip(original.final_cents()) {
        let books = account(node, number).books().await?;
        let sent = original.books.iter().map(|it| it.sent[usize::from(number)]);
        assert!(
            books.cents == cents && sent.eq(books.received),
            "a restored account has lost or doubled a message: {books:?}"
        );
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
