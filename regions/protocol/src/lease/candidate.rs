//! Attempts of one process to win one resource (L10).
//!
//! ```text
//!           start            free in a quorum           a quorum promised
//!   Idle ----------> Probing ----------------> Preparing -----------------> Accepting
//!    ^                  |                          |                          |   |
//!    +------ Lost ------+---------- Lost ----------+----------- Lost ---------+   |
//!    +------ Won: a quorum accepted ----------------------------------------------+
//! ```
//!
//! Probing asks the regions whether the resource is free. Preparing asks them to promise a
//! *ballot*, the number of this attempt, as in Paxos. Accepting asks them for the grant.
//!
//! If one region decides alone, Preparing and Accepting are one step, the Claim. The first Claim of
//! a regional singleton needs two more steps before it (L20):
//!
//! 1. DeclaringScope asks all regions to record the name as regional.
//! 2. When a majority has done so, LearningScope reports it to the singleton's own region.
//!
//! If the previous holder is releasing its lease, the successor skips Probing and Preparing, and
//! begins at Accepting (L43).
//!
//! An attempt belongs to one configuration and uses one ballot. A refused attempt ends, and its
//! epoch is never used. Every result goes to the [`Holder`](super::Holder), which keeps the lease
//! that was won, releases the grants of a lost attempt, and remembers the ballots.
//!
//! The driver draws random numbers and waits between attempts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::id::{Ballot, Epoch, ProcessId, RegionName, ResourceId, SingletonScope};

use super::attempt::{Attempt, AttemptResult, AttemptStep, LostAttempt, WonAttempt};
use super::message::{Answer, ProbeResult, Reply, Request, RequestKind, Seq};
use super::op::{Binding, GrantTerms, NameScope, Outcome, Refusal};
use super::region_set::{RegionSet, majority};
use super::time::Time;
use super::timing::Timing;
use super::validity::valid_until;

/// The shortest back-off.
const BACKOFF_MIN: Duration = Duration::from_millis(20);
/// The shortest pause before a successor repeats its Accept to a region that has not yet received
/// the previous holder's Release.
const RELEASE_PAUSE: Duration = Duration::from_millis(5);

/// The maximum number of times that the back-off is doubled.
const DOUBLINGS_MAX: u32 = 6;

/// Tries to win one resource for one process.
#[derive(Debug)]
pub struct Candidate {
    process: ProcessId,
    resource: ResourceId,
    timing: Timing,
    lock_delay: Duration,
    next_seq: u64,
    /// The number of attempts that used a ballot and were lost, since this candidate last won.
    losses: u32,
    /// Last measured time from sending the Prepares until a quorum had promised.
    round_trip: Duration,
    attempt: Option<Attempt>,
    commands: VecDeque<CandidateCommand>,
}

/// A command to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CandidateCommand {
    /// Send this request to a region. It may be lost.
    Send {
        /// The region.
        region: RegionName,
        /// The request.
        request: Request,
    },
    /// The attempt has ended. Pass the result to
    /// [`Holder::attempt_ended`](super::Holder::attempt_ended).
    Finished(AttemptResult),
}

impl Candidate {
    /// Creates a candidate for `resource` without an attempt. A lease that it wins will have this
    /// timing and lock-delay.
    pub fn new(
        process: ProcessId,
        resource: ResourceId,
        timing: Timing,
        lock_delay: Duration,
    ) -> Self {
        let (next_seq, losses, round_trip) = (0, 0, Duration::ZERO);
        let (attempt, commands) = (None, VecDeque::new());
        Self {
            process,
            resource,
            timing,
            lock_delay,
            next_seq,
            losses,
            round_trip,
            attempt,
            commands,
        }
    }

    /// Returns the resource.
    pub fn resource(&self) -> &ResourceId {
        &self.resource
    }

    /// Whether an attempt is in progress.
    pub fn has_attempt(&self) -> bool {
        self.attempt.is_some()
    }

    /// Starts an attempt under `config` with a ballot above `used_ballot`. The
    /// [`Holder`](super::Holder) provides both. `entropy` is a random number.
    ///
    /// Does nothing if an attempt is in progress.
    pub fn start(&mut self, now: Time, config: &RegionSet, used_ballot: Ballot, entropy: u64) {
        self.start_after(now, config, used_ballot, entropy, None);
    }

    /// Starts an attempt like [`start`](Self::start). `follows` is the epoch of a previous lease
    /// that is being released, if there is one. For a global resource, the attempt then sends its
    /// Accept at once, and takes only one round trip (L43).
    pub fn start_after(
        &mut self,
        now: Time,
        config: &RegionSet,
        used_ballot: Ballot,
        entropy: u64,
        follows: Option<Epoch>,
    ) {
        if self.attempt.is_some() {
            return;
        }
        let follows = follows.filter(|_| self.resource.scope.region().is_none());
        // A Release raises the promised ballot by one (L8).
        let released = follows.map_or(used_ballot, |it| it.ballot().next());
        self.attempt = Some(Attempt {
            config: config.clone(),
            step: AttemptStep::Probing,
            sent: BTreeMap::new(),
            pending: BTreeSet::new(),
            agreed: BTreeMap::new(),
            saved: BTreeMap::new(),
            waits: Vec::new(),
            newer_config: None,
            scope_conflicts: BTreeSet::new(),
            scope_chosen: self.resource.scope.kind() != Some(SingletonScope::Regional),
            highest_ballot: used_ballot.max(released),
            ballot: None,
            follows,
            asked: BTreeSet::new(),
            resend_at: now,
            ends_at: now,
            entropy,
        });
        self.start_step(
            now,
            follows.map_or(AttemptStep::Probing, |_| AttemptStep::Accepting),
        );
        self.decide(now);
    }

    /// Ends the attempt in progress, if there is one. It counts as lost.
    pub fn stop(&mut self, _now: Time) {
        if self.attempt.is_some() {
            self.finish_lost(Duration::ZERO);
        }
    }

    /// Handles an answer of `region` to a request of this candidate. Ignores answers to earlier
    /// steps.
    pub fn handle_answer(&mut self, now: Time, region: &RegionName, answer: Answer) {
        let (backoff, kind) = (self.backoff(), self.resource.scope.kind());
        let Some(attempt) = &mut self.attempt else {
            return;
        };
        let Some((request, sent)) = attempt.sent.get(region) else {
            return;
        };
        let expected = answer.seq == request.seq && answer.binding.group == request.binding.group;
        if !expected || now >= attempt.ends_at || !attempt.pending.remove(region) {
            return;
        }
        let sent = *sent;
        match (attempt.step, answer.reply) {
            (AttemptStep::Probing, Reply::ProbeResults(results)) => {
                for ProbeResult {
                    promised,
                    live,
                    promise_age,
                    name_scope,
                } in results.into_iter().take(1)
                {
                    attempt.highest_ballot = attempt.highest_ballot.max(promised);
                    if let Some(NameScope {
                        kind: known,
                        chosen,
                    }) = name_scope
                    {
                        let same = Some(known) == kind;
                        // The candidate for a regional name may find that a region has recorded the
                        // name as global, but not as chosen by a majority. That record may come
                        // from a candidate that lost a race, so it is no conflict yet: the majority
                        // must decide.
                        if !same && (chosen || kind == Some(SingletonScope::Global)) {
                            attempt.scope_conflicts.insert(region.clone());
                            continue;
                        }
                        attempt.scope_chosen |= same && chosen;
                    }
                    let young = promise_age
                        .map(|age| backoff.saturating_sub(age))
                        .filter(|it| !it.is_zero());
                    match live.map(|live| live.remaining).or(young) {
                        Some(wait) => attempt.waits.push(wait),
                        None => drop(attempt.agreed.insert(region.clone(), sent)),
                    }
                }
            }
            (
                AttemptStep::DeclaringScope | AttemptStep::LearningScope,
                Reply::Outcome(Outcome::NameScope(name_scope)),
            ) => {
                if Some(name_scope.kind) == kind {
                    attempt.agreed.insert(region.clone(), sent);
                } else {
                    attempt.scope_conflicts.insert(region.clone());
                }
            }
            (_, Reply::Outcome(Outcome::Refused(Refusal::ScopeConflict(_)))) => {
                attempt.scope_conflicts.insert(region.clone());
            }
            (AttemptStep::Preparing, Reply::Outcome(Outcome::Promised { .. })) => {
                attempt.agreed.insert(region.clone(), sent);
            }
            (AttemptStep::Accepting, Reply::Outcome(Outcome::Accepted { saved, .. })) => {
                attempt.agreed.insert(region.clone(), sent);
                attempt.saved.insert(region.clone(), saved);
            }
            (_, Reply::Outcome(Outcome::Refused(Refusal::Held { epoch, .. })))
                if Some(epoch) == attempt.follows =>
            {
                let pause = RELEASE_PAUSE.max(now.since(sent) / 8);
                attempt.pending.insert(region.clone());
                attempt.resend_at = attempt.resend_at.min(now.after(pause));
            }
            (_, Reply::Busy(live)) => attempt.waits.push(live.remaining),
            (_, Reply::Outcome(Outcome::Refused(Refusal::Recovering { remaining }))) => {
                attempt.waits.push(remaining);
            }
            (_, Reply::Outcome(Outcome::Refused(Refusal::OutdatedConfig(newer_config)))) => {
                let known = attempt
                    .newer_config
                    .as_ref()
                    .unwrap_or(&attempt.config)
                    .version;
                attempt.newer_config = Some(*newer_config)
                    .filter(|newer_config| newer_config.version > known)
                    .or(attempt.newer_config.take());
            }
            _ => {}
        }
        self.decide(now);
    }

    /// Repeats unanswered requests, or ends the attempt when its time is up.
    pub fn handle_timeout(&mut self, now: Time) {
        let Some(attempt) = &mut self.attempt else {
            return;
        };
        if now >= attempt.ends_at {
            self.finish_lost(Duration::ZERO);
        } else if now >= attempt.resend_at {
            attempt.resend_at = now.after(self.timing.retry_interval());
            // Repeat the request unchanged. It keeps its sequence number, and a lease that it wins
            // still counts from the time when the request was first sent (L11).
            for region in &attempt.pending {
                if let Some((request, _)) = attempt.sent.get(region) {
                    let (region, request) = (region.clone(), request.clone());
                    self.commands
                        .push_back(CandidateCommand::Send { region, request });
                }
            }
        }
    }

    /// Returns when [`Self::handle_timeout`] must be called.
    pub fn next_deadline(&self) -> Option<Time> {
        self.attempt
            .as_ref()
            .map(|attempt| attempt.resend_at.min(attempt.ends_at))
    }

    /// Returns the next command. Call this method until it returns `None` after each call of
    /// another method.
    pub fn poll_command(&mut self) -> Option<CandidateCommand> {
        self.commands.pop_front()
    }

    /// Returns the back-off: two measured round trips or `BACKOFF_MIN`, whichever is longer,
    /// doubled for each lost attempt, and limited to the lease term.
    fn backoff(&self) -> Duration {
        let shortest = (self.round_trip * 2).max(BACKOFF_MIN);
        (shortest * 2u32.pow(self.losses.min(DOUBLINGS_MAX))).min(self.timing.term)
    }

    /// Starts the next step if a quorum agreed. Ends the attempt if a quorum can no longer agree.
    fn decide(&mut self, now: Time) {
        let Some(attempt) = &self.attempt else { return };
        let quorum = match attempt.step {
            AttemptStep::DeclaringScope => majority(attempt.config.regions.len()),
            _ => attempt.config.quorum(&self.resource),
        };
        if attempt.agreed.len() + attempt.pending.len() < quorum {
            return self.finish_lost(attempt.expected_wait(quorum));
        }
        if attempt.agreed.len() < quorum {
            return;
        }
        match attempt.step {
            AttemptStep::Probing if !attempt.scope_chosen => {
                self.start_step(now, AttemptStep::DeclaringScope);
            }
            AttemptStep::Probing if self.resource.scope.region().is_some() => {
                self.start_step(now, AttemptStep::Accepting);
            }
            AttemptStep::DeclaringScope => self.start_step(now, AttemptStep::LearningScope),
            AttemptStep::LearningScope => self.start_step(now, AttemptStep::Accepting),
            AttemptStep::Probing => self.start_step(now, AttemptStep::Preparing),
            AttemptStep::Preparing => {
                let since = attempt.agreed.values().copied().min();
                self.round_trip = since.map_or(self.round_trip, |since| now.since(since));
                self.start_step(now, AttemptStep::Accepting);
            }
            AttemptStep::Accepting => self.finish_won(now, quorum),
        }
    }

    fn start_step(&mut self, now: Time, step: AttemptStep) {
        let Some(attempt) = &mut self.attempt else {
            return;
        };
        let version = attempt.config.version;
        if matches!(step, AttemptStep::Preparing | AttemptStep::Accepting)
            && attempt.ballot.is_none()
        {
            let ballot = attempt.highest_ballot.max(attempt.config.floor()).next();
            (attempt.ballot, attempt.highest_ballot) = (Some(ballot), ballot);
        }
        let ballot = attempt.ballot.unwrap_or(attempt.highest_ballot);
        let (term, resource) = (self.timing.term, &self.resource);
        let lock_delay = self.lock_delay;
        let kind = || match (step, resource.scope.region()) {
            (AttemptStep::Probing, _) => RequestKind::Probe(vec![resource.clone()]),
            (AttemptStep::DeclaringScope, _) => {
                RequestKind::DeclareScope(resource.name.clone(), SingletonScope::Regional)
            }
            (AttemptStep::LearningScope, _) => {
                RequestKind::LearnScope(resource.name.clone(), SingletonScope::Regional)
            }
            (AttemptStep::Preparing, _) => RequestKind::Prepare {
                resource: resource.clone(),
                ballot,
            },
            (AttemptStep::Accepting, None) => {
                let terms = GrantTerms {
                    ballot,
                    epoch: Epoch::from(ballot),
                    term,
                    lock_delay,
                };
                RequestKind::Accept {
                    resource: resource.clone(),
                    terms,
                }
            }
            (AttemptStep::Accepting, Some(_)) => RequestKind::Claim {
                resource: resource.clone(),
                ballot,
                term,
                lock_delay,
            },
        };
        // The time limit counts from the Prepare. Sending the Accepts does not extend it.
        let first = step != AttemptStep::Accepting || attempt.step != AttemptStep::Preparing;
        if first {
            attempt.ends_at = now.after(self.timing.attempt_timeout());
        }
        attempt.step = step;
        attempt.resend_at = now.after(self.timing.retry_interval());
        attempt.waits.clear();
        attempt.scope_conflicts.clear();
        attempt.agreed.clear();
        attempt.sent.clear();
        let of_all = attempt
            .config
            .regions
            .iter()
            .map(|(region, group)| (region, *group));
        let asked: Vec<_> = match step {
            AttemptStep::DeclaringScope => of_all.collect(),
            _ => attempt.config.voters(resource).collect(),
        };
        for (region, group) in asked {
            self.next_seq += 1;
            let binding = Binding {
                config: version,
                group,
            };
            let request = Request {
                binding,
                process: self.process,
                seq: Seq(self.next_seq),
                kind: kind(),
            };
            attempt.sent.insert(region.clone(), (request.clone(), now));
            self.commands.push_back(CandidateCommand::Send {
                region: region.clone(),
                request,
            });
        }
        attempt.pending = attempt.sent.keys().cloned().collect();
        if step == AttemptStep::Accepting {
            attempt.asked.clone_from(&attempt.pending);
        }
    }

    fn finish_won(&mut self, now: Time, quorum: usize) {
        let Some(attempt) = &self.attempt else { return };
        let Timing { term, stop_budget } = self.timing;
        let sent = attempt.agreed.values().copied();
        if valid_until(sent, quorum, term, stop_budget).is_none_or(|until| until <= now) {
            return self.finish_lost(Duration::ZERO);
        }
        let Some((attempt, ballot)) = self
            .attempt
            .take()
            .and_then(|it| it.ballot.map(|ballot| (it, ballot)))
        else {
            return;
        };
        self.losses = 0;
        self.commands
            .push_back(CandidateCommand::Finished(AttemptResult::Won(WonAttempt {
                resource: self.resource.clone(),
                terms: GrantTerms {
                    ballot,
                    epoch: Epoch::from(ballot),
                    term,
                    lock_delay: self.lock_delay,
                },
                config: attempt.config,
                accepted: attempt.agreed,
                asked: attempt.asked,
                saved: attempt.saved,
            })));
    }

    fn finish_lost(&mut self, wait: Duration) {
        let Some(attempt) = self.attempt.take() else {
            return;
        };
        // An attempt that only found a live holder used no ballot. It does not lengthen the
        // back-off.
        if attempt.ballot.is_some() {
            self.losses += 1;
        }
        let backoff = self.backoff();
        let retry_after = wait.max(backoff) + jitter(backoff, attempt.entropy);
        self.commands
            .push_back(CandidateCommand::Finished(AttemptResult::Lost(
                LostAttempt {
                    resource: self.resource.clone(),
                    ballot: attempt.ballot,
                    asked: attempt.asked,
                    config: attempt.config,
                    newer_config: attempt.newer_config,
                    scope_conflicts: attempt.scope_conflicts,
                    retry_after,
                },
            )));
    }
}

/// Returns a random fraction of `span`.
fn jitter(span: Duration, entropy: u64) -> Duration {
    span.mul_f64((entropy >> 11) as f64 / (1u64 << 53) as f64)
}
