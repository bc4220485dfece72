//! Chooses the shards that this node hands to others, so that each node has its share (M9).
//!
//! A *set* is all shards of one name, such as `carts`, or of one name and *place*, such as
//! `carts@eu`. (The place decides in which regions those shards run.) For each set, every node
//! computes the same [plan](even_out) from the holders that it has heard of, and carries out only
//! the moves of its own shards. Right after nodes have joined or left, a shard moves only to a node
//! that ranks higher for that shard. This gives a new node most of its share, and avoids all other
//! moves during a rolling restart.
//!
//! The member tables do not show which nodes can run a name. So a node that has refused a shard is
//! left out of the plans for that shard's set for a while.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{self, Epoch, NodeName, ProcessId, RegionName, ResourceId};
use crate::lease::Time;
use crate::mutations::Mutation;
use crate::placement::{EligibleNode, Share, affinity, even_out, rank};
use crate::report::History;

use super::leases::Leases;
use super::pauses::Pauses;
use super::surroundings::Surroundings;

/// The pause after a plan that had no moves. It is also the minimum time between two attempts to
/// spread the same shard.
const PAUSE: Duration = Duration::from_secs(10);
/// Once no node has joined or left for this long, a shard may also move to a node that ranks lower
/// for it.
const SETTLED_AFTER: Duration = Duration::from_mins(1);

pub(super) struct Spreading {
    /// The shards of each name and place.
    sets: BTreeMap<String, Vec<ResourceId>>,
    plan_at: Time,
    ranks_changed_at: Time,
    /// The time since which each ranked process is known.
    ranked_since: BTreeMap<ProcessId, Time>,
    /// The last move of each shard away from this node, and the time at which the move began.
    begun: BTreeMap<ResourceId, (Spread, Time)>,
    /// The processes that have refused a shard of a set.
    refusals: Pauses<(String, ProcessId)>,
}

/// A planned move of `shard`, which this node holds under `epoch`, to the node `to`.
#[derive(Clone)]
pub(super) struct Spread {
    shard: ResourceId,
    epoch: Epoch,
    to: EligibleNode,
}

impl Spread {
    pub(super) fn lease(&self) -> (ResourceId, Epoch) {
        (self.shard.clone(), self.epoch)
    }

    pub(super) fn target(&self) -> &EligibleNode {
        &self.to
    }
}

/// One set of shards, while its moves are planned.
struct SetPlan<'a> {
    around: &'a Surroundings,
    own: &'a EligibleNode,
    /// The nodes that may take a shard, and this node.
    nodes: Vec<EligibleNode>,
    /// The shards of this node that may move now.
    movable: Vec<(&'a ResourceId, Epoch)>,
}

impl Spreading {
    pub(super) fn new(now: Time, around: &Surroundings) -> Self {
        let mut sets: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for shard in around
            .own()
            .singletons
            .keys()
            .filter(|it| around.is_shard(it))
        {
            sets.entry(around.name_of(shard))
                .or_default()
                .push(shard.clone());
        }
        Self {
            sets,
            plan_at: now,
            ranks_changed_at: now,
            ranked_since: BTreeMap::new(),
            begun: BTreeMap::new(),
            refusals: Pauses::default(),
        }
    }

    pub(super) fn ranks_changed(&mut self, now: Time, around: &Surroundings) {
        let since = |it: &EligibleNode| {
            let since = self.ranked_since.get(&it.process);
            (it.process, since.copied().unwrap_or(now))
        };
        self.ranked_since = around.ranked().iter().map(since).collect();
        self.ranks_changed_at = now;
        self.plan_soon(now);
    }

    /// Lets the next call of [`due`](Self::due) make a plan.
    pub(super) fn plan_soon(&mut self, now: Time) {
        if !Mutation::KeepsOldRanks.is_planted() {
            self.plan_at = now;
        }
    }

    /// Returns the moves that should begin now. A shard stays on this node if `is_paused` returns
    /// true for it.
    pub(super) fn due(
        &mut self,
        now: Time,
        around: &Surroundings,
        leases: &Leases,
        history: &History,
        is_paused: impl Fn(&ResourceId) -> bool,
    ) -> Vec<Spread> {
        // While its region does not answer, this node is not listed, and keeps its shards.
        let own = around
            .ranked()
            .iter()
            .find(|it| it.process == around.own().process);
        let Some(own) = own.filter(|_| self.plan_at <= now) else {
            return Vec::new();
        };
        let may_move = |shard| {
            let is_recent = self
                .begun
                .get(shard)
                .is_some_and(|(_, at)| now < at.after(PAUSE));
            let lease = leases.get(shard).filter(|it| it.is_running())?;
            (!is_recent && !is_paused(shard)).then(|| (shard, lease.epoch()))
        };
        let mut due = Vec::new();
        for (set, shards) in &self.sets {
            let movable: Vec<_> = shards.iter().filter_map(may_move).collect();
            if movable.is_empty() {
                continue;
            }
            let nodes = self.takers(now, around, set, own);
            let plan = SetPlan {
                around,
                own,
                nodes,
                movable,
            };
            let holders = shards.iter().filter_map(|it| self.holder(it, history));
            let is_settled = now.since(self.ranks_changed_at) >= SETTLED_AFTER;
            due.extend(plan.by_shares(holders, is_settled));
        }
        if due.is_empty() {
            self.plan_at = now.after(PAUSE);
        }
        due
    }

    /// Returns whether `node` has joined so recently that other nodes may not have connected to it
    /// yet. They hear of a new node within a renew interval.
    pub(super) fn is_new(&self, now: Time, around: &Surroundings, node: &EligibleNode) -> bool {
        let since = self.ranked_since.get(&node.process);
        since.is_some_and(|it| now.since(*it) < around.timing().renew_interval() * 3 / 2)
    }

    pub(super) fn begin(&mut self, now: Time, spread: Spread) {
        self.begun.insert(spread.shard.clone(), (spread, now));
    }

    /// Notes that the target cannot take the shard.
    pub(super) fn refused(&mut self, now: Time, around: &Surroundings, shard: &ResourceId) {
        if let Some((spread, _)) = self.begun.remove(shard) {
            self.refusals
                .begin(now, (around.name_of(shard), spread.to.process));
            self.plan_soon(now);
        }
    }

    /// Notes that a shard has abandoned its move.
    pub(super) fn stays(&mut self, now: Time, shard: &ResourceId) {
        self.begun.remove(shard);
        self.plan_soon(now);
    }

    /// Returns this node and the nodes that may take a shard of `set`. Every node computes the same
    /// order. The order differs from set to set, because the earlier nodes get the shards that
    /// remain after an even division.
    fn takers(
        &self,
        now: Time,
        around: &Surroundings,
        set: &str,
        own: &EligibleNode,
    ) -> Vec<EligibleNode> {
        let may_take = |it: &&EligibleNode| {
            *it == own || !self.refusals.is_waiting(now, &(set.to_owned(), it.process))
        };
        let mut nodes: Vec<_> = around.ranked().iter().filter(may_take).cloned().collect();
        nodes.sort_by_cached_key(|it| {
            id::hash(&[set, "\0", it.region.as_str(), "\0", it.name.as_str()])
        });
        nodes
    }

    /// Returns the node that holds a shard, or the target if this node is moving the shard away.
    fn holder<'a>(
        &'a self,
        shard: &ResourceId,
        history: &'a History,
    ) -> Option<(&'a RegionName, &'a NodeName)> {
        let (epoch, holder) = history.holder(shard)?;
        Some(match self.begun.get(shard) {
            Some((
                Spread {
                    epoch: left, to, ..
                },
                _,
            )) if epoch <= *left => (&to.region, &to.name),
            _ => (&holder.region, &holder.node),
        })
    }
}

impl SetPlan<'_> {
    /// Moves the shards that this node has beyond its share. `holders` has the node of each shard.
    fn by_shares<'h>(
        mut self,
        holders: impl Iterator<Item = (&'h RegionName, &'h NodeName)>,
        is_settled: bool,
    ) -> Vec<Spread> {
        let (mut shares, mut due) = (self.empty_shares(), Vec::new());
        for holder in holders {
            if let Some(at) = self
                .nodes
                .iter()
                .position(|it| (&it.region, &it.name) == holder)
            {
                shares[at].held += 1;
            }
        }
        for (from, to) in even_out(shares) {
            let to = &self.nodes[to];
            if self.nodes[from] == *self.own
                && let Some(at) = self.best_shard_for(to, is_settled)
            {
                let (shard, epoch) = self.movable.swap_remove(at);
                due.push(Spread {
                    shard: shard.clone(),
                    epoch,
                    to: to.clone(),
                });
            }
        }
        due
    }

    /// Returns a `Share` for each node, with its weight and no shards yet. Nodes outside the home
    /// regions get weight 0. For the shards of a place, only the first home region that has a node
    /// counts.
    fn empty_shares(&self) -> Vec<Share> {
        let shard = self.movable[0].0;
        let mut homes = self.homes(shard);
        if self.around.singleton(shard).is_some_and(|it| it.has_place) {
            let first = homes
                .iter()
                .find(|home| self.nodes.iter().any(|it| it.region == **home));
            homes = first.map_or(&[], std::slice::from_ref);
        }
        let share = |it: &EligibleNode| Share {
            weight: if homes.contains(&it.region) {
                it.weight
            } else {
                0
            },
            held: 0,
        };
        self.nodes.iter().map(share).collect()
    }

    /// Returns the index in `movable` of the shard that suits `to` best. Unless `is_settled`, only
    /// shards for which `to` ranks above this node are considered.
    fn best_shard_for(&self, to: &EligibleNode, is_settled: bool) -> Option<usize> {
        let pair = [to.clone(), self.own.clone()];
        let fits = self.movable.iter().enumerate().map(|(at, (shard, _))| {
            let is_better = rank(shard, self.homes(shard), &pair).first() == Some(&to.process);
            (is_better, affinity(shard, to), at)
        });
        let fits = fits.filter(|(is_better, ..)| *is_better || is_settled);
        Some(
            fits.max_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)))?
                .2,
        )
    }

    fn homes(&self, shard: &ResourceId) -> &[RegionName] {
        self.around.singleton(shard).map_or(&[], |it| &it.homes)
    }
}
