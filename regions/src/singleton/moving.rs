//! Chooses the singletons that move away from this node, and the nodes that they move to.
//!
//! A move has one of the six reasons below. Each reason calls `move_to_first`, which searches a
//! list of nodes for the first one that can run the singleton: the *target*. Except in a drain, the
//! actor is not stopped before the target has confirmed that it can run it. Then `handover` passes
//! the lease. The rules M1 to M11 are in `docs/internals/lease-protocol.md`.
//!
//! ```text
//! reason      nodes that are searched        if no target is found
//! hand-off    those of the wanted region     the request is refused
//! drain       all others                     the actor is shut down
//! spreading   one that has too few shards    the shard stays, and another node is tried
//! fail-back   those of preferred regions     the singleton stays, and tries again later
//! unreadable  all others                     the shard stays, and calls of the key fail
//! no start    all others                     the shard stays, and its calls fail
//! ```
//!
//! A *drain* moves everything off this node, and *spreading* evens out the shards among the nodes.
//! A *fail-back* returns a singleton to a preferred region. *Unreadable* means that this node
//! cannot decode the data of one of a shard's keys. *No start* means that none of a shard's actors
//! starts on this node.
//!
//! Operators cannot ask for the hand-off of a shard. A shard abandons its move when the actor of
//! one of its keys does not end, and the move is tried again later.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::hosting::Shapes;
use crate::id::{Epoch, HostPort, MemberName, RegionName, ResourceId};
use crate::lease::Time;
use crate::mutations::Mutation;
use crate::report::{HandOffError, HandOffTarget, History, MoveCause, ShardEvent};

use super::context::ManagerContext;
use super::granting::GrantingRegions;
use super::handover::Handover;
use super::leases::{ActorLease, Leases};
use super::message::{HandOffResult, ManagerCommand, Responder, SearchId};
use super::pauses::Pauses;
use super::saves::Saves;
use super::search::Need;
use super::spreading::Spreading;
use super::surroundings::Surroundings;

/// While this many moves from a node are under way, the node begins no further move to spread its
/// shards (M8).
const SPREAD_MAX: usize = 4;

/// The number of round trips for which a leaving node stays after its last move. The node may be
/// the voter nearest to the new holders. Without it, their first loads and saves would take longer,
/// and callers are waiting for those.
const LINGER_ROUND_TRIPS: u32 = 6;

pub(super) struct Moving {
    /// The searches for a target that are under way, each with the lease that the move would end.
    searches: BTreeMap<SearchId, ((ResourceId, Epoch), Reason)>,
    last_search: SearchId,
    spreading: Spreading,
    /// The shards that have abandoned a move, and must pause before the next one.
    given_up: Pauses<ResourceId>,
    /// The names whose shards this node has sent away because their actors did not start here. The
    /// node declines those shards during the pause.
    sent_back: Pauses<String>,
    /// The shards that have abandoned their move during a drain, and must be moved again.
    undrained: BTreeSet<ResourceId>,
    /// The requests to drain or to leave that wait for their response.
    drains: Vec<Responder<()>>,
    /// The time at which this node leaves, even if some regions or targets have not answered.
    /// `None` while an actor runs, because actors may take as long as their own shutdown policies
    /// allow.
    leave_at: Option<Time>,
}

enum Reason {
    /// A hand-off to the region of this name.
    HandOff(String, Responder<HandOffResult>),
    Drain,
    Spread,
    Failback,
    /// No actor of a shard starts on this node.
    StartsFail,
    /// A shard has data of these shapes (type hashes), some of which this node cannot decode.
    Unreadable(Shapes, Responder<bool>),
}

impl Moving {
    pub(super) fn new(now: Time, around: &Surroundings) -> Self {
        Self {
            searches: BTreeMap::new(),
            last_search: 0,
            spreading: Spreading::new(now, around),
            given_up: Pauses::default(),
            sent_back: Pauses::default(),
            undrained: BTreeSet::new(),
            drains: Vec::new(),
            leave_at: None,
        }
    }

    /// Moves a singleton that this node holds to the best node of the target region.
    pub(super) fn hand_off(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        (resource, lease): (ResourceId, ActorLease),
        target: &HandOffTarget,
        done: Responder<HandOffResult>,
    ) {
        if lease.is_stopping() {
            return cx.respond(done, Err(HandOffError::Busy));
        }
        let region = match target {
            HandOffTarget::Home => around.singleton(&resource).and_then(|it| it.homes.first()),
            HandOffTarget::Region(region) => Some(region),
        };
        let mut nodes = around.ranked_nodes(cx.now(), &resource);
        nodes.retain(|(name, _)| Some(&name.region) == region);
        let reason = Reason::HandOff(region.map(ToString::to_string).unwrap_or_default(), done);
        self.move_to_first(cx, around, saves, (resource, lease.epoch()), &nodes, reason);
    }

    /// Moves every singleton that runs, and stops those that are starting.
    pub(super) fn drain(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        leases: &mut Leases,
        done: Option<Responder<()>>,
    ) {
        self.drains.extend(done);
        let held: Vec<_> = leases.all().map(|(id, it)| (id.clone(), it)).collect();
        for (resource, lease) in held {
            if lease.is_running() {
                self.drain_one(cx, around, saves, (resource, lease.epoch()));
            } else {
                leases.shut_down(cx, around, &resource);
            }
        }
    }

    /// Tries again to move the shards that abandoned their move during a drain. No growing pause is
    /// needed, because a shard in which an actor still blocks refuses at once, without stopping its
    /// other actors.
    pub(super) fn drain_again(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        leases: &Leases,
    ) {
        for shard in std::mem::take(&mut self.undrained) {
            if let Some(lease) = leases.get(&shard).filter(|it| it.is_running()) {
                self.drain_one(cx, around, saves, (shard, lease.epoch()));
            }
        }
    }

    fn drain_one(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        lease: (ResourceId, Epoch),
    ) {
        let nodes = around.other_nodes(cx.now(), &lease.0);
        self.move_to_first(cx, around, saves, lease, &nodes, Reason::Drain);
    }

    /// Plans the next attempt for a shard that has abandoned its move.
    pub(super) fn resumed(&mut self, now: Time, around: &Surroundings, shard: &ResourceId) {
        self.spreading.stays(now, shard);
        if self.given_up.begin(now, shard.clone()) {
            tracing::warn!(%shard, "a shard cannot move, because the actor of a key does not stop; it serves its other keys and tries again later; `quorate status` names the key");
        }
        if around.is_draining() {
            self.undrained.insert(shard.clone());
        }
    }

    /// Moves a shard to another node, because spreading brought it here and its actors do not start
    /// here.
    pub(super) fn send_back(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        lease: (ResourceId, Epoch),
    ) {
        let nodes = around.other_nodes(cx.now(), &lease.0);
        self.move_to_first(cx, around, saves, lease, &nodes, Reason::StartsFail);
    }

    /// Returns whether this node declines a shard, because it has recently sent away a shard of the
    /// same name whose actors did not start.
    pub(super) fn declines(&self, now: Time, around: &Surroundings, shard: &ResourceId) -> bool {
        self.sent_back.is_waiting(now, &around.name_of(shard))
    }

    /// Moves a few of the shards that this node has beyond its share.
    pub(super) fn spread(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        (leases, history): (&Leases, &History),
        handover: &Handover,
        granting: &mut GrantingRegions,
    ) {
        let now = cx.now();
        let is_paused = |shard: &ResourceId| is_paused(&self.given_up, now, shard);
        for spread in self.spreading.due(now, around, leases, history, is_paused) {
            if self.under_way(handover) >= SPREAD_MAX && !Mutation::SpreadsAllAtOnce.is_planted() {
                return;
            }
            let lease = spread.lease();
            if granting.would_grant(cx, around, &lease.0)
                && !self.spreading.is_new(now, around, spread.target())
                && let Some(to) = around.members().locate(spread.target().process)
            {
                self.spreading.begin(now, spread);
                self.move_to_first(cx, around, saves, lease, &[to], Reason::Spread);
            }
        }
    }

    /// Moves a singleton to one of these preferred regions.
    pub(super) fn fail_back(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        lease: (ResourceId, Epoch),
        regions: &[RegionName],
    ) {
        let mut nodes = around.ranked_nodes(cx.now(), &lease.0);
        nodes.retain(|(name, _)| regions.contains(&name.region));
        self.move_to_first(cx, around, saves, lease, &nodes, Reason::Failback);
    }

    pub(super) fn spreading(&mut self) -> &mut Spreading {
        &mut self.spreading
    }

    /// Moves a shard to a node that can decode data of these shapes (type hashes).
    pub(super) fn unreadable(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        lease: (ResourceId, Epoch),
        shapes: Shapes,
        done: Responder<bool>,
    ) {
        if is_paused(&self.given_up, cx.now(), &lease.0) {
            return cx.respond(done, false);
        }
        let nodes = around.other_nodes(cx.now(), &lease.0);
        let reason = Reason::Unreadable(shapes, done);
        self.move_to_first(cx, around, saves, lease, &nodes, reason);
    }

    fn move_to_first(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        saves: &Saves,
        lease: (ResourceId, Epoch),
        nodes: &[(MemberName, HostPort)],
        reason: Reason,
    ) {
        let need = match &reason {
            _ if Mutation::IgnoresShapes.is_planted() => Need::Most,
            Reason::HandOff(..) | Reason::Failback | Reason::StartsFail => Need::Saved,
            Reason::Drain => Need::Most,
            Reason::Spread => Need::Written,
            Reason::Unreadable(shapes, _) => Need::Exactly(shapes.clone()),
        };
        self.last_search += 1;
        let search = saves.search(around, &lease.0, nodes, need);
        cx.command(ManagerCommand::Search(self.last_search, search));
        self.searches.insert(self.last_search, (lease, reason));
    }

    /// Handles the end of a search. Returns the singleton if a handover has begun.
    pub(super) fn found(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        leases: &mut Leases,
        handover: &mut Handover,
        search: SearchId,
        to: Option<HostPort>,
    ) -> Option<ResourceId> {
        let ((resource, epoch), reason) = self.searches.remove(&search)?;
        // The lease may have ended meanwhile, or another move may have begun (M1).
        let lease = leases.of(&resource, epoch);
        let is_current =
            lease.is_some_and(|it| !it.is_stopping()) || Mutation::MovesLate.is_planted();
        let is_here = to.as_ref() == Some(&around.own().address);
        let (cause, done) = match reason {
            Reason::HandOff(region, done) => 'moves: {
                let response = match to {
                    None => Err(HandOffError::NoTarget(region)),
                    Some(_) if !is_current => Err(HandOffError::Busy),
                    Some(_) if is_here => Ok(around.handed_here(epoch)),
                    Some(_) => break 'moves (MoveCause::HandOff, Some(done)),
                };
                cx.respond(done, response);
                return None;
            }
            Reason::Drain => (MoveCause::Drain, None),
            Reason::Spread if to.is_none() => {
                self.spreading.refused(cx.now(), around, &resource);
                return None;
            }
            Reason::Spread => (MoveCause::Spread, None),
            Reason::Failback => (MoveCause::Failback, None),
            Reason::StartsFail => (MoveCause::Failed, None),
            Reason::Unreadable(_, done) => {
                cx.respond(done, to.is_some());
                (MoveCause::Spread, None)
            }
        };
        let to = to.filter(|_| !is_here);
        if !is_current || to.is_none() && cause != MoveCause::Drain {
            return None;
        }
        if cause == MoveCause::Failed {
            self.sent_back.begin(cx.now(), around.name_of(&resource));
            let why =
                "no actor has started since the shard came here; see the errors of the starts";
            cx.log_shard(&resource, ShardEvent::Failed, why);
        }
        leases.shut_down(cx, around, &resource);
        handover.begin(around, (resource.clone(), epoch), to?, cause, done);
        Some(resource)
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.leave_at
    }

    /// Answers the requests to drain once this node runs no singletons any more (M6). A node that
    /// is leaving first releases its membership, which is its last lease. Returns whether this node
    /// has left.
    pub(super) fn finish_drain(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        leases: &mut Leases,
        handover: &Handover,
        round_trip: Duration,
    ) -> bool {
        if around.is_leaving() && self.under_way(handover) == 0 {
            // This waits until all other moves are over, because the `overrun` setting may abort
            // the process.
            leases.abandon_stuck(cx, around);
        }
        if self.drains.is_empty() || !leases.is_empty() {
            return false;
        }
        let (now, membership) = (cx.now(), around.membership());
        let mut is_over = self.under_way(handover) == 0 || Mutation::EndsDrainEarly.is_planted();
        if around.is_leaving() {
            if is_over && let Some(validity) = cx.holder().validity(membership) {
                cx.holder_mut().release(now, membership, validity.epoch);
            }
            let leave_at = self.leave_at.get_or_insert(now.after(around.timing().term));
            if is_over && cx.holder().has_released_all() {
                *leave_at = now.after(LINGER_ROUND_TRIPS * round_trip).min(*leave_at);
            }
            is_over = *leave_at <= now;
        }
        if is_over {
            self.drains.drain(..).for_each(|done| cx.respond(done, ()));
        }
        is_over && around.is_leaving()
    }

    fn under_way(&self, handover: &Handover) -> usize {
        self.searches.len() + handover.outgoing()
    }
}

/// Returns whether a shard is in the pause that follows an abandoned move (M10).
fn is_paused(given_up: &Pauses<ResourceId>, now: Time, shard: &ResourceId) -> bool {
    given_up.is_waiting(now, shard) && !Mutation::RetriesAtOnce.is_planted()
}
