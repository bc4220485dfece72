//! The processes of the cluster, and the orders to them. `moving` moves their actors.
//!
//! A node is an index: the nodes of us-east come first. The reports of all nodes are read during
//! each wait, so loads go on while the driver does something else.

mod moving;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_regions::Config;
use quorate_regions::testing::network::Network;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

pub(super) use self::moving::{Fault, new_leases};
use super::geography::{EAST, REGIONS};
use super::load::Load;
use super::options::Options;
use super::protocol::{Holders, Method, Order, OrderId, Report, Sample, Target};
use super::{Outcome, PATIENCE};
use crate::testbed::ports::Ports;
use crate::testbed::process::{EVENTS_MAX, Event, Process};

pub(super) struct Testbed<'a> {
    pub(super) options: &'a Options,
    dir: &'a Path,
    nodes: Vec<Node>,
    network: Network,
    sender: mpsc::Sender<Event<Report>>,
    events: mpsc::Receiver<Event<Report>>,
    last_order: OrderId,
    /// The orders that are being carried out, each with its node.
    open: BTreeMap<OrderId, usize>,
    samples: BTreeMap<OrderId, Vec<Sample>>,
    holders: Holders,
    log: Vec<u64>,
    problems: Vec<String>,
}

struct Node {
    /// The name, as `region/node`.
    name: String,
    file: PathBuf,
    /// `None` from the moment at which the driver ends the node.
    process: Option<Process>,
    /// Whether the node has joined, and its output has not ended.
    is_up: bool,
}

impl<'a> Testbed<'a> {
    /// Starts all nodes. Returns when the shards are spread, and the singleton runs in us-east.
    pub(super) async fn form(options: &'a Options, dir: &'a Path) -> Outcome<Self> {
        let (network, begun) = (options.geography.network()?, Instant::now());
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let mut testbed = Self {
            options,
            dir,
            nodes: prepare(options, dir, &network)?,
            network,
            sender,
            events,
            last_order: 0,
            open: BTreeMap::new(),
            samples: BTreeMap::new(),
            holders: Holders::new(),
            log: Vec::new(),
            problems: Vec::new(),
        };
        testbed.start_nodes().await?;
        testbed.until_spread().await?;
        testbed.hand_off(EAST).await?;
        println!("the cluster is ready after {:.1?}", begun.elapsed());
        Ok(testbed)
    }

    /// Returns the first node of a region.
    pub(super) fn node_in(&self, region: usize) -> usize {
        region * self.options.nodes
    }

    pub(super) fn region_of(&self, node: usize) -> usize {
        node / self.options.nodes
    }

    /// Returns the node that runs the first actor of a target.
    pub(super) async fn node_of(&mut self, target: &Target) -> Outcome<usize> {
        let mut samples = self
            .run(0, target, Method::Read, Load::counted(1, 1))
            .await?;
        self.node_named(&samples.pop().ok_or("no call was made")?.reply?.node)
    }

    pub(super) fn lease_term(&self) -> Outcome<Duration> {
        Ok(Config::load(&self.nodes[0].file)?.timings.lease)
    }

    /// Runs a load on a node to its end.
    pub(super) async fn run(
        &mut self,
        node: usize,
        target: &Target,
        method: Method,
        load: Load,
    ) -> Outcome<Vec<Sample>> {
        let id = self
            .ask(node, Order::Call(target.clone(), method, load))
            .await?;
        Ok(self.samples.remove(&id).unwrap_or_default())
    }

    /// Begins a load on a node.
    pub(super) async fn begin(
        &mut self,
        node: usize,
        target: &Target,
        method: Method,
        load: Load,
    ) -> Outcome<OrderId> {
        self.send(node, Order::Call(target.clone(), method, load))
            .await
    }

    /// Stops all loads, and waits for the calls that are under way.
    pub(super) async fn stop_loads(&mut self) -> Outcome {
        for node in 0..self.nodes.len() {
            if self.nodes[node].is_up {
                self.send(node, Order::Stop).await?;
            }
        }
        self.until("the end of the loads", |it| it.open.is_empty())
            .await
    }

    /// Returns the calls of a load that have been reported so far.
    pub(super) fn samples(&self, load: OrderId) -> &[Sample] {
        self.samples.get(&load).map_or(&[], Vec::as_slice)
    }

    /// Returns the request ids in the state of an actor.
    pub(super) async fn log(&mut self, target: &Target, actor: u64) -> Outcome<Vec<u64>> {
        self.ask(0, Order::Log(target.clone(), actor)).await?;
        Ok(std::mem::take(&mut self.log))
    }

    /// Returns the problems in the status of a node.
    pub(super) async fn problems(&mut self, node: usize) -> Outcome<Vec<String>> {
        self.ask(node, Order::Problems).await?;
        Ok(std::mem::take(&mut self.problems))
    }

    /// Returns the bytes between all regions so far, in both directions.
    pub(super) fn bytes(&self) -> u64 {
        self.network.distant_bytes()
    }

    /// Returns the resident memory of each node that runs, without its guard.
    pub(super) fn resident_megabytes(&self) -> Vec<u64> {
        let nodes = self.nodes.iter().filter_map(|it| it.process.as_ref());
        nodes
            .filter_map(|it| Some(it.node_memory("VmRSS:")? / 1_000_000))
            .collect()
    }

    /// Reads reports for this time.
    pub(super) async fn pass(&mut self, time: Duration) -> Outcome {
        let deadline = Instant::now() + time;
        while let Ok(Some(event)) = timeout_at(deadline, self.events.recv()).await {
            self.note(event)?;
        }
        Ok(())
    }

    /// Reads reports until a condition holds.
    pub(super) async fn until(&mut self, awaited: &str, holds: impl Fn(&Self) -> bool) -> Outcome {
        let deadline = Instant::now() + self.options.duration + PATIENCE;
        while !holds(self) {
            let Ok(Some(event)) = timeout_at(deadline, self.events.recv()).await else {
                return Err(format!("timed out waiting for {awaited}").into());
            };
            self.note(event)?;
        }
        Ok(())
    }

    /// Starts the nodes that are down, and waits until they have joined.
    async fn start_nodes(&mut self) -> Outcome {
        for node in self.nodes.iter_mut().filter(|it| it.process.is_none()) {
            let mut arguments = vec!["node".to_owned(), node.file.display().to_string()];
            arguments.extend(self.options.is_placed.then(|| "us".to_owned()));
            let (log, events) = (self.options.log(self.dir, &node.name), self.sender.clone());
            node.process = Some(Process::start(
                &node.name,
                1,
                &[],
                &arguments,
                &log,
                events,
            )?);
        }
        self.until("the nodes to join", |it| {
            it.nodes.iter().all(|node| node.is_up)
        })
        .await
    }

    /// Gives a node an order, and waits until the node has carried it out.
    pub(super) async fn ask(&mut self, node: usize, order: Order) -> Outcome<OrderId> {
        let id = self.send(node, order).await?;
        self.until("a node's answer", |it| !it.open.contains_key(&id))
            .await?;
        Ok(id)
    }

    async fn send(&mut self, node: usize, order: Order) -> Outcome<OrderId> {
        self.last_order += 1;
        let process = self.nodes[node]
            .process
            .as_mut()
            .ok_or("the node is down")?;
        process.order(&(self.last_order, order)).await?;
        self.open.insert(self.last_order, node);
        Ok(self.last_order)
    }

    fn note(&mut self, event: Event<Report>) -> Outcome {
        let Event { process, line, .. } = event;
        let node = self.node_named(&process)?;
        let is_ending = self.nodes[node].process.is_none();
        match line {
            Some(Report::Joined) => self.nodes[node].is_up = true,
            Some(Report::Samples(id, batch)) => self.samples.entry(id).or_default().extend(batch),
            Some(Report::Holders(holders)) => self.holders = holders,
            Some(Report::Problems(problems)) => self.problems = problems,
            Some(Report::Log(batch)) => self.log.extend(batch),
            Some(Report::Done(id)) => drop(self.open.remove(&id)),
            Some(Report::Unreadable(_)) if is_ending => {}
            Some(Report::Failed(why) | Report::Unreadable(why)) => {
                return Err(format!("{process}: {why}").into());
            }
            None if is_ending => {
                self.nodes[node].is_up = false;
                self.open.retain(|_, it| *it != node);
            }
            None => return Err(format!("{process} has ended by itself; see its log").into()),
        }
        Ok(())
    }

    fn node_named(&self, name: &str) -> Outcome<usize> {
        let node = self.nodes.iter().position(|it| it.name == name);
        node.ok_or_else(|| format!("there is no node {name}").into())
    }
}

/// Starts the proxies of all nodes, and writes the nodes' files.
fn prepare(options: &Options, dir: &Path, network: &Network) -> Outcome<Vec<Node>> {
    let mut common = Config::builder("distance").set("singletons.ledger.home", REGIONS);
    if options.is_placed {
        common = common.set("singletons.accounts.places.us", ["us-east", "us-west"]);
    }
    if options.mode == super::Mode::Faults {
        // A machine that stalls at the end of a lease must not fail the check.
        for name in ["ledger", "accounts"] {
            common = common.set(&format!("singletons.{name}.overrun"), "alarm");
        }
    }
    let names: Vec<_> = (0..options.nodes).map(|it| format!("n{it}")).collect();
    let mut members = Vec::new();
    for region in REGIONS {
        let proxies = names
            .iter()
            .map(|node| network.add(format!("{region}/{node}")));
        let proxies = proxies.collect::<Result<Vec<_>, _>>()?;
        members.extend(
            names
                .iter()
                .zip(&proxies)
                .map(|(node, proxy)| (region, node, *proxy)),
        );
        common = common
            .region(region, options.nodes as u8, proxies)
            .set(&format!("regions.{region}.initial_voters"), names.clone());
    }
    let (mut ports, mut nodes) = (Ports::new(), Vec::new());
    for (region, node, proxy) in members {
        let (name, listen) = (format!("{region}/{node}"), ports.take()?);
        network.change(&name, |it| it.listens_at = Some(listen));
        let file = dir.join(format!("{region}-{node}.toml"));
        let config = (common.clone().node(region, node))
            .set("node.listen", listen)
            .set("node.advertise", proxy)
            .set("node.data_dir", file.with_extension("data"));
        std::fs::write(&file, format!("{config}{}\n", options.lines.join("\n")))?;
        // Shows a mistake in `--set` here, and not only in the log of a node.
        Config::load(&file)?;
        nodes.push(Node {
            name,
            file,
            process: None,
            is_up: false,
        });
    }
    Ok(nodes)
}
