//! [`Jobs`]: decides which attempts of one kind begin, and keeps their results (F5). Pure code.
//!
//! ```text
//!   waiting --> running --> ended, until later results need the room
//!      |           |
//!      +-----------+--> forgotten, after a failure or without a courier
//! ```
//! A job is known by its first effect. A courier that asks for a known job gets that job's result,
//! so the start or the end of an actor neither cuts an attempt short nor repeats it.

use std::collections::{BTreeMap, VecDeque};

/// The most jobs of one kind that wait for their turn.
const WAITING_MAX: usize = 65_536;
/// The most results that are kept for later couriers, and their most bytes.
const ENDED_MAX: usize = 4_096;
const ENDED_BYTES_MAX: usize = 16 << 20;
/// The size from which a batch takes no further job.
const BATCH_BYTES: usize = 1 << 20;

/// The life of an outbox, the number of the first effect, and the epoch of the courier. Between two
/// epochs, another node may have made attempts that an earlier result knows nothing of (F4).
pub(super) type JobId = (u128, u64, u64);

/// The jobs of one kind. A `Job` has the work, and a `Slot` takes its result.
pub(super) struct Jobs<Job, Slot> {
    known: BTreeMap<JobId, Slot>,
    waiting: VecDeque<(JobFacts, Job)>,
    ended: VecDeque<(JobId, usize)>,
    ended_bytes: usize,
    workers: usize,
}

#[derive(Clone, Copy)]
pub(super) struct JobFacts {
    pub(super) id: JobId,
    pub(super) effects: usize,
    pub(super) bytes: usize,
    /// Whether the job must not share its attempt, because it may be the cause of a failure.
    pub(super) runs_alone: bool,
}

impl<Job, Slot> Jobs<Job, Slot> {
    pub(super) fn new() -> Self {
        Self {
            known: BTreeMap::new(),
            waiting: VecDeque::new(),
            ended: VecDeque::new(),
            ended_bytes: 0,
            workers: 0,
        }
    }

    pub(super) fn slot(&self, id: JobId) -> Option<&Slot> {
        self.known.get(&id)
    }

    /// Adds a job that is not known. Returns false if too many wait.
    pub(super) fn add(&mut self, facts: JobFacts, job: Job, slot: Slot) -> bool {
        let has_room = self.waiting.len() < WAITING_MAX;
        if has_room {
            self.known.insert(facts.id, slot);
            self.waiting.push_back((facts, job));
        }
        has_room
    }

    /// Counts a further worker, unless the kind has so many.
    pub(super) fn add_worker(&mut self, workers_max: usize) -> bool {
        let has_room = self.workers < workers_max;
        self.workers += usize::from(has_room);
        has_room
    }

    /// Returns the jobs of a worker's next attempt; none if the worker must end. A job that is no
    /// longer `wanted` is forgotten.
    pub(super) fn next_attempt(
        &mut self,
        effects_max: usize,
        is_wanted: impl Fn(&Job, &Slot) -> bool,
    ) -> Vec<(JobFacts, Job)> {
        let (mut attempt, mut effects, mut bytes) = (Vec::new(), 0, 0);
        while let Some((facts, job)) = self.waiting.pop_front_if(|(next, _)| {
            let fits = effects + next.effects <= effects_max && bytes < BATCH_BYTES;
            effects == 0 || (fits && !next.runs_alone)
        }) {
            if !self.slot(facts.id).is_some_and(|it| is_wanted(&job, it)) {
                self.known.remove(&facts.id);
                continue;
            }
            attempt.push((facts, job));
            (effects, bytes) = (effects + facts.effects, bytes + facts.bytes);
            if facts.runs_alone {
                break;
            }
        }
        self.workers -= usize::from(attempt.is_empty());
        attempt
    }

    /// Forgets a job whose attempt has failed, so that its courier can add it again.
    pub(super) fn forget(&mut self, id: JobId) {
        self.known.remove(&id);
    }

    /// Keeps the slot of a job that has ended with an answer of this size.
    pub(super) fn keep(&mut self, id: JobId, bytes: usize) {
        self.ended.push_back((id, bytes));
        self.ended_bytes += bytes;
        while (self.ended.len() > ENDED_MAX || self.ended_bytes > ENDED_BYTES_MAX)
            && let Some((oldest, bytes)) = self.ended.pop_front()
        {
            self.known.remove(&oldest);
            self.ended_bytes -= bytes;
        }
    }
}
