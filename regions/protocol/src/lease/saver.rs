//! The saved state of one lease: loading it for a new instance, and saving later ones (L29 to L33).
//!
//! ```text
//!                        a majority has the state                 the actor saves
//!  lease won --> loading -------------------------> running -------------------------> saving
//!                   ^    under the new epoch         |   ^                               |
//!                   |                                |   |                               |
//!                   +---- the actor is restarted ----+   +--- a majority has the save ---+
//! ```
//!
//! The driver creates a [`Saver`] from the attempt that won the lease. It starts the actor at
//! [`SaverCommand::Loaded`], and passes each state that the actor saves to [`Saver::save`].
//!
//! The *start state* is the state with which an instance of the actor begins. It is saved again
//! under the new epoch before the instance starts. A *label* is the epoch and the version that
//! identify a state.

mod send_due;

use std::collections::{BTreeMap, VecDeque};

use crate::id::{Epoch, ProcessId, RaftGroupId, RegionName, ResourceId};

use super::attempt::WonAttempt;
use super::message::{Answer, Reply, Request, Seq};
use super::op::{Binding, Outcome, Refusal};
use super::region_set::RegionSet;
use super::saved::{SaveFailure, SaveLabel, State};
use super::time::Time;
use super::timing::Timing;
use crate::mutations::Mutation;

/// Loads and saves the state of one resource under one lease.
#[derive(Debug)]
pub struct Saver {
    process: ProcessId,
    resource: ResourceId,
    timing: Timing,
    config: RegionSet,
    regions: BTreeMap<RegionName, RegionCopy>,
    newest: NewState,
    /// The unconfirmed saves that precede the newest save, oldest first. The actor limits their
    /// number.
    earlier: VecDeque<NewState>,
    /// The last state that a majority of the regions has confirmed, with all of its labels. A
    /// restarted actor begins with this state.
    acknowledged: (Vec<SaveLabel>, Option<State>),
    /// The region that is asked first for the bytes of a state.
    near: RegionName,
    /// The number of requests for the state's bytes so far. It selects the region to ask next.
    loads: usize,
    load_at: Time,
    /// Whether the lease has ended.
    is_over: bool,
    /// The number of the last request.
    last_seq: u64,
    commands: VecDeque<SaverCommand>,
}

/// The newest state, which all regions must get.
#[derive(Debug)]
struct NewState {
    label: SaveLabel,
    /// Older labels of the same state. A region that has the state under one of these labels only
    /// needs to relabel it, so the bytes are not sent.
    same: Vec<SaveLabel>,
    state: Option<State>,
    /// Whether `state` is known, because a region has sent it or because this process produced it.
    is_loaded: bool,
    /// The clock reading from just before the first request with this label was sent.
    since: Time,
    progress: Progress,
    /// Whether an instance starts with this state.
    is_start: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// No majority of the regions is known to have the state.
    Pending,
    Acknowledged,
    /// The save took too long, or the regions refused the state.
    Failed,
}

/// One region's copy of the state, according to the region's last answer.
#[derive(Debug)]
struct RegionCopy {
    group: RaftGroupId,
    label: Option<SaveLabel>,
    /// The version of the state that the region has confirmed under the current configuration.
    confirmed: u64,
    /// The request that is under way, and when to repeat it.
    sent: Option<(Seq, Time)>,
    /// The sequence number of the newest request that was answered. Answers to earlier requests are
    /// ignored.
    answered: Seq,
    /// How many requests in a row had no answer.
    unanswered: u32,
    refusal: Option<SaveFailure>,
}

/// A command to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaverCommand {
    /// Send this request to a region. It may be lost.
    Send {
        /// The region.
        region: RegionName,
        /// The request.
        request: Request,
    },
    /// An instance may start with this state.
    Loaded(Option<State>),
    /// A majority of the regions has the state with this version. Earlier saves count as saved.
    Saved(u64),
    /// It is not known whether the regions have the state with this version. The same holds for all
    /// earlier saves that are still unanswered. The instance must end.
    Failed(u64, SaveFailure),
}

impl Saver {
    /// Begins to load the state of the resource that `won` has won. The region `near` is asked
    /// first for the bytes.
    pub fn new(
        now: Time,
        process: ProcessId,
        near: &RegionName,
        timing: Timing,
        won: &WonAttempt,
    ) -> Self {
        let few = usize::from(Mutation::LoadsFromTooFew.is_planted());
        let latest = won.saved.values().skip(few).copied().max().flatten();
        let label = SaveLabel {
            epoch: won.terms.epoch,
            version: 1,
        };
        // Sequence numbers start from the clock, so that they are above those of any earlier saver
        // of this process. Answers to that saver's requests may still arrive, and must not count.
        let asked = Seq(now.0);
        let regions = won.config.voters(&won.resource).map(|(region, group)| {
            let label = won.saved.get(region).copied().flatten();
            (region.clone(), RegionCopy::new(group, label, asked))
        });
        let mut saver = Self {
            process,
            resource: won.resource.clone(),
            timing,
            regions: regions.collect(),
            config: won.config.clone(),
            newest: NewState {
                label,
                same: latest.into_iter().collect(),
                state: None,
                is_loaded: latest.is_none(),
                since: now,
                progress: Progress::Pending,
                is_start: true,
            },
            earlier: VecDeque::new(),
            acknowledged: (Vec::new(), None),
            near: near.clone(),
            loads: 0,
            load_at: now,
            is_over: false,
            last_seq: asked.0,
            commands: VecDeque::new(),
        };
        saver.advance(now, true);
        saver
    }

    /// Returns the epoch of the lease.
    pub fn epoch(&self) -> Epoch {
        self.newest.label.epoch
    }

    /// Whether no save is under way that a majority of the regions may still confirm.
    pub fn is_settled(&self) -> bool {
        self.newest.progress != Progress::Pending
    }

    /// Whether the regions that have the start state have been silent for a term. They may be lost,
    /// so the driver must release the lease (L35).
    pub fn is_state_unreachable(&self) -> bool {
        // While the start state is not loaded, it gets a new version each term, and a region that
        // has the state confirms that version at once. A region that has not even confirmed the
        // previous version has therefore been silent for a whole term.
        let is_silent = |copy: &RegionCopy| copy.confirmed < self.newest.label.version - 1;
        !self.is_over && !self.newest.is_loaded && self.regions.values().all(is_silent)
    }

    /// Saves a state of the running instance; `None` deletes it. Returns its version.
    /// [`SaverCommand::Saved`] or [`SaverCommand::Failed`] follows.
    pub fn save(&mut self, now: Time, state: Option<State>) -> u64 {
        self.replace(now, Vec::new(), state, false)
    }

    /// Prepares another start of the actor under the same lease, with the last state that a
    /// majority of the regions had. [`SaverCommand::Loaded`] follows.
    ///
    /// Does nothing while the first start is being prepared.
    pub fn restart(&mut self, now: Time) {
        if !self.newest.is_start || self.is_settled() {
            let (same, state) = self.acknowledged.clone();
            self.replace(now, same, state, true);
        }
    }

    /// Changes to a newer configuration. Answers under two configurations are never counted
    /// together.
    pub fn adopt_config(&mut self, now: Time, config: &RegionSet) {
        if config.version <= self.config.version {
            return;
        }
        let mut old = std::mem::take(&mut self.regions);
        for (region, group) in config.voters(&self.resource) {
            let known = old.remove(region).filter(|known| known.group == group);
            let label = known.and_then(|known| known.label);
            let copy = RegionCopy::new(group, label, Seq(self.last_seq));
            self.regions.insert(region.clone(), copy);
        }
        self.config = config.clone();
        self.advance(now, true);
    }

    /// Handles an answer of `region`. `is_valid` says whether the lease is valid now.
    pub fn handle_answer(
        &mut self,
        now: Time,
        is_valid: bool,
        region: &RegionName,
        answer: Answer,
    ) {
        let binding = Binding {
            config: self.config.version,
            group: answer.binding.group,
        };
        let Some(copy) = self.regions.get_mut(region) else {
            return;
        };
        if answer.binding != binding || copy.group != binding.group {
            return;
        }
        match answer.reply {
            Reply::State(saved) => {
                if let Some(saved) = saved.filter(|saved| self.newest.is(saved.label)) {
                    (self.newest.state, self.newest.is_loaded) = (saved.state, true);
                }
            }
            Reply::Outcome(outcome) if answer.seq > copy.answered => {
                copy.answered = answer.seq;
                copy.refusal = match outcome {
                    Outcome::Refused(Refusal::StateTooLarge) => Some(SaveFailure::TooLarge),
                    Outcome::Refused(Refusal::StatesFull) => Some(SaveFailure::Full),
                    _ => None,
                };
                copy.unanswered = 0;
                if let Outcome::Saved(label) = outcome {
                    copy.label = label;
                    let own = label.filter(|label| label.epoch == self.newest.label.epoch);
                    copy.confirmed = own.map_or(0, |label| label.version);
                    let is_last = |(seq, _): &(Seq, Time)| *seq == answer.seq;
                    if copy.confirmed >= self.newest.label.version
                        || copy.sent.as_ref().is_some_and(is_last)
                    {
                        copy.sent = None;
                    }
                }
            }
            _ => {}
        }
        self.advance(now, is_valid);
    }

    /// Repeats requests without an answer, and lets a save fail that has taken too long.
    pub fn handle_timeout(&mut self, now: Time, is_valid: bool) {
        self.advance(now, is_valid);
    }

    /// Returns when [`Self::handle_timeout`] must be called; `None` when there is nothing left to
    /// do.
    pub fn next_deadline(&self) -> Option<Time> {
        if self.is_over || self.newest.progress == Progress::Failed {
            return None;
        }
        let resends = self.regions.values().filter_map(|copy| copy.sent);
        let resends = resends.map(|(_, at)| at);
        let load = (!self.newest.is_loaded).then_some(self.load_at);
        let deadline = (!self.is_settled()).then(|| self.deadline());
        resends.chain(load).chain(deadline).min()
    }

    /// Returns the next command. Call this method until it returns `None` after each call of
    /// another method.
    pub fn poll_command(&mut self) -> Option<SaverCommand> {
        self.commands.pop_front()
    }

    /// Replaces the newest state. Returns its version, which no other state of this epoch has.
    fn replace(
        &mut self,
        now: Time,
        same: Vec<SaveLabel>,
        state: Option<State>,
        is_start: bool,
    ) -> u64 {
        let label = self.newest.label;
        let mut version = label.version + 1;
        if is_start && Mutation::RepeatsVersions.is_planted() {
            version = same.last().map_or(1, |label| label.version + 1);
        }
        let newest = NewState {
            label: SaveLabel { version, ..label },
            same,
            state,
            is_loaded: true,
            since: now,
            progress: Progress::Pending,
            is_start,
        };
        let replaced = std::mem::replace(&mut self.newest, newest);
        if is_start {
            self.earlier.clear();
        } else if replaced.progress == Progress::Pending && !replaced.is_start {
            self.earlier.push_back(replaced);
        }
        let soon = now.after(self.timing.retry_interval());
        for copy in self.regions.values_mut() {
            if self.earlier.is_empty() {
                copy.refusal = None;
                // Retry soon, because a region that was down may be back.
                copy.sent = copy.sent.map(|(seq, at)| (seq, at.min(soon)));
            } else {
                // Send this save at once, without waiting for the answers to the earlier saves.
                (copy.sent, copy.unanswered) = (None, 0);
            }
        }
        self.advance(now, true);
        version
    }

    /// Returns the time after which answers to the oldest unconfirmed save no longer count (L32).
    fn deadline(&self) -> Time {
        self.earlier
            .front()
            .unwrap_or(&self.newest)
            .since
            .after(self.timing.term)
    }

    /// Returns whether a majority has answered in time that it has this state or a later one.
    fn is_confirmed(&self, now: Time, state: &NewState) -> bool {
        let confirmed = self
            .regions
            .values()
            .filter(|it| it.confirmed >= state.label.version);
        now < self.deadline() && confirmed.count() >= self.config.quorum(&self.resource)
    }

    fn acknowledge_earlier(&mut self, now: Time) {
        while self
            .earlier
            .front()
            .is_some_and(|it| self.is_confirmed(now, it))
            && let Some(NewState {
                mut label, state, ..
            }) = self.earlier.pop_front()
        {
            self.acknowledged = (vec![label], state);
            if Mutation::ConfirmsLaterSaves.is_planted() {
                label = self.newest.label;
            }
            self.commands.push_back(SaverCommand::Saved(label.version));
        }
    }

    fn advance(&mut self, now: Time, is_valid: bool) {
        let is_valid = is_valid || Mutation::SavesAfterLeaseEnd.is_planted();
        self.is_over = !is_valid;
        if !self.is_settled() {
            if is_valid {
                self.acknowledge_earlier(now);
            }
            let version = self.newest.label.version;
            let quorum = self.config.quorum(&self.resource);
            let is_early = now < self.deadline();
            let skips = self.newest.is_start && Mutation::StartsWithoutSaving.is_planted();
            let is_confirmed = self.is_confirmed(now, &self.newest);
            if self.newest.is_loaded && is_valid && (is_confirmed || skips) {
                let state = self.newest.state.clone();
                self.newest.progress = Progress::Acknowledged;
                let mut labels = self.newest.same.clone();
                labels.push(self.newest.label);
                self.acknowledged = (labels, state.clone());
                self.commands.push_back(if self.newest.is_start {
                    SaverCommand::Loaded(state)
                } else {
                    SaverCommand::Saved(version)
                });
            } else if let Some(failure) = self.failure(is_early, quorum) {
                self.fail_save(now, failure);
            }
        }
        if is_valid && self.newest.progress != Progress::Failed {
            self.send_due(now);
        }
    }

    /// Returns why the newest state can no longer be acknowledged.
    fn failure(&self, is_early: bool, quorum: usize) -> Option<SaveFailure> {
        let mut refusals = self.regions.values().filter_map(|copy| copy.refusal);
        let is_refused = refusals.clone().count() > self.regions.len() - quorum;
        match refusals.next() {
            Some(refusal) if is_refused => Some(refusal),
            _ if !is_early => Some(SaveFailure::Unconfirmed),
            _ => None,
        }
    }

    /// Handles a save that has failed. The save of a start state is tried again under a new label.
    /// Any other failed save ends the instance.
    fn fail_save(&mut self, now: Time, failure: SaveFailure) {
        let newest = &mut self.newest;
        if newest.is_start {
            newest.same.push(newest.label);
            newest.label.version += 1;
            newest.since = now;
            self.regions
                .values_mut()
                .for_each(|copy| copy.refusal = None);
        } else {
            newest.progress = Progress::Failed;
            self.earlier.clear();
            let failed = SaverCommand::Failed(newest.label.version, failure);
            self.commands.push_back(failed);
        }
    }
}

impl NewState {
    /// Whether this is a label of the state.
    fn is(&self, label: SaveLabel) -> bool {
        label == self.label || self.same.contains(&label)
    }
}

impl RegionCopy {
    /// `asked` is the sequence number of the last request so far. Answers up to that number are
    /// ignored, because they belong to an older configuration or an earlier saver.
    fn new(group: RaftGroupId, label: Option<SaveLabel>, asked: Seq) -> Self {
        Self {
            group,
            label,
            confirmed: 0,
            sent: None,
            answered: asked,
            unanswered: 0,
            refusal: None,
        }
    }
}
