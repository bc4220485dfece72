//! [`FairQueue`]: a queue that serves outboxes round-robin, however many jobs each has (F9). Pure
//! code.
//!
//! A *life* is the id of one outbox. A *place* is the position of an outbox in the round. The
//! caller supplies each new place as `last`, which must be higher than all earlier places.

use std::collections::{BTreeMap, VecDeque};

/// The jobs that wait, grouped by outbox.
pub(super) struct FairQueue<Job> {
    /// The place of each outbox and its jobs in order, by the life of the outbox.
    jobs: BTreeMap<u128, (u64, VecDeque<Job>)>,
    /// The lives by their places. The lowest place is next.
    order: BTreeMap<u64, u128>,
    len: usize,
}

impl<Job> FairQueue<Job> {
    pub(super) fn new() -> Self {
        Self {
            jobs: BTreeMap::new(),
            order: BTreeMap::new(),
            len: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn has(&self, life: u128) -> bool {
        self.jobs.contains_key(&life)
    }

    /// Adds a job. An outbox that had no waiting job gets the place `last`, at the back.
    pub(super) fn push(&mut self, life: u128, job: Job, last: u64) {
        let (_, jobs) = self.jobs.entry(life).or_insert_with(|| {
            self.order.insert(last, life);
            (last, VecDeque::new())
        });
        jobs.push_back(job);
        self.len += 1;
    }

    /// Returns the next job and its place.
    pub(super) fn first(&self) -> Option<(u64, &Job)> {
        let (place, life) = self.order.first_key_value()?;
        Some((*place, self.jobs.get(life)?.1.front()?))
    }

    /// Takes the next job, and moves its outbox to the place `last`, at the back.
    pub(super) fn pop(&mut self, last: u64) -> Option<Job> {
        let life = *self.order.first_key_value()?.1;
        let job = self.jobs.get_mut(&life)?.1.pop_front()?;
        self.len -= 1;
        self.send_back(life, last);
        Some(job)
    }

    /// Moves an outbox to the place `last`, if it still has jobs.
    pub(super) fn send_back(&mut self, life: u128, last: u64) {
        if let Some((place, jobs)) = self.jobs.remove(&life) {
            self.order.remove(&place);
            if !jobs.is_empty() {
                self.order.insert(last, life);
                self.jobs.insert(life, (last, jobs));
            }
        }
    }
}
