//! Moves the data of released versions into regions that are added, and takes the first ones away.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use quorate_regions::cli::{self, Exit};
use quorate_regions::{Cluster, ClusterBuilder, Config};
use tokio::task::JoinSet;

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::stored::format_2 as stored;
use crate::stored::format_2::program::{
    self, CARTS, CUSTOMERS, FEEDS, IMPORTERS, INVOICES, ORDERS,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_region_that_was_left_grows() {
    moves("one_region_left", 1, first_program, has_first_data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_region_that_was_killed_grows() {
    moves("one_region_killed", 1, first_program, has_first_data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_regions_that_were_left_grow() {
    moves("three_regions_left", 3, first_program, has_first_data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_regions_that_were_killed_grow() {
    moves("three_regions_killed", 3, first_program, has_first_data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_records_of_format_2_grow() {
    let program = |node: ClusterBuilder| {
        node.singleton(stored::BOARD, stored::Note::spec())
            .keyed(stored::NOTES, |_| stored::Note::spec())
    };
    moves("format_2", 3, program, async |node| {
        let text = async |key: &str| node.keyed(stored::NOTES).get(key).text().await.ok();
        for key in (0..stored::KEYS).flat_map(|it| [format!("early-{it}"), format!("late-{it}")]) {
            becomes(key.clone(), async || text(&key).await).await;
        }
        becomes("x".repeat(stored::LARGE_BYTES), async || {
            text("large").await
        })
        .await;
        becomes("rung".to_owned(), async || text("reminded").await).await;
        becomes(String::new(), async || text("deleted-late").await).await;
        let board = node.singleton(stored::BOARD);
        becomes("rung".to_owned(), async || board.text().await.ok()).await;
    })
    .await;
}

fn first_program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(INVOICES, program::Invoices::spec())
        .keyed(CARTS, |_| program::Cart::spec())
        .supervisor(IMPORTERS, |_, feed| program::Importer::spec(feed))
}

async fn has_first_data(node: &Cluster) {
    let invoices = node.singleton(INVOICES);
    // From the last, so that lost numbers are not simply given out again.
    for (order, number) in ORDERS
        .into_iter()
        .rev()
        .zip((1..=ORDERS.len() as u64).rev())
    {
        becomes(number, async || invoices.number(order).await.ok()?.ok()).await;
    }
    for customer in 0..CUSTOMERS {
        let cart = node.keyed(CARTS).get(&format!("customer-{customer}"));
        becomes(vec![format!("item-{customer}")], async || {
            cart.items().await.ok()
        })
        .await;
    }
    for feed in 1..FEEDS {
        let importer = node.supervisor(IMPORTERS).get(&format!("feed-{feed}"));
        let progress = (format!("https://feed-{feed}.example"), 10 * feed);
        becomes(progress, async || importer.progress().await.ok()).await;
    }
}

/// Starts the `old` regions of a copied folder, adds new ones, removes the old, and checks.
async fn moves(
    folder: &str,
    old: usize,
    actors: fn(ClusterBuilder) -> ClusterBuilder,
    check: impl AsyncFn(&Cluster),
) {
    let lock = lock("data");
    let (dir, all) = (tempfile::tempdir().expect("a directory"), 3.max(old + 1));
    let data = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("data")
        .join(folder);
    let start = |config: Config| actors(Cluster::builder(config)).join();
    let mut first = JoinSet::new();
    copy_all(&data, dir.path()).expect("the data are copied");
    for node in 0..old {
        first.spawn(start(program::config(dir.path(), old, node)));
    }
    let first = tokio::time::timeout(PATIENCE, first.join_all()).await;
    let first = first.expect("the nodes join in time").into_iter();
    let first: JoinSet<_> = first.map(|it| it.expect("it joins").run()).collect();
    let new = (old..all).map(|node| start(program::config(dir.path(), all, node)));
    let new: JoinSet<_> = new.collect();

    let file = dir.path().join("regions.toml");
    fs::write(&file, text_of(&program::config(dir.path(), all, 0))).expect("a file");
    for (command, regions) in [("add-region", old..all), ("remove-region", 0..old)] {
        let mut line = vec!["quorate".into(), "--config".into(), OsString::from(&file)];
        line.extend([command.into(), "--two".into()]);
        line.extend(regions.map(|it| format!("r{it}").into()));
        let mut output = Vec::new();
        let exit = cli::run(line, &mut output, true).await;
        assert_eq!(exit, Exit::Well, "{}", String::from_utf8_lossy(&output));
    }
    let ended = tokio::time::timeout(PATIENCE, first.join_all()).await;
    ended.expect("the nodes of the removed regions end");
    let new = new.join_all().await;
    check(new[0].as_ref().expect("it has joined")).await;
    drop((new, lock));
}

/// Returns a file with the regions of `config`.
fn text_of(config: &Config) -> String {
    let mut text = "cluster.name = 'stored'\n\
         node = { name = 'n0', region = 'r0', listen = '127.0.0.1:1', data_dir = 'none' }\n"
        .to_owned();
    for (node, region) in config.regions.keys().enumerate() {
        let address = program::config(Path::new("."), config.regions.len(), node)
            .node
            .listen;
        let discovery = format!("{{ method = 'fixed', nodes = ['{address}'] }}");
        let _ = writeln!(
            text,
            "regions.{region} = {{ voters = 1, discovery = {discovery} }}"
        );
    }
    text
}
