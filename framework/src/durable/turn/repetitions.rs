//! [`Repetitions`]: counts the attempts of repeated messages, and remembers which warnings were
//! logged. It belongs to the system, so it outlasts the restarts of actors.

use std::collections::{BTreeMap, BTreeSet};

use super::verdict::TurnWarning;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::runtime::lock::Mutex;
use crate::runtime::log_limiter::LogLimiter;

/// The most messages whose attempts are counted. Beyond that, all counts begin again.
const COUNTED_MAX: usize = 16_384;

#[derive(Default)]
pub(crate) struct Repetitions {
    /// The number of attempts that have begun, by the hash of each message that is not handled yet.
    attempts: Mutex<BTreeMap<u64, u32>>,
    /// The warnings so far, each by its topic and by the objects that it is about.
    warned: Mutex<BTreeSet<[&'static str; 3]>>,
}

impl<A: Actor> Context<A> {
    /// Returns the number of this attempt at the present message, from 1.
    ///
    /// A [reminder](Self::remind) saves its count. The attempts of a [durable
    /// message](crate::durable::Saving::send) and of a [`once`](crate::Request::once) call are
    /// counted in the memory of the receiver's node, so their count may begin again, as after a
    /// move. Even the number 1 does not prove that the method has not run before. Other messages
    /// always have 1.
    pub fn attempt(&self) -> u32 {
        let earlier = self
            .durable_ref()
            .map_or(0, |it| it.turn().earlier_attempts);
        earlier.saturating_add(1)
    }
}

impl Repetitions {
    /// Counts an attempt, and returns the number of those before it.
    pub(crate) fn begin(&self, message: u64) -> u32 {
        let mut attempts = self.attempts.lock();
        if attempts.len() >= COUNTED_MAX {
            attempts.clear();
        }
        let count = attempts.entry(message).or_default();
        std::mem::replace(count, count.saturating_add(1))
    }

    pub(crate) fn end(&self, message: u64) {
        self.attempts.lock().remove(&message);
    }

    /// Returns true only the first time that it is called with this key of a warning.
    pub(crate) fn is_first_warning(&self, words: [&'static str; 3]) -> bool {
        self.warned.lock().insert(words)
    }
}

impl AnyContext<'_> {
    /// Returns true once for each topic, type of actor and `part` of that type, such as a method.
    pub(crate) fn is_first_warning(&self, topic: &'static str, part: &'static str) -> bool {
        let words = [topic, self.header().type_name(), part];
        self.system().repetitions().is_first_warning(words)
    }

    /// Returns whether [`is_first_warning`](Self::is_first_warning) was called with these words.
    pub(crate) fn has_warned(&self, topic: &'static str, part: &'static str) -> bool {
        let words = [topic, self.header().type_name(), part];
        self.system().repetitions().warned.lock().contains(&words)
    }

    /// Logs an error that no caller gets. `text` is called only if the rate limit allows the line.
    pub(super) fn warn_of_lost_error(&self, text: &dyn Fn() -> Option<String>) {
        static LIMITER: LogLimiter = LogLimiter::new();
        let (actor, method) = (self.header().type_name(), self.header().handling());
        if let Some(last_10s) = LIMITER.count() {
            tracing::warn!(target: "quorate::cast", last_10s, actor, method, error = text(), "a cast ended in an error");
        }
    }

    pub(super) fn warn(&mut self, warning: TurnWarning) {
        let (actor, method) = (self.header().type_name(), self.header().handling());
        let text = match warning {
            TurnWarning::LostError => {
                let error = self.turn().and_then(|it| it.error_for_log());
                return self.warn_of_lost_error(&|| error.clone());
            }
            TurnWarning::OpenWork => {
                "a message counts as handled, although its method has saved nothing and has left a \
                 port or a pipe open, whose work may be lost; use an effect or a reminder for it"
            }
        };
        if self.is_first_warning(text, method) {
            tracing::warn!(target: "quorate::exit", actor, method, "{text}");
        }
    }
}
