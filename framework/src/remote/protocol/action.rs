//! The instructions of a [`Session`] to its driver, and the reasons for its end. Pure.

use std::time::Duration;

use bytes::Bytes;

use super::session::Handles;
#[cfg(doc)]
use super::session::{Heartbeat, Session};
use crate::remote::wire::code;
use crate::remote::wire::frame::{Frame, Outcome, Refused, Reply, RequestHead};
use crate::remote::wire::header::FrameError;
use crate::upgrade;

/// The reason for a session's end.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CloseReason {
    /// The peer said goodbye. The value has its reason as a text in the field `detail`, and as a
    /// number of the [wire format][wire] in the field `code`.
    ///
    /// [wire]: https://docs.rs/crate/quorate/latest/source/docs/internals/wire-format.md
    Goodbye(Outcome),
    /// The connection ended or failed without a goodbye.
    Disconnected,
    /// No byte came from the peer for [`Heartbeat::dead_after`].
    Silent,
    /// The peer did not read its answers.
    Overloaded,
    /// The peer broke the protocol.
    Violation(&'static str),
    /// The bytes from the peer are no frames.
    Garbage(FrameError),
    /// This end closed it.
    Closed,
    /// This end's system shut down.
    Shutdown,
    /// This end no longer trusts the peer: this end's certificate authorities were replaced, or the
    /// peer's credential has ended.
    Untrusted,
}

impl CloseReason {
    /// Returns the goodbye for the peer; `None` when the peer cannot read it any more.
    pub fn goodbye(&self) -> Option<Outcome> {
        let code = match self {
            Self::Goodbye(_) | Self::Disconnected => return None,
            Self::Silent => code::goodbye::SILENT,
            Self::Overloaded => code::goodbye::OVERLOADED,
            Self::Violation(_) | Self::Garbage(_) => code::goodbye::PROTOCOL,
            Self::Closed => code::goodbye::CLOSED,
            Self::Shutdown => code::goodbye::SHUTDOWN,
            Self::Untrusted => code::goodbye::UNTRUSTED,
        };
        Some(Outcome {
            code,
            detail: self.to_string(),
        })
    }

    /// Returns whether either end has closed a session that worked.
    pub(crate) fn is_orderly(&self) -> bool {
        let is_orderly = |code| matches!(code, code::goodbye::SHUTDOWN | code::goodbye::CLOSED);
        match self {
            Self::Goodbye(outcome) => is_orderly(outcome.code),
            own => matches!(own, Self::Closed | Self::Shutdown),
        }
    }

    /// Returns the goodbye of a shutdown. It tells the peer that no call with a number above
    /// `last_call` was read (W45).
    pub(crate) fn goodbye_after(last_call: u64) -> Outcome {
        Outcome {
            code: code::goodbye::SHUTDOWN,
            detail: upgrade::with_last_call(&Self::Shutdown, last_call),
        }
    }

    /// Returns the highest number of a call that the peer has read, if its goodbye says so.
    pub(crate) fn last_call(&self) -> Option<u64> {
        match self {
            Self::Goodbye(outcome) if outcome.code == code::goodbye::SHUTDOWN => {
                upgrade::last_call_in(&outcome.detail)
            }
            _ => None,
        }
    }
}

impl std::fmt::Display for CloseReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Goodbye(outcome) => write!(f, "the peer closed the session: {}", outcome.detail),
            Self::Disconnected => f.write_str("the connection ended"),
            Self::Silent => f.write_str("no byte came from the other node for too long"),
            Self::Overloaded => f.write_str("the other node did not read its answers"),
            Self::Violation(what) => write!(f, "protocol violation: {what}"),
            Self::Garbage(error) => error.fmt(f),
            Self::Closed => f.write_str("the session was closed"),
            Self::Shutdown => f.write_str("the system shuts down"),
            Self::Untrusted => f.write_str(
                "the new authorities or roles do not accept the certificate of the other end",
            ),
        }
    }
}

/// An instruction to the driver, after a frame of the peer.
#[derive(Debug)]
pub enum Action<H: Handles> {
    /// Nothing.
    None,
    /// Append this frame to the outgoing batch.
    Send(Frame),
    /// Deliver the message to its target, and answer when it is refused.
    Deliver {
        /// The head of the request.
        head: RequestHead,
        /// The archive of the arguments.
        archive: Bytes,
    },
    /// Find the actor by its name, and answer.
    Resolve {
        /// The number of the lookup.
        lookup: u64,
        /// The actor's name.
        name: String,
        /// The actor's wire name.
        actor: String,
    },
    /// Call [`Session::watching`], then watch the actor. When the actor ends, send the frame that
    /// [`Session::downed`] returns. If the actor does not exist, answer with a `Down` at once.
    Watch {
        /// The monitor's number.
        monitor: u64,
        /// The actor's number.
        target: u64,
        /// Whether the monitor is a permit to cast (rule W63). Its watch outlasts its `Down`.
        is_permit: bool,
    },
    /// End a watch.
    Unwatch {
        /// The watch, as it was entered.
        watch: H::Watch,
    },
    /// Give a caller its reply.
    Reply {
        /// Waits for the reply.
        caller: H::Caller,
        /// The head of the reply.
        head: Reply,
        /// The archive of the reply.
        archive: Bytes,
    },
    /// Tell a caller that it gets no reply.
    Refused {
        /// Waits for a reply.
        caller: H::Caller,
        /// The refusal.
        refused: Refused,
    },
    /// Report a cast that was not handled.
    DeadLetter(Refused),
    /// Give a lookup, or a request for a permit, its answer.
    Found {
        /// Waits for the answer.
        seeker: H::Seeker,
        /// The target, or the reason why there is none.
        answer: Result<u64, Outcome>,
    },
    /// Note that the peer has answered a ping after this time.
    RoundTrip(Duration),
    /// Tell a watcher that its actor ended.
    Down {
        /// Watches the actor.
        watcher: H::Watcher,
        /// The end: a code of [`code::exit`].
        outcome: Outcome,
    },
    /// End the session with [`Session::close`].
    Close(CloseReason),
}

/// An instruction to the driver, from the heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pulse {
    /// Do nothing before [`Session::next_deadline`].
    Quiet,
    /// Append this frame to the outgoing batch.
    Ping(Frame),
    /// End the session: the peer is silent.
    Dead,
}

/// All that waited in a session when it ended, each in the order in which it was entered.
#[derive(Debug)]
pub struct Leftovers<H: Handles> {
    /// Calls without a reply.
    pub callers: Vec<H::Caller>,
    /// Lookups and requests for permits without an answer.
    pub seekers: Vec<H::Seeker>,
    /// Local watchers of the peer's actors.
    pub watchers: Vec<H::Watcher>,
    /// Watches that are kept for the peer.
    pub watches: Vec<H::Watch>,
}
