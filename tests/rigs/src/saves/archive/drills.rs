//! Nine nodes are lost with their disks, a bad deploy is undone, and a customer is erased.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use tokio::time::sleep;

use super::bucket::Bucket;
use super::wallets::{Customers, Payment, WALLET_COUNT, WALLETS, settled_payments};
use crate::Outcome;
use crate::figures::{RESULT, figure, time};
use crate::saves::cluster::{Layout, PATIENCE, RunningCluster};

const LOAD_TIME: Duration = Duration::from_secs(15);
/// The longest time before a disaster whose payments may be lost.
const LOSS_MAX: Duration = Duration::from_secs(5);

pub(in crate::saves) async fn drills(dir: &Path, weed: &str) -> Outcome {
    let bucket = Bucket::start(dir, weed).await?;
    let keys = bucket.keys();
    let nine = Layout {
        name: "lost",
        program: "wallets",
        regions: 3,
        keys: &keys,
        ..Layout::THREE_VOTERS
    };
    let cluster = lose_and_restore(dir, nine).await?;
    let _archive = cluster.start_archive()?;
    undo_bad_deploy(&cluster).await?;
    erase(&cluster, &bucket).await?;
    print!("{}", cluster.run("archive verify").await?);
    Ok(())
}

/// Returns the cluster that has replaced the lost one.
async fn lose_and_restore(dir: &Path, layout: Layout<'_>) -> Outcome<RunningCluster> {
    let mut lost = RunningCluster::start(dir, layout).await?;
    let (mut archive, customers) = (lost.start_archive()?, Customers::start(&lost));
    lost.until_archived(PATIENCE).await?;
    sleep(LOAD_TIME).await;
    let disaster = SystemTime::now();
    archive.start_kill()?;
    lost.testbed.kill_all().await?;
    let confirmed = customers.stop().await;
    for node in 0..layout.regions * layout.voters {
        fs::remove_dir_all(lost.dir.join(format!("n{node}")))?;
    }

    let verified = lost.run("archive verify").await?;
    let epoch = verified
        .split_once("epochs_after = ")
        .and_then(|it| it.1.lines().next());
    let mut keys = layout.keys.to_vec();
    keys.push((
        "cluster.epochs_after",
        epoch.ok_or("no epoch is printed")?.parse::<i64>()?.into(),
    ));
    let layout = Layout {
        name: "new",
        keys: &keys,
        ..layout
    };
    let mut new = RunningCluster::start_paused(dir, layout).await?;
    print!("{}", new.run("restore --at latest --all").await?);
    new.restart_unpaused(layout).await?;

    let payments = settled_payments(&new).await?;
    let loss = first_lost(&confirmed, &payments).and_then(|it| disaster.duration_since(it).ok());
    let loss = loss.unwrap_or_default();
    println!("{} payments were confirmed", confirmed.len());
    figure(
        "Saves that are lost with all nodes, the command and all disks",
        RESULT,
        format!("those of the last {}", time(loss)),
    );
    if loss > LOSS_MAX || confirmed.len() < WALLET_COUNT as usize {
        return Err("too much is lost, or too little was paid".into());
    }
    Ok(new)
}

async fn undo_bad_deploy(cluster: &RunningCluster) -> Outcome {
    let customers = Customers::start(cluster);
    cluster.until_archived(PATIENCE).await?;
    sleep(LOAD_TIME / 3).await;
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
    let good = SystemTime::UNIX_EPOCH + Duration::from_secs(since_1970.as_secs() + 1);
    // The bad program makes money from the middle of the next second on.
    sleep(good.duration_since(SystemTime::now()).unwrap_or_default() + Duration::from_millis(500))
        .await;
    let wallets = cluster.client.keyed(WALLETS);
    for number in 0..=WALLET_COUNT {
        wallets
            .get(&number.to_string())
            .credit(1_000_000)
            .timeout(PATIENCE)
            .await?;
    }
    let confirmed = customers.stop().await;
    cluster.until_archived(PATIENCE).await?;

    let at = humantime::format_rfc3339_seconds(good);
    let restore = format!("restore --at {at} --all --replace --prune --undo before.jsonl");
    print!("{}", cluster.run(&restore).await?);
    let payments = settled_payments(cluster).await?;
    let further = wallets.get(&WALLET_COUNT.to_string()).books().await??;
    match first_lost(&confirmed, &payments) {
        Some(lost) if lost >= good && further == (0, 0, 0) => Ok(()),
        lost => Err(format!(
            "the restore to {at} has lost the payments from {lost:?} on, and kept {further:?}"
        )
        .into()),
    }
}

async fn erase(cluster: &RunningCluster, bucket: &Bucket) -> Outcome {
    // The wallet has had one credit of the bad program, and no message.
    let key = WALLET_COUNT;
    cluster.until_archived(PATIENCE).await?;
    print!(
        "{}",
        cluster
            .run(&format!("archive states wallets {key}"))
            .await?
    );
    bucket.keep_versions().await?;
    let erased = cluster.run(&format!("archive erase wallets {key}")).await?;
    print!("{erased}");
    if !erased.contains("keeps versions")
        || cluster
            .run(&format!("archive states wallets {key}"))
            .await
            .is_ok()
    {
        return Err("the erasure has not warned of the versions, or has left a state".into());
    }
    Ok(())
}

/// Returns the time of the first confirmed payment that its wallet does not have.
fn first_lost(confirmed: &[Payment], payments: &[u64]) -> Option<SystemTime> {
    let lost = confirmed
        .iter()
        .filter(|(_, wallet, number)| *number > payments[*wallet as usize]);
    lost.map(|it| it.0).min()
}
