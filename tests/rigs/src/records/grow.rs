//! Goes from one region to three and back under constant saves, with DNS and TLS, and kills
//! leaders, holders and whole regions at random steps.
//!
//! Another region stays in each cycle. The run fails when a confirmed save or a reminder is lost,
//! two instances act, or a change does not end. It only prints times.

use std::ffi::OsString;
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use quorate_regions::cli::{self, Exit};
use tokio::time::sleep;

use super::protocol::{Calls, Order};
use super::testbed::Testbed;
use crate::Outcome;
use crate::dns::{DnsServer, Record};
use crate::testbed::cluster_file;
use crate::testbed::ports::Ports;

/// The region of each node.
const NODES: [&str; 5] = ["east", "east", "east", "south", "west"];
const REGIONS: [&str; 3] = ["east", "south", "west"];
const ZONE: &str = "grow.test";
/// The singleton, the child, and the carts.
const KEYS: u64 = 64;
const CALLS: Calls = Calls {
    callers: 4,
    first: 0,
    step: 1,
    keys: KEYS,
    repeats: true,
    sleeps: false,
    remind_at: None,
};
/// The time after which the reminders of a change are due, which is while it goes on.
const REMIND_AFTER: Duration = Duration::from_secs(4);
const KILLS_EACH_CHANGE: usize = 2;
/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_mins(5);
const LOOK_EVERY: Duration = Duration::from_millis(10);

struct Growth {
    testbed: Testbed,
    dir: PathBuf,
    dns: DnsServer,
    /// The region with which this cycle has begun.
    first: &'static str,
    /// The node with the callers.
    caller: usize,
    /// The nodes that were killed during the last change.
    killed: Vec<usize>,
    /// The seed, and the number of choices so far.
    dice: (u64, u64),
}

/// Runs so many cycles.
pub async fn grow(dir: &Path, cycles: u64, seed: u64) -> Outcome {
    println!("seed {seed}");
    let mut growth = Growth::new(dir, seed).await?;
    for node in nodes_of("east") {
        growth.spawn(node, &["east"], true)?;
    }
    growth.order(Order::StartChild).await?;
    growth.order(Order::Call(CALLS)).await?;
    for (cycle, stays) in (1..=cycles).zip(REGIONS.into_iter().cycle().skip(1)) {
        let cycling = tokio::time::timeout(3 * PATIENCE, growth.cycle(stays));
        println!("| cycle {cycle} | {} |", cycling.await??);
    }
    growth.order(Order::Stop).await?;
    let saves: u64 = growth.testbed.seen.counts.iter().sum();
    println!("{saves} saves; none that was confirmed is lost, and never did two instances act");
    growth.testbed.kill_all().await
}

impl Growth {
    async fn new(dir: &Path, seed: u64) -> Outcome<Self> {
        let testbed = Testbed::new(dir.join("grow"), &NODES, KEYS, &mut Ports::new())?;
        let dns = DnsServer::start().await?;
        let records = testbed
            .addresses
            .iter()
            .enumerate()
            .flat_map(|(node, address)| {
                let (service, host) = (service(NODES[node]), format!("n{node}.{ZONE}."));
                let ip = address
                    .ip()
                    .to_string()
                    .parse()
                    .unwrap_or(Ipv4Addr::LOCALHOST);
                let found = Record::srv(&format!("{service}."), 5, &host, address.port());
                [found, Record::a(&host, 5, ip)]
            });
        dns.set_zone(&format!("{ZONE}."), records).await;
        let secret = dir.join("secret");
        fs::write(&secret, quorate_regions::generate_secret())?;
        fs::set_permissions(secret, fs::Permissions::from_mode(0o600))?;
        Ok(Self {
            testbed,
            dir: dir.to_owned(),
            dns,
            first: "east",
            caller: 0,
            killed: Vec::new(),
            dice: (seed, 0),
        })
    }

    /// Adds the two missing regions, loses one of the three for a while, and removes all but one.
    async fn cycle(&mut self, stays: &'static str) -> Outcome<String> {
        let added = others(self.first);
        let may_form = self.choose(2) == 0;
        for node in added.iter().flat_map(|it| nodes_of(it)) {
            self.spawn(node, &REGIONS, may_form)?;
        }
        let grown = self.change("add-region", &added).await?;
        let lost = self.lose_a_region().await?;
        self.move_callers(nodes_of(stays)[0]).await?;
        let removed = others(stays);
        let shrunk = self.change("remove-region", &removed).await?;
        for node in removed.iter().flat_map(|it| nodes_of(it)) {
            self.end(node).await?;
        }
        self.first = stays;
        Ok(format!("{grown} | {lost} | {shrunk}"))
    }

    /// Types a command until it succeeds, and kills nodes meanwhile.
    async fn change(&mut self, command: &str, regions: &[&str]) -> Outcome<String> {
        self.set_reminders().await?;
        self.killed.clear();
        let (file, begun) = (self.dir.join("regions.toml"), Instant::now());
        fs::write(&file, self.config(self.caller, &REGIONS, true))?;
        let mut line: Vec<OsString> = vec!["quorate".into(), "--config".into(), file.into()];
        line.extend([command].iter().chain(regions).map(Into::into));
        let mut log = fs::File::options();
        let mut log = (log.create(true).append(true)).open(self.dir.join("commands.log"))?;
        let typing = tokio::spawn(async move {
            while cli::run(line.clone(), &mut log, true).await != Exit::Well {
                drop(writeln!(log, "again"));
                sleep(Duration::from_secs(1)).await;
            }
        });
        let mut kills = Vec::new();
        while kills.len() < KILLS_EACH_CHANGE && self.wait_for_a_step(&typing).await? {
            kills.push(self.kill_at_random().await?);
        }
        let typed = tokio::time::timeout(PATIENCE, typing);
        self.testbed.during(typed).await???;
        let took = begun.elapsed();
        let have_come = |it: &Testbed| it.seen.reminded.len() as u64 == KEYS;
        self.testbed
            .until_within(PATIENCE, "a reminder", have_come)
            .await?;
        Ok(format!(
            "{command} in {took:.0?}, killed: {}",
            kills.join(", ")
        ))
    }

    /// Waits for a random time, or until a node has heard of a version. Returns false if the change
    /// is over by then.
    async fn wait_for_a_step(&mut self, typing: &tokio::task::JoinHandle<()>) -> Outcome<bool> {
        let longest = [400, 2_000, 6_000, 20_000][self.choose(4)];
        let until = Instant::now() + Duration::from_millis(self.choose(longest) as u64);
        let versions = |it: &Self| {
            let logs = (0..NODES.len()).flat_map(|node| fs::read_to_string(it.testbed.log(node)));
            logs.map(|it| it.matches("a new version of the set").count())
                .sum::<usize>()
        };
        let before = versions(self);
        while Instant::now() < until && !typing.is_finished() && versions(self) == before {
            self.testbed.pass(LOOK_EVERY).await?;
        }
        Ok(!typing.is_finished())
    }

    /// Kills a leader, the holder of the singleton or a region, and starts it again later.
    async fn kill_at_random(&mut self) -> Outcome<String> {
        let (what, nodes) = match self.choose(3) {
            0 => ("leader", vec![self.leader()]),
            1 => ("holder", vec![self.holder()]),
            _ => ("region", nodes_of(REGIONS[self.choose(3)])),
        };
        self.killed.extend(&nodes);
        self.testbed.kill(&nodes).await?;
        let down_for = Duration::from_millis(self.choose(5_000) as u64);
        self.testbed.pass(down_for).await?;
        // The first region may still have its old file.
        let has_old_file = self.choose(2) == 0;
        for node in &nodes {
            let own = [NODES[*node]];
            let is_old = has_old_file && own == [self.first];
            self.spawn(*node, if is_old { &own } else { &REGIONS }, true)?;
        }
        if nodes.contains(&self.caller) {
            self.order(Order::Call(CALLS)).await?;
        }
        self.until_all_keys_save().await?;
        Ok(format!("{what} {nodes:?}"))
    }

    /// Kills the region of the singleton's holder. Returns the longest call until all keys save.
    async fn lose_a_region(&mut self) -> Outcome<String> {
        let region = NODES[self.holder()];
        self.move_callers(nodes_of(others(region)[0])[0]).await?;
        self.until_all_keys_save().await?;
        self.testbed.seen.calls.clear();
        self.testbed.kill(&nodes_of(region)).await?;
        self.until_all_keys_save().await?;
        let longest = self.testbed.seen.calls.iter().max().copied();
        for node in nodes_of(region) {
            self.spawn(node, &REGIONS, true)?;
        }
        let millis = longest.unwrap_or_default() / 1_000;
        Ok(format!("without {region}, longest call {millis} ms"))
    }

    /// Waits until a node of a removed region has ended by itself, and empties its disk.
    async fn end(&mut self, node: usize) -> Outcome {
        if self.killed.contains(&node) {
            // The node may have missed its removal, and then the others refuse it.
            self.testbed.kill(&[node]).await?;
        } else {
            // A node that starts after the removal ends without joining, and takes no order.
            drop(self.testbed.send(node, Order::Run).await);
            self.testbed.until_ended(&[node]).await?;
        }
        Ok(fs::remove_dir_all(self.testbed.data(node))?)
    }

    async fn set_reminders(&mut self) -> Outcome {
        self.order(Order::Stop).await?;
        self.testbed.seen.reminded.clear();
        let due = SystemTime::UNIX_EPOCH.elapsed()? + REMIND_AFTER;
        let once = Calls {
            repeats: false,
            remind_at: Some(due.as_millis() as u64),
            ..CALLS
        };
        self.order(Order::Call(once)).await?;
        self.order(Order::Call(CALLS)).await
    }

    async fn move_callers(&mut self, to: usize) -> Outcome {
        self.order(Order::Stop).await?;
        self.caller = to;
        self.order(Order::Call(CALLS)).await
    }

    /// Waits for two further saves of each key. The first may have been confirmed before.
    async fn until_all_keys_save(&mut self) -> Outcome {
        let before = self.testbed.seen.counts.clone();
        let have_saved = |it: &Testbed| {
            let mut counts = it.seen.counts.iter().zip(&before);
            counts.all(|(now, then)| *now > then + 1)
        };
        self.testbed
            .until_within(PATIENCE, "the saves of all keys", have_saved)
            .await
    }

    /// Gives the node with the callers an order.
    async fn order(&mut self, order: Order) -> Outcome {
        self.testbed.order(self.caller, order).await.map(drop)
    }

    /// Returns the node that has won the singleton last.
    fn holder(&self) -> usize {
        let line = self.last_line(0..NODES.len(), "starts the actor resource=global/till ");
        line.map_or(self.caller, |(_, node)| node)
    }

    /// Returns the leader of the region with three voters.
    fn leader(&self) -> usize {
        let line = self
            .last_line(0..3, "has a new leader")
            .unwrap_or_default()
            .0;
        let is_named = |node: &usize| line.contains(&format!("leader=n{node}"));
        (0..3).find(is_named).unwrap_or_default()
    }

    /// Returns the latest line with this text, and its node. Lines begin with their time.
    fn last_line(&self, nodes: Range<usize>, text: &str) -> Option<(String, usize)> {
        let last_line = |node: usize| {
            let log = fs::read_to_string(self.testbed.log(node)).ok()?;
            Some((log.lines().rfind(|it| it.contains(text))?.to_owned(), node))
        };
        nodes.filter_map(last_line).max()
    }

    fn spawn(&mut self, node: usize, regions: &[&str], may_form: bool) -> Outcome {
        let config = self.config(node, regions, may_form);
        self.testbed.spawn_node_with(node, &config, &["all-kinds"])
    }

    fn config(&self, node: usize, regions: &[&str], may_form: bool) -> String {
        let mut file = (self.testbed.base_config("grow", node))
            .set("cluster.form", may_form)
            .set("tls.secret_file", self.dir.join("secret"))
            .set("timings.lease_max", "4s");
        for region in regions {
            let (voters, dns) = (nodes_of(region).len() as u8, self.dns.addr());
            file = cluster_file::dns_region(file, region, voters, &service(region), dns);
        }
        file.to_string()
    }

    /// Returns a number below `count` that follows from the seed.
    fn choose(&mut self, count: usize) -> usize {
        self.dice.1 += 1;
        let mut hasher = DefaultHasher::new();
        self.dice.hash(&mut hasher);
        hasher.finish() as usize % count
    }
}

fn nodes_of(region: &str) -> Vec<usize> {
    (0..NODES.len()).filter(|it| NODES[*it] == region).collect()
}

fn others(region: &str) -> Vec<&'static str> {
    REGIONS.into_iter().filter(|it| *it != region).collect()
}

fn service(region: &str) -> String {
    format!("_grow._tcp.{region}.{ZONE}")
}
