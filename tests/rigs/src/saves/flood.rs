//! Sends three regions more calls than they can answer, whether or not earlier ones were answered.
//!
//! Each node has its own callers. They first measure the capacity, by waiting for their answers.
//! Then calls arrive at a multiple of that rate, and at last at a fifth of it. A bystander calls a
//! singleton five times a second.

use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use quorate_regions::prelude::*;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use super::cluster::{Layout, RunningCluster};
use super::cost::{KEYS, value};
use super::node::{BYSTANDER, CARTS, Cart};
use crate::Outcome;
use crate::figures::{figure, whole};
use crate::testbed::{Rig, Testbed};

/// The time in which the shards find their nodes, and the actors gather idempotency keys.
const WARM_SECONDS: u64 = 65;
const CAPACITY_SECONDS: u64 = 10;
const FLOOD_SECONDS: u64 = 30;
/// The end of the flood, in which the answers are counted.
const MEASURED_SECONDS: u64 = 20;
const CALM_SECONDS: u64 = 15;
/// Longer than the deadline of any call.
const DRAIN: Duration = Duration::from_secs(31);

/// The work of each call. Each saves 500 bytes.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Work {
    Saves,
    /// The call has an idempotency key.
    Once,
    /// The handler also computes for 30 ms.
    Cpu,
}

/// The response to an error of the bystander, or of a call that was neither refused nor late.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum OtherErrors {
    Fail,
    /// The figures list it, so that a benchmark can show a flood that is too large.
    List,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Order {
    work: Work,
    /// The node's capacity in calls a second, and the factor of the flood. `None` measures it.
    flood: Option<(f64, f64)>,
}

/// The calls of one order.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Tally {
    /// The number of answers in each second.
    answered: BTreeMap<u64, u64>,
    errors: BTreeMap<String, u64>,
    /// The millisecond in which the last call began that has failed.
    last_failure: u64,
}

/// The sum of the tallies that the nodes have reported.
#[derive(Default)]
pub(super) struct Tallies(Tally);

struct Callers {
    carts: KeyedActors<Cart>,
    work: Work,
    began: Instant,
    tally: Mutex<Tally>,
}

/// Floods one cluster with each of the factors. Fails if a node dies or a lease expires.
pub(super) async fn run(dir: &Path, work: Work, factors: &[f64], others: OtherErrors) -> Outcome {
    let mut cluster = RunningCluster::start(dir, Layout::THREE_REGIONS).await?;
    let mut order = async |flood| {
        for node in 0..3 {
            cluster.testbed.send(node, Order { work, flood }).await?;
        }
        cluster.testbed.until("the calls", Testbed::is_idle).await?;
        Outcome::Ok(std::mem::take(&mut cluster.testbed.0))
    };
    let closed = order(None).await?;
    println!("answers to waiting callers: {:?}", closed.seconds());
    let capacity = closed.rate(WARM_SECONDS, WARM_SECONDS + CAPACITY_SECONDS);
    figure(
        work.row(),
        "Capacity",
        format!("{} a second", whole(capacity)),
    );
    let mut are_all_in_excess = true;
    for &factor in factors {
        let tally = order(Some((capacity / 3.0, factor))).await?;
        tally.print_flood(work, capacity, factor);
        are_all_in_excess &= tally.other_errors().next().is_none();
    }
    for node in 0..3 {
        let log = std::fs::read_to_string(cluster.dir.join(format!("n{node}.log")))?;
        if log.contains("not renewed in time") {
            return Err("a lease has expired".into());
        }
    }
    if others == OtherErrors::Fail && !are_all_in_excess {
        return Err("calls have failed that were not in excess".into());
    }
    cluster.stop().await
}

/// Makes the calls of one node.
pub(super) async fn carry_out(order: Order, cluster: &Cluster) -> Tally {
    let callers = Arc::new(Callers {
        carts: cluster.keyed(CARTS),
        work: order.work,
        began: Instant::now(),
        tally: Mutex::default(),
    });
    let mut tasks = JoinSet::new();
    if let Some((capacity, factor)) = order.flood {
        let (own, bystander, runtime) = (
            Arc::clone(&callers),
            cluster.singleton(BYSTANDER),
            Handle::current(),
        );
        // Calls arrive from a thread of their own, as requests from outside would.
        tasks.spawn_blocking(move || {
            own.arrive(&runtime, [capacity * factor, capacity / 5.0], &bystander);
        });
    } else {
        for _ in 0..if order.work == Work::Cpu { 4 } else { 128 } {
            let own = Arc::clone(&callers);
            tasks.spawn(async move {
                while own.began.elapsed().as_secs() < WARM_SECONDS + CAPACITY_SECONDS {
                    Arc::clone(&own).call().await;
                }
            });
        }
    }
    tasks.join_all().await;
    let ended = Instant::now();
    while Arc::strong_count(&callers) > 1 && ended.elapsed() < DRAIN {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    std::mem::take(&mut callers.tally())
}

impl Callers {
    fn arrive(
        self: Arc<Self>,
        runtime: &Handle,
        [flood, calm]: [f64; 2],
        bystander: &ActorRef<Cart>,
    ) {
        let (mut sent, mut pings, end) = (0.0, 0.0, FLOOD_SECONDS as f64);
        while let now = self.began.elapsed().as_secs_f64()
            && now < end + CALM_SECONDS as f64
        {
            while sent < flood * now.min(end) + calm * (now - end).max(0.0) {
                sent += 1.0;
                runtime.spawn(Arc::clone(&self).call());
            }
            if pings < 5.0 * now {
                pings += 1.0;
                let (own, bystander) = (Arc::clone(&self), bystander.clone());
                runtime.spawn(async move {
                    if bystander.count().await.is_err() {
                        *own.tally().errors.entry("bystander".into()).or_default() += 1;
                    }
                });
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    async fn call(self: Arc<Self>) {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let (node, number) = (
            u64::from(std::process::id()),
            NEXT.fetch_add(1, Ordering::Relaxed),
        );
        let cart = self
            .carts
            .get(&((number * 7_919 + node * 6_007) % KEYS).to_string());
        let time = Duration::from_millis(if self.work == Work::Cpu { 30 } else { 0 });
        let (call, began) = (cart.put(value(number), time), self.began.elapsed());
        let reply = match self.work {
            Work::Once => call.once(format!("{node}-{number}")).await,
            Work::Saves | Work::Cpu => call.await,
        };
        let error = match reply {
            Ok(()) => {
                let second = self.began.elapsed().as_secs();
                return *self.tally().answered.entry(second).or_default() += 1;
            }
            Err(error) => format!("{error:?}"),
        };
        let (kind, mut tally) = (
            error.split(['(', '{']).next().unwrap_or_default(),
            self.tally(),
        );
        let count = tally.errors.entry(kind.trim().to_owned()).or_default();
        *count += 1;
        if *count == 1 {
            eprintln!("the first error of its kind, after {began:.1?}: {error}");
        }
        tally.last_failure = tally.last_failure.max(began.as_millis() as u64);
    }

    fn tally(&self) -> std::sync::MutexGuard<'_, Tally> {
        self.tally.lock().expect("no caller panics")
    }
}

impl Work {
    fn row(self) -> &'static str {
        match self {
            Self::Saves => "Saves",
            Self::Once => "Saves with `once`",
            Self::Cpu => "Handlers that compute for 30 ms",
        }
    }
}

impl Tally {
    fn print_flood(&self, work: Work, capacity: f64, factor: f64) {
        let (row, column) = (work.row(), format!("At {factor} times the capacity"));
        let share = self.rate(FLOOD_SECONDS - MEASURED_SECONDS, FLOOD_SECONDS) / capacity;
        let recovery = self.last_failure.saturating_sub(1_000 * FLOOD_SECONDS) as f64 / 1e3;
        figure(row, &column, format!("{:.0} %", 100.0 * share));
        let recovery = format!("{recovery:.1} s");
        figure(
            format!("{row} … last failure after the flood"),
            &column,
            recovery,
        );
        let others = self.other_errors().map(|it| format!("`{it}`"));
        let others = others.reduce(|all, it| format!("{all}, {it}"));
        figure(
            format!("{row} … other errors"),
            &column,
            others.as_deref().unwrap_or("None"),
        );
        println!("errors: {:?}; answers: {:?}", self.errors, self.seconds());
    }

    /// Returns the kinds of errors that are not the refusal or the timeout of a call.
    fn other_errors(&self) -> impl Iterator<Item = &str> {
        let kinds = self.errors.keys().map(String::as_str);
        kinds.filter(|it| !["Busy", "Timeout"].contains(it))
    }

    fn seconds(&self) -> Vec<u64> {
        self.answered.values().copied().collect()
    }

    /// Returns the answers a second between two times.
    fn rate(&self, from: u64, to: u64) -> f64 {
        self.answered
            .range(from..to)
            .map(|(_, count)| count)
            .sum::<u64>() as f64
            / (to - from) as f64
    }
}

impl Rig for Tallies {
    type Order = Order;
    type Report = Tally;

    fn note(&mut self, _: &str, report: Tally) -> Result<(), String> {
        for (second, count) in report.answered {
            *self.0.answered.entry(second).or_default() += count;
        }
        for (error, count) in report.errors {
            *self.0.errors.entry(error).or_default() += count;
        }
        self.0.last_failure = self.0.last_failure.max(report.last_failure);
        Ok(())
    }
}

impl FromStr for Work {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "saves" => Ok(Self::Saves),
            "once" => Ok(Self::Once),
            "cpu" => Ok(Self::Cpu),
            _ => Err("the work is saves, once or cpu"),
        }
    }
}
