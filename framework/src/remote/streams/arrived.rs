//! The items of remote streams that have arrived in a session, and wait for their readers.
//!
//! Items arrive in *batches* once a reader has *claimed* the stream. The stream's *window* limits
//! their size. *Copies* of the first items arrive earlier, right behind the reply with the stream.

use std::collections::{BTreeMap, VecDeque};
use std::task::Waker;

use rkyv::util::AlignedVec;

use super::copies::{HEAD_BYTES, SESSION_BYTES_MAX, STREAM_BYTES_MAX};
use super::window::Window;
use super::{COPY, LIMITED_BATCH, LIMITED_RUNS, RUNS, SESSION_STREAMS_MAX, batch};
use crate::actor::request::node_link::Answer as _;
use crate::actor::stream::StreamError;
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::lease::fencing::FencingToken;
use crate::remote::driver::open_session::OpenSession;
use crate::remote::wire::frame::RequestHead;

/// The streams that this end of a session reads, or may come to read.
#[derive(Default)]
pub(super) struct ReceivedStreams {
    claimed: BTreeMap<u64, Arrived>,
    /// The total by which the windows of the claimed streams have grown.
    growth: usize,
    unclaimed: BTreeMap<u64, Arrived>,
    /// The total cost of the copies of the unclaimed streams.
    copied: usize,
}

/// The batches that wait for one reader. The window bounds them, except for the copies.
pub(super) struct Arrived {
    batches: VecDeque<ArrivedBatch>,
    window: Window,
    /// The hash of the item schema that copies must have. The next field, `copied`, is the cost
    /// (size plus overhead) of the copies so far.
    schema: u64,
    copied: usize,
    /// Set when a batch has come from an actor whose lease is known to have a later holder. That
    /// batch and all later ones are dropped.
    pub(super) is_superseded: bool,
    pub(super) reader: Option<Waker>,
}

pub(super) struct ArrivedBatch {
    pub(super) archives: AlignedVec<16>,
    kind: u64,
}

/// Keeps a batch or a copy for its reader. Returns false if the sender has exceeded its limit.
pub(super) fn accept(
    session: &OpenSession,
    system: &System,
    head: &RequestHead,
    body: &[u8],
) -> bool {
    let start = if head.shape == COPY { HEAD_BYTES } else { 0 };
    let Some((schema, bytes)) = body.split_at_checked(start) else {
        return false;
    };
    // Copies the bytes, because a small batch would keep the whole receive buffer in memory.
    let mut archives = AlignedVec::with_capacity(bytes.len());
    archives.extend_from_slice(bytes);
    let (token, cost) = (
        FencingToken {
            singleton: head.singleton,
            epoch: head.epoch,
        },
        batch::cost(body.len()),
    );
    let mut streams = session.streams.received.lock();
    let stream = match schema.first_chunk() {
        Some(schema) => streams.for_copy(head.target, u64::from_le_bytes(*schema), cost),
        None => streams.for_batch(head.target, cost),
    };
    let Ok(Some(stream)) = stream else {
        return stream.is_ok();
    };
    let token = session.guarded().map_or(token, |it| it.token(token));
    stream.is_superseded |= !system.highest().admit(token);
    if !stream.is_superseded {
        stream.batches.push_back(ArrivedBatch {
            archives,
            kind: head.shape,
        });
    }
    let reader = stream.reader.take();
    drop(streams);
    if let Some(reader) = reader {
        reader.wake();
    }
    true
}

/// The peer has sent more than it may.
struct NoRoom;

impl ReceivedStreams {
    /// Registers a reader, whose item schema has the hash `schema`. Copies that have already
    /// arrived with the same schema become its first items.
    pub(super) fn claim(&mut self, number: u64, schema: u64) -> Result<(), StreamError> {
        if self.claimed.contains_key(&number) {
            return Err(StreamError::Interrupted(ExitReason::Gone));
        }
        if self.claimed.len() >= SESSION_STREAMS_MAX {
            return Err(StreamError::TooMany);
        }
        let copies = self.take_copies(number).filter(|it| it.schema == schema);
        self.claimed
            .insert(number, copies.unwrap_or_else(|| Arrived::new(schema)));
        Ok(())
    }

    pub(super) fn get(&mut self, number: u64) -> Option<&mut Arrived> {
        self.claimed.get_mut(&number)
    }

    /// Returns the next batch of a claimed stream, and the credit (in bytes) to give back to the
    /// sender, if any is due.
    pub(super) fn next_batch(&mut self, number: u64) -> Option<(ArrivedBatch, Option<usize>)> {
        let Arrived {
            batches, window, ..
        } = self.claimed.get_mut(&number)?;
        let next = batches.pop_front()?;
        let was_limited = matches!(next.kind, LIMITED_BATCH | LIMITED_RUNS);
        let credit = match next.kind {
            COPY => None,
            _ => window.handle_read(
                batch::cost(next.archives.len()),
                was_limited,
                &mut self.growth,
            ),
        };
        Some((next, credit))
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<Arrived> {
        let stream = self.claimed.remove(&number);
        stream.inspect(|it| self.growth -= it.window.growth())
    }

    /// Removes the copies of a stream that has no reader here.
    pub(super) fn take_copies(&mut self, number: u64) -> Option<Arrived> {
        let stream = self.unclaimed.remove(&number);
        stream.inspect(|it| self.copied -= it.copied)
    }

    /// Returns the stream for a batch, or `None` if the reader has cancelled the stream meanwhile.
    fn for_batch(&mut self, number: u64, cost: usize) -> Result<Option<&mut Arrived>, NoRoom> {
        let Some(stream) = self.claimed.get_mut(&number) else {
            return Ok(None);
        };
        stream
            .window
            .handle_arrival(cost)
            .then_some(Some(stream))
            .ok_or(NoRoom)
    }

    /// Returns the stream that takes a copy; `None` if its reader has another type.
    fn for_copy(
        &mut self,
        number: u64,
        schema: u64,
        cost: usize,
    ) -> Result<Option<&mut Arrived>, NoRoom> {
        let stream = self.claimed.get_mut(&number).unwrap_or_else(|| {
            self.copied += cost;
            self.unclaimed
                .entry(number)
                .or_insert_with(|| Arrived::new(schema))
        });
        stream.copied += cost;
        if stream.copied > STREAM_BYTES_MAX || self.copied > SESSION_BYTES_MAX {
            return Err(NoRoom);
        }
        Ok((stream.schema == schema).then_some(stream))
    }
}

impl Arrived {
    fn new(schema: u64) -> Self {
        Self {
            batches: VecDeque::new(),
            window: Window::new(),
            schema,
            copied: 0,
            is_superseded: false,
            reader: None,
        }
    }
}

impl ArrivedBatch {
    pub(super) fn has_runs(&self) -> bool {
        matches!(self.kind, RUNS | LIMITED_RUNS | COPY)
    }
}
