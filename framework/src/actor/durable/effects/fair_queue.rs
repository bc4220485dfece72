//! [`FairQueue`]: a queue in which the outboxes take turns, however many jobs each has (F9). Pure
//! code.

use std::collections::{BTreeMap, VecDeque};

/// The jobs that wait, by the lives of their outboxes.
pub(super) struct FairQueue<Job> {
    /// The jobs of each life in their order, and the place of that life.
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

    /// Adds a job. A life without others gets the `last` place, which is above all earlier ones.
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

    /// Takes the next job, and sends its life to the `last` place.
    pub(super) fn pop(&mut self, last: u64) -> Option<Job> {
        let life = *self.order.first_key_value()?.1;
        let job = self.jobs.get_mut(&life)?.1.pop_front()?;
        self.len -= 1;
        self.send_back(life, last);
        Some(job)
    }

    /// Gives a life the `last` place, if it still has jobs.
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
