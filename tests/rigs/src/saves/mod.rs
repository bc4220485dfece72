//! Measures what a confirmed save costs the servers, and what they do with too much work.
//!
//! - `cluster`, `node`: the processes, and the carts that they run.
//! - `cost`: the callers; `usage` has the processor time and the writes of the servers meanwhile.
//! - `peers`: the same saves in etcd, and as plain upserts in PostgreSQL.
//! - `reads`: reads of an index and of a table; `rest`: a start, and a node without work.
//! - `databases`: the same saves in one database, and in three.
//! - `crawl`, `flood`: more keys than fit into memory, and more calls than can be answered.
//! - `index`: the fill of an index, and its pages.
//! - `workflows`: many short workflows, and the last event of a long one.
//! - `workflow_flood`: more starts of workflows than can be finished.
//! - `archive`: the drills and the costs of an archive in S3.
//!
//! `benches/README.md` has the method and the figures.

mod archive;
mod cluster;
mod cost;
mod crawl;
mod databases;
mod flood;
mod index;
mod node;
mod peers;
mod reads;
mod rest;
mod usage;
mod workflow_flood;
mod workflows;

use std::path::Path;
use std::process::ExitCode;

use quorate_regions::cli;

use self::cluster::{Layout, RunningCluster};
use self::cost::{ALL_LOADS, Costs, HEAVY_LOADS, Load, Workload};
use crate::Outcome;
use crate::testbed::process::on_this_thread;
use crate::testbed::stdio::log_to_stderr;

const USAGE: &str = "usage: saves MODE
  layout 1|1+1+1|3         one node, three regions of one node, or one region of three voters
  etcd PROGRAM             one node and three voters, beside as many members of etcd
  shapes PROGRAM           larger values, and three regions, beside etcd
  reads DATABASE_URL       reads of an index and a table, beside an empty database of this machine
  rest                     the start of a sole node, and its writes at rest
  nodes                    three voters alone, and with six further nodes of each kind
  postgres DATABASE_URL    one node on an empty database of this machine, beside pgbench
  databases DIR DIR DIR    one database beside three, whose data and sockets are in these folders
  crawl KEYS [MIB]         reads each key once, on a node with at most so much memory
  index KEYS               adds an index to so many keys, and reads pages
  workflows                many short workflows on one node, and some long ones
  workflow-flood           ten times as many starts as three regions can finish
  archive-drills WEED      loses nine nodes, and undoes a bad deploy, with this SeaweedFS as S3
  archive-cost WEED        three voters with an archive, beside three without
  archive-scale WEED KEYS  the gap of a crash, a key's history, and the memory of the commands
  flood saves|once|cpu FACTOR...    sends three regions so many times their capacity
  flood-figures saves|once|cpu FACTOR...    the same, but only lists unexpected errors";

/// Runs the driver, or one of its nodes.
pub fn main() -> ExitCode {
    if std::env::args().nth(1).is_some_and(|it| it == "quorate") {
        return on_this_thread(command());
    }
    log_to_stderr();
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    on_this_thread(async {
        let outcome = match arguments[..] {
            ["node", file, program] => node::run(file.as_ref(), program).await,
            _ => drive(&arguments).await,
        };
        outcome.map_or_else(
            |error| {
                eprintln!("{error}");
                ExitCode::FAILURE
            },
            |()| ExitCode::SUCCESS,
        )
    })
}

/// Runs the command `quorate`, so that the rig needs no second program.
async fn command() -> ExitCode {
    let exit = cli::run(std::env::args_os().skip(1), &mut std::io::stdout(), false).await;
    ExitCode::from(exit as u8)
}

async fn drive(arguments: &[&str]) -> Outcome {
    let folder = tempfile::tempdir()?;
    let dir = folder.path();
    let outcome = match *arguments {
        ["layout", "1"] => costs(dir, Layout::ONE_NODE, ALL_LOADS).await.map(drop),
        ["layout", "1+1+1"] => costs(dir, Layout::THREE_REGIONS, ALL_LOADS).await.map(drop),
        ["layout", "3"] => costs(dir, Layout::THREE_VOTERS, ALL_LOADS).await.map(drop),
        ["etcd", program] => usual_saves(dir, program).await,
        ["shapes", program] => other_shapes(dir, program).await,
        ["reads", url] => reads::run(dir, url).await,
        ["rest"] => rest::run(dir).await,
        ["nodes"] => with_further_nodes(dir).await,
        ["workflows"] => workflows::run(dir).await,
        ["workflow-flood"] => workflow_flood::run(dir).await,
        ["archive-drills", weed] => archive::drills(dir, weed).await,
        ["archive-cost", weed] => archive::cost(dir, weed).await,
        ["archive-scale", weed, keys] => archive::scale(dir, weed, keys.parse()?).await,
        ["postgres", url] => beside_pgbench(dir, url).await,
        ["databases", a, b, c] => databases::run(dir, [a, b, c]).await,
        ["crawl", keys] => crawl::run(dir, keys.parse()?, None).await,
        ["crawl", keys, mib] => crawl::run(dir, keys.parse()?, Some(mib.parse()?)).await,
        ["index", keys] => index::run(dir, keys.parse()?).await,
        [name @ ("flood" | "flood-figures"), work, ref factors @ ..] if !factors.is_empty() => {
            let factors: Result<Vec<_>, _> = factors.iter().map(|it| it.parse()).collect();
            let others = match name {
                "flood" => flood::OtherErrors::Fail,
                _ => flood::OtherErrors::List,
            };
            flood::run(dir, work.parse()?, &factors?, others).await
        }
        _ => return Err(USAGE.into()),
    };
    if outcome.is_err() {
        eprintln!("the logs and data stay in {}", folder.keep().display());
    }
    outcome
}

async fn costs(dir: &Path, layout: Layout<'_>, saves: Workload) -> Outcome<Costs> {
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let costs = Costs::measure(layout.name, &cluster.servers(), saves, cluster.saver()).await?;
    cluster.stop().await.map(|()| costs)
}

async fn usual_saves(dir: &Path, etcd: &str) -> Outcome {
    beside_etcd(dir, etcd, (Layout::ONE_NODE, "1 member of etcd"), ALL_LOADS).await?;
    beside_etcd(dir, etcd, (Layout::THREE_VOTERS, "etcd"), ALL_LOADS).await
}

async fn other_shapes(dir: &Path, etcd: &str) -> Outcome {
    const LARGE: Workload = Workload {
        keys: 2_000,
        value_bytes: 10_000,
        loads: &[Load::new(64, 10_000), Load::new(1, 4_000)],
    };
    const HUGE: Workload = Workload {
        keys: 100,
        value_bytes: 500_000,
        loads: &[Load::new(64, 600), Load::new(1, 400)],
    };
    const SMALL: Workload = Workload {
        loads: &[Load::new(64, 40_000), Load::new(1, 4_000)],
        ..ALL_LOADS
    };
    for (name, layout, peer, saves) in [
        ("10 kB", Layout::ONE_NODE, "etcd with 10 kB", LARGE),
        ("500 kB", Layout::ONE_NODE, "etcd with 500 kB", HUGE),
        (
            "3 regions",
            Layout::THREE_REGIONS,
            "3 members of etcd",
            SMALL,
        ),
    ] {
        beside_etcd(dir, etcd, (Layout { name, ..layout }, peer), saves).await?;
    }
    Ok(())
}

/// Measures a layout, and then etcd with a member for each voter, under the name `peer`.
async fn beside_etcd(
    dir: &Path,
    etcd: &str,
    (layout, peer): (Layout<'_>, &str),
    saves: Workload,
) -> Outcome {
    let (own, members) = (
        costs(dir, layout, saves).await?,
        layout.regions * layout.voters,
    );
    own.print_ratio(&peers::etcd(dir, etcd, peer, members, saves).await?);
    Ok(())
}

async fn with_further_nodes(dir: &Path) -> Outcome {
    let alone = costs(dir, Layout::THREE_VOTERS, HEAVY_LOADS).await?;
    for (name, have_records) in [
        ("3 voters and 6 more nodes", true),
        ("3 voters and 6 nodes without records", false),
    ] {
        let layout = Layout {
            name,
            further: 6,
            have_records,
            ..Layout::THREE_VOTERS
        };
        costs(dir, layout, HEAVY_LOADS).await?.print_ratio(&alone);
    }
    Ok(())
}

async fn beside_pgbench(dir: &Path, url: &str) -> Outcome {
    let layout = Layout {
        name: "PostgreSQL",
        database: Some(url),
        ..Layout::ONE_NODE
    };
    costs(dir, layout, HEAVY_LOADS)
        .await?
        .print_ratio(&peers::upserts(dir, url).await?);
    Ok(())
}
