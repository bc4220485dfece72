//! Streams between nodes (rules W59 to W61).
//!
//! ```text
//! reader                                        the actor's node
//!    |  <------- the reply, copies of the first items   |   until the claim arrives
//!    |  claim, a call ------------------------------->  |
//!    |  <---------------------------- batch, batch, ..  |   while there is credit
//!    |  pull, pull, .. ------------------------------>  |   each gives credit for further bytes
//!    |  <-------------- the end, which answers the call |
//!
//! address, offers      a stream in a message; the streams that no reader has claimed yet
//! sending, receiving   the two ends of a claimed stream
//! copies, arrived      the first items, sent ahead; the batches that wait for their readers
//! batch, window        the bytes of a batch; the credit that a reader gives            (pure)
//! ```
//! A stream in a message is *offered* until a reader *claims* it. The reader then sends *pulls*,
//! which give the sender *credit* for more bytes. *Copies* of the first items are sent before the
//! claim, to save a round trip. A *run* is several items in one archive.
//!
//! These messages enter no mailbox and need no credit of the session, so neither a busy actor nor a
//! slow reader delays another stream.

mod address;
mod arrived;
mod batch;
mod copies;
mod offers;
mod receiving;
mod sending;
mod window;

use std::sync::{Arc, Weak};

use bytes::Bytes;

pub(super) use self::copies::with_copies;
pub(super) use self::offers::Offers;
use super::driver::open_session::OpenSession;
use super::frame::{Frame, RequestHead};
use super::session::{CALLS_MAX, CloseReason};
use crate::actor::system::System;
use crate::message::shape;
use crate::runtime::lock::Mutex;

/// The message id that all messages of streams share. Their field `shape` is one of the kinds
/// below.
pub(super) const ID: u64 = shape::message_id("quorate", "stream");
const CLAIM: u64 = 1;
const BATCH: u64 = 2;
/// A batch that has used up the credit.
const LIMITED_BATCH: u64 = 3;
const PULL: u64 = 4;
const CANCEL: u64 = 5;
/// Like `BATCH` and `LIMITED_BATCH`, but each archive is a run of items instead of a single item.
const RUNS: u64 = 6;
const LIMITED_RUNS: u64 = 7;
const COPY: u64 = 8;
const COPIES_END: u64 = 9;

/// The most streams in each direction of a session. The claim of each stream is an open call, and
/// so counts towards the session's limit on calls.
const SESSION_STREAMS_MAX: usize = CALLS_MAX / 2;

/// The claimed streams of one session.
pub(super) struct SessionStreams {
    session: Weak<OpenSession>,
    sent: sending::SentStreams,
    copied: copies::CopiedBytes,
    received: Mutex<arrived::ReceivedStreams>,
}

impl SessionStreams {
    pub(super) fn new(session: Weak<OpenSession>) -> Self {
        Self {
            session,
            sent: sending::SentStreams::default(),
            copied: copies::CopiedBytes::default(),
            received: Mutex::default(),
        }
    }
}

/// Handles a message with the id of streams.
#[inline(never)]
pub(super) fn handle(session: &Arc<OpenSession>, system: &System, head: &RequestHead, body: &[u8]) {
    let streams = &session.streams;
    let violation = |rule| session.close(CloseReason::Violation(rule));
    match (head.shape, head.request, body) {
        (CLAIM, 1.., _) => sending::begin(session, system, head, body),
        (BATCH | LIMITED_BATCH | RUNS | LIMITED_RUNS | COPY, 0, _) => {
            if !arrived::accept(session, system, head, body) {
                violation("items of a stream without credit");
            }
        }
        (COPIES_END, 0, []) => drop(streams.received.lock().take_copies(head.target)),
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

/// Sends a message that has neither items nor an answer.
fn cast(session: &OpenSession, kind: u64, stream: u64, body: &[u8]) {
    if session.is_open() {
        session.send_frame(&Frame::Request {
            head: cast_head(kind, stream),
            archive: Bytes::copy_from_slice(body),
        });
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
        has_short_wait: false,
        trace: None,
    }
}
