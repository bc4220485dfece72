//! [`Outbox`]: decides which messages are sent, and when they leave the record (D2, D4 to D6).
//! Pure code.
//!
//! ```text
//! added -- saved --> waiting -- confirmed --> last of its lane -- its flag is saved --> releasable
//!                                                   |  a later one is confirmed           |
//!                                                   +-------------> removed <-- released -+
//! ```
//! The diagram shows the states of a message. Here *confirmed* means that the receiver has
//! confirmed the message. The messages for one receiver form a *lane*, which has one batch in
//! flight at a time. The last confirmed message of a lane stays in the record with a *flag*. Once
//! the flag is saved, the lane sends a *release*: no message will be repeated, so the receiver may
//! let its *mark* (the highest number that it has handled) expire. A *life* is the random id of an
//! outbox.
//!
//! An effect needs no release. It is removed when it has ended, in the write that saves its answer.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::answers::Answers;
use super::given_up::GivenUpEffects;
use super::index_change::IndexChange;
use super::items::{ItemBatch, SavedItems};
use super::lane::{BatchFailure, BatchResult, Lane, PAUSE_MAX, SendBatch};
use super::room::OutboxRoom;
use super::unsent::{Destination, Mark, UnsentMessage};
use crate::mutations::ActorMutation;
use crate::storage::{SaveError, StoredState};

/// The beginning of the error of a send that finds no room.
const FULL: &str = "the actor has too many unsent messages";
/// How long delivery progress waits to join a save of the actor, before it gets its own write.
const WRITE_DELAY: Duration = Duration::from_millis(500);
/// A loaded message of this age counts as overdue. A stopping actor waits this long to send it.
pub(super) const CATCH_UP_TIME: Duration = Duration::from_secs(1);
/// The most removals and flags that one save includes.
const CHANGES_MAX: usize = 4_096;
/// A lane without progress for this long is reported as a problem. A fail-over takes less time.
const PROBLEM_AFTER: Duration = Duration::from_secs(20);

/// The messages of one sender.
#[derive(Default)]
pub(crate) struct Outbox {
    pub(super) lanes: BTreeMap<Destination, Lane>,
    /// The lanes that have work and no batch under way, by the time of their next batch.
    pub(super) due: BTreeSet<(Duration, Destination)>,
    /// The messages and flags of unconfirmed saves, with the numbers of those saves.
    pub(super) unconfirmed: VecDeque<(u64, OutboxEntry)>,
    /// The changes for the next save, by key: `None` is a removal, and `Some` flags that message.
    unsaved: BTreeMap<Bytes, Option<Arc<UnsentMessage>>>,
    unsaved_since: Duration,
    /// Whether the actor is not running, so that there is no save for the progress to join.
    pub(super) is_unattended: bool,
    pub(super) problems: BTreeMap<Destination, String>,
    /// The loaded lanes that an earlier courier (the task that delivers the outbox) may have
    /// reported as a problem. A lane leaves this set with the result of its first batch.
    pub(super) suspects: BTreeSet<Destination>,
    /// Whether the loaded record had an overdue message, which an earlier incarnation left unsent.
    pub(crate) was_behind: bool,
    batches_under_way: usize,
    pub(super) answers: Answers,
    pub(super) given_up: GivenUpEffects,
    pub(super) index: IndexChange,
    room: OutboxRoom,
    pub(crate) items: SavedItems,
    /// The effects that were cancelled, until the courier has dropped their attempts.
    pub(super) cancelled: Vec<Mark>,
    /// The lanes in which an ordered effect was cancelled or withdrawn, each with the number of the
    /// unconfirmed save that has this end, or `u64::MAX` before that save. These lanes begin no
    /// batch, because the effect would run out of order if that save failed.
    pub(super) held: BTreeMap<Destination, u64>,
    /// The effects that are withdrawn and have not ended, by their numbers.
    pub(super) withdrawn: BTreeMap<u64, Arc<UnsentMessage>>,
}

pub(super) enum OutboxEntry {
    Message(Arc<UnsentMessage>),
    Flag(Arc<UnsentMessage>),
}

impl Outbox {
    pub(crate) fn is_empty(&self) -> bool {
        self.room.is_empty() && !self.index.is_pending()
    }

    /// Adds a message of the save with this number. See [`OutboxRoom::takes`] for `drains`.
    pub(super) fn add(
        &mut self,
        save: u64,
        unsent: UnsentMessage,
        drains: bool,
    ) -> Result<(), SaveError> {
        if !self.room.takes(&unsent, drains) {
            let cause = self
                .lane_problem()
                .unwrap_or("it sends faster than its receivers save");
            // The cause may quote the receiver's own "too many unsent messages" error. It is cut
            // off there, or the text would grow with each attempt.
            let cause = cause.split_inclusive(FULL).next().unwrap_or(cause);
            return Err(SaveError::Blocked(format!("{FULL}: {cause}")));
        }
        let unsent = self.counted(unsent);
        self.unconfirmed
            .push_back((save, OutboxEntry::Message(unsent)));
        Ok(())
    }

    /// Adds the next message of a record that was loaded at time zero. The message may have crashed
    /// the last process, so it waits as if it had failed. `pause` is called with each lane's first
    /// message and the longest allowed pause, and returns the pause to use.
    pub(super) fn load(
        &mut self,
        mut unsent: UnsentMessage,
        is_confirmed: bool,
        age: Duration,
        pause: impl FnOnce(&UnsentMessage, Duration) -> Duration,
    ) {
        let answer = unsent.effect.as_mut().and_then(|it| it.answer.take());
        let (to, unsent) = (unsent.to.clone(), self.counted(unsent));
        if let Some(answer) = answer {
            self.items.close(&unsent);
            if unsent.then().is_some() || !self.given_up.add(&unsent, &answer, true) {
                self.answers.push_kept(unsent, answer);
            }
            return;
        }
        if unsent.effect.as_ref().is_some_and(|it| it.is_withdrawn) {
            (self.withdrawn).insert(unsent.mark.number, Arc::clone(&unsent));
        }
        let lane = self.lanes.entry(to.clone()).or_default();
        if lane.waiting.is_empty() {
            lane.stalled_before = age;
        }
        let pause = (!lane.is_scheduled).then(|| pause(&unsent, PAUSE_MAX.min(age / 2)));
        self.was_behind |= age >= CATCH_UP_TIME;
        if is_confirmed {
            (lane.last, lane.is_releasable) = (Some(unsent), true);
        } else {
            if !ActorMutation::TrustsLoadedEffects.is_planted() {
                lane.doubted_up_to = unsent.mark.number;
            }
            lane.waiting.push_back(unsent);
            self.suspects
                .extend((age >= PROBLEM_AFTER).then(|| to.clone()));
        }
        if let Some(pause) = pause {
            self.schedule(pause, &to);
        }
    }

    /// Adds an effect's next batch of items, as progress. Returns false if it is not the next
    /// batch.
    pub(super) fn add_items(&mut self, now: Duration, save: u64, batch: &ItemBatch) -> bool {
        let Some(to) = self.items.add(save, batch) else {
            return false;
        };
        if let Some(lane) = self.lanes.get_mut(to) {
            lane.note_progress(now);
        }
        self.problems.remove(to);
        true
    }

    /// Notes that the save with this number has succeeded. Returns whether the courier has new
    /// work.
    pub(super) fn confirm(&mut self, now: Duration, save: u64) -> bool {
        self.items.confirmed = self.items.confirmed.max(save);
        let before = self.unconfirmed.len();
        while let Some((_, entry)) = self.unconfirmed.pop_front_if(|(number, _)| *number <= save) {
            let (OutboxEntry::Message(unsent) | OutboxEntry::Flag(unsent)) = &entry;
            let to = unsent.to.clone();
            let lane = self.lanes.entry(to.clone()).or_default();
            if lane.waiting.is_empty() {
                lane.note_progress(now);
            }
            match entry {
                OutboxEntry::Message(unsent) => lane.waiting.push_back(unsent),
                OutboxEntry::Flag(unsent) => {
                    lane.is_releasable = lane
                        .last
                        .as_ref()
                        .is_some_and(|it| Arc::ptr_eq(it, &unsent));
                }
            }
            self.schedule(now, &to);
        }
        let freed: Vec<_> = self.held.extract_if(.., |_, it| *it <= save).collect();
        for (to, _) in &freed {
            self.schedule(now, to);
        }
        self.unconfirmed.len() < before || !freed.is_empty()
    }

    /// Returns the time of the next batch.
    pub(super) fn next_deadline(&self) -> Option<Duration> {
        self.due.first().map(|(at, _)| *at)
    }

    pub(super) fn has_batch_before(&self, time: Duration) -> bool {
        self.batches_under_way > 0 || self.next_deadline().is_some_and(|at| at < time)
    }

    /// Returns a batch to send now. [`handle_result`](Self::handle_result) must follow.
    pub(super) fn poll_batch(&mut self, now: Duration) -> Option<SendBatch> {
        self.next_deadline().filter(|at| *at <= now)?;
        let (_, to) = self.due.pop_first()?;
        let lane = self.lanes.get_mut(&to)?;
        if self.held.contains_key(&to) {
            lane.is_scheduled = false;
            return self.poll_batch(now);
        }
        let mut batch = lane.next_batch(now, to);
        lane.under_way_up_to = batch.messages.last().map_or(0, |it| it.mark.number);
        batch.saved_items = (batch.messages.first()).map_or_else(Vec::new, |it| self.items.of(it));
        self.batches_under_way += 1;
        Some(batch)
    }

    /// Handles the end of a batch. `answer` is the answer of its effects, if some have ended.
    pub(super) fn handle_result(
        &mut self,
        now: Duration,
        batch: &SendBatch,
        ((mut confirmed, failure), answer): (BatchResult, Option<StoredState>),
        jitter: f64,
    ) {
        self.batches_under_way -= 1;
        let to = &batch.to;
        self.suspects.remove(to);
        let Some(lane) = self.lanes.get_mut(to) else {
            return;
        };
        if ActorMutation::DropsFailed.is_planted() {
            confirmed = batch.messages.len();
        }
        if confirmed > 0 {
            self.problems.remove(to);
        }
        let pause = lane.note_result(now, batch, confirmed, failure.as_ref());
        let is_problem =
            !batch.is_release && !lane.waiting.is_empty() && lane.stalled(now) >= PROBLEM_AFTER;
        if !batch.is_release {
            (0..confirmed).for_each(|_| self.note_delivered(now, to, answer.as_ref()));
        } else if confirmed > 0 || lane.gives_release_up() {
            lane.is_releasable = false;
            if let Some(released) = lane.last.take() {
                self.remove(now, &released);
            }
        }
        let Some(BatchFailure { why, .. }) = failure else {
            return self.schedule(now, to);
        };
        if let Some(stuck) = batch.messages.first().filter(|_| is_problem) {
            self.problems.insert(to.clone(), stuck.problem(&why));
        }
        self.schedule(now + pause.mul_f64(1.0 - jitter / 3.0), to);
    }

    /// Counts the waiting messages in the lane of a batch, up to the message with this number.
    /// Skips messages of a later life, which the lane may have after a cancellation.
    pub(super) fn count_up_to(&self, batch: &SendBatch, number: u64) -> usize {
        let life = batch.messages.first().map(|it| it.mark.life);
        let is_done =
            |it: &Arc<UnsentMessage>| Some(it.mark.life) == life && it.mark.number <= number;
        (self.lanes.get(&batch.to)).map_or(0, |it| it.waiting.partition_point(is_done))
    }

    /// Ends the waiting messages that are `chosen`, and returns their count. No courier may run.
    /// `answer` returns the answer of an effect. An effect that was given up before leaves only if
    /// it is chosen without an answer, as by an operator.
    pub(crate) fn end_all(
        &mut self,
        chosen: &dyn Fn(&UnsentMessage) -> bool,
        answer: &dyn Fn(&UnsentMessage) -> Option<StoredState>,
    ) -> usize {
        let mut count =
            self.drop_given_up(Duration::ZERO, &|it| chosen(it) && answer(it).is_none());
        for to in self.lanes.keys().cloned().collect::<Vec<_>>() {
            // Chosen messages at the front of a lane count as delivered. The receiver may already
            // have handled them, and then has a mark that needs a release.
            while let Some(first) = self.lanes[&to].waiting.front().filter(|it| chosen(it)) {
                self.note_delivered(Duration::ZERO, &to, answer(first).as_ref());
                count += 1;
            }
            let waiting = &mut self.lanes.entry(to).or_default().waiting;
            let (later, kept): (VecDeque<_>, _) = waiting.drain(..).partition(|it| chosen(it));
            *waiting = kept;
            count += later.len();
            for unsent in later {
                self.end(Duration::ZERO, answer(&unsent).as_ref(), unsent);
            }
        }
        count
    }

    /// Returns the time of the next batch, if the courier has nothing to do until then. A courier
    /// that only keeps effects which were given up pauses for as long as a failing lane.
    pub(super) fn idle_until(&self, now: Duration) -> Option<Duration> {
        let is_idle = self.batches_under_way == 0 && !self.index.is_pending();
        self.next_deadline()
            .or((!self.given_up.is_empty()).then_some(now + PAUSE_MAX))
            .filter(|_| is_idle && self.write_at().is_none())
    }

    /// Returns whether the last batch of some lane has failed.
    pub(super) fn has_failed(&self) -> bool {
        self.lanes.values().any(Lane::has_failed)
    }

    /// Takes over from an earlier courier. Its pauses have already elapsed, so all lanes are due.
    pub(super) fn resume(&mut self, has_failed: bool) {
        if has_failed {
            self.lanes.values_mut().for_each(Lane::note_earlier_failure);
        }
        self.retry();
    }

    /// Ends the pauses of all lanes.
    pub(super) fn retry(&mut self) {
        let due = std::mem::take(&mut self.due).into_iter();
        self.due = due.map(|(_, to)| (Duration::ZERO, to)).collect();
    }

    /// Returns the life of the messages, if a lane waits for its next batch.
    pub(super) fn paused_life(&self) -> Option<u128> {
        self.due.first().and_then(|_| self.life())
    }

    /// Returns the life of the messages, if there are any.
    pub(super) fn life(&self) -> Option<u128> {
        let mut lanes = self.lanes.values();
        Some(
            lanes
                .find_map(|it| it.waiting.front().or(it.last.as_ref()))?
                .mark
                .life,
        )
    }

    /// Returns the time at which the progress needs a write of its own.
    pub(crate) fn write_at(&self) -> Option<Duration> {
        if self.answers.need_write() || self.given_up.needs_write {
            return Some(Duration::ZERO);
        }
        let delay = if self.is_unattended {
            Duration::ZERO
        } else {
            WRITE_DELAY
        };
        let of_messages = (!self.unsaved.is_empty()).then_some(self.unsaved_since);
        let of_indexes = self.index.ended_at().filter(|_| self.is_empty());
        Some(of_messages.or(of_indexes)? + delay)
    }

    /// Offers the answers of ended effects to a save, oldest first, until `save` refuses one. The
    /// same save must [take the removals](Self::take_unsaved) of their effects (F3).
    pub(crate) fn save_answers(
        &mut self,
        mut save: impl FnMut(&UnsentMessage, &StoredState) -> bool,
    ) {
        // An answer whose removal does not fit into this save could be saved a second time.
        while self.unsaved.len() < CHANGES_MAX
            && let Some(answered) = self.answers.pop_if(&mut save)
        {
            self.remove(Duration::ZERO, &answered);
        }
    }

    /// Returns whether some message or effect has ended, and its end is not in any save yet.
    pub(crate) fn has_unsaved_end(&self) -> bool {
        self.unsaved_answers() > 0 || self.unsaved.keys().any(|it| it.len() == size_of::<u64>())
    }

    /// Returns the changes for the save with this number. They go in the order of their keys, so a
    /// flag is never saved before the removals of the messages before it.
    pub(crate) fn take_unsaved(&mut self, save: u64) -> Vec<(Bytes, Option<Bytes>)> {
        self.index.note_save();
        if self.is_empty() {
            // The save drops the whole space.
            self.unsaved.clear();
        }
        let mut changes = Vec::new();
        while changes.len() < CHANGES_MAX
            && let Some((key, flagged)) = self.unsaved.pop_first()
        {
            changes.push((key, flagged.is_some().then(Bytes::new)));
            self.unconfirmed
                .extend(flagged.map(|it| (save, OutboxEntry::Flag(it))));
        }
        if !self.held.is_empty() && !self.has_unsaved_end() {
            self.held.values_mut().for_each(|it| *it = save.min(*it));
        }
        changes
    }

    fn note_delivered(&mut self, now: Duration, to: &Destination, answer: Option<&StoredState>) {
        let Some(lane) = self.lanes.get_mut(to) else {
            return;
        };
        let Some(delivered) = lane.waiting.pop_front() else {
            return;
        };
        if delivered.effect.is_some() {
            return self.end(now, answer, delivered);
        }
        lane.is_releasable = ActorMutation::ReleasesEarly.is_planted();
        if let Some(earlier) = lane.last.replace(Arc::clone(&delivered)) {
            self.remove(now, &earlier);
        }
        self.note_unsaved(now, delivered.flag_key(), Some(delivered));
    }

    /// Removes a message that needs no release, unless it has an answer to save (F3, F15).
    pub(super) fn end(
        &mut self,
        now: Duration,
        answer: Option<&StoredState>,
        unsent: Arc<UnsentMessage>,
    ) {
        self.items.close(&unsent);
        self.withdrawn.remove(&unsent.mark.number);
        if let Some(answer) = answer.filter(|_| unsent.then().is_some()) {
            self.answers.push(now, unsent, answer.clone());
        } else if !answer.is_some_and(|it| self.given_up.add(&unsent, it, false)) {
            self.remove(now, &unsent);
        }
    }

    pub(super) fn remove(&mut self, now: Duration, unsent: &UnsentMessage) {
        self.room.remove(unsent);
        for key in self.items.remove(unsent).chain([unsent.key()]) {
            self.note_unsaved(now, key, None);
        }
        if unsent.effect.is_none() && self.unsaved.remove(&unsent.flag_key()).is_none() {
            self.note_unsaved(now, unsent.flag_key(), None);
        }
    }

    pub(super) fn note_unsaved(
        &mut self,
        now: Duration,
        key: Bytes,
        flagged: Option<Arc<UnsentMessage>>,
    ) {
        if self.unsaved.is_empty() {
            self.unsaved_since = now;
        }
        self.unsaved.insert(key, flagged);
    }

    fn counted(&mut self, unsent: UnsentMessage) -> Arc<UnsentMessage> {
        self.room.add(&unsent);
        self.items.open(&unsent);
        Arc::new(unsent)
    }

    /// Schedules a lane's next batch for the time `at`, or removes the lane if it is empty.
    fn schedule(&mut self, at: Duration, to: &Destination) {
        let Some(lane) = self.lanes.get_mut(to).filter(|it| !it.is_scheduled) else {
            return;
        };
        lane.is_scheduled = !lane.waiting.is_empty() || lane.is_releasable;
        if lane.is_scheduled {
            self.due.insert((at, to.clone()));
        } else if lane.last.is_none() {
            self.lanes.remove(to);
        }
    }
}
