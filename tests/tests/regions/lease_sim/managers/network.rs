//! The time and the messages of the simulated cluster. All spans are in milliseconds.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::mpsc::{self, TryRecvError};
use std::time::Duration;

use quorate_regions::lease::Time;
use quorate_regions::singleton::Responder;

use super::cluster::Cluster;

pub(super) type Step = Box<dyn FnOnce(&mut Cluster)>;
/// Looks for a response, and returns whether it still waits.
pub(super) type Waiter = Box<dyn FnMut(&mut Cluster) -> bool>;
/// Sends the response to a call.
pub(super) type Back<T> = Rc<dyn Fn(&mut Cluster, T)>;

impl Cluster {
    pub(super) fn now(&self) -> Time {
        self.regions.now
    }

    /// Runs all steps of this span, or until a rule is broken.
    pub(super) fn pass(&mut self, span: u64) {
        let end = self.now().after(Duration::from_millis(span));
        while self.violation.is_none()
            && let Some(next) = self.steps.first_entry().filter(|it| it.key().0 <= end)
        {
            let ((at, _), step) = next.remove_entry();
            self.regions.now = at.max(self.now());
            step(self);
            let mut waiters = std::mem::take(&mut self.waiters);
            waiters.retain_mut(|waits| waits(self));
            self.waiters.extend(waiters);
        }
        self.regions.now = end.max(self.now());
    }

    pub(super) fn at(&mut self, time: Time, step: impl FnOnce(&mut Self) + 'static) {
        self.planned += 1;
        self.steps.insert((time, self.planned), Box::new(step));
    }

    pub(super) fn after(&mut self, span: u64, step: impl FnOnce(&mut Self) + 'static) {
        self.at(self.now().after(Duration::from_millis(span)), step);
    }

    /// Returns true in so many percent of the cases, while there are faults.
    pub(super) fn fault(&mut self, percent: u64) -> bool {
        self.has_faults && self.dice.percent(percent)
    }

    /// Returns a short span, or in so many `percent` of the cases one up to `long`.
    pub(super) fn delay(&mut self, percent: u64, long: u64) -> u64 {
        let longest = if self.fault(percent) { long } else { 20 };
        self.dice.within(1, longest)
    }

    /// Sends a message between two regions. It may be lost, late or repeated.
    pub(super) fn send(
        &mut self,
        (from, to): (usize, usize),
        arrive: impl Fn(&mut Self) + 'static,
    ) {
        let arrive = Rc::new(arrive);
        let is_cut = from != to && [Some(from), Some(to)].contains(&self.cut);
        for copy in 0..=u8::from(self.fault(10)) {
            if !is_cut && !self.fault(3) {
                let delay = self.delay(6, 3_000) + u64::from(copy) * self.delay(90, 600);
                let arrive = Rc::clone(&arrive);
                self.after(delay, move |cluster| arrive(cluster));
            }
        }
    }

    /// Makes a call of two such messages. `done` runs once: with the first response, or with none.
    pub(super) fn call<T: Clone + 'static>(
        &mut self,
        (from, to): (usize, usize),
        timeout: u64,
        serve: impl Fn(&mut Self, Back<T>) + 'static,
        done: impl FnOnce(&mut Self, Option<T>) + 'static,
    ) {
        let done = Cell::new(Some(done));
        let end = Rc::new(move |cluster: &mut Self, response| {
            if let Some(done) = done.take() {
                done(cluster, response);
            }
        });
        let timed_out = Rc::clone(&end);
        self.after(timeout, move |cluster| timed_out(cluster, None));
        let back: Back<T> = Rc::new(move |cluster, response| {
            let end = Rc::clone(&end);
            cluster.send((to, from), move |it| end(it, Some(response.clone())));
        });
        self.send((from, to), move |cluster| serve(cluster, Rc::clone(&back)));
    }

    /// Returns a responder. `done` gets its response, or `None` if it is dropped.
    pub(super) fn responder<T: Send + 'static>(
        &mut self,
        done: impl Fn(&mut Self, Option<T>) + 'static,
    ) -> Responder<T> {
        let (sender, receiver) = mpsc::channel();
        self.waiters
            .push(Box::new(move |cluster| match receiver.try_recv() {
                Err(TryRecvError::Empty) => true,
                response => {
                    done(cluster, response.ok());
                    false
                }
            }));
        Responder::new(move |response| drop(sender.send(response)))
    }
}
