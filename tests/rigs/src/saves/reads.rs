//! The cost of reading an index and a table on one node, beside the same reads in PostgreSQL.

use std::path::Path;

use quorate::durable::{ReadError, Table};
use quorate_regions::prelude::*;

use super::cluster::{Layout, PATIENCE, RunningCluster};
use super::cost::{Load, call_all, column};
use super::node::BY_NUMBER;
use super::peers::{pgbench, psql};
use crate::Outcome;
use crate::figures::figure;

pub(super) static BOOKS: Name<Book> = Name::new("books");
static LINES: Table<u64, Vec<u8>> = Table::new("lines");

const INDEXED_KEYS: u64 = 10_000;
const ENTRIES: u64 = 100_000;
const ENTRY_BYTES: usize = 100;
const RANGE_ENTRIES: u64 = 50;
/// The entries that are read again and again.
const RECENT_ENTRIES: u64 = 1_000;
const ONE_CALLER: Load = Load {
    callers: 1,
    calls: 10_000,
};

#[actor]
pub(super) struct Book(#[autosaved] u64);

#[actor]
impl Book {
    pub(super) fn write(&mut self, count: u64, cx: &mut Context<Self>) {
        for number in self.0..self.0 + count {
            cx.put(LINES, &number, &vec![number as u8; ENTRY_BYTES])
                .stage();
        }
        self.0 += count;
    }

    pub(super) async fn line(
        &self,
        number: u64,
        cx: &mut Context<Self>,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        cx.get(LINES, &number).await
    }

    pub(super) async fn lines(
        &self,
        first: u64,
        cx: &mut Context<Self>,
    ) -> Result<Vec<(u64, Vec<u8>)>, ReadError> {
        cx.range(LINES, first..)
            .limit(RANGE_ENTRIES as usize)
            .collect()
            .await
    }
}

pub(super) async fn run(dir: &Path, url: &str) -> Outcome {
    let rows = format!(
        "CREATE TABLE lines AS SELECT n AS number, repeat('x', {ENTRY_BYTES})::bytea AS line \
         FROM generate_series(0, {ENTRIES} - 1) n; ALTER TABLE lines ADD PRIMARY KEY (number)"
    );
    psql(url, &rows).await?;
    psql(url, "VACUUM ANALYZE lines").await?;
    let beside = async |name: &str, (own, callers): (f64, u64), (numbers, query), load| {
        let script =
            format!("\\set n random(0, {numbers} - 1)\nSELECT * FROM lines WHERE {query};\n");
        let peer = pgbench(dir, url, &format!("{name} in PostgreSQL"), &script, load).await?;
        let row = format!("{name} … relative to PostgreSQL");
        figure(row, column(callers), format!("{:.2}", own / peer));
        Outcome::Ok(())
    };
    let (one_row, often) = (
        "number = :n".to_owned(),
        Load {
            callers: 1,
            calls: 100_000,
        },
    );

    let name = "One index row";
    let own = (index_row(dir, name).await?, 1);
    beside(name, own, (INDEXED_KEYS, one_row.clone()), often).await?;

    let layout = Layout {
        name: "tables",
        program: "tables",
        ..Layout::ONE_NODE
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let book = cluster.client.keyed(BOOKS).get("book");
    for _ in 0..ENTRIES / 1_000 {
        book.write(1_000).timeout(PATIENCE).await?;
    }
    let name = "A range of 50 entries";
    let own = (range(&cluster, &book, name).await?, 1);
    let query = format!("number >= :n ORDER BY number LIMIT {RANGE_ENTRIES}");
    beside(name, own, (ENTRIES - RANGE_ENTRIES, query), often).await?;

    let (name, load) = (
        "A recent entry",
        Load {
            callers: 64,
            calls: 200_000,
        },
    );
    let own = (
        recent_entry(&cluster, &book, name, load).await?,
        load.callers,
    );
    beside(
        name,
        own,
        (RECENT_ENTRIES, one_row),
        Load {
            callers: 16,
            ..load
        },
    )
    .await?;
    cluster.stop().await
}

async fn index_row(dir: &Path, name: &str) -> Outcome<f64> {
    let layout = Layout {
        name: "index",
        program: "indexed",
        ..Layout::ONE_NODE
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let (save, carts) = (cluster.saver(), cluster.carts.clone());
    call_all(INDEXED_KEYS, 64, move |key| {
        save(key, key.to_be_bytes().to_vec())
    })
    .await?;
    while carts.index(BY_NUMBER).await?.len() < INDEXED_KEYS as usize {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let reads = ONE_CALLER.run(move |number| {
        let rows = carts.index(BY_NUMBER).get(&scattered(number, INDEXED_KEYS));
        async move { check(rows.await?.len() == 1) }
    });
    let micros = ONE_CALLER
        .print_cost(name, &cluster.servers(), reads)
        .await?;
    cluster.stop().await.map(|()| micros)
}

async fn range(cluster: &RunningCluster, book: &ActorRef<Book>, name: &str) -> Outcome<f64> {
    let book = book.clone();
    let reads = ONE_CALLER.run(move |number| {
        let (book, first) = (book.clone(), scattered(number, ENTRIES - RANGE_ENTRIES));
        async move {
            let lines = book.lines(first).timeout(PATIENCE).await??;
            check(lines.iter().map(|it| it.0).eq(first..first + RANGE_ENTRIES))
        }
    });
    ONE_CALLER.print_cost(name, &cluster.servers(), reads).await
}

async fn recent_entry(
    cluster: &RunningCluster,
    book: &ActorRef<Book>,
    name: &str,
    load: Load,
) -> Outcome<f64> {
    let book = book.clone();
    let reads = load.run(move |number| {
        let (book, number) = (book.clone(), scattered(number % RECENT_ENTRIES, ENTRIES));
        async move {
            let line = book.line(number).timeout(PATIENCE).await??;
            check(line.is_some_and(|it| it[0] == number as u8))
        }
    });
    load.print_cost(name, &cluster.servers(), reads).await
}

/// Spreads consecutive numbers over all numbers below `limit`.
fn scattered(number: u64, limit: u64) -> u64 {
    number * 7_919 % limit
}

fn check(is_right: bool) -> Outcome {
    is_right
        .then_some(())
        .ok_or_else(|| "a read has a wrong result".into())
}
