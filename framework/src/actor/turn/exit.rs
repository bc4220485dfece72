//! The verdict on the last turn of an incarnation, which may change the reason of its end.

use super::ActorEnd;
use super::verdict::{Continuation, TurnVerdict};
use crate::actor::cell::incarnation::Exit;
use crate::actor::context::AnyContext;
use crate::header::exit::ExitReason;

/// The beginning of the error with which an actor ends that was to stop in order.
pub const LAST_WRITE_FAILED: &str = "it was to stop, but its last write is not saved";

impl AnyContext<'_> {
    pub(crate) fn verdict_on(&mut self, exit: &Exit) -> Option<TurnVerdict> {
        Some(self.turn()?.decide(Some(ActorEnd::of(exit.reason()))))
    }

    /// Marks the failure of a message that the framework repeats.
    #[cold]
    pub(crate) fn excuse(&mut self, exit: &mut Exit) {
        let next = self.verdict_on(exit).map(|it| it.next);
        if next == Some(Continuation::FailExcused) && !self.header().signals.has_shutdown() {
            *exit = Exit::Excused(exit.reason().clone());
        }
    }

    /// Turns an expected end into a failure if the last write has failed. The owner of the actor
    /// would otherwise take its work for done, and delete its state.
    pub(crate) fn check_last_write(&mut self, exit: &mut Exit) {
        let (header, next) = (self.header(), self.verdict_on(exit).map(|it| it.next));
        let Some(durable) = self.durable() else {
            return;
        };
        // A move and the idle end of a key leave the state to a successor, whatever their reason.
        let has_successor = *exit.reason() == ExitReason::Shutdown
            && (header.signals.has_shutdown() || durable.record().store().wakes_actor());
        if !exit.reason().is_expected() || has_successor || next == Some(Continuation::Stop) {
            return;
        }
        let why = durable.turn().why_not_saved();
        let reason = ExitReason::error(format_args!("{LAST_WRITE_FAILED}: {why}"));
        header.set_ending(&reason);
        *exit = match exit {
            Exit::Excused(_) => Exit::Excused(reason),
            _ => Exit::Ended(reason),
        };
    }
}
