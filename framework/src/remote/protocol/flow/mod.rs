//! Flow control: a full mailbox slows its own senders down, and no other user of their session.
//!
//! ```text
//! sender                                       receiver
//!   Credits ---------- casts and calls ------->  a mailbox, or else the actor's backlog
//!           <--------- Credit ----------------   Backlogs
//!
//! credits        the casts that this end may send, and the senders that wait for credit
//! backlogs       the messages that wait for room, and the credit that their sender is given
//! refused_casts  refused casts, counted so that one frame answers many
//! ```
//! *Credit* is the number of bytes of casts that the receiver allows the sender to send. The credit
//! of the session bounds the receiver's memory. An actor's *backlog* is the queue of messages that
//! wait for room in its mailbox. An actor has a credit of its own only while its backlog is long,
//! so neither end keeps any state for an actor that keeps up. These are the rules W23 and W48 to
//! W52 of the wire format. Pure.

mod backlogs;
mod credits;
mod refused_casts;
#[cfg(test)]
mod tests;

pub(crate) use self::backlogs::{Backlogs, Parked};
pub(crate) use self::credits::{Credits, NoCredit};
pub(crate) use self::refused_casts::RefusedCasts;
use crate::message::shape;
use crate::remote::wire::frame::{Frame, RequestHead};

/// The id of the cast that carries a [`Credit`]. No method can have this name.
pub(crate) const CREDIT_ID: u64 = shape::message_id("quorate", "credit");

/// The limit on the total `cost` of casts in flight: 32 MiB, which allows 220 MB/s at a round trip
/// of 150 ms.
const UNREAD_BYTES_MAX: i64 = 32 << 20;
/// The value that encodes `Credit::Lifted` on the wire.
const LIFTED: u64 = u64::MAX;

/// Returns the credit that a message uses, given the size of its encoded arguments. Both ends use
/// this formula.
#[inline]
fn cost(archive_bytes: usize) -> i64 {
    64 + i64::from(archive_bytes as u32)
}

/// A change of the credit for casts, which their receiver sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Credit {
    /// Adds to the credit of the session.
    Session { bytes: i64 },
    /// Adds to the credit of one actor, and limits the actor if it was not limited.
    Actor { target: u64, bytes: i64 },
    /// Ends the limit of one actor.
    Lifted { target: u64 },
}

impl Credit {
    /// Reads a cast with [`CREDIT_ID`]. `None` when it is no valid credit.
    pub(crate) fn parse(head: &RequestHead, archive: &[u8]) -> Option<Self> {
        let value = u64::from_le_bytes(archive.try_into().ok()?);
        let (target, bytes) = (head.target, i64::try_from(value).ok());
        Some(match target {
            0 => Self::Session { bytes: bytes? },
            _ if value == LIFTED => Self::Lifted { target },
            _ => Self::Actor {
                target,
                bytes: bytes?,
            },
        })
    }

    pub(crate) fn to_frame(self) -> Frame {
        let (target, value) = match self {
            Self::Session { bytes } => (0, bytes.unsigned_abs()),
            Self::Actor { target, bytes } => (target, bytes.unsigned_abs()),
            Self::Lifted { target } => (target, LIFTED),
        };
        let head = RequestHead {
            target,
            id: CREDIT_ID,
            shape: 0,
            request: 0,
            singleton: 0,
            epoch: 0,
            timeout: None,
            has_short_wait: false,
            trace: None,
        };
        let archive = value.to_le_bytes().to_vec().into();
        Frame::Request { head, archive }
    }
}
