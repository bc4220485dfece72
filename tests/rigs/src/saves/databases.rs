//! The cost of a save for one database and for three together, and the share of the busiest one.

use std::fs;
use std::path::Path;

use super::cluster::{Layout, RunningCluster};
use super::cost::{Costs, HEAVY_LOADS};
use super::usage::Servers;
use crate::Outcome;
use crate::figures::figure;

const URL_KEYS: [&str; 3] = [
    "databases.a.url_file",
    "databases.b.url_file",
    "databases.c.url_file",
];

pub(super) async fn run(dir: &Path, folders: [&str; 3]) -> Outcome {
    for (key, folder) in URL_KEYS.iter().zip(folders) {
        fs::write(dir.join(key), format!("host={folder} user=postgres"))?;
    }
    let one = measure(dir, "1 database", &["a"]).await?;
    let times = || folders.map(|it| Servers::In(it.into()).usage().micros);
    let before = times();
    measure(dir, "3 databases", &["a", "b", "c"])
        .await?
        .print_ratio(&one);
    let used = times()
        .into_iter()
        .zip(before)
        .map(|(after, before)| after - before);
    let share = 100.0 * used.clone().fold(0.0, f64::max) / used.sum::<f64>();
    figure(
        "3 databases … share of the busiest",
        "All saves",
        format!("{share:.0} %"),
    );
    Ok(())
}

async fn measure(dir: &Path, name: &str, listed: &[&str]) -> Outcome<Costs> {
    let mut keys = URL_KEYS.map(|it| (it, dir.join(it).into())).to_vec();
    keys.push(("cluster.name", listed.concat().into()));
    keys.push(("singletons.carts.databases", listed.to_vec().into()));
    let layout = Layout {
        name,
        keys: &keys,
        ..Layout::ONE_NODE
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let costs = Costs::measure(
        name,
        &Servers::Named("postgres"),
        HEAVY_LOADS,
        cluster.saver(),
    )
    .await?;
    cluster.stop().await.map(|()| costs)
}
