//! [`Repetitions`]: the knowledge of a system about methods that run again, across restarts.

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
    /// The attempts that have begun, by the hash of a message that is not handled yet.
    attempts: Mutex<BTreeMap<u64, u32>>,
    /// The types and methods of the warnings so far.
    warned: Mutex<BTreeSet<(&'static str, &'static str, TurnWarning)>>,
}

impl<A: Actor> Context<A> {
    /// Returns the number of this attempt at the present message, from 1.
    ///
    /// A [reminder](Self::remind) saves its count. The attempts of a [durable
    /// message](crate::Saving::send) and of a [`once`](crate::Request::once) call are counted in
    /// the memory of the receiver's node, so their count may begin again, as after a move. Even the
    /// number 1 does not prove that the method has not run before. Other messages always have 1.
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
}

impl AnyContext<'_> {
    pub(super) fn warn(&self, warning: TurnWarning) {
        static LIMITER: LogLimiter = LogLimiter::new();
        let (actor, method) = (self.header().type_name(), self.header().handling());
        let text = match warning {
            TurnWarning::LostError => {
                if let Some(last_10s) = LIMITER.count() {
                    tracing::warn!(target: "quorate::cast", last_10s, actor, method, "a cast ended in an error");
                }
                return;
            }
            TurnWarning::KeptFields => {
                "a method has returned `Err`, and is repeated on the fields that it has kept, so \
                 its changes may count twice; make the state a `#[saved]` field of the struct"
            }
            TurnWarning::OpenWork => {
                "a message counts as handled, although its method has saved nothing and has left a \
                 port or a pipe open, whose work may be lost; save a reminder for that work first"
            }
        };
        let is_first = self
            .system()
            .repetitions()
            .warned
            .lock()
            .insert((actor, method, warning));
        if is_first {
            tracing::warn!(target: "quorate::exit", actor, method, "{text}");
        }
    }
}
