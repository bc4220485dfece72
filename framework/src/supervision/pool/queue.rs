//! The state of a pool: idle workers and waiting callers, both first in, first out.
//!
//! A dead worker does not come back by itself: its pool is stopping, or an operator has terminated
//! it. It is kept among the idle ones, but not lent.

use std::collections::VecDeque;

use super::PoolError;

/// Identifies a waiting caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticket(u64);

/// The consequence of a worker's return.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Checkin<W> {
    /// No caller waits, or a dead worker came back while others are lent.
    Idle,
    /// The worker of this number goes to this caller.
    Lend(usize, W),
    /// All workers are idle and dead, so these callers wait in vain.
    Dead(Vec<W>),
}

/// The workers of a pool by number, and the callers that wait for one.
#[derive(Debug)]
pub(super) struct WorkerQueue<W> {
    size: usize,
    idle: VecDeque<usize>,
    waiting: VecDeque<(Ticket, W)>,
    waiting_max: usize,
    next_ticket: u64,
}

impl<W> WorkerQueue<W> {
    pub(super) fn new(size: usize, waiting_max: usize) -> Self {
        Self {
            size,
            idle: (0..size).collect(),
            waiting: VecDeque::new(),
            waiting_max,
            next_ticket: 0,
        }
    }

    /// Lends the worker that has been idle longest, except dead ones.
    pub(super) fn take_idle(&mut self, is_alive: impl Fn(usize) -> bool) -> Option<usize> {
        let index = self.idle.iter().position(|worker| is_alive(*worker))?;
        self.idle.remove(index)
    }

    /// Adds a caller to the queue, when no worker could be lent.
    pub(super) fn wait(&mut self, waiter: W) -> Result<Ticket, PoolError> {
        if self.idle.len() == self.size {
            return Err(PoolError::Gone);
        }
        if self.waiting.len() >= self.waiting_max {
            return Err(PoolError::Busy);
        }
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        self.waiting.push_back((ticket, waiter));
        Ok(ticket)
    }

    /// Takes a worker back. If the next caller has gone away, the worker is checked in again.
    pub(super) fn checkin(
        &mut self,
        worker: usize,
        is_alive: impl Fn(usize) -> bool,
    ) -> Checkin<W> {
        debug_assert!(!self.idle.contains(&worker), "a worker comes back once");
        self.idle.push_back(worker);
        if self.waiting.is_empty() {
            return Checkin::Idle;
        }
        if let Some(worker) = self.take_idle(is_alive)
            && let Some((_, waiter)) = self.waiting.pop_front()
        {
            return Checkin::Lend(worker, waiter);
        }
        if self.idle.len() == self.size {
            let waiting = self.waiting.drain(..);
            return Checkin::Dead(waiting.map(|(_, waiter)| waiter).collect());
        }
        Checkin::Idle
    }

    /// Removes a waiting caller. Returns false when the caller has been given a worker, or was told
    /// that all are dead.
    pub(super) fn leave(&mut self, ticket: Ticket) -> bool {
        let before = self.waiting.len();
        self.waiting.retain(|(other, _)| *other != ticket);
        self.waiting.len() < before
    }

    /// Returns the numbers of idle workers, lent workers and waiting callers, without dead workers.
    pub(super) fn counts(&self, is_alive: impl Fn(usize) -> bool) -> (usize, usize, usize) {
        // Each worker is asked once, as it may end meanwhile.
        let alive: Vec<bool> = (0..self.size).map(is_alive).collect();
        let idle = self.idle.iter().filter(|worker| alive[**worker]).count();
        let all = alive.iter().filter(|is_alive| **is_alive).count();
        (idle, all - idle, self.waiting.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALIVE: fn(usize) -> bool = |_| true;
    const DEAD: fn(usize) -> bool = |_| false;

    #[test]
    fn workers_and_callers_are_served_in_order() {
        let mut queue = WorkerQueue::new(2, 2);
        assert_eq!(
            [(); 3].map(|()| queue.take_idle(ALIVE)),
            [Some(0), Some(1), None]
        );
        assert_eq!(queue.wait('a'), Ok(Ticket(0)));
        assert_eq!(queue.wait('b'), Ok(Ticket(1)));
        assert_eq!(queue.wait('c'), Err(PoolError::Busy));
        assert_eq!(queue.counts(ALIVE), (0, 2, 2));
        assert_eq!(queue.checkin(1, ALIVE), Checkin::Lend(1, 'a'));
        assert_eq!(queue.checkin(0, ALIVE), Checkin::Lend(0, 'b'));
        assert_eq!(queue.checkin(0, ALIVE), Checkin::Idle);
        assert_eq!(queue.checkin(1, ALIVE), Checkin::Idle);
        assert_eq!([(); 2].map(|()| queue.take_idle(ALIVE)), [Some(0), Some(1)]);
    }

    #[test]
    fn a_caller_that_leaves_makes_room_and_gets_no_worker() {
        let mut queue = WorkerQueue::new(1, 1);
        queue.take_idle(ALIVE);
        let ticket = queue.wait('a').unwrap();
        assert!(queue.leave(ticket));
        assert!(!queue.leave(ticket));
        assert!(queue.wait('b').is_ok());
        assert_eq!(queue.checkin(0, ALIVE), Checkin::Lend(0, 'b'));
    }

    #[test]
    fn dead_workers_are_not_lent() {
        let mut queue = WorkerQueue::new(2, 9);
        let first_is_dead = |worker| worker != 0;
        assert_eq!(queue.take_idle(first_is_dead), Some(1));
        assert_eq!(queue.take_idle(first_is_dead), None);
        assert!(queue.wait('a').is_ok(), "the other worker will come back");
        assert_eq!(queue.checkin(1, DEAD), Checkin::Dead(vec!['a']));
        assert_eq!(queue.take_idle(DEAD), None);
        assert_eq!(queue.wait('b'), Err(PoolError::Gone));
        assert_eq!(queue.take_idle(ALIVE), Some(0), "it was started again");
    }
}
