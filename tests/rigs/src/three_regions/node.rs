//! A node of the cluster, started by the driver.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_regions::config::Config;
use quorate_regions::{Cluster, HandOffTarget, Status};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, watch};

use super::args::NodeArgs;
use super::billing::{BILLING, Billing, Setup};
use super::caller::{self, CallerSettings};
use super::layout::{CALLER, OPERATOR, SINGLETON};
use super::protocol::{Holder, Line, Order};
use super::record::Recorder;
use super::stdio::Orders;
use super::till::{TILL, Till};
use super::workers::{self, CARTS, Cart, IMPORTERS, Importer, WORK_EXTENSION, WorkLog};

/// Stands before the leader in the line of each region.
pub const LED_BY: &str = "; led by ";
/// The text before the voters of a region that answer.
pub const VOTERS: &str = "; voters ";
/// The time between two calls of the node by which fail-overs are measured.
const CALLER_EVERY: Duration = Duration::from_millis(20);
/// The same for other nodes that call. All nine would else keep a small machine busy.
const OTHERS_EVERY: Duration = Duration::from_millis(200);
/// The deadline of calls until the driver sets another one.
const DEADLINE: Duration = Duration::from_millis(500);

/// Joins the cluster and carries out the driver's orders, until the order to leave or SIGTERM.
///
/// # Errors
///
/// The node cannot join, or cannot leave in order.
pub async fn run(
    arguments: &NodeArgs,
    lines: &mpsc::Sender<Line>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let mut terminated = signal(SignalKind::terminate())?;
    let config = Config::load(&arguments.config)?;
    let leaving = Arc::new(AtomicBool::new(false));
    let setup = Setup {
        node: config.node.name.to_string(),
        ledger: arguments.ledger,
        recorder: Recorder::create(&arguments.record)?,
        // Nodes with a till are in a network that is cut. There a save would wait, and so would
        // the callers that still reach `billing`.
        saves: !arguments.till,
        leaving: Arc::clone(&leaving),
    };
    let node = setup.node.clone();
    let is_operator = node == OPERATOR;
    let every = if node == CALLER {
        CALLER_EVERY
    } else {
        OTHERS_EVERY
    };
    let log = WorkLog::create(&arguments.record.with_extension(WORK_EXTENSION))?;
    let importers = log.clone();
    let mut builder = Cluster::builder(config)
        .singleton(BILLING, Billing::spec(setup))
        .supervisor(IMPORTERS, move |id, ()| {
            Importer::spec(importers.clone(), id.to_owned())
        })
        .keyed(CARTS, move |key| Cart::spec(log.clone(), key.to_owned()));
    if arguments.till {
        builder = builder.singleton(TILL, Till::spec(node));
    }
    let cluster = builder.join().await?;
    lines.send(Line::Ready).await?;
    let (settings, wished) = watch::channel(CallerSettings {
        every,
        deadline: DEADLINE,
        calling: true,
    });
    if arguments.calls {
        tokio::spawn(caller::call_billing(
            cluster.singleton(BILLING),
            wished.clone(),
            lines.clone(),
        ));
    }
    if is_operator {
        let (importers, carts) = (cluster.supervisor(IMPORTERS), cluster.keyed(CARTS));
        tokio::spawn(workers::keep_busy(importers, carts));
    }
    if arguments.till {
        tokio::spawn(caller::call_till(
            cluster.singleton(TILL),
            wished,
            lines.clone(),
        ));
    }
    let mut orders = Orders::open();
    loop {
        let order = tokio::select! {
            order = orders.next() => order,
            _ = terminated.recv() => Order::Leave,
        };
        let line = match order {
            Order::Leave => break,
            Order::Status => Line::Status(
                cluster
                    .status()
                    .await
                    .map_or_else(String::new, |status| describe(&status)),
            ),
            Order::HandOff => Line::HandOff(hand_off(&cluster).await),
            Order::Deadline(ms) => {
                settings.send_modify(|settings| settings.deadline = Duration::from_millis(ms));
                Line::DeadlineSet(ms)
            }
            Order::EndCalls => {
                settings.send_modify(|settings| settings.calling = false);
                continue;
            }
        };
        lines.send(line).await?;
    }
    leaving.store(true, Ordering::Release);
    Ok(cluster.leave().await?)
}

async fn hand_off(cluster: &Cluster) -> Result<Holder, String> {
    let done = cluster.hand_off(SINGLETON, HandOffTarget::Home).await;
    let done = done.map_err(|error| error.to_string())?;
    Ok(Holder {
        node: done.node.to_string(),
        region: done.region.to_string(),
        epoch: done.epoch.0,
    })
}

/// Lists the members, the voters that answer and the leader of each region, as this node sees them.
fn describe(status: &Status) -> String {
    let mut regions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for member in &status.members {
        regions
            .entry(member.region.as_str())
            .or_default()
            .push(member.node.as_str());
    }
    let line = |(region, nodes): (&str, Vec<&str>)| {
        let mut regions = status.regions.iter();
        let known = regions.find(|known| known.region.as_str() == region);
        let voters = known.map_or(&[][..], |known| &known.voters[..]);
        let answering = voters.iter().filter(|voter| voter.answers);
        let mut answering: Vec<_> = answering.map(|voter| voter.node.as_str()).collect();
        answering.sort_unstable();
        let leader = voters.iter().find(|voter| voter.leads);
        let leader = leader.map_or(String::new(), |leader| format!("{LED_BY}{}", leader.node));
        let (nodes, answering) = (nodes.join(", "), answering.join(", "));
        format!("{region}: {nodes}{VOTERS}{answering}{leader}")
    };
    regions.into_iter().map(line).collect::<Vec<_>>().join("\n")
}
