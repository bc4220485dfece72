//! The times at which this replica applied each grant, renewal and promise. When the replica
//! proposes log entries, it uses these times to decide whether a grant has expired (L2 to L5).
//!
//! [`ApplyTimes`] is volatile and local: it is neither replicated nor part of a snapshot. A log
//! position without an apply time gets the current time when it is first seen. So a replica that
//! has just started waits the whole term before it treats a grant as expired, and a new leader
//! needs no other waiting rule. The rules are in `docs/internals/lease-protocol.md`.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{ProcessId, ResourceId, Scope};

use super::acceptor::{Acceptor, Grant};
use super::members_digest::LastTable;
use super::message::{
    Answer, HolderRow, LiveGrant, MemberRow, PROBED_MAX, ProbeResult, Reply, Request, RequestKind,
    Seq,
};
use super::op::{ExpiryEvidence, Op, OpIndex, OpKind, Outcome, Refusal};
use super::time::Time;
use crate::mutations::Mutation;

/// The times, by this replica's clock, at which it applied grants, renewals and promises.
#[derive(Debug, Clone, Default)]
pub struct ApplyTimes {
    grants: BTreeMap<ResourceId, (OpIndex, Time)>,
    renewals: BTreeMap<ProcessId, (OpIndex, Time)>,
    promises: BTreeMap<ResourceId, (ProcessId, Time)>,
    /// When the recovery in progress began.
    recovery: Option<(OpIndex, Time)>,
    last_table: Option<LastTable>,
}

/// The proposer's decision about a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Answer at once, without a log entry.
    Answer(Reply),
    /// Propose this operation. The answer is the outcome of applying it.
    Propose(Op),
}

impl ApplyTimes {
    /// Notes that the entry at `log_index` was applied at `now`. `acceptor` is the state after that
    /// entry.
    pub fn record(
        &mut self,
        now: Time,
        acceptor: &Acceptor,
        log_index: u64,
        ops: &[Op],
        outcomes: &[Outcome],
    ) {
        for (op, outcome) in ops.iter().zip(outcomes) {
            self.last_table.take_if(|table| !table.outlasts(op));
            match (&op.kind, outcome) {
                (OpKind::Promise { resource, .. } | OpKind::Claim { resource, .. }, outcome) => {
                    if let Outcome::Promised { cleared } | Outcome::Accepted { cleared, .. } =
                        outcome
                    {
                        self.promises.insert(resource.clone(), (op.process, now));
                        self.record_grant(now, acceptor, log_index, resource);
                        if let Some(process) = cleared {
                            self.record_renewal(now, acceptor, log_index, *process);
                        }
                    }
                }
                (
                    OpKind::Accept { resource, .. }
                    | OpKind::Release { resource, .. }
                    | OpKind::Remove(resource),
                    Outcome::Accepted { .. } | Outcome::Released { .. } | Outcome::Removed,
                ) => self.record_grant(now, acceptor, log_index, resource),
                (OpKind::ReleaseDead(dead), _) => {
                    self.grants
                        .retain(|resource, _| acceptor.grant(resource).is_some());
                    self.record_renewal(now, acceptor, log_index, *dead);
                }
                _ => {}
            }
            self.record_renewal(now, acceptor, log_index, op.process);
        }
        self.recovery_elapsed(acceptor, now);
    }

    /// Returns how long ago this replica applied the entry that began the current recovery, or zero
    /// if the region is not recovering.
    pub fn recovery_elapsed(&mut self, acceptor: &Acceptor, now: Time) -> Duration {
        let known = self.recovery.map(|(began, _)| began);
        if known != acceptor.recovery() {
            self.recovery = acceptor.recovery().map(|began| (began, now));
        }
        self.recovery
            .map_or(Duration::ZERO, |(_, at)| now.since(at))
    }

    /// Starts again with `now` as the apply time of every grant. Call it after a restart, a replay
    /// or an installed snapshot.
    pub fn reset(&mut self, now: Time, acceptor: &Acceptor) {
        *self = Self::default();
        for (resource, state) in acceptor.resources() {
            if let Some(grant) = &state.grant {
                self.remaining(acceptor, now, resource, grant);
            }
        }
        self.recovery_elapsed(acceptor, now);
    }

    /// Decides from this replica's state and clock whether to answer `request` at once, or to
    /// propose an operation for it.
    pub fn decide(&mut self, acceptor: &Acceptor, now: Time, request: &Request) -> Decision {
        match self.respond(acceptor, now, request) {
            Ok(Response::Reply(reply)) => Decision::Answer(reply),
            Ok(Response::Op(kind)) => Decision::Propose(Op {
                binding: request.binding,
                process: request.process,
                kind,
            }),
            Err(refusal) => Decision::Answer(Reply::Outcome(Outcome::Refused(refusal))),
        }
    }

    fn respond(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        request: &Request,
    ) -> Result<Response, Refusal> {
        // A group never changes its id, so a request for another group can be refused without a log
        // entry.
        let ours = acceptor.binding().ok_or(Refusal::NotFormed)?.group;
        if request.binding.group != ours {
            return Err(Refusal::WrongGroup(ours));
        }
        let kind = match &request.kind {
            RequestKind::Probe(resources) => {
                if resources.len() > PROBED_MAX {
                    return Err(Refusal::LimitReached);
                }
                let probe = |resource| {
                    acceptor.check_binding(&request.binding, Some(resource))?;
                    self.check_recovery(acceptor, now, resource)?;
                    Ok(self.probe(acceptor, now, resource, request.process))
                };
                let results: Result<_, Refusal> = resources.iter().map(probe).collect();
                return Ok(Response::Reply(Reply::ProbeResults(results?)));
            }
            RequestKind::Members => {
                // The voters are left empty, for the replica to fill in from its Raft group.
                let (voters, saved_bytes) = (Vec::new(), acceptor.saved_bytes() as u64);
                return Ok(Response::Reply(
                    match self.members(acceptor, now, request.seq) {
                        Some(members) => Reply::Members {
                            members,
                            voters,
                            saved_bytes,
                        },
                        None => Reply::SameMembers {
                            voters,
                            saved_bytes,
                        },
                    },
                ));
            }
            RequestKind::Holders => {
                return Ok(Response::Reply(Reply::Holders(self.holders(acceptor, now))));
            }
            RequestKind::Prepare { resource, ballot } => {
                self.check_recovery(acceptor, now, resource)?;
                match self.expiry_evidence(acceptor, now, resource, request.process) {
                    Ok(evidence) => OpKind::Promise {
                        resource: resource.clone(),
                        ballot: *ballot,
                        evidence,
                    },
                    Err(live) => return Ok(Response::Reply(Reply::Busy(live))),
                }
            }
            RequestKind::Claim {
                resource,
                ballot,
                term,
                lock_delay,
            } => {
                self.check_recovery(acceptor, now, resource)?;
                let (resource, ballot, term, lock_delay) =
                    (resource.clone(), *ballot, *term, *lock_delay);
                match self.expiry_evidence(acceptor, now, &resource, request.process) {
                    Ok(evidence) => OpKind::Claim {
                        resource,
                        ballot,
                        term,
                        lock_delay,
                        evidence,
                    },
                    Err(live) => return Ok(Response::Reply(Reply::Busy(live))),
                }
            }
            RequestKind::Accept { resource, terms } => {
                acceptor.check_unused(request.process, resource, terms.ballot)?;
                OpKind::Accept {
                    resource: resource.clone(),
                    terms: *terms,
                }
            }
            RequestKind::Renew => OpKind::Renew,
            RequestKind::List => OpKind::List,
            RequestKind::Release {
                resource,
                epoch,
                highest_ballot,
            } => OpKind::Release {
                resource: resource.clone(),
                epoch: *epoch,
                highest_ballot: *highest_ballot,
            },
            RequestKind::ReleaseDead(dead) => OpKind::ReleaseDead(*dead),
            RequestKind::Announce(record) => OpKind::Announce(record.clone()),
            RequestKind::ProposeConfig { ballot, config } => OpKind::ProposeConfig {
                ballot: *ballot,
                config: config.clone(),
            },
            RequestKind::ActivateConfig(config) => OpKind::ActivateConfig(config.clone()),
            RequestKind::Remove(resource) => OpKind::Remove(resource.clone()),
            // If the region has recorded the other scope, the replica can say so without a log
            // entry. An answer that confirms the requested scope counts towards a majority, so it
            // must go through the log.
            RequestKind::DeclareScope(name, kind) => match acceptor
                .name_scope(name)
                .filter(|known| known.kind != *kind)
            {
                Some(other) => {
                    return Ok(Response::Reply(Reply::Outcome(Outcome::NameScope(other))));
                }
                None => OpKind::DeclareScope(name.clone(), *kind),
            },
            RequestKind::LearnScope(name, kind) => OpKind::LearnScope(name.clone(), *kind),
            RequestKind::NoteBallot(ballot) => OpKind::NoteBallot(*ballot),
            RequestKind::Save {
                resource,
                label,
                state,
            } => OpKind::Save {
                resource: resource.clone(),
                label: *label,
                state: state.clone(),
            },
            RequestKind::Relabel {
                resource,
                label,
                of,
            } => OpKind::Relabel {
                resource: resource.clone(),
                label: *label,
                of: *of,
            },
            RequestKind::ListStates(after) => {
                let states = acceptor.states_after(after.as_ref());
                return Ok(Response::Reply(Reply::States(states)));
            }
            RequestKind::Load(resource) => {
                let saved = acceptor.saved(resource).cloned();
                return Ok(Response::Reply(Reply::State(saved)));
            }
        };
        Ok(Response::Op(kind))
    }

    /// Checks that the region is not in a recovery that concerns `resource` (L26).
    fn check_recovery(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        resource: &ResourceId,
    ) -> Result<(), Refusal> {
        if !acceptor.is_recovering(resource) {
            return Ok(());
        }
        let wait = acceptor
            .config()
            .map_or(Duration::ZERO, |config| config.term_max);
        let remaining = wait.saturating_sub(self.recovery_elapsed(acceptor, now));
        Err(Refusal::Recovering { remaining })
    }

    /// Returns the evidence that another process's grant has expired, or `None` if there is no such
    /// grant.
    ///
    /// # Errors
    ///
    /// The grant, if it is still live.
    fn expiry_evidence(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        resource: &ResourceId,
        process: ProcessId,
    ) -> Result<Option<ExpiryEvidence>, LiveGrant> {
        let Some(grant) = acceptor
            .grant(resource)
            .filter(|grant| grant.process != process)
        else {
            return Ok(None);
        };
        match self.remaining(acceptor, now, resource, grant) {
            Duration::ZERO => Ok(Some(acceptor.evidence(grant))),
            remaining => Err(LiveGrant {
                process: grant.process,
                epoch: grant.epoch,
                remaining,
            }),
        }
    }

    /// Returns how long this replica still treats `grant` as live, or zero if the grant has expired
    /// (L3).
    pub fn remaining(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        resource: &ResourceId,
        grant: &Grant,
    ) -> Duration {
        let drift = acceptor
            .config()
            .map(|config| config.drift)
            .unwrap_or_default();
        let unstretched = Mutation::NoDriftStretch.is_planted();
        let term = if unstretched {
            grant.term
        } else {
            drift.stretch(grant.term)
        };
        let ExpiryEvidence { granted, renewed } = acceptor.evidence(grant);
        if Mutation::UnknownApplyTimeIsExpired.is_planted() && !self.grants.contains_key(resource) {
            return Duration::ZERO;
        }
        let granted = apply_time(&mut self.grants, resource, granted, now);
        let renewed =
            renewed.map(|index| apply_time(&mut self.renewals, &grant.process, index, now));
        let applied_at = renewed.map_or(granted, |renewed| renewed.max(granted));
        (term + grant.lock_delay).saturating_sub(now.since(applied_at))
    }

    fn probe(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        resource: &ResourceId,
        process: ProcessId,
    ) -> ProbeResult {
        let promised = acceptor.promised(resource);
        let live = self.expiry_evidence(acceptor, now, resource, process).err();
        let others = self.promises.get(resource).filter(|(to, _)| *to != process);
        ProbeResult {
            promised,
            live,
            promise_age: others.map(|(_, at)| now.since(*at)),
            name_scope: acceptor
                .name_scope(&resource.name)
                .filter(|_| resource.scope.kind().is_some()),
        }
    }

    /// Returns the member table, unless it has the digest `known`.
    fn members(&mut self, acceptor: &Acceptor, now: Time, known: Seq) -> Option<Vec<MemberRow>> {
        if (self.last_table.as_ref()).is_some_and(|it| it.digest() == known && it.is_current(now)) {
            return None;
        }
        let (mut members, mut shortest) = (Vec::new(), None::<Duration>);
        for (membership, state) in acceptor
            .resources()
            .filter(|(id, _)| matches!(id.scope, Scope::Membership(_)))
        {
            let Some(grant) = &state.grant else { continue };
            let remaining = self.remaining(acceptor, now, membership, grant);
            if !remaining.is_zero() {
                shortest = Some(shortest.map_or(remaining, |it| it.min(remaining)));
            }
            members.push(MemberRow {
                process: grant.process,
                membership: membership.clone(),
                epoch: grant.epoch,
                record: acceptor
                    .holder(grant.process)
                    .and_then(|holder| holder.record.clone()),
                live: !remaining.is_zero(),
            });
        }
        let table = LastTable::new(&members, now.after(shortest.unwrap_or_default()));
        (self.last_table.insert(table).digest() != known).then_some(members)
    }

    fn holders(&mut self, acceptor: &Acceptor, now: Time) -> Vec<HolderRow> {
        let mut holders = Vec::new();
        for (resource, state) in acceptor.resources() {
            let Some(Grant { process, epoch, .. }) = state.grant else {
                continue;
            };
            let live = state
                .grant
                .iter()
                .any(|it| !self.remaining(acceptor, now, resource, it).is_zero());
            holders.push(HolderRow {
                resource: resource.clone(),
                process,
                epoch,
                live,
            });
        }
        holders
    }

    fn record_grant(
        &mut self,
        now: Time,
        acceptor: &Acceptor,
        log_index: u64,
        resource: &ResourceId,
    ) {
        match acceptor.grant(resource) {
            None => drop(self.grants.remove(resource)),
            Some(grant) if grant.granted.log == log_index => {
                self.grants.insert(resource.clone(), (grant.granted, now));
            }
            Some(_) => {}
        }
        if acceptor.resource(resource).is_none() {
            self.promises.remove(resource);
        }
    }

    fn record_renewal(
        &mut self,
        now: Time,
        acceptor: &Acceptor,
        log_index: u64,
        process: ProcessId,
    ) {
        match acceptor.holder(process).map(|holder| holder.renewed) {
            None => drop(self.renewals.remove(&process)),
            Some(Some(index)) if index.log == log_index => {
                self.renewals.insert(process, (index, now));
            }
            Some(_) => {}
        }
    }
}

impl Answer {
    /// Returns the answer to `request` from the region with the state `acceptor`.
    pub fn new(acceptor: &Acceptor, request: &Request, reply: Reply) -> Self {
        // A region that has not formed has no binding of its own. Its answer repeats the binding of
        // the request, and the refusal in it says `NotFormed`.
        let binding = acceptor.binding().unwrap_or(request.binding);
        Self {
            binding,
            generation: acceptor.generation(),
            seq: request.seq,
            reply,
        }
    }
}

enum Response {
    Reply(Reply),
    Op(OpKind),
}

/// Returns when this replica applied the operation at `index`. If that time is unknown, records
/// `now` as the apply time and returns it.
fn apply_time<K: Ord + Clone>(
    apply_times: &mut BTreeMap<K, (OpIndex, Time)>,
    key: &K,
    index: OpIndex,
    now: Time,
) -> Time {
    match apply_times.get(key) {
        Some((applied_at, at)) if *applied_at == index => *at,
        _ => {
            apply_times.insert(key.clone(), (index, now));
            now
        }
    }
}
