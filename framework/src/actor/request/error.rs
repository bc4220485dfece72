//! The errors of calls and casts. Each variant says whether the message may have been handled.

use std::fmt;
use std::sync::Arc;

use crate::durable::NotFound;
use crate::header::deadlock::WaitStep;
use crate::header::exit::ExitReason;
#[cfg(doc)]
use crate::message::ARCHIVE_BYTES_MAX;
use crate::message::{EncodeError, TooLong};
use crate::runtime::private_text::BusyText;
use crate::storage::SaveError;

/// The error of a call: why there is no reply, and whether the message may have been handled.
///
/// A call that must be handled at most once is safe to repeat only with
/// [`once`](crate::Request::once), or if [`may_have_been_handled`](Self::may_have_been_handled) is
/// false.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The deadline passed. The message may have been handled, may be handled now or later, or
    /// never.
    #[error("no reply within the deadline")]
    Timeout,
    /// The deadline passed, and the called actor waits, directly or through others, for the caller:
    /// there could be no reply. As after [`Timeout`](Self::Timeout) the message may still be
    /// handled, now that the caller does not wait any more.
    ///
    /// In the cycle, the actor whose deadline passes first gets this error. Its turn then goes on,
    /// and so do the turns of the other actors. Deadlocks are detected between handlers, on one
    /// node or on several. Other nodes are asked in the last second before the deadline. If their
    /// answer is late, or the call's timeout is less than 40 ms, the error is `Timeout`.
    #[error(
        "no reply within the deadline, by a deadlock: the caller waits for {}, which is the caller",
        awaited(.chain)
    )]
    Deadlock {
        /// The cycle of calls, from the one that failed to a call of the actor that gets this
        /// error.
        chain: Arc<[WaitStep]>,
    },
    /// The actor has ended and is not restarted. Not handled.
    #[error("the actor is gone")]
    Gone,
    /// The actor ended for this reason before it replied. A message that was still in the mailbox
    /// was not handled. A message that was being handled may have been handled in part.
    ///
    /// If the supervisor stopped the actor, messages in the mailbox get [`ExitReason::Shutdown`],
    /// even if the actor was killed.
    #[error("the actor ended before it replied: it {0}")]
    Exited(ExitReason),
    /// The mailbox of an actor on another node is full, and the call cannot wait there: either 32
    /// MiB of calls already wait for room, or that node runs a release without flow control. Not
    /// handled. In all other cases a call waits for room, and fails with [`Timeout`](Self::Timeout)
    /// if it gets none.
    #[error("the actor's mailbox is full")]
    Full,
    /// The session between the nodes is full: 16 MiB wait to be written, or 65,536 calls wait for
    /// their replies. If this stopped the request, the message was not sent. If it stopped the
    /// reply, the message was handled and the reply is lost.
    #[error("the session between the nodes is full: too much waits to be written or answered")]
    Overloaded,
    /// The connection to the actor's node was lost. The message may have been handled.
    #[error("the connection to the actor's node was lost")]
    NodeDown,
    /// The actor on the other node has no such message, as it runs another version. Or that node
    /// has a release without [`once`](crate::Request::once). Not handled.
    #[error("`{actor}` on the other node has no message `{method}`")]
    UnknownMessage {
        /// The actor's name between nodes.
        actor: &'static str,
        /// The called method.
        method: &'static str,
    },
    /// The other node runs another version, whose types cannot hold these arguments or do not fit
    /// the reply. Its log names the field. Not handled.
    #[error("`{actor}::{method}` has another shape on the other node")]
    SchemaMismatch {
        /// The actor's name between nodes.
        actor: &'static str,
        /// The called method.
        method: &'static str,
    },
    /// The body of the request or of the reply was not a valid archive. The message was not handled
    /// in the first case, and handled in the second.
    #[error("the request or the reply was malformed")]
    Malformed,
    /// An actor called itself in its own turn, which could only end in a timeout. Not sent.
    #[error("an actor called itself")]
    SelfCall,
    /// A method with `&mut self` of an autosaved actor, or any method that has staged a change, has
    /// called a method that takes `&mut self` of an autosaved actor, or that stages a change. That
    /// change would outlast an undo of the caller's turn. Not sent.
    ///
    /// Any call gets this error if the turn has cast such a method to the called actor before,
    /// because the call must not overtake that cast.
    #[error(
        "`{actor}::{method}` was not called, because this turn may still be undone, while the call, \
         or a cast before it, would change that actor for good; send it durably with \
         `cx.send(..).stage()`; if you need its reply here, call it with `once` and a key that no \
         later request has, or after `cx.save(&self.field).await`; if the method only reads, give \
         it `&self`"
    )]
    UnsavedTurn {
        /// The called actor's name between nodes.
        actor: &'static str,
        /// The called method.
        method: &'static str,
    },
    /// The actor has `#[create]` methods and no saved state, and the called method is another one.
    /// Not handled, and nothing is stored, so the same idempotency key works after the creation.
    #[error("{NotFound}")]
    NotFound,
    /// The handler dropped the reply port without a reply. Handled.
    #[error("the handler dropped the reply port without a reply")]
    NoReply,
    /// A lease has expired, or a later holder of the same lease is known. If it was the caller's
    /// lease, the message was not sent or not handled. If it was the called actor's lease, the
    /// message may have been handled, and the reply was dropped.
    #[error("the lease of the caller or of the actor has expired")]
    LeaseExpired,
    /// The arguments take more than 8 MiB less 64 bytes, the most that one message carries to
    /// another node. Not sent.
    #[error(
        "the arguments take {length} bytes or more; a message to another node carries at most \
         {length_max}: send the value in parts"
    )]
    TooLong {
        /// The length in bytes at which archiving stopped. The whole archive has at least as many.
        length: usize,
        /// The most that is allowed, in bytes.
        length_max: usize,
    },
    /// The reply takes more than 8 MiB less 64 bytes, the most that one message carries to
    /// another node. Handled; the reply is lost.
    #[error(
        "the reply takes {length} bytes or more; a message to another node carries at most \
         {length_max}: answer in parts"
    )]
    ReplyTooLong {
        /// The length in bytes at which archiving stopped. The whole archive has at least as many.
        length: usize,
        /// The most that is allowed, in bytes.
        length_max: usize,
    },
    /// A value could not be encoded, for this reason: the arguments (not sent) or the reply
    /// (handled, and the reply is lost). One possible cause is a reply with a part that the
    /// caller's version of the program lacks.
    #[error("the arguments or the reply cannot be archived: {0}")]
    Unencodable(Arc<str>),
    /// A call with this [key](crate::Request::once) was handled before, and its reply was not
    /// saved. The method has not run again.
    #[error("the request was handled before, and its reply was not saved, or has another type")]
    AlreadyHandled,
    /// An earlier call with this idempotency key had another method or other arguments. Not
    /// handled.
    #[error("the key of the request was used for another request; use a new key")]
    KeyReused,
    /// The idempotency key has more than 256 bytes, or the key of the actor more than 1,024. Not
    /// sent.
    #[error("the key of the request has more than 256 bytes, or that of the actor more than 1,024")]
    KeyTooLong,
    /// The [first attempt](crate::durable::OnceCall::first_attempt) is older than the idempotency
    /// keys that the actor remembers. The method has not run for this attempt, but may have run for
    /// an earlier one.
    #[error(
        "the request is older than the keys that the actor keeps, so nobody knows whether it was \
         handled; look at the actor's state"
    )]
    TooOld,
    /// The actor already remembers 1,000 idempotency keys. This limit applies only with a
    /// `StateStore` of your own. Not handled.
    #[error(
        "the actor keeps the keys of 1,000 requests, and its store takes no further one; spread \
         the requests over more actors"
    )]
    TooManyKeys,
    /// The actor has no store in which to save the idempotency key. Not handled.
    #[error(
        "the actor has no store for the key of the request; give its spec a `store` or a \
         `reminder_store`"
    )]
    NoStore,
    /// The ref chooses any member of a group, so a repetition could reach a member that does not
    /// know the idempotency key. Not sent.
    #[error(
        "a ref from `any()` takes no key, because a repetition could run again on another member; \
         use keyed actors, or always choose the same ref from `each()`"
    )]
    AnyMember,
    /// The method has run, but its write has failed, or one of its changes could not be saved. The
    /// actor continues from its last saved state. Repeating the call with the same idempotency key
    /// is safe, but pointless if the error [is final](SaveError::is_final).
    ///
    /// A method also gets this error from a call that it makes after a write of its own actor has
    /// failed. That call was not sent.
    #[error("{}{}", .0, repeat_advice(.0))]
    NotSaved(SaveError),
    /// The node of a singleton, a keyed actor or a child has more calls than it can answer in time,
    /// and has refused this one. Not handled. Try again after a pause, or pass the refusal on.
    ///
    /// Calls that come from singletons, keyed actors and children have priority, and are refused
    /// last.
    #[error("{BusyText}")]
    Busy,
    /// The caller's credential does not allow this call, for this reason. Not handled.
    #[error("{0}")]
    Denied(Arc<str>),
}

impl CallError {
    /// Returns false only if it is certain that the call has had no effect, and never will: its
    /// method has not run, or its whole turn was undone because a change was refused. The call is
    /// then safe to repeat. As with any undo, work outside of Quorate stays done.
    pub fn may_have_been_handled(&self) -> bool {
        match self {
            Self::NotSaved(error) => error.may_have_been_saved(),
            Self::Gone
            | Self::Full
            | Self::UnknownMessage { .. }
            | Self::SchemaMismatch { .. }
            | Self::SelfCall
            | Self::NotFound
            | Self::UnsavedTurn { .. }
            | Self::TooLong { .. }
            | Self::KeyReused
            | Self::KeyTooLong
            | Self::TooManyKeys
            | Self::AnyMember
            | Self::NoStore
            | Self::Busy
            | Self::Denied(_) => false,
            Self::Timeout
            | Self::Deadlock { .. }
            | Self::Exited(_)
            | Self::Overloaded
            | Self::NodeDown
            | Self::Malformed
            | Self::NoReply
            | Self::LeaseExpired
            | Self::ReplyTooLong { .. }
            | Self::Unencodable(_)
            | Self::AlreadyHandled
            | Self::TooOld => true,
        }
    }

    /// Returns the error for arguments that could not be encoded.
    pub(crate) fn not_encoded(error: &EncodeError) -> Self {
        match error.too_long() {
            Some(TooLong { length, length_max }) => Self::TooLong { length, length_max },
            None => Self::Unencodable(error.to_string().into()),
        }
    }

    /// Returns the name of this error in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Timeout => "timeout",
            Self::Deadlock { .. } => "deadlock",
            Self::Gone => "gone",
            Self::Exited(_) => "exited",
            Self::Full => "full",
            Self::Overloaded => "overloaded",
            Self::NodeDown => "node_down",
            Self::UnknownMessage { .. } => "unknown_message",
            Self::SchemaMismatch { .. } => "schema_mismatch",
            Self::Malformed => "malformed",
            Self::SelfCall => "self_call",
            Self::NotFound => "not_found",
            Self::NoReply => "no_reply",
            Self::LeaseExpired => "lease_expired",
            Self::TooLong { .. } => "too_long",
            Self::ReplyTooLong { .. } => "reply_too_long",
            Self::Unencodable(_) => "unencodable",
            // These errors share one label, because each label adds a time series for each method.
            Self::AlreadyHandled
            | Self::KeyReused
            | Self::KeyTooLong
            | Self::TooOld
            | Self::TooManyKeys
            | Self::AnyMember
            | Self::NoStore => "request_key",
            Self::NotSaved(_) | Self::UnsavedTurn { .. } => "not_saved",
            Self::Busy => "busy",
            Self::Denied(_) => "denied",
        }
    }

    /// Returns the error for a reply that could not be encoded.
    pub(crate) fn reply_not_encoded(error: &EncodeError) -> Self {
        match error.too_long() {
            Some(TooLong { length, length_max }) => Self::ReplyTooLong { length, length_max },
            None => Self::Unencodable(error.to_string().into()),
        }
    }
}

fn awaited(chain: &[WaitStep]) -> String {
    let steps: Vec<_> = chain.iter().map(WaitStep::to_string).collect();
    steps.join(", which waits for ")
}

fn repeat_advice(error: &SaveError) -> &'static str {
    if error.is_final() || !error.may_have_been_saved() {
        return "";
    }
    "; only a request with a key is safe to repeat"
}

/// The error of a cast. The message was not sent, and is in the error.
///
/// The error is `Sync` only if all arguments of the actor are. Where `?` needs that, as for anyhow,
/// drop the message first with `.map_err(quorate::Error::from)`.
// The comment inside the next declaration is for users: the compiler quotes that line in its error
// for a missing `Sync`.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CastError<T /* if not `Sync`, write `.map_err(quorate::Error::from)?` */> {
    /// The mailbox is full, or too many casts wait for the start of this keyed actor.
    #[error("the actor's mailbox is full")]
    Full(T),
    /// The actor has ended and is not restarted, or a singleton has no location now.
    #[error("the actor is gone")]
    Gone(T),
    /// The session to the actor's node is full: 16 MiB wait to be written, or that node has not
    /// yet taken the earlier casts. Or too many casts wait for the starts of keyed actors.
    #[error("the outgoing buffer to the actor's node is full")]
    Overloaded(T),
    /// The connection to the actor's node was lost.
    #[error("the connection to the actor's node was lost")]
    NodeDown(T),
    /// The sender's lease has expired.
    #[error("the sender's lease has expired")]
    LeaseExpired(T),
    /// The arguments take more than 8 MiB less 64 bytes, the most that one message carries to
    /// another node.
    #[error(
        "the arguments take {length} bytes or more; a message to another node carries at most \
         {length_max}: send the value in parts"
    )]
    TooLong {
        /// The message that was not sent.
        message: T,
        /// The length in bytes at which archiving stopped. The whole archive has at least as many.
        length: usize,
        /// The most that is allowed, in bytes.
        length_max: usize,
    },
    /// The arguments cannot be archived, because a hand-written rkyv implementation failed.
    #[error("the arguments cannot be archived")]
    Unencodable(T),
}

impl<T> CastError<T> {
    /// Returns the error for arguments that could not be encoded.
    pub(crate) fn not_encoded(message: T, error: &EncodeError) -> Self {
        match error.too_long() {
            Some(TooLong { length, length_max }) => Self::TooLong {
                message,
                length,
                length_max,
            },
            None => Self::Unencodable(message),
        }
    }

    /// Returns the message.
    pub fn into_message(self) -> T {
        match self {
            Self::Full(message)
            | Self::Gone(message)
            | Self::Overloaded(message)
            | Self::NodeDown(message)
            | Self::LeaseExpired(message)
            | Self::TooLong { message, .. }
            | Self::Unencodable(message) => message,
        }
    }

    /// Returns the same error with another message.
    pub fn map<U>(self, f: impl FnOnce(T) -> U) -> CastError<U> {
        match self {
            Self::Full(message) => CastError::Full(f(message)),
            Self::Gone(message) => CastError::Gone(f(message)),
            Self::Overloaded(message) => CastError::Overloaded(f(message)),
            Self::NodeDown(message) => CastError::NodeDown(f(message)),
            Self::LeaseExpired(message) => CastError::LeaseExpired(f(message)),
            Self::TooLong {
                message,
                length,
                length_max,
            } => CastError::TooLong {
                message: f(message),
                length,
                length_max,
            },
            Self::Unencodable(message) => CastError::Unencodable(f(message)),
        }
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Full(_) => "Full",
            Self::Gone(_) => "Gone",
            Self::Overloaded(_) => "Overloaded",
            Self::NodeDown(_) => "NodeDown",
            Self::LeaseExpired(_) => "LeaseExpired",
            Self::TooLong { .. } => "TooLong",
            Self::Unencodable(_) => "Unencodable",
        }
    }
}

/// Leaves out the message, which need not be `Debug`.
impl<T> fmt::Debug for CastError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Why a request was certainly not handled. A redirected ref may send it to the next location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The actor is gone.
    Gone,
    /// The actor ended while the message was in its mailbox.
    Exited(ExitReason),
    /// The deadline passed while the message was in the mailbox.
    Expired,
    /// The mailbox is full.
    Full,
    /// The actor has no method with this id.
    UnknownMessage,
    /// The method has other arguments or another reply.
    SchemaMismatch,
    /// The body is not a valid archive.
    Malformed,
    /// The actor's lease has expired.
    LeaseExpired,
    /// The receiver has heard of a later holder of the sender's lease.
    Superseded,
    /// The node could not answer the call by its deadline.
    Busy,
    /// The actor has no saved state, and the method does not create one.
    NotFound,
    /// No actor can have a key of this length.
    KeyTooLong,
    /// The guard of the session does not allow the request, for this reason.
    Denied(Arc<str>),
}

impl Refusal {
    /// Returns the name of this reason in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Gone => "gone",
            Self::Exited(_) => "exited",
            Self::Expired => "expired",
            Self::Full => "full",
            Self::UnknownMessage => "unknown_message",
            Self::SchemaMismatch => "schema_mismatch",
            Self::Malformed => "malformed",
            Self::LeaseExpired => "lease_expired",
            Self::Superseded => "superseded",
            Self::NotFound => "not_found",
            Self::KeyTooLong => "request_key",
            Self::Busy => "busy",
            Self::Denied(_) => "denied",
        }
    }
}
