//! Streams between nodes (rule W59).
//!
//! ```text
//! reader                                        the actor's node
//!    |  claim, a call ------------------------------->  |
//!    |  <---------------------------- batch, batch, ..  |   while there is credit
//!    |  pull, pull, .. ------------------------------>  |   each gives credit for further bytes
//!    |  <-------------- the end, which answers the call |
//!
//! address, offers      a stream in a message; the streams that wait for their claims
//! sending, receiving   the two ends of a claimed stream
//! batch, window        the bytes of a batch; the credit that a reader gives            (pure)
//! ```
//! These messages enter no mailbox and need no credit of the session, so neither a busy actor nor
//! a slow reader delays another stream.

mod address;
mod batch;
mod offers;
mod receiving;
mod sending;
mod window;

use std::sync::Arc;

pub(super) use self::offers::Offers;
use super::driver::open_session::OpenSession;
use super::frame::RequestHead;
use super::session::{CALLS_MAX, CloseReason};
use crate::actor::system::System;
use crate::message::shape;
use crate::runtime::lock::Mutex;

/// The id of all messages of streams. The field `shape` has one of the following kinds.
pub(super) const ID: u64 = shape::message_id("quorate", "stream");
const CLAIM: u64 = 1;
const BATCH: u64 = 2;
/// A batch that has used up the credit.
const LIMITED_BATCH: u64 = 3;
const PULL: u64 = 4;
const CANCEL: u64 = 5;

/// The most streams in each direction of a session. Each takes one of its calls.
const SESSION_STREAMS_MAX: usize = CALLS_MAX / 2;

/// The claimed streams of one session.
#[derive(Default)]
pub(super) struct SessionStreams {
    sent: sending::SentStreams,
    received: Mutex<receiving::ReceivedStreams>,
}

/// Handles a message with the id of streams.
#[inline(never)]
pub(super) fn handle(session: &Arc<OpenSession>, system: &System, head: &RequestHead, body: &[u8]) {
    let streams = &session.streams;
    let violation = |rule| session.close(CloseReason::Violation(rule));
    match (head.shape, head.request, body) {
        (CLAIM, 1.., _) => sending::begin(session, system, head, body),
        (BATCH | LIMITED_BATCH, 0, _) => {
            if !receiving::accept(session, system, head, body) {
                violation("items of a stream without credit");
            }
        }
        (PULL, 0, &[a, b, c, d]) => streams
            .sent
            .grant(head.target, u32::from_le_bytes([a, b, c, d])),
        (CANCEL, 0, []) => {
            streams.sent.remove(head.target);
            system.nodes().offers.withdraw(head.target);
        }
        _ => violation("a message of a stream that is not valid"),
    }
}

/// Returns the head of a message that has no answer.
fn cast_head(kind: u64, stream: u64) -> RequestHead {
    RequestHead {
        target: stream,
        id: ID,
        shape: kind,
        request: 0,
        singleton: 0,
        epoch: 0,
        timeout: None,
        trace: None,
    }
}
