//! Translates failures and exit reasons into [codes](code) with a value and a text, and back.
//!
//! Each direction covers every case: a code that this version does not know becomes the most
//! cautious meaning that it may have. Pure.

use std::sync::Arc;

#[cfg(doc)]
use super::code;
use super::code::{exit, refusal};
use super::frame::{ARCHIVE_BYTES_MAX, Outcome, Refused};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::header::exit::ExitReason;
use crate::storage::SaveError;

/// The value of [`refusal::FULL`] for an overloaded node.
const BUSY: u64 = 1;
/// The values of [`refusal::NOT_SAVED`] for the variants of `SaveError` with these names.
const REFUSED: u64 = 1;
const INCOMPLETE: u64 = 2;
const BLOCKED: u64 = 3;

/// Returns the refusal of a call, or of a cast when `request` is 0.
pub(crate) fn refused(request: u64, target: u64, id: u64, failure: &Failure) -> Refused {
    let (code, value, detail) = match failure {
        Failure::Refused(refusal) => refusal_code(refusal),
        Failure::Lost(error) => error_code(error),
    };
    Refused {
        request,
        target,
        id,
        value,
        outcome: Outcome { code, detail },
    }
}

/// Returns the failure that a refusal means for the caller.
pub(crate) fn failure(refused: &Refused) -> Failure {
    let exited = || {
        reason(&Outcome {
            code: refused.value as u32,
            detail: refused.outcome.detail.clone(),
        })
    };
    let not_saved = |error| Failure::Lost(CallError::NotSaved(error));
    let not_handled = |refusal| Failure::Refused(refusal);
    match refused.outcome.code {
        refusal::UNKNOWN_MESSAGE => not_handled(Refusal::UnknownMessage),
        refusal::SCHEMA_MISMATCH => not_handled(Refusal::SchemaMismatch),
        refusal::MALFORMED => not_handled(Refusal::Malformed),
        // Only for calls, because in the refusal of a cast, the value is a count of further casts.
        refusal::FULL if refused.value == BUSY && refused.request > 0 => not_handled(Refusal::Busy),
        refusal::FULL => not_handled(Refusal::Full),
        refusal::GONE => not_handled(Refusal::Gone),
        refusal::DRAINED => not_handled(Refusal::Exited(exited())),
        refusal::LEASE_EXPIRED => not_handled(Refusal::LeaseExpired),
        refusal::EXPIRED => not_handled(Refusal::Expired),
        refusal::SUPERSEDED => not_handled(Refusal::Superseded),
        refusal::DENIED => not_handled(Refusal::Denied(refused.outcome.detail.as_str().into())),
        refusal::NOT_FOUND => not_handled(Refusal::NotFound),
        refusal::NO_REPLY => Failure::Lost(CallError::NoReply),
        refusal::EXITED => Failure::Lost(CallError::Exited(exited())),
        refusal::REPLY_OVERLOADED => Failure::Lost(CallError::Overloaded),
        refusal::REPLY_LEASE_EXPIRED => Failure::Lost(CallError::LeaseExpired),
        refusal::REPLY_TOO_LONG => Failure::Lost(CallError::ReplyTooLong {
            length: usize::try_from(refused.value).unwrap_or(usize::MAX),
            length_max: ARCHIVE_BYTES_MAX,
        }),
        refusal::REPLY_FAILED => Failure::Lost(CallError::Unencodable(
            refused.outcome.detail.as_str().into(),
        )),
        refusal::NOT_SAVED => not_saved(match (refused.value, refused.outcome.detail.clone()) {
            (REFUSED, why) => SaveError::Refused(why),
            (INCOMPLETE, why) => SaveError::Incomplete(why),
            (BLOCKED, why) => SaveError::Blocked(why),
            (_, why) if why.is_empty() => SaveError::InDoubt,
            (_, why) => SaveError::Failed(why),
        }),
        refusal::STORE_FULL => not_saved(SaveError::Full),
        refusal::STATE_TOO_LARGE => not_saved(SaveError::TooLarge(refused.value)),
        // A code of a newer peer. The message may have been handled.
        _ => Failure::Lost(CallError::Malformed),
    }
}

/// Tells the sender of a cast, in the log, why the cast was not handled.
pub(crate) fn describe(refused: &Refused) -> String {
    match failure(refused) {
        Failure::Lost(error) => error.to_string(),
        Failure::Refused(refusal) => match refusal {
            Refusal::Gone => "the actor is gone".to_owned(),
            Refusal::Exited(reason) => format!("the actor ended first: it {reason}"),
            Refusal::Expired => "its deadline passed".to_owned(),
            Refusal::Busy => "the node is overloaded".to_owned(),
            Refusal::Denied(_) => "the credential of its sender does not allow it".to_owned(),
            Refusal::NotFound => "the actor was not created".to_owned(),
            Refusal::KeyTooLong => "the actor's key is too long".to_owned(),
            Refusal::Full => "the actor's mailbox is full".to_owned(),
            Refusal::UnknownMessage => {
                "the actor has no such message: its node runs another version".to_owned()
            }
            Refusal::SchemaMismatch => {
                "the message has other arguments there: the node runs another version".to_owned()
            }
            Refusal::Malformed => "the arguments are not a valid archive".to_owned(),
            Refusal::LeaseExpired => "the actor's lease expired".to_owned(),
            Refusal::Superseded => {
                "the node has heard from a later holder of the sender's lease".to_owned()
            }
        },
    }
}

/// Returns the outcome that describes an actor's end.
pub(crate) fn outcome(reason: &ExitReason) -> Outcome {
    let (code, detail) = match reason {
        ExitReason::Normal => (exit::NORMAL, String::new()),
        ExitReason::Shutdown => (exit::SHUTDOWN, String::new()),
        ExitReason::ShutdownWith(why) => (exit::SHUTDOWN_WITH, why.to_string()),
        ExitReason::Killed => (exit::KILLED, String::new()),
        ExitReason::Panic { message, location } => (exit::PANIC, format!("{location}\n{message}")),
        ExitReason::Error(text) => (exit::ERROR, text.to_string()),
        ExitReason::LeaseExpired => (exit::LEASE_EXPIRED, String::new()),
        ExitReason::Stuck { handler } => (exit::STUCK, handler.to_string()),
        ExitReason::NodeDown => (exit::NODE_DOWN, String::new()),
        ExitReason::Gone => (exit::GONE, String::new()),
        ExitReason::MonitorsFull => (exit::MONITORS_FULL, String::new()),
    };
    Outcome { code, detail }
}

/// Returns the end that an outcome describes.
pub(crate) fn reason(outcome: &Outcome) -> ExitReason {
    let text = || Arc::from(outcome.detail.as_str());
    match outcome.code {
        exit::NORMAL => ExitReason::Normal,
        exit::SHUTDOWN => ExitReason::Shutdown,
        exit::KILLED => ExitReason::Killed,
        exit::PANIC => {
            let (location, message) = outcome
                .detail
                .split_once('\n')
                .unwrap_or(("", &outcome.detail));
            ExitReason::Panic {
                message: message.into(),
                location: location.into(),
            }
        }
        exit::LEASE_EXPIRED => ExitReason::LeaseExpired,
        exit::GONE => ExitReason::Gone,
        exit::STUCK => ExitReason::Stuck { handler: text() },
        exit::NODE_DOWN => ExitReason::NodeDown,
        exit::SHUTDOWN_WITH => ExitReason::ShutdownWith(text()),
        exit::MONITORS_FULL => ExitReason::MonitorsFull,
        _ => ExitReason::Error(text()),
    }
}

fn refusal_code(refusal: &Refusal) -> (u32, u64, String) {
    let code = match refusal {
        Refusal::UnknownMessage => refusal::UNKNOWN_MESSAGE,
        Refusal::SchemaMismatch => refusal::SCHEMA_MISMATCH,
        Refusal::Malformed | Refusal::KeyTooLong => refusal::MALFORMED,
        Refusal::Full => refusal::FULL,
        Refusal::Busy => return (refusal::FULL, BUSY, String::new()),
        Refusal::Denied(why) => return (refusal::DENIED, 0, why.to_string()),
        Refusal::Gone => refusal::GONE,
        Refusal::NotFound => refusal::NOT_FOUND,
        Refusal::Exited(reason) => return exit_code(refusal::DRAINED, reason),
        Refusal::LeaseExpired => refusal::LEASE_EXPIRED,
        Refusal::Expired => refusal::EXPIRED,
        Refusal::Superseded => refusal::SUPERSEDED,
    };
    (code, 0, String::new())
}

fn error_code(error: &CallError) -> (u32, u64, String) {
    match error {
        CallError::NoReply => (refusal::NO_REPLY, 0, String::new()),
        CallError::Exited(reason) => exit_code(refusal::EXITED, reason),
        CallError::Overloaded => (refusal::REPLY_OVERLOADED, 0, String::new()),
        CallError::LeaseExpired => (refusal::REPLY_LEASE_EXPIRED, 0, String::new()),
        CallError::ReplyTooLong { length, .. } => {
            (refusal::REPLY_TOO_LONG, *length as u64, String::new())
        }
        CallError::Unencodable(why) => (refusal::REPLY_FAILED, 0, why.to_string()),
        CallError::NotSaved(error) => match error {
            SaveError::InDoubt => (refusal::NOT_SAVED, 0, String::new()),
            SaveError::Failed(why) => (refusal::NOT_SAVED, 0, why.clone()),
            SaveError::Refused(why) => (refusal::NOT_SAVED, REFUSED, why.clone()),
            SaveError::Incomplete(why) => (refusal::NOT_SAVED, INCOMPLETE, why.clone()),
            SaveError::Blocked(why) => (refusal::NOT_SAVED, BLOCKED, why.clone()),
            SaveError::Full => (refusal::STORE_FULL, 0, String::new()),
            SaveError::TooLarge(bytes_max) => (refusal::STATE_TOO_LARGE, *bytes_max, String::new()),
        },
        other => (refusal::REPLY_FAILED, 0, other.to_string()),
    }
}

fn exit_code(code: u32, reason: &ExitReason) -> (u32, u64, String) {
    let outcome = outcome(reason);
    (code, u64::from(outcome.code), outcome.detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_arrives_as_it_was_sent() {
        let panic = ExitReason::Panic {
            message: "a\nb".into(),
            location: "x.rs:1:2".into(),
        };
        let failures = [
            Failure::Refused(Refusal::UnknownMessage),
            Failure::Refused(Refusal::SchemaMismatch),
            Failure::Refused(Refusal::Malformed),
            Failure::Refused(Refusal::Full),
            Failure::Refused(Refusal::Busy),
            Failure::Refused(Refusal::Denied("no".into())),
            Failure::Refused(Refusal::Gone),
            Failure::Refused(Refusal::NotFound),
            Failure::Refused(Refusal::LeaseExpired),
            Failure::Refused(Refusal::Expired),
            Failure::Refused(Refusal::Superseded),
            Failure::Refused(Refusal::Exited(panic.clone())),
            Failure::Lost(CallError::NoReply),
            Failure::Lost(CallError::Overloaded),
            Failure::Lost(CallError::NotSaved(SaveError::InDoubt)),
            Failure::Lost(CallError::NotSaved(SaveError::Failed("no disk".into()))),
            Failure::Lost(CallError::NotSaved(SaveError::Refused("too long".into()))),
            Failure::Lost(CallError::NotSaved(SaveError::Incomplete(
                "too long".into(),
            ))),
            Failure::Lost(CallError::NotSaved(SaveError::Blocked("no room".into()))),
            Failure::Lost(CallError::LeaseExpired),
            Failure::Lost(CallError::Unencodable("no disk".into())),
            Failure::Lost(CallError::ReplyTooLong {
                length: ARCHIVE_BYTES_MAX + 1,
                length_max: ARCHIVE_BYTES_MAX,
            }),
            Failure::Lost(CallError::Exited(panic)),
        ];
        for sent in failures {
            assert_eq!(failure(&refused(1, 2, 3, &sent)), sent);
        }
    }

    #[test]
    fn each_exit_reason_arrives_as_it_was_sent() {
        let reasons = [
            ExitReason::Normal,
            ExitReason::Shutdown,
            ExitReason::shutdown_with("s"),
            ExitReason::Killed,
            ExitReason::Panic {
                message: "m".into(),
                location: "l".into(),
            },
            ExitReason::Error("e".into()),
            ExitReason::LeaseExpired,
            ExitReason::Stuck {
                handler: "h".into(),
            },
            ExitReason::NodeDown,
            ExitReason::Gone,
            ExitReason::MonitorsFull,
        ];
        for sent in reasons {
            assert_eq!(reason(&outcome(&sent)), sent);
        }
    }

    #[test]
    fn an_unknown_code_is_a_reply_that_cannot_be_read() {
        let mut newer = refused(1, 2, 3, &Failure::Lost(CallError::NoReply));
        newer.outcome.code = 999;
        assert_eq!(failure(&newer), Failure::Lost(CallError::Malformed));
    }
}
