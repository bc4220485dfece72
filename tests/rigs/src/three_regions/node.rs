//! The side of a node that the driver controls: its orders, and the reports of its calls.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use quorate_regions::Cluster;
use quorate_regions::operating::{HandOffTarget, Status};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use super::caller::{CallerSettings, IN_FLIGHT_MAX, call_repeatedly};
use super::calls::Outcome;
use super::layout::{CALLER, SINGLETON};
use super::protocol::{Holder, Line, Order};
use crate::testbed::protocol::Output;
use crate::testbed::stdio::{Orders, Reports};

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

/// The result of a process that the driver has started.
pub type Ended = crate::Outcome;

/// A node's connection to the driver.
#[derive(Debug)]
pub struct DriverLink {
    lines: Reports<Line>,
    settings: watch::Sender<CallerSettings>,
    terminated: Signal,
}

impl DriverLink {
    pub(super) fn new(node: &str, lines: Reports<Line>) -> io::Result<Self> {
        let every = if node == CALLER {
            CALLER_EVERY
        } else {
            OTHERS_EVERY
        };
        Ok(Self {
            lines,
            settings: watch::Sender::new(CallerSettings {
                every,
                deadline: DEADLINE,
                calls_max: IN_FLIGHT_MAX,
                calling: true,
            }),
            terminated: signal(SignalKind::terminate())?,
        })
    }

    /// Tells the driver that the node has joined.
    pub async fn report_ready(&self) -> Ended {
        Ok(self.lines.send(Output::Ready).await?)
    }

    /// Starts a task that calls `billing` at a fixed rate, and reports each outcome. `call` gets
    /// the number of the call and its timeout.
    pub fn measure_billing<F: Future<Output = Outcome> + Send + 'static>(
        &self,
        call: impl Fn(u64, Duration) -> F + Send + 'static,
    ) {
        let (settings, lines) = (self.settings.subscribe(), self.lines.clone());
        tokio::spawn(async move {
            call_repeatedly(call, Line::Call, settings, &lines).await;
            // Fails only when the driver is gone.
            let _gone = lines.send(Output::Report(Line::CallsEnded)).await;
        });
    }

    /// Does the same for the till of the node's region.
    pub fn measure_till<F: Future<Output = Outcome> + Send + 'static>(
        &self,
        call: impl Fn(u64, Duration) -> F + Send + 'static,
    ) {
        let (settings, lines) = (self.settings.subscribe(), self.lines.clone());
        tokio::spawn(async move { call_repeatedly(call, Line::TillCall, settings, &lines).await });
    }

    /// Carries out the driver's orders, until the order to leave or SIGTERM.
    pub async fn follow_orders(&mut self, cluster: &Cluster) -> Ended {
        let mut orders = Orders::open();
        loop {
            let order = tokio::select! {
                order = orders.next() => order.map_or(Order::Leave, |(_, it)| it),
                _ = self.terminated.recv() => Order::Leave,
            };
            let line = match order {
                Order::Leave => return Ok(()),
                Order::Status => Line::Status(
                    cluster
                        .status()
                        .await
                        .map_or_else(String::new, |status| describe(&status)),
                ),
                Order::HandOff => Line::HandOff(hand_off(cluster).await),
                Order::Deadline { ms, calls_max } => {
                    self.settings.send_modify(|settings| {
                        settings.deadline = Duration::from_millis(ms);
                        settings.calls_max = calls_max;
                    });
                    Line::DeadlineSet(ms)
                }
                Order::EndCalls => {
                    self.settings
                        .send_modify(|settings| settings.calling = false);
                    continue;
                }
            };
            self.lines.send(Output::Report(line)).await?;
        }
    }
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
