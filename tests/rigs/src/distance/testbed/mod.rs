//! This rig on the testbed: the nodes behind their proxies, and their loads. `moving` moves their
//! actors.
//!
//! A node is an index: the nodes of us-east come first. The reports of all nodes are read during
//! each wait, so loads go on while the driver does something else.

mod moving;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_regions::Config;
use quorate_regions::testing::network::Network;

pub(super) use self::moving::{Fault, new_leases};
use super::geography::{EAST, REGIONS};
use super::load::Load;
use super::options::Options;
use super::protocol::{Holders, Method, Order, OrderId, Report, Sample, Target};
use super::{Outcome, PATIENCE};
use crate::testbed::Rig;
use crate::testbed::ports::Ports;
use crate::testbed::process::this_program;

pub(super) type Testbed<'a> = crate::testbed::Testbed<Distance<'a>>;

/// The nodes, their network, and their reports.
pub(super) struct Distance<'a> {
    pub(super) options: &'a Options,
    dir: &'a Path,
    nodes: Vec<Node>,
    network: Network,
    samples: BTreeMap<OrderId, Vec<Sample>>,
    holders: Holders,
    log: Vec<u64>,
    problems: Vec<String>,
}

struct Node {
    /// The name, as `region/node`.
    name: String,
    file: PathBuf,
}

impl Rig for Distance<'_> {
    type Order = Order;
    type Report = Report;

    fn note(&mut self, _: &str, report: Report) -> Result<(), String> {
        match report {
            Report::Samples(id, batch) => self.samples.entry(id).or_default().extend(batch),
            Report::Holders(holders) => self.holders = holders,
            Report::Problems(problems) => self.problems = problems,
            Report::Log(batch) => self.log.extend(batch),
        }
        Ok(())
    }
}

impl<'a> Testbed<'a> {
    /// Starts all nodes. Returns when the shards are spread, and the singleton runs in us-east.
    pub(super) async fn form(options: &'a Options, dir: &'a Path) -> Outcome<Self> {
        let (network, begun) = (options.geography.network()?, Instant::now());
        let rig = Distance {
            options,
            dir,
            nodes: prepare(options, dir, &network)?,
            network,
            samples: BTreeMap::new(),
            holders: Holders::new(),
            log: Vec::new(),
            problems: Vec::new(),
        };
        let mut testbed = Self::with_rig(rig, options.duration + PATIENCE);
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
            .order(node, Order::Call(target.clone(), method, load))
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
            if self.is_ready(node) {
                self.send(node, Order::Stop).await?;
            }
        }
        self.until("the end of the loads", Self::is_idle).await
    }

    /// Returns the calls of a load that have been reported so far.
    pub(super) fn samples(&self, load: OrderId) -> &[Sample] {
        self.samples.get(&load).map_or(&[], Vec::as_slice)
    }

    /// Returns the request ids in the state of an actor.
    pub(super) async fn log(&mut self, target: &Target, actor: u64) -> Outcome<Vec<u64>> {
        self.order(0, Order::Log(target.clone(), actor)).await?;
        Ok(std::mem::take(&mut self.log))
    }

    /// Returns the problems in the status of a node.
    pub(super) async fn problems(&mut self, node: usize) -> Outcome<Vec<String>> {
        self.order(node, Order::Problems).await?;
        Ok(std::mem::take(&mut self.problems))
    }

    /// Returns the bytes between all regions so far, in both directions.
    pub(super) fn bytes(&self) -> u64 {
        self.network.distant_bytes()
    }

    /// Returns the resident memory of each node that runs, without its guard.
    pub(super) fn resident_megabytes(&self) -> Vec<u64> {
        let nodes = (0..self.nodes.len()).filter_map(|it| self.process(it));
        nodes
            .filter_map(|it| Some(it.memory("status", "VmRSS:")? / 1_000_000))
            .collect()
    }

    /// Starts the nodes that are down, and waits until they have joined.
    async fn start_nodes(&mut self) -> Outcome {
        let all = 0..self.nodes.len();
        for node in all.clone() {
            if self.process(node).is_none() {
                let (Node { name, file }, mut command) = (&self.nodes[node], this_program(&[])?);
                let place = self.options.is_placed.then_some("us");
                command.arg("node").arg(file).args(place);
                self.spawn(node, &mut command, Some(self.options.log(self.dir, name)))?;
            }
        }
        self.until_ready(all).await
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
        nodes.push(Node { name, file });
    }
    Ok(nodes)
}
