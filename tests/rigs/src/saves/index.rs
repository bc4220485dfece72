//! Adds an index to stored keys while calls go on, and reads pages of it.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_regions::keyed::IndexError;

use super::cluster::{Layout, RunningCluster};
use super::cost::call_all;
use super::node::BY_NUMBER;
use crate::Outcome;
use crate::figures::{Grouped, figure, time};

/// The keys of the small index, the rows of a page, and the pages whose median time counts.
const FEW_KEYS: u64 = 1_000;
const PAGE_ROWS: u64 = 50;
const PAGES: u64 = 200;
/// The pause between two saves during the fill.
const SAVE_PAUSE: Duration = Duration::from_millis(10);
const PAGE_ROW: &str = "Median time of a page";

pub(super) async fn run(dir: &Path, keys: u64) -> Outcome {
    let few = page_time(dir, "few", FEW_KEYS).await?;
    let keys = keys.max(FEW_KEYS);
    let ratio = page_time(dir, "many", keys).await?.div_duration_f64(few);
    let row = format!("{PAGE_ROW} … relative to the small index");
    figure(row, column(keys), format!("{ratio:.2}"));
    Ok(())
}

async fn page_time(dir: &Path, name: &str, keys: u64) -> Outcome<Duration> {
    let layout = Layout {
        name,
        ..Layout::ONE_NODE
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let saver = cluster.saver();
    let save = move |key: u64, version: u64| {
        saver(
            key,
            [&key.to_be_bytes()[..], &version.to_be_bytes(), &[0; 484]].concat(),
        )
    };
    let first = save.clone();
    call_all(keys, 1_000, move |key| first(key, 0)).await?;
    cluster.restart_with_index().await?;

    let (began, mut slowest) = (Instant::now(), Duration::ZERO);
    let index = || cluster.carts.index(BY_NUMBER);
    let fill = async { while index().limit(1).await == Err(IndexError::Incomplete) {} };
    let saves = async {
        for (key, version) in (0..keys).cycle().zip(1..) {
            let began = Instant::now();
            save(key, version).await?;
            slowest = slowest.max(began.elapsed());
            tokio::time::sleep(SAVE_PAUSE).await;
        }
        Outcome::Ok(())
    };
    tokio::select! {
        () = fill => {}
        saved = saves => saved?,
    }
    let (filled, mut times) = (began.elapsed(), Vec::new());
    for page in 0..PAGES {
        let (first, began) = (page * (keys - PAGE_ROWS) / PAGES, Instant::now());
        let rows = index().range(first..).limit(PAGE_ROWS as usize).await?;
        times.push(began.elapsed());
        if !rows.iter().map(|it| it.key).eq(first..first + PAGE_ROWS) {
            return Err(format!("the page from {first} has other rows").into());
        }
    }
    times.sort_unstable();
    let median = times[times.len() / 2];
    let row = "Time until the index is complete";
    figure(row, column(keys), time(filled));
    figure(
        format!("{row} … slowest save meanwhile"),
        column(keys),
        time(slowest),
    );
    figure(PAGE_ROW, column(keys), time(median));
    cluster.stop().await.map(|()| median)
}

fn column(keys: u64) -> String {
    format!("{} keys", Grouped(keys))
}
