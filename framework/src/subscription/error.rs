//! [`SubscriptionError`]: the reasons why a subscription cannot go on without a gap.

use std::fmt;

use crate::actor::request::CallError;
use crate::durable::ReadError;
use crate::durable::events::{NoEvents, Position};
use crate::durable::turn::{ActorEnd, TurnFacts};
use crate::header::exit::ExitReason;
use crate::runtime::private_text::PrivateText;

/// The reason why a [`Subscription`](crate::streams::Subscription) has ended, or has not begun. The
/// events before it have arrived once and in order.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SubscriptionError {
    /// The next event is not in the table any more, or its number was skipped.
    Pruned {
        /// The position after the gap. Subscribe from here to go on without the missing events.
        resume: Position,
    },
    /// The position belongs to another history, because the actor was forgotten, has expired, or
    /// was restored from a backup. Discard what you have built from its events, and subscribe anew.
    Replaced,
    /// The method has returned [`Events::refused`](crate::streams::Events::refused) with this text,
    /// or has called [`fail`](crate::Context::fail).
    Refused(String),
    /// The actor cannot read the next event from its table.
    Read(ReadError),
    /// The actor is gone for good, the method has panicked, the versions of the program do not fit,
    /// or the actor has not answered a new subscription within 30 s.
    Failed(CallError),
}

impl SubscriptionError {
    pub(super) fn of(answer: NoEvents) -> Self {
        match answer {
            NoEvents::Pruned(resume) => Self::Pruned { resume },
            NoEvents::Replaced => Self::Replaced,
            NoEvents::Refused(why) => Self::Refused(why),
            NoEvents::Unread(error) => Self::Read(error),
        }
    }

    /// Returns whether the error means that the actor does not exist at present. `is_absent` is
    /// true if the last search for the actor's location has found that there is no such actor.
    pub(super) fn is_gone(&self, is_absent: bool) -> bool {
        match self {
            Self::Failed(CallError::Gone | CallError::Exited(ExitReason::Gone)) => true,
            Self::Failed(CallError::Exited(ExitReason::Error(_))) => is_absent,
            _ => false,
        }
    }

    /// Returns whether the error may be temporary, so that a later attempt may succeed.
    /// `was_refused` is true if the actor ended before the method began.
    pub(super) fn may_pass(&self, was_refused: bool) -> bool {
        use CallError::{
            Busy, Exited, Full, Gone, LeaseExpired, NoReply, NodeDown, NotSaved, Overloaded,
            Timeout,
        };
        match self {
            Self::Read(error) => matches!(error, ReadError::Unavailable(_)),
            Self::Failed(Exited(ExitReason::Panic { .. })) if !was_refused => {
                TurnFacts::of_subscription(ActorEnd::Panic).decide().repeats
            }
            Self::Failed(NotSaved(error)) => !error.is_final(),
            Self::Failed(error) => matches!(
                error,
                Timeout
                    | Gone
                    | Exited(_)
                    | Full
                    | Busy
                    | Overloaded
                    | NodeDown
                    | NoReply
                    | LeaseExpired
            ),
            Self::Pruned { .. } | Self::Replaced | Self::Refused(_) => false,
        }
    }
}

impl fmt::Display for SubscriptionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pruned { resume } => write!(
                f,
                "the next events are not in the history any more; it continues after {resume}"
            ),
            Self::Replaced => f.write_str(
                "the history was forgotten or restored since this position; subscribe anew",
            ),
            Self::Refused(why) if crate::upgrade::is_refusal_by_end(why) => {
                write!(f, "the subscription was refused: {}", PrivateText(why))
            }
            Self::Refused(why) => write!(f, "the subscription was refused: {why}"),
            Self::Read(error) => error.fmt(f),
            Self::Failed(error) => write!(f, "the subscription has failed: {error}"),
        }
    }
}
