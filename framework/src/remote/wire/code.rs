//! The codes in answers, refusals, `Down`s and goodbyes.
//!
//! They are part of the wire format: a number is never given a second
//! meaning. An unknown code is kept with its number and its text, because a newer peer may know
//! more codes.

/// Codes in the answer to a lookup.
pub mod lookup {
    /// Found. The target is valid.
    pub const FOUND: u32 = 0;
    /// No actor has this name.
    pub const NOT_FOUND: u32 = 1;
    /// The actor with this name has another type, whose wire name is in the text.
    pub const OTHER_ACTOR: u32 = 2;
}

/// Codes in a refusal. Up to 19 the message was certainly not handled; from 20 on it may have been.
pub mod refusal {
    /// The actor has no message with this id.
    pub const UNKNOWN_MESSAGE: u32 = 1;
    /// The receiver's version of the message has other arguments or another reply.
    pub const SCHEMA_MISMATCH: u32 = 2;
    /// The arguments are not a valid archive.
    pub const MALFORMED: u32 = 3;
    /// The actor's mailbox is full, and too many messages wait for room in it. With the value 1,
    /// the node is overloaded instead.
    pub const FULL: u32 = 4;
    /// The actor has ended for good, or the target was never given out.
    pub const GONE: u32 = 5;
    /// The message was still in the mailbox when the actor ended. The value is a code of
    /// [`super::exit`].
    pub const DRAINED: u32 = 6;
    /// The lease of the called actor expired before the message was handled.
    pub const LEASE_EXPIRED: u32 = 7;
    /// The deadline passed before the actor came to the message.
    pub const EXPIRED: u32 = 8;
    /// The receiver has seen a higher epoch of the singleton that sent the message.
    pub const SUPERSEDED: u32 = 9;
    /// The sender may not send this message. The refusal of a call has the reason in its text.
    pub const DENIED: u32 = 10;
    /// The actor has no saved state, and the method does not create one.
    pub const NOT_FOUND: u32 = 11;
    /// The actor handled the call and dropped its reply port.
    pub const NO_REPLY: u32 = 20;
    /// The actor ended before it answered. The value is a code of [`super::exit`].
    pub const EXITED: u32 = 21;
    /// The outgoing buffer to the caller's node had no room for the reply.
    pub const REPLY_OVERLOADED: u32 = 22;
    /// The lease of the called actor expired before it replied.
    pub const REPLY_LEASE_EXPIRED: u32 = 23;
    /// The reply could not be archived, for the reason in the text.
    pub const REPLY_FAILED: u32 = 24;
    /// The reply is longer than a frame may be. The value is its length in bytes, or less when
    /// archiving stopped before the end.
    pub const REPLY_TOO_LONG: u32 = 25;
    /// The state that the reply depends on may not have been saved, for the reason in the text. An
    /// empty text means that the store has not answered. A value other than 0 names a refusal.
    pub const NOT_SAVED: u32 = 26;
    /// Like `NOT_SAVED`, because the store is full.
    pub const STORE_FULL: u32 = 27;
    /// Like `NOT_SAVED`, because the state is too large. The value is the limit in bytes.
    pub const STATE_TOO_LARGE: u32 = 28;
}

/// Codes in a `Down`.
pub mod exit {
    /// The actor stopped of its own accord.
    pub const NORMAL: u32 = 0;
    /// The actor's supervisor stopped it.
    pub const SHUTDOWN: u32 = 1;
    /// The actor was killed.
    pub const KILLED: u32 = 2;
    /// The actor panicked. The text is the place, a line feed and the panic's message.
    pub const PANIC: u32 = 3;
    /// The actor's lease expired.
    pub const LEASE_EXPIRED: u32 = 4;
    /// There was no such actor when the monitor arrived.
    pub const GONE: u32 = 5;
    /// The actor ended itself with the error in the text.
    pub const ERROR: u32 = 6;
    /// The actor does not yield. The text is the handler's name.
    pub const STUCK: u32 = 7;
    /// An exit signal with this reason ended the actor: a session to a third node was lost.
    pub const NODE_DOWN: u32 = 8;
    /// The actor ended as expected, for the reason in the text.
    pub const SHUTDOWN_WITH: u32 = 9;
    /// The session holds as many monitors as it may, and this one was not set.
    pub const MONITORS_FULL: u32 = 10;
}

/// Codes in a goodbye.
pub mod goodbye {
    /// The node or its system shuts down.
    pub const SHUTDOWN: u32 = 0;
    /// The application closed the session.
    pub const CLOSED: u32 = 1;
    /// The receiver of the goodbye broke the protocol, as the text says.
    pub const PROTOCOL: u32 = 2;
    /// The receiver of the goodbye did not read its answers.
    pub const OVERLOADED: u32 = 3;
    /// The receiver of the goodbye was silent for too long.
    pub const SILENT: u32 = 4;
    /// The sender's new authorities do not accept the receiver's certificate.
    pub const UNTRUSTED: u32 = 5;
}
