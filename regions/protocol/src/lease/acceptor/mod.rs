//! The replicated state of a region, and how log entries change it.
//!
//! Applying an entry reads no clock and no random source, so equal logs give equal states (I7).
//! Rules L1, L5 to L9, L19 to L21, L26, L28 and L29 of
//! `docs/internals/lease-protocol.md` are implemented here. Deciding whether a grant
//! has expired is the task of [`ApplyTimes`](super::ApplyTimes).
//!
//! Terms used in this folder:
//!
//! - A *configuration*, or *set*, lists the voting regions and the Raft group of each. A region
//!   forms with a local configuration that lists only itself. All later ones are *common*.
//! - A *binding* is the Raft group and the configuration version that a message is meant for.
//! - A *resource* is anything that can be leased: a singleton, a shard, or a node's membership.
//! - The *floor* is the promised ballot of every resource that the region has no entry for (L9).
//! - A *label* is the epoch and the version of a saved state. A later state has a higher label.
//! - A region *recovers* when it may have lost log entries, and then grants only memberships (L26).
//! - A region *settles* in a new configuration by waiting until older leases have ended, and by
//!   copying the saved data of other regions (L39).
//! - A name is *closed* while its scope changes: it is then granted under neither scope (L42).

mod changes;
mod configuration;
mod name_scopes;
mod recovery;
mod renewals;
mod saves;
mod votes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{
    Ballot, ConfigVersion, Epoch, ProcessId, RaftGroupId, RegionName, ResourceId, ResourceName,
    Scope, StoreGeneration,
};

use super::op::{
    Binding, ExpiryEvidence, GrantTerms, MemberRecord, NameScope, OPS_MAX, Op, OpIndex, OpKind,
    Outcome, Refusal,
};
use super::region_set::{ConfigVote, RegionSet};
use super::saved::SavedState;

pub use changes::ChangeState;
pub use changes::SettleAttempt;

/// The replicated state of a region. It acts as one Paxos acceptor.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptor {
    formed: Option<FormedRegion>,
    /// The first common configuration that this Raft group accepted; `None` until it has accepted
    /// one.
    joined_config: Option<RegionSet>,
    /// Vote about the configuration after the current one.
    config_vote: ConfigVote,
    /// The promised ballot of every unknown resource.
    floor: Ballot,
    /// The highest ballot known to this region.
    highest_ballot: Ballot,
    resources: BTreeMap<ResourceId, ResourceState>,
    holders: BTreeMap<ProcessId, HolderState>,
    /// Recorded scope of each singleton's name (L20).
    name_scopes: BTreeMap<ResourceName, NameScope>,
    /// States that singletons have saved (L29).
    saved: BTreeMap<ResourceId, SavedState>,
    /// The size of all saved states, in bytes.
    saved_bytes: usize,
    /// Log position where the recovery in progress began (L26).
    recovery: Option<OpIndex>,
    /// Not serialised with this struct. A snapshot stores it after the other fields, so that their
    /// encoding stays the same as in data format 1.
    #[serde(skip)]
    changes: ChangeState,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct FormedRegion {
    region: RegionName,
    group: RaftGroupId,
    generation: StoreGeneration,
    config: RegionSet,
}

/// State of one resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceState {
    /// The promised ballot. Lower ones are refused.
    pub promised: Ballot,
    /// The process that the ballot was promised to, or that last sent an Accept.
    pub promised_to: Option<ProcessId>,
    /// The current grant, expired or not.
    pub grant: Option<Grant>,
    /// Whether the resource is deleted as soon as its grant ends.
    removed: bool,
}

/// A region's part of a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The process that has the grant.
    pub process: ProcessId,
    /// Epoch of the lease.
    pub epoch: Epoch,
    /// How long the grant lasts from each renewal on.
    pub term: Duration,
    /// How much longer the region waits after the grant has expired.
    pub lock_delay: Duration,
    /// Log position where the grant was made, or accepted again.
    pub granted: OpIndex,
}

/// State of one process that has grants in this region. It is deleted with the last grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderState {
    /// Log position of its last renewal.
    pub renewed: Option<OpIndex>,
    /// Resources of its grants.
    pub held: BTreeSet<ResourceId>,
    /// The node's description of itself, if the process holds a membership.
    pub record: Option<MemberRecord>,
}

impl Acceptor {
    /// Applies one log entry. Returns one outcome for each operation, in their order.
    pub fn apply(&mut self, log_index: u64, ops: &[Op]) -> Vec<Outcome> {
        let numbered = (0u32..).zip(ops);
        let outcome = |(position, op): (u32, &Op)| {
            if position as usize >= OPS_MAX {
                return Outcome::Refused(Refusal::LimitReached);
            }
            self.apply_op(
                OpIndex {
                    log: log_index,
                    position,
                },
                op,
            )
            .unwrap_or_else(Outcome::Refused)
        };
        numbered.map(outcome).collect()
    }

    /// Returns the group and configuration version that answers of this region carry, or `None`
    /// before the region has formed.
    pub fn binding(&self) -> Option<Binding> {
        self.formed.as_ref().map(|formed| Binding {
            config: formed.config.version,
            group: formed.group,
        })
    }

    /// Returns the current configuration, or `None` before the region has formed.
    pub fn config(&self) -> Option<&RegionSet> {
        self.formed.as_ref().map(|formed| &formed.config)
    }

    /// Returns the first common configuration that this Raft group accepted, if any. That is the
    /// cluster's first common configuration, or a later one if this group joined later, for example
    /// in place of a lost group.
    pub fn joined_config(&self) -> Option<&RegionSet> {
        self.joined_config.as_ref()
    }

    /// Returns the region's vote about the configuration after the current one.
    pub fn config_vote(&self) -> &ConfigVote {
        &self.config_vote
    }

    /// Returns the region's name, or `None` before the region has formed.
    pub fn region(&self) -> Option<&RegionName> {
        self.formed.as_ref().map(|formed| &formed.region)
    }

    /// Returns the store generation (the random id of this region's data), or `None` before the
    /// region has formed.
    pub fn generation(&self) -> Option<StoreGeneration> {
        self.formed.as_ref().map(|formed| formed.generation)
    }

    /// Returns the promised ballot of `resource`.
    pub fn promised(&self, resource: &ResourceId) -> Ballot {
        self.resources
            .get(resource)
            .map_or(self.floor, |state| state.promised)
    }

    /// Returns the grant of `resource`, expired or not.
    pub fn grant(&self, resource: &ResourceId) -> Option<&Grant> {
        self.resources.get(resource)?.grant.as_ref()
    }

    /// Returns the state of `resource`, if the region knows it.
    pub fn resource(&self, resource: &ResourceId) -> Option<&ResourceState> {
        self.resources.get(resource)
    }

    /// Returns all known resources.
    pub fn resources(&self) -> impl Iterator<Item = (&ResourceId, &ResourceState)> {
        self.resources.iter()
    }

    /// Returns the state of `process`, if it has a grant.
    pub fn holder(&self, process: ProcessId) -> Option<&HolderState> {
        self.holders.get(&process)
    }

    /// Returns all processes that have a grant.
    pub fn holders(&self) -> impl Iterator<Item = (ProcessId, &HolderState)> {
        self.holders
            .iter()
            .map(|(process, holder)| (*process, holder))
    }

    /// Returns the evidence that a proposer needs if it finds `grant` expired now (L5).
    pub fn evidence(&self, grant: &Grant) -> ExpiryEvidence {
        let renewed = self
            .holders
            .get(&grant.process)
            .and_then(|holder| holder.renewed);
        ExpiryEvidence {
            granted: grant.granted,
            renewed,
        }
    }

    /// Checks that a message is for this group and the current configuration, and that this region
    /// votes about `resource` (L19).
    ///
    /// # Errors
    ///
    /// The [`Refusal`] to answer with.
    pub fn check_binding(
        &self,
        binding: &Binding,
        resource: Option<&ResourceId>,
    ) -> Result<(), Refusal> {
        let formed = self.check_group(binding)?;
        let current = &formed.config;
        if binding.config < current.version {
            return Err(Refusal::OutdatedConfig(Box::new(current.clone())));
        }
        if binding.config > current.version {
            return Err(Refusal::UnknownConfig(current.version));
        }
        match resource.map(|resource| &resource.scope) {
            Some(Scope::Global) if current.version == ConfigVersion::LOCAL => {
                Err(Refusal::NoCommonConfig)
            }
            Some(Scope::Region(region) | Scope::Membership(region)) if *region != formed.region => {
                Err(Refusal::WrongScope)
            }
            _ => Ok(()),
        }
    }

    /// Returns the promised ballot of every unknown resource.
    pub fn floor(&self) -> Ballot {
        self.floor
    }

    /// Checks that the message is for this group.
    fn check_group(&self, binding: &Binding) -> Result<&FormedRegion, Refusal> {
        let formed = self.formed.as_ref().ok_or(Refusal::NotFormed)?;
        if binding.group == formed.group {
            Ok(formed)
        } else {
            Err(Refusal::WrongGroup(formed.group))
        }
    }

    fn apply_op(&mut self, index: OpIndex, op: &Op) -> Result<Outcome, Refusal> {
        let Op {
            binding,
            process,
            kind,
        } = op;
        match kind {
            OpKind::Form {
                region,
                config,
                generation,
            } => self.form(binding, region, config, *generation),
            OpKind::AcceptConfig(config) => self.accept_config(binding, config),
            OpKind::ActivateConfig(config) => self.activate_config(index, binding, config),
            OpKind::ProposeConfig { ballot, config } => {
                self.propose_config(binding, *ballot, config.as_ref())
            }
            OpKind::Save {
                resource,
                label,
                state,
            } => {
                self.check_vote(binding, resource)?;
                self.save(*process, resource, *label, state.as_ref())
            }
            OpKind::ImportStates(states) => {
                self.check_group(binding)?;
                self.import_states(states);
                Ok(Outcome::Recovery(self.recovery))
            }
            OpKind::Relabel {
                resource,
                label,
                of,
            } => {
                self.check_vote(binding, resource)?;
                self.relabel(*process, resource, *label, *of)
            }
            OpKind::Promise {
                resource,
                ballot,
                evidence,
            } => {
                self.check_vote(binding, resource)?;
                let cleared = self.promise(*process, resource, *ballot, *evidence)?;
                Ok(Outcome::Promised { cleared })
            }
            OpKind::Accept { resource, terms } => {
                self.check_vote(binding, resource)?;
                self.accept(index, *process, resource, terms)?;
                Ok(self.accepted(resource, None))
            }
            OpKind::Claim {
                resource,
                ballot,
                term,
                lock_delay,
                evidence,
            } => {
                if resource.scope.region().is_none() {
                    return Err(Refusal::WrongScope);
                }
                self.check_vote(binding, resource)?;
                let cleared = self.promise(*process, resource, *ballot, *evidence)?;
                let epoch = Epoch::from(*ballot);
                let terms = GrantTerms {
                    ballot: *ballot,
                    epoch,
                    term: *term,
                    lock_delay: *lock_delay,
                };
                self.accept(index, *process, resource, &terms)?;
                Ok(self.accepted(resource, cleared))
            }
            OpKind::Renew => {
                self.check_binding(binding, None)?;
                Ok(Outcome::Renewed(self.renew(index, *process).collect()))
            }
            OpKind::List => {
                self.check_binding(binding, None)?;
                let grants = self.renew(index, *process);
                let grants = grants.map(|(resource, epoch)| (resource.clone(), epoch));
                Ok(Outcome::Listed(grants.collect()))
            }
            OpKind::Release {
                resource,
                epoch,
                highest_ballot,
            } => {
                self.check_group(binding)?;
                self.release(*process, resource, *epoch, *highest_ballot)
            }
            OpKind::ReleaseDead(dead) => {
                self.check_group(binding)?;
                self.release_dead(*process, *dead)
            }
            OpKind::Announce(record) => {
                self.check_group(binding)?;
                self.announce(*process, record)
            }
            OpKind::Remove(resource) => {
                self.check_binding(binding, Some(resource))?;
                Ok(self.remove(resource))
            }
            OpKind::DeclareScope(name, kind) => {
                self.check_binding(binding, None)?;
                self.declare_scope(name, *kind)
            }
            OpKind::LearnScope(name, kind) => {
                self.check_binding(binding, None)?;
                self.learn_scope(name, *kind)
            }
            OpKind::Recover(_) => {
                self.check_group(binding)?;
                Ok(self.begin_recovery(index))
            }
            OpKind::EndRecovery { began, floor } => {
                self.check_group(binding)?;
                Ok(self.end_recovery(*began, *floor))
            }
            OpKind::NoteBallot(ballot) => {
                self.check_group(binding)?;
                self.note_ballot(*ballot)
            }
        }
    }

    /// Checks that this region may promise or grant `resource` now.
    fn check_vote(&self, binding: &Binding, resource: &ResourceId) -> Result<(), Refusal> {
        self.check_binding(binding, Some(resource))?;
        self.check_scope(resource)?;
        if self.is_recovering(resource) {
            let remaining = Duration::ZERO;
            return Err(Refusal::Recovering { remaining });
        }
        Ok(())
    }
}
