//! State that the holder keeps for each region: its store generation, the requests in flight, and
//! the time of the next renewal. The *store generation* is a random id that changes when the region
//! starts afresh without its old data.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{Epoch, RaftGroupId, ResourceId, StoreGeneration};

use super::super::message::Seq;
use super::super::time::Time;
use super::super::timing::Timing;

/// Maximum number of requests in flight to one region. Beyond it, the oldest is forgotten and its
/// answer ignored.
const OUTSTANDING_MAX: usize = 65_536;

/// One region, as the holder knows it.
#[derive(Debug)]
pub(super) struct RegionProgress {
    pub(super) group: RaftGroupId,
    /// The region's store generation, and the request whose answer reported it.
    generation: Option<(StoreGeneration, Seq)>,
    /// The grants that this process has in the region, as the region's answers have said so far.
    pub(super) grants: BTreeMap<ResourceId, Epoch>,
    outstanding: BTreeMap<Seq, SentRequest>,
    /// When to send the next Renew or List.
    pub(super) renew_at: Time,
    /// Whether the next renewal must be a List, because the region answered with a digest that did
    /// not match `grants`.
    pub(super) is_list_due: bool,
    /// The earliest time at which the holder may send the configuration to the region again.
    pub(super) config_at: Time,
    /// When the region last answered any request.
    last_answer: Time,
}

/// A request in flight.
#[derive(Debug, Clone)]
pub(super) struct SentRequest {
    /// The holder's clock reading from just before it first sent the request.
    pub(super) at: Time,
    pub(super) kind: SentKind,
}

#[derive(Debug, Clone)]
pub(super) enum SentKind {
    Renew,
    List,
    Accept(ResourceId, Epoch),
    Release(ResourceId, Epoch),
    Config,
}

/// Result of comparing the store generation in an answer with the known one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GenerationCheck {
    /// The generation is the known one, or no generation was known before.
    Same,
    /// The region has a new generation: it has lost all grants.
    New,
    /// The answer is older than the known generation and must be ignored.
    Stale,
}

impl RegionProgress {
    pub(super) fn new(now: Time, group: RaftGroupId) -> Self {
        Self {
            group,
            generation: None,
            grants: BTreeMap::new(),
            outstanding: BTreeMap::new(),
            renew_at: now,
            is_list_due: false,
            config_at: now,
            last_answer: now,
        }
    }

    /// Returns whether the region has said that this process has the grant.
    pub(super) fn has(&self, resource: &ResourceId, epoch: Epoch) -> bool {
        self.grants.get(resource) == Some(&epoch)
    }

    /// Records the store generation in the answer to `seq`.
    pub(super) fn observe_generation(
        &mut self,
        seq: Seq,
        generation: StoreGeneration,
    ) -> GenerationCheck {
        match self.generation {
            Some((known, _)) if known == generation => return GenerationCheck::Same,
            Some((_, known_seq)) if seq < known_seq => return GenerationCheck::Stale,
            _ => {}
        }
        if self.generation.replace((generation, seq)).is_none() {
            return GenerationCheck::Same;
        }
        self.grants.clear();
        GenerationCheck::New
    }

    /// Records that a request is sent now. A repeated request keeps the time at which it was first
    /// sent (L11).
    pub(super) fn record_sent(&mut self, now: Time, seq: Seq, kind: SentKind) {
        self.outstanding
            .entry(seq)
            .or_insert(SentRequest { at: now, kind });
        if self.outstanding.len() > OUTSTANDING_MAX {
            self.outstanding.pop_first();
        }
    }

    /// Removes and returns the request with this number. Returns `None` if the request was already
    /// answered or has been forgotten.
    pub(super) fn take_sent(&mut self, now: Time, seq: Seq) -> Option<SentRequest> {
        self.last_answer = now;
        self.outstanding.remove(&seq)
    }

    /// Forgets requests whose answers can no longer extend a lease. Releases stay until they are
    /// answered.
    pub(super) fn prune(&mut self, now: Time, term: Duration) {
        self.outstanding.retain(|_, sent| {
            matches!(sent.kind, SentKind::Release(..)) || sent.at.after(term) > now
        });
    }

    /// Switches to the region's Raft group in a new configuration, and forgets the requests in
    /// flight, because their answers belong to the old configuration. Releases are kept, because
    /// they apply under any configuration (L8).
    pub(super) fn change_group(&mut self, now: Time, group: RaftGroupId) {
        if self.group != group {
            // The new group has none of the grants. Forget the store generation too. Otherwise the
            // new group's first answer would look like a loss of data, and could end leases early
            // (L28).
            (self.group, self.generation) = (group, None);
            self.grants.clear();
        }
        self.outstanding
            .retain(|_, sent| matches!(sent.kind, SentKind::Release(..)));
        self.renew_at = now;
    }

    /// Returns the time until the next request. It is shorter if the region does not answer (L12).
    pub(super) fn renew_interval(&self, now: Time, timing: &Timing) -> Duration {
        let silent = now.since(self.last_answer) >= timing.answer_timeout();
        if silent {
            timing.retry_interval()
        } else {
            timing.renew_interval()
        }
    }
}
