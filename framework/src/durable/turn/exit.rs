//! Adjusts the exit reason of an incarnation according to the *verdict* on its last turn, which is
//! the decision on what follows from the way the turn ended.

use super::ActorEnd;
use super::verdict::{Continuation, TurnVerdict};
use crate::actor::cell::incarnation::Exit;
use crate::actor::context::AnyContext;
use crate::header::exit::ExitReason;

impl AnyContext<'_> {
    pub(crate) fn verdict_on(&mut self, exit: &Exit) -> Option<TurnVerdict> {
        Some(self.turn()?.decide(Some(ActorEnd::of(exit.reason()))))
    }

    /// Marks a failure as excused if it came from a message that the framework repeats with pauses.
    /// An excused failure keeps the mailbox, and does not count towards the restart limit.
    #[cold]
    pub(crate) fn excuse(&mut self, exit: &mut Exit) {
        let next = self.verdict_on(exit).map(|it| it.next);
        if next == Some(Continuation::FailExcused) && !self.header().signals.has_shutdown() {
            *exit = Exit::Excused(exit.reason().clone());
        }
    }

    /// Turns an expected end into a failure if the last write has failed. The owner of the actor
    /// would otherwise consider the actor's work done, and delete its state.
    pub(crate) fn check_last_write(&mut self, exit: &mut Exit) {
        let (header, next) = (self.header(), self.verdict_on(exit).map(|it| it.next));
        let Some(durable) = self.durable() else {
            return;
        };
        // After a move, or the idle end of a keyed actor, a successor continues from the saved
        // state. So nothing is deleted, and the reason need not change.
        let has_successor = *exit.reason() == ExitReason::Shutdown
            && (header.signals.has_shutdown() || durable.record().store().wakes_actor());
        if !exit.reason().is_expected() || has_successor || next == Some(Continuation::Stop) {
            return;
        }
        durable.record().store().note_unsaved_end();
        let why = durable.turn().why_not_saved();
        let reason = ExitReason::error(format_args!(
            "it was to stop, but its last write is not saved: {why}"
        ));
        header.set_ending(&reason);
        *exit = match exit {
            Exit::Excused(_) => Exit::Excused(reason),
            _ => Exit::Ended(reason),
        };
    }
}
