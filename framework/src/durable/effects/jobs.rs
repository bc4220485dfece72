//! [`Jobs`]: decides which attempts of one kind of effect begin, and keeps their results (F5). Pure
//! code.
//!
//! A courier is the task that delivers an actor's outbox. A *job* is its request to run one or more
//! effects, and a *worker* is a task that runs one attempt at a time.
//!
//! ```text
//!   waiting --> running --> ended (the result is kept until newer results displace it)
//!      |           |
//!      +-----------+--> forgotten (the attempt has failed, or the job was not allowed to begin)
//! ```
//! A job is identified by its first effect. A courier that submits a known job gets that job's
//! result, so the start or the end of an actor neither cuts an attempt short nor repeats it.
//!
//! The workers serve the outboxes round-robin, and retries get only a share of the workers (F9).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::fair_queue::FairQueue;

/// The most jobs of one kind that wait for a worker. An outbox without a waiting job may still add
/// one, until twice this number wait.
const WAITING_MAX: usize = 65_536;
/// The number of workers divided by this, rounded up, is reserved for first attempts. If there is
/// only one worker, it runs retries too.
const WORKERS_A_RESERVED_ONE: usize = 4;
/// The most results that are kept for later couriers, and the limit on their total size.
const ENDED_MAX: usize = 4_096;
const ENDED_BYTES_MAX: usize = 16 << 20;
/// A batch takes no further job once it has this many bytes.
const BATCH_BYTES: usize = 1 << 20;

/// Identifies a job by the id of its outbox (its *life*), the number of its first effect, and the
/// epoch of the courier. The epoch is included because another node may have made attempts between
/// two epochs, which a result from the earlier epoch would not reflect (F4).
pub(super) type JobId = (u128, u64, u64);

/// The jobs of one kind. A `Job` has the work, and a `Slot` takes its result.
pub(super) struct Jobs<Job, Slot> {
    known: BTreeMap<JobId, Slot>,
    first_attempts: FairQueue<(JobFacts, Job)>,
    retries: FairQueue<(JobFacts, Job)>,
    /// The highest position that has been given out in either queue.
    last_place: u64,
    ended: VecDeque<(JobId, usize)>,
    ended_bytes: usize,
    workers: usize,
    workers_max: usize,
    running_retries: usize,
}

#[derive(Clone, Copy)]
pub(super) struct JobFacts {
    pub(super) id: JobId,
    pub(super) effects: usize,
    pub(super) bytes: usize,
    /// Whether the last attempt has failed. The job may be the cause, so it runs alone.
    pub(super) is_retry: bool,
}

impl<Job, Slot> Jobs<Job, Slot> {
    pub(super) fn new(workers_max: usize) -> Self {
        Self {
            known: BTreeMap::new(),
            first_attempts: FairQueue::new(),
            retries: FairQueue::new(),
            last_place: 0,
            ended: VecDeque::new(),
            ended_bytes: 0,
            workers: 0,
            workers_max,
            running_retries: 0,
        }
    }

    pub(super) fn slot(&mut self, id: JobId) -> Option<&mut Slot> {
        self.known.get_mut(&id)
    }

    /// Returns the slots of the jobs that wait, run or have ended.
    pub(super) fn slots(&mut self) -> impl Iterator<Item = (JobId, &mut Slot)> {
        self.known.iter_mut().map(|(id, slot)| (*id, slot))
    }

    pub(super) fn slots_of(&self, life: u128) -> impl Iterator<Item = (&JobId, &Slot)> {
        self.known.range((life, 0, 0)..=(life, u64::MAX, u64::MAX))
    }

    /// Returns the slots of the jobs that begin with this effect.
    pub(super) fn slots_of_effect(&self, life: u128, number: u64) -> impl Iterator<Item = &Slot> {
        let jobs = self
            .known
            .range((life, number, 0)..=(life, number, u64::MAX));
        jobs.map(|(_, slot)| slot)
    }

    /// Adds a job that is not known. Returns false if too many wait.
    pub(super) fn add(&mut self, facts: JobFacts, job: Job, slot: Slot) -> bool {
        let (life, waiting) = (facts.id.0, self.first_attempts.len() + self.retries.len());
        let (queue, last) = self.queue(facts.is_retry);
        let has_room = waiting < WAITING_MAX * if queue.has(life) { 1 } else { 2 };
        if has_room {
            queue.push(life, (facts, job), last);
            self.known.insert(facts.id, slot);
        }
        has_room
    }

    /// Counts a further worker. Returns false if this kind already has `workers_max` workers.
    pub(super) fn add_worker(&mut self) -> bool {
        let has_room = self.workers < self.workers_max;
        self.workers += usize::from(has_room);
        has_room
    }

    /// Returns the jobs of a worker's next attempt. If the list is empty, the worker must end. A
    /// job for which `begin` returns false is forgotten. The caller must call
    /// [`end_attempt`](Self::end_attempt) for each returned job.
    pub(super) fn next_attempt(
        &mut self,
        effects_max: usize,
        mut begin: impl FnMut(&Job, &mut Slot) -> bool,
    ) -> Vec<(JobFacts, Job)> {
        let (mut attempt, mut effects, mut bytes) = (Vec::new(), 0, 0);
        loop {
            let is_retry = attempt.is_empty() && self.is_retry_next();
            let (queue, last) = self.queue(is_retry);
            let fits = queue.first().is_some_and(|(_, (next, _))| {
                effects == 0 || (effects + next.effects <= effects_max && bytes < BATCH_BYTES)
            });
            let Some((facts, job)) = fits.then(|| queue.pop(last)).flatten() else {
                break;
            };
            if !self.slot(facts.id).is_some_and(|it| begin(&job, it)) {
                self.known.remove(&facts.id);
                continue;
            }
            attempt.push((facts, job));
            (effects, bytes) = (effects + facts.effects, bytes + facts.bytes);
            if is_retry {
                self.running_retries += 1;
                break;
            }
        }
        self.workers -= usize::from(attempt.is_empty());
        attempt
    }

    /// Notes the end of a job's attempt. `answer_bytes` is `None` after a failure, and the job is
    /// then forgotten, so that its courier can add it again.
    pub(super) fn end_attempt(&mut self, facts: JobFacts, answer_bytes: Option<usize>) {
        self.running_retries -= usize::from(facts.is_retry);
        // Move this outbox to the back, behind those that have added jobs during the attempt.
        for is_retry in [false, true] {
            let (queue, last) = self.queue(is_retry);
            queue.send_back(facts.id.0, last);
        }
        match answer_bytes {
            Some(bytes) => self.keep(facts.id, bytes),
            None => drop(self.known.remove(&facts.id)),
        }
    }

    /// Forgets the jobs in `ids` that have ended, so that a courier can add them again.
    pub(super) fn forget_results(&mut self, ids: &BTreeSet<JobId>) {
        self.ended.retain(|(id, bytes)| {
            let stays = !ids.contains(id);
            if !stays {
                self.known.remove(id);
                self.ended_bytes -= bytes;
            }
            stays
        });
    }

    fn is_retry_next(&self) -> bool {
        let reserved = self.workers_max.div_ceil(WORKERS_A_RESERVED_ONE);
        let has_share = self.running_retries < (self.workers_max - reserved).max(1);
        let place = |queue: &FairQueue<_>| queue.first().map_or(u64::MAX, |(place, _)| place);
        has_share && place(&self.retries) < place(&self.first_attempts)
    }

    /// Returns one of the queues, and a place behind all others.
    fn queue(&mut self, is_retry: bool) -> (&mut FairQueue<(JobFacts, Job)>, u64) {
        self.last_place += 1;
        let queue = if is_retry {
            &mut self.retries
        } else {
            &mut self.first_attempts
        };
        (queue, self.last_place)
    }

    /// Keeps the slot of a job that has ended with an answer of this size.
    fn keep(&mut self, id: JobId, bytes: usize) {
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
