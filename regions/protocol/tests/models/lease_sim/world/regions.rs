//! Regions: any replica decides, the log commits, and each replica applies the log later.

use std::collections::BTreeMap;

use quorate_protocol::controller::RegionSettling;
use quorate_protocol::id::{ConfigVersion, Epoch, ProcessId, ResourceId};
use quorate_protocol::lease::{
    Answer, Binding, ChangeOp, Decision, OPS_MAX, Op, OpKind, Outcome, Reply, Request,
};

use super::super::check::{Heard, Violation};
use super::super::region::{Entry, Proposal, REPLICAS, Region};
use super::{Caller, Event, MS, Step, World, new_recovery};

impl World {
    pub(super) fn decide(&mut self, region: usize, caller: Caller, request: Request) {
        let astray = self.has_faults && self.dice.percent(10);
        let at = if astray {
            self.dice.below(REPLICAS)
        } else {
            self.regions[region].leader
        };
        let replica = &mut self.regions[region].replicas[at];
        if !replica.up {
            return;
        }
        let now = replica.clock.shows(self.now);
        match replica.apply_times.decide(&replica.acceptor, now, &request) {
            Decision::Answer(reply) => {
                let answer = Answer::new(&replica.acceptor, &request, reply);
                self.reply(region, &caller, &answer);
            }
            Decision::Propose(op) => {
                let proposal = Proposal {
                    op,
                    request,
                    caller,
                    replica: at,
                    restarts: replica.restarts,
                };
                if self.has_faults && self.dice.percent(3) {
                    return;
                }
                let slow = self.has_faults && self.dice.percent(10);
                let delay = if slow {
                    self.dice.within(10, 3_000)
                } else {
                    self.dice.within(0, 4)
                } * MS
                    + 1;
                let proposal = Box::new(proposal);
                self.after(delay, Event::Late { region, proposal });
            }
        }
    }

    pub(super) fn propose(&mut self, region: usize, proposal: Proposal) {
        self.regions[region].batch.push(proposal);
        if self.regions[region].batch.len() == 1 {
            let delay = self.dice.within(1, 6) * MS;
            self.after(delay, Event::Flush { region });
        }
    }

    pub(super) fn flush(&mut self, region: usize) -> Step {
        if !self.regions[region].has_quorum() {
            self.after(50 * MS, Event::Flush { region });
            return Ok(());
        }
        let many = self.regions[region].batch.len().min(OPS_MAX);
        let proposals: Vec<Proposal> = self.regions[region].batch.drain(..many).collect();
        if !self.regions[region].batch.is_empty() {
            self.after(MS, Event::Flush { region });
        }
        let ops: Vec<Op> = proposals
            .iter()
            .map(|proposal| proposal.op.clone())
            .collect();
        self.append(region, ops, proposals)
    }

    /// Makes the first common configuration current. Before that, the region votes only about its
    /// own resources.
    pub(super) fn activate(&mut self, region: usize) -> Step {
        let config = self.first.as_ref().unwrap_or(&self.config).clone();
        let group = config.regions[&self.regions[region].name];
        let binding = Binding {
            config: ConfigVersion::LOCAL,
            group,
        };
        let kind = OpKind::ActivateConfig(config);
        self.append(
            region,
            vec![Op {
                binding,
                process: ProcessId(0),
                kind,
            }],
            Vec::new(),
        )
    }

    /// Commits an entry. Each replica applies it at a time of its own.
    pub(super) fn append(&mut self, region: usize, ops: Vec<Op>, proposals: Vec<Proposal>) -> Step {
        let upto = self.regions[region].log.len() + 1;
        self.commit(region, upto as u64, &ops, &proposals)?;
        let change = None;
        self.replicate(
            region,
            Entry {
                ops,
                proposals,
                change,
            },
        )
    }

    /// Commits the entry of a change. Returns whether it was applied.
    pub(super) fn append_change(
        &mut self,
        region: usize,
        binding: Binding,
        op: ChangeOp,
    ) -> Result<bool, Violation> {
        let applied = self.regions[region].truth.apply_change(&binding, &op);
        let entry = Entry {
            ops: Vec::new(),
            proposals: Vec::new(),
            change: Some((binding, op)),
        };
        self.replicate(region, entry).map(|()| applied.is_ok())
    }

    fn replicate(&mut self, region: usize, entry: Entry) -> Step {
        self.regions[region].log.push(entry);
        let upto = self.regions[region].log.len();
        for replica in 0..REPLICAS {
            let lags = self.has_faults && self.dice.percent(10);
            let delay = if lags {
                self.dice.within(1, 800)
            } else {
                self.dice.within(0, 5)
            } * MS;
            self.after(
                delay,
                Event::Apply {
                    region,
                    replica,
                    upto,
                },
            );
        }
        self.note_set(region)
    }

    /// Applies an entry, and compares each outcome with what the holders rely on.
    pub(super) fn commit(
        &mut self,
        region: usize,
        log_index: u64,
        ops: &[Op],
        proposals: &[Proposal],
    ) -> Step {
        let touched = ops.iter().filter_map(|op| match &op.kind {
            OpKind::Promise { resource, .. }
            | OpKind::Claim { resource, .. }
            | OpKind::Accept { resource, .. }
            | OpKind::Release { resource, .. } => Some(resource),
            _ => None,
        });
        let truth = &mut self.regions[region].truth;
        let promised: BTreeMap<_, _> = touched
            .map(|resource| (resource, truth.promised(resource)))
            .collect();
        let outcomes = truth.apply(log_index, ops);
        self.check_states(region, ops, &outcomes)?;
        for (proposal, outcome) in proposals.iter().zip(&outcomes) {
            let (op, caller) = (&proposal.op, &proposal.caller);
            match (&op.kind, outcome) {
                (
                    OpKind::Promise { resource, .. },
                    Outcome::Promised {
                        cleared: Some(holder),
                    },
                )
                | (
                    OpKind::Claim { resource, .. },
                    Outcome::Accepted {
                        cleared: Some(holder),
                        ..
                    },
                ) => {
                    self.check_cleared(region, resource, *holder)?;
                }
                _ => {}
            }
            match (&op.kind, outcome) {
                (OpKind::Accept { resource, terms }, Outcome::Accepted { .. }) => {
                    let (process, epoch, term, sent) =
                        (op.process, terms.epoch, terms.term, caller.sent);
                    self.checker.accepted(
                        region,
                        resource,
                        Heard {
                            process,
                            epoch,
                            sent,
                            term,
                        },
                    );
                }
                (
                    OpKind::Claim {
                        resource,
                        ballot,
                        term,
                        ..
                    },
                    Outcome::Accepted { .. },
                ) => {
                    let (process, epoch, term, sent) =
                        (op.process, Epoch::from(*ballot), *term, caller.sent);
                    self.checker.accepted(
                        region,
                        resource,
                        Heard {
                            process,
                            epoch,
                            sent,
                            term,
                        },
                    );
                }
                (OpKind::Renew | OpKind::List, Outcome::Renewed(_) | Outcome::Listed(_)) => {
                    self.checker.renewals += 1;
                    for ((at, _), heard) in &mut self.checker.heard {
                        if *at == region && heard.process == op.process {
                            heard.sent = heard.sent.max(caller.sent);
                        }
                    }
                }
                (
                    OpKind::Release {
                        resource, epoch, ..
                    },
                    Outcome::Released { cleared: true },
                ) => {
                    let key = (region, resource.clone());
                    if self
                        .checker
                        .heard
                        .get(&key)
                        .is_some_and(|heard| heard.epoch <= *epoch)
                    {
                        self.checker.heard.remove(&key);
                    }
                }
                _ => {}
            }
        }
        for (resource, before) in promised {
            let after = self.regions[region].truth.promised(resource);
            if after < before {
                return self.fail(
                    "I5",
                    format!("region {region} {resource}: promised fell from {before} to {after}"),
                );
            }
        }
        Ok(())
    }

    /// Checks I6: when a grant is cleared, its holder must have counted the whole term since its
    /// last acknowledged request.
    pub(super) fn check_cleared(
        &mut self,
        region: usize,
        resource: &ResourceId,
        holder: ProcessId,
    ) -> Step {
        let Some(heard) = self.checker.heard.remove(&(region, resource.clone())) else {
            return Ok(());
        };
        let Some(host) = self.host(holder).filter(|_| heard.process == holder) else {
            return Ok(());
        };
        let shows = self.nodes[host].clock.shows(self.now);
        if shows < heard.sent.after(heard.term) {
            let (epoch, since) = (heard.epoch, shows.since(heard.sent));
            return self.fail(
                "I6",
                format!("region {region} cleared {resource} epoch {epoch} {since:?} after it was renewed"),
            );
        }
        Ok(())
    }

    pub(super) fn apply(&mut self, region: usize, at: usize, upto: usize) {
        let mut answers = Vec::new();
        let Region { log, replicas, .. } = &mut self.regions[region];
        let replica = &mut replicas[at];
        if !replica.up {
            return;
        }
        let now = replica.clock.shows(self.now);
        while replica.applied < upto {
            let entry = &log[replica.applied];
            replica.applied += 1;
            let log_index = replica.applied as u64;
            let outcomes = replica.acceptor.apply(log_index, &entry.ops);
            if let Some((binding, op)) = &entry.change {
                let _ = replica.acceptor.apply_change(binding, op);
            }
            replica
                .apply_times
                .record(now, &replica.acceptor, log_index, &entry.ops, &outcomes);
            for (proposal, outcome) in entry.proposals.iter().zip(outcomes) {
                if (proposal.replica, proposal.restarts) == (at, replica.restarts) {
                    let answer = Answer::new(
                        &replica.acceptor,
                        &proposal.request,
                        Reply::Outcome(outcome),
                    );
                    answers.push((proposal.caller.clone(), answer));
                }
            }
        }
        for (caller, answer) in answers {
            self.reply(region, &caller, &answer);
        }
    }

    pub(super) fn kill_replica(&mut self, region: usize, at: usize) {
        let replica = &mut self.regions[region].replicas[at];
        replica.up = false;
        replica.restarts += 1;
        self.regions[region].elect(at + 1);
        let delay = self.dice.within(50, 1_500) * MS;
        self.after(
            delay,
            Event::Revive {
                region,
                replica: at,
            },
        );
    }

    /// Restarts a replica, either with its own state or with another replica's snapshot.
    pub(super) fn revive(&mut self, region: usize, at: usize) {
        if self.regions[region].is_gone || (self.plan.replaced == Some(region) && !self.has_faults)
        {
            return;
        }
        let snapshot = self.dice.percent(50);
        let Region {
            log,
            replicas,
            truth,
            ..
        } = &mut self.regions[region];
        let replica = &mut replicas[at];
        if snapshot {
            replica.acceptor = truth.clone();
            replica.applied = log.len();
        }
        replica.up = true;
        replica.recovery = new_recovery(truth, at);
        replica.settling = RegionSettling::default();
        replica
            .apply_times
            .reset(replica.clock.shows(self.now), &replica.acceptor);
        let upto = log.len();
        let leader = self.regions[region].leader;
        if !self.regions[region].replicas[leader].up {
            self.regions[region].elect(at);
        }
        let delay = self.dice.within(1, 100) * MS;
        self.after(
            delay,
            Event::Apply {
                region,
                replica: at,
                upto,
            },
        );
    }
}
