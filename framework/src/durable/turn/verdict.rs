//! [`TurnFacts::decide`]: decides what is saved, answered, repeated and logged when a method ends.
//! That decision is the turn's *verdict*. Pure code.

use crate::header::exit::ExitReason;
use crate::mutations::ActorMutation;

/// All that is known about one turn.
#[derive(Clone, Copy, Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct TurnFacts {
    pub(crate) delivery: DeliveryKind,
    pub(crate) result: MethodResult,
    pub(crate) end: Option<ActorEnd>,
    pub(crate) save: Option<LastSave>,
    pub(crate) fault: Option<SaveFault>,
    /// Whether the store was unavailable for the read of a table.
    pub(crate) has_failed_read: bool,
    /// Whether the method's error asks for a retry. For a `once` call, this is set only if the
    /// method has also sent nothing.
    pub(crate) may_be_retried: bool,
    /// Whether a durable message has a return address, so that an `Err` is its reply (D11).
    pub(crate) is_durable_call: bool,
}

/// The way in which a message has come.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum DeliveryKind {
    /// A plain call. Also used for hooks, and for a reminder that its method has removed or
    /// replaced.
    #[default]
    Call,
    Cast,
    Once,
    Reminder {
        /// Whether the reminder has failed before, so that the pauses between its attempts grow.
        backs_off: bool,
    },
    Durable,
    Subscription,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum MethodResult {
    #[default]
    Value,
    Error,
    PortError,
    /// The method has not answered its port, or has begun a pipe.
    Open,
}

/// The way in which a turn ends its actor.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ActorEnd {
    Stop,
    Fail,
    Panic,
    Kill,
}

/// The state of a turn's changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LastSave {
    /// The changes are to be written, or their write is not confirmed yet.
    InFlight,
    /// A checkpoint is confirmed.
    Confirmed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SaveFault {
    /// A change could not be staged, so the turn is undone.
    Refused,
    /// A write has failed, or is in doubt.
    Failed,
}

/// The consequences of one turn.
#[derive(Clone, Copy)]
pub(crate) struct TurnVerdict {
    pub(crate) write: Option<LastWrite>,
    pub(crate) answer: TurnAnswer,
    /// Whether the method runs again when the message is repeated.
    pub(crate) repeats: bool,
    pub(crate) next: Continuation,
    pub(crate) warning: Option<TurnWarning>,
}

/// The change that must be saved after the method.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LastWrite {
    /// The proof that the message was handled: its idempotency key, its number in the sender's
    /// outbox, or the completion of the reminder.
    Receipt,
    /// A later time for the reminder.
    Postponement,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TurnAnswer {
    /// The method's own reply. A durable message is confirmed.
    Reply,
    NotSaved,
    Exited,
}

/// The way in which the actor goes on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continuation {
    NextMessage,
    Reinitialise,
    Stop,
    Fail,
    /// A failure that keeps the mailbox, and does not count towards the restart limit. Otherwise
    /// the framework's retries of one bad message would reach that limit, and end the actor for all
    /// callers.
    FailExcused,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TurnWarning {
    /// Nobody gets the method's error.
    LostError,
    /// The message counts as handled, although its work goes on without a save.
    OpenWork,
}

impl TurnFacts {
    pub(crate) fn of_subscription(end: ActorEnd) -> Self {
        Self {
            delivery: DeliveryKind::Subscription,
            end: Some(end),
            ..Self::default()
        }
    }

    pub(crate) fn decide(self) -> TurnVerdict {
        let repeats = self.repeats();
        TurnVerdict {
            write: self.write(repeats),
            answer: self.answer(repeats),
            repeats,
            next: self.continuation(repeats),
            warning: self.warning().filter(|_| !repeats),
        }
    }

    fn repeats(self) -> bool {
        let is_unfinished = self.is_aborted() || self.fails_unsaved() || self.fault.is_some();
        match self.delivery {
            DeliveryKind::Call | DeliveryKind::Cast => false,
            DeliveryKind::Once | DeliveryKind::Durable if self.has_save() => false,
            DeliveryKind::Once if ActorMutation::KeepsFailedRead.is_planted() => is_unfinished,
            DeliveryKind::Once => is_unfinished || (self.has_error() && self.is_passing()),
            DeliveryKind::Durable if self.is_durable_call => {
                is_unfinished || (self.has_error() && self.is_passing())
            }
            DeliveryKind::Durable | DeliveryKind::Reminder { .. } => {
                is_unfinished || self.has_error()
            }
            DeliveryKind::Subscription => {
                !matches!(self.end, Some(ActorEnd::Panic | ActorEnd::Fail))
            }
        }
    }

    fn write(self, repeats: bool) -> Option<LastWrite> {
        match self.delivery {
            DeliveryKind::Call | DeliveryKind::Cast | DeliveryKind::Subscription => None,
            DeliveryKind::Reminder { .. } if repeats => Some(LastWrite::Postponement),
            _ if repeats || self.is_aborted() || self.is_spoilt() || self.loses_reply() => None,
            _ => Some(LastWrite::Receipt),
        }
    }

    fn answer(self, repeats: bool) -> TurnAnswer {
        match self.delivery {
            _ if self.is_aborted() => TurnAnswer::Exited,
            DeliveryKind::Call | DeliveryKind::Cast | DeliveryKind::Reminder { .. } => {
                TurnAnswer::Reply
            }
            DeliveryKind::Once | DeliveryKind::Durable if self.is_spoilt() => TurnAnswer::NotSaved,
            _ if self.fails_unsaved() => TurnAnswer::Exited,
            _ if self.loses_reply() && self.end == Some(ActorEnd::Fail) => TurnAnswer::Exited,
            _ if self.loses_reply() => TurnAnswer::NotSaved,
            DeliveryKind::Once if self.has_error() => TurnAnswer::Reply,
            DeliveryKind::Once | DeliveryKind::Durable if repeats => TurnAnswer::NotSaved,
            _ => TurnAnswer::Reply,
        }
    }

    fn continuation(self, repeats: bool) -> Continuation {
        let has_pauses = matches!(
            self.delivery,
            DeliveryKind::Durable | DeliveryKind::Reminder { backs_off: true }
        );
        let has_lost_write =
            self.fault.is_some() && !ActorMutation::StopsAfterFailedWrite.is_planted();
        match self.end {
            None if self.is_spoilt() => Continuation::Reinitialise,
            None => Continuation::NextMessage,
            Some(ActorEnd::Stop) if !has_lost_write => Continuation::Stop,
            Some(end) if end != ActorEnd::Kill && repeats && has_pauses => {
                Continuation::FailExcused
            }
            Some(_) => Continuation::Fail,
        }
    }

    fn warning(self) -> Option<TurnWarning> {
        let is_open = self.result == MethodResult::Open && self.save.is_none();
        match self.delivery {
            DeliveryKind::Call | DeliveryKind::Subscription => None,
            DeliveryKind::Durable if self.is_durable_call => None,
            DeliveryKind::Once => is_open.then_some(TurnWarning::OpenWork),
            DeliveryKind::Durable | DeliveryKind::Reminder { .. } if is_open => {
                Some(TurnWarning::OpenWork)
            }
            _ => self.has_error().then_some(TurnWarning::LostError),
        }
    }

    pub(crate) fn has_error(self) -> bool {
        matches!(self.result, MethodResult::Error | MethodResult::PortError)
    }

    /// Returns whether the cause of an error is temporary, so that the error must not be saved as
    /// the reply.
    fn is_passing(self) -> bool {
        self.has_failed_read || self.may_be_retried
    }

    /// Returns whether the method's reply must be discarded, because it may depend on changes that
    /// were undone.
    fn loses_reply(self) -> bool {
        !self.has_error() && (self.fault.is_some() || self.end == Some(ActorEnd::Fail))
    }

    fn is_aborted(self) -> bool {
        matches!(self.end, Some(ActorEnd::Panic | ActorEnd::Kill))
    }

    fn fails_unsaved(self) -> bool {
        self.end == Some(ActorEnd::Fail)
            && !self.has_save()
            && !ActorMutation::DeliversFailed.is_planted()
    }

    /// Returns whether a save of the method is written, or will be.
    fn has_save(self) -> bool {
        let is_lost = self.is_aborted() || self.is_spoilt();
        self.save
            .is_some_and(|it| it == LastSave::Confirmed || !is_lost)
    }

    /// Returns whether the memory may differ from the store in a way that only a load can repair.
    pub(crate) fn is_spoilt(self) -> bool {
        self.fault == Some(SaveFault::Failed)
    }
}

impl DeliveryKind {
    /// Returns whether this is a reminder or a durable message.
    pub(crate) fn is_saved_message(self) -> bool {
        matches!(self, Self::Durable | Self::Reminder { .. })
    }
}

impl ActorEnd {
    pub(crate) fn of(reason: &ExitReason) -> Self {
        match reason {
            _ if reason.is_expected() => Self::Stop,
            ExitReason::Error(_) => Self::Fail,
            ExitReason::Panic { .. } => Self::Panic,
            _ => Self::Kill,
        }
    }
}
