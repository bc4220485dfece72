//! Describes the messages of an outbox that do not arrive, for the status that operators see (D5).
//! Pure code.

use super::queue::Outbox;
use super::unsent::Destination;

impl Outbox {
    /// Notes that the previous courier ended during a batch for `to`, whose lane (queue of
    /// messages) was just loaded. Otherwise a message that makes its own sender end would never be
    /// reported as a problem, because its batch never has a result.
    pub(super) fn note_interrupted(&mut self, to: &Destination) {
        let lane = self.lanes.get(to).filter(|_| self.suspects.contains(to));
        if let Some(stuck) = lane.and_then(|it| it.waiting.front()) {
            let why = "its sender has failed or ended during the last attempt; see the log";
            self.problems.insert(to.clone(), stuck.problem(why));
        }
    }

    /// Describes a message that does not arrive, or else an effect that was given up.
    pub(super) fn problem(&self) -> Option<&str> {
        self.lane_problem().or(self.given_up.problem())
    }

    /// Describes one of the messages that do not arrive.
    pub(super) fn lane_problem(&self) -> Option<&str> {
        self.problems.values().next().map(String::as_str)
    }

    pub(super) fn has_no_problem(&self) -> bool {
        self.problem().is_none() && !self.has_suspects()
    }

    /// Returns whether a problem from before the load may still exist.
    pub(super) fn has_suspects(&self) -> bool {
        !self.suspects.is_empty()
    }
}
