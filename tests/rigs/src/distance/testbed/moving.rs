//! Takes the actors away from us-east, brings them back, and waits until they have arrived.

use std::time::{Duration, Instant};

use super::Testbed;
use crate::distance::geography::{EAST, REGIONS, WEST};
use crate::distance::protocol::{Holders, Order};
use crate::distance::{Outcome, PATIENCE, POLL_INTERVAL};
use crate::testbed::clock::now_ns;

/// The resource of the singleton. All other resources are shards.
const SINGLETON: &str = "global/ledger";
/// A time without moves that is longer than the gaps while shards are being spread.
const QUIET: Duration = Duration::from_millis(1_500);
/// A time without moves after which none follows: a failed spread is tried again after 10 s.
const AT_REST: Duration = Duration::from_secs(11);

/// An event that takes the singleton away from us-east.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::distance) enum Fault {
    /// The singleton is handed to us-west. The shards stay.
    HandOff,
    /// The node of the singleton leaves.
    Stop,
    /// The node of the singleton gets SIGKILL, and its guard releases the leases.
    Kill,
    /// The region is cut off, and its nodes go on.
    Cut,
    /// All machines of the region are gone. Nothing comes from them, not even a reset.
    Lose,
}

impl Fault {
    pub(in crate::distance) fn name(self) -> &'static str {
        match self {
            Self::HandOff => "hand-off",
            Self::Stop => "stop",
            Self::Kill => "kill",
            Self::Cut => "cut",
            Self::Lose => "lose",
        }
    }
}

impl Testbed<'_> {
    /// Causes a fault, and waits until other nodes run all actors. Returns the time of the fault.
    pub(in crate::distance) async fn inject(&mut self, fault: Fault) -> Outcome<u64> {
        let holder = self.hand_off(EAST).await?;
        let at_ns = now_ns();
        let hit = match fault {
            Fault::HandOff => return self.hand_off(WEST).await.map(|_| at_ns),
            Fault::Stop | Fault::Kill => holder..holder + 1,
            Fault::Cut | Fault::Lose => {
                self.set_cut(true);
                0..self.options.nodes
            }
        };
        match fault {
            Fault::Stop => {
                self.send(holder, Order::Leave).await?;
                self.until_ended(&[holder]).await?;
            }
            Fault::Kill => drop(self.crash(holder).await?),
            Fault::Lose => drop(self.kill(&hit.clone().collect::<Vec<_>>()).await?),
            Fault::HandOff | Fault::Cut => {}
        }
        let names: Vec<_> = self.nodes[hit].iter().map(|it| it.name.clone()).collect();
        self.watch(|holders, _| !names.iter().any(|it| holds_any(holders, it)))
            .await?;
        Ok(at_ns)
    }

    /// Ends a fault, and waits until the shards are where they were, or move no more. Returns the
    /// number of shards that are elsewhere. The singleton returns only after a hand-off.
    pub(in crate::distance) async fn repair(
        &mut self,
        fault: Fault,
        before: &Holders,
    ) -> Outcome<usize> {
        if fault == Fault::HandOff {
            return self.hand_off(EAST).await.map(|_| 0);
        }
        self.set_cut(false);
        self.start_nodes().await?;
        let elsewhere = |now: &Holders| {
            let shards = before.keys().filter(|it| *it != SINGLETON);
            shards
                .filter(|it| holder(before, it) != holder(now, it))
                .count()
        };
        let after = self
            .watch(|now, quiet| elsewhere(now) == 0 || quiet > AT_REST)
            .await?;
        Ok(elsewhere(&after))
    }

    /// Brings the singleton to a region, unless it runs there. Returns its node.
    pub(in crate::distance) async fn hand_off(&mut self, region: usize) -> Outcome<usize> {
        let begun = Instant::now();
        while begun.elapsed() < PATIENCE {
            let holders = self.running_holders().await?;
            let node = self.node_named(holder(&holders, SINGLETON).ok_or("no singleton")?)?;
            if self.region_of(node) == region {
                return Ok(node);
            }
            self.order(node, Order::HandOff(region)).await?;
            self.pass(POLL_INTERVAL).await?;
        }
        Err(format!("the singleton does not come to {}", REGIONS[region]).into())
    }

    /// Returns the holders as us-west sees them, which no fault hits.
    pub(in crate::distance) async fn holders(&mut self) -> Outcome<Holders> {
        self.order(self.node_in(WEST), Order::Holders).await?;
        Ok(std::mem::take(&mut self.holders))
    }

    /// Returns the holders as soon as the singleton and all shards run.
    pub(in crate::distance) async fn running_holders(&mut self) -> Outcome<Holders> {
        self.watch(|_, _| true).await
    }

    /// Waits until no shard will move any more, unless it loses its lease.
    pub(in crate::distance) async fn until_at_rest(&mut self) -> Outcome<Holders> {
        // Leases that are lost again and again must not keep the run from reporting that.
        let begun = Instant::now();
        self.watch(|_, quiet| quiet > AT_REST || begun.elapsed() > 2 * AT_REST)
            .await
    }

    /// Waits until the shards of a new cluster are spread over the nodes that they prefer.
    pub(super) async fn until_spread(&mut self) -> Outcome<Holders> {
        let regions = if self.options.is_placed {
            1
        } else {
            REGIONS.len()
        };
        let preferred = &self.nodes[..regions * self.options.nodes];
        let names: Vec<_> = preferred.iter().map(|it| it.name.clone()).collect();
        self.watch(|holders, quiet| {
            let mut shards = holders
                .iter()
                .filter(|it| it.0 != SINGLETON)
                .filter_map(|it| it.1.as_ref());
            let is_spread = shards.all(|it| names.contains(&it.node))
                && names.iter().all(|it| holds_any(holders, it));
            quiet > if is_spread { QUIET } else { AT_REST }
        })
        .await
    }

    /// Waits until all actors run, and `is_done` accepts the holders and the time without a change.
    async fn watch(&mut self, is_done: impl Fn(&Holders, Duration) -> bool) -> Outcome<Holders> {
        let begun = Instant::now();
        let (mut last, mut changed) = (Holders::new(), begun);
        while begun.elapsed() < PATIENCE {
            let holders = self.holders().await?;
            if holders != last {
                (last, changed) = (holders, Instant::now());
            }
            if last.values().all(Option::is_some) && is_done(&last, changed.elapsed()) {
                return Ok(last);
            }
            self.pass(POLL_INTERVAL).await?;
        }
        Err("the singleton and the shards do not settle".into())
    }

    fn set_cut(&self, is_cut: bool) {
        for node in &self.nodes[..self.options.nodes] {
            let partition = is_cut.then(|| REGIONS[EAST].to_owned());
            self.network
                .change(&node.name, |it| it.partition = partition);
        }
    }
}

/// Counts the singletons and shards that do not run under the same lease as before.
pub(in crate::distance) fn new_leases(before: &Holders, after: &Holders) -> usize {
    before
        .iter()
        .filter(|(name, holder)| after.get(*name) != Some(holder))
        .count()
}

fn holder<'a>(holders: &'a Holders, resource: &str) -> Option<&'a str> {
    Some(&holders.get(resource)?.as_ref()?.node)
}

fn holds_any(holders: &Holders, node: &str) -> bool {
    holders.values().flatten().any(|it| it.node == node)
}
