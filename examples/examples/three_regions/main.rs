//! Runs nine nodes in three regions on this machine, with one `billing`, and kills, pauses and
//! restarts some of them.
//!
//! ```text
//! cargo run --example three_regions
//! cargo run --example three_regions -- --live
//! cargo run --example three_regions -- --report report.json
//! ```
//!
//! With `--live` it opens the live page of a node, and the cluster runs until Ctrl-C.
//!
//! The exit code is 0 when all promises were kept. Else it is 1, and stderr names the broken ones.
//! It takes about a minute.
//!
//! ```text
//! regions.toml   the three regions, and where `billing` may run
//! workers        supervised importers and keyed carts, which move with their state
//! billing        a singleton, which writes to a ledger outside of the cluster
//! till           a singleton in each home region, for the rig `cut_regions`
//! calls          the calls to both singletons
//! ```
//!
//! The driver in `tests/rigs/src/three_regions` starts this program once for each node, disturbs
//! these processes, and checks what their actors have recorded. It also runs the ledger.

#![allow(unreachable_pub, reason = "an actor's messages are its `pub` methods")]

mod billing;
mod calls;
mod till;
mod workers;

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_regions::{Cluster, Config};
use rigs::three_regions::args::NodeArgs;
use rigs::three_regions::layout::OPERATOR;
use rigs::three_regions::node::{DriverLink, Ended};
use rigs::three_regions::record::Recorder;
use rigs::three_regions::work::{WORK_EXTENSION, WorkLog};

use self::billing::{BILLING, Billing, Setup};
use self::till::{TILL, Till};
use self::workers::{CARTS, Cart, IMPORTERS, Importer};

pub(crate) fn main() -> ExitCode {
    rigs::three_regions::main(run_node)
}

/// Runs one of the nine nodes, until the driver tells it to leave.
async fn run_node(node: NodeArgs, mut driver: DriverLink) -> Ended {
    let leaving = Arc::new(AtomicBool::new(false));
    let setup = Setup {
        node: node.name.clone(),
        ledger: node.ledger,
        recorder: Recorder::create(&node.record)?,
        // Nodes with a till are in a network that is cut. There a save would wait, and so would
        // the callers that still reach `billing`.
        saves: !node.till,
        leaving: Arc::clone(&leaving),
    };
    let cart_log = WorkLog::create(&node.record.with_extension(WORK_EXTENSION))?;
    let importer_log = cart_log.clone();

    let mut builder = Cluster::builder(Config::load(&node.config)?)
        .singleton(BILLING, Billing::spec(setup))
        .keyed(CARTS, move |key| {
            Cart::spec(cart_log.clone(), key.to_owned())
        })
        .supervisor(IMPORTERS, move |id, ()| {
            Importer::spec(importer_log.clone(), id.to_owned())
        });
    if node.till {
        builder = builder.singleton(TILL, Till::spec(node.name.clone()));
    }
    let cluster = builder.join().await?;
    driver.report_ready().await?;

    if node.calls {
        let billing = cluster.singleton(BILLING);
        driver
            .measure_billing(move |order, timeout| calls::charge(billing.clone(), order, timeout));
    }
    if node.till {
        let till = cluster.singleton(TILL);
        driver.measure_till(move |_, timeout| calls::pay(till.clone(), timeout));
    }
    if node.name == OPERATOR {
        let (importers, carts) = (cluster.supervisor(IMPORTERS), cluster.keyed(CARTS));
        tokio::spawn(workers::keep_busy(importers, carts));
    }

    driver.follow_orders(&cluster).await?;
    leaving.store(true, Ordering::Release);
    Ok(cluster.leave().await?)
}
