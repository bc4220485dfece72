//! Checks of the invariants by an observer who knows the true time, every clock and every log.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocol::id::{Epoch, ProcessId, ResourceId, SingletonScope};
use quorate_protocol::lease::Time;

use super::saved_states::SavedStates;

/// An invariant that did not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Violation {
    /// Its number in the lease protocol, such as `I1`.
    pub(crate) invariant: &'static str,
    pub(crate) at: u64,
    pub(crate) detail: String,
}

/// The last request of a holder that a region acknowledged, in the holder's own time. The grant is
/// live until `sent + term` on that clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Heard {
    pub(crate) process: ProcessId,
    pub(crate) epoch: Epoch,
    pub(crate) sent: Time,
    pub(crate) term: std::time::Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Checker {
    /// The last acknowledged request for each region and resource.
    pub(crate) heard: BTreeMap<(usize, ResourceId), Heard>,
    /// All committed Accepts.
    accepted: BTreeSet<(usize, ResourceId, Epoch, ProcessId)>,
    /// The newest epoch of each resource.
    newest: BTreeMap<ResourceId, Epoch>,
    leases: BTreeMap<(ResourceId, Epoch), ProcessId>,
    pub(crate) states: SavedStates,
    pub(crate) acquisitions: u64,
    pub(crate) renewals: u64,
    pub(crate) fail_overs: u64,
}

impl Checker {
    pub(crate) fn accepted(&mut self, region: usize, resource: &ResourceId, heard: Heard) {
        self.accepted
            .insert((region, resource.clone(), heard.epoch, heard.process));
        self.heard(region, resource, heard);
    }

    pub(crate) fn heard(&mut self, region: usize, resource: &ResourceId, heard: Heard) {
        let known = self
            .heard
            .entry((region, resource.clone()))
            .or_insert(heard);
        let sent = if known.epoch == heard.epoch {
            known.sent.max(heard.sent)
        } else {
            heard.sent
        };
        *known = Heard { sent, ..heard };
    }

    /// Returns how often the name was won under this scope.
    pub(crate) fn leases_won(&self, name: &str, kind: SingletonScope) -> usize {
        let won = self.leases.keys().map(|(resource, _)| resource);
        won.filter(|it| it.name.as_str() == name && it.scope.kind() == Some(kind))
            .count()
    }

    /// Checks I2 and I4 for a lease that was just won.
    pub(crate) fn acquired(
        &mut self,
        at: u64,
        resource: &ResourceId,
        (epoch, process): (Epoch, ProcessId),
        quorum: usize,
    ) -> Result<(), Violation> {
        let fail = |invariant, detail| {
            Err(Violation {
                invariant,
                at,
                detail,
            })
        };
        let accepted = self
            .accepted
            .iter()
            .filter(|(_, r, e, u)| (r, *e, *u) == (resource, epoch, process))
            .count();
        if accepted < quorum {
            return fail(
                "I4",
                format!("{resource} epoch {epoch}: {accepted} regions accepted, not {quorum}"),
            );
        }
        if let Some(newest) = self.newest.get(resource).filter(|newest| **newest >= epoch) {
            return fail(
                "I2",
                format!("{resource}: epoch {epoch} comes after {newest}"),
            );
        }
        self.fail_overs += u64::from(self.newest.contains_key(resource));
        self.newest.insert(resource.clone(), epoch);
        self.leases.insert((resource.clone(), epoch), process);
        self.acquisitions += 1;
        Ok(())
    }
}
