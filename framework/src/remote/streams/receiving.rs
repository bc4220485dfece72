//! The reader of a stream whose actor is on another node. It has no task: the session keeps the
//! batches, and the reader's polls decode them and send the pulls.

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use rkyv::rancor::Error;
use rkyv::util::AlignedVec;
use tokio::sync::oneshot;

use super::window::Window;
use super::{CANCEL, CLAIM, ID, LIMITED_BATCH, PULL, SESSION_STREAMS_MAX, batch, cast_head};
use crate::actor::request::node_link::{
    MessageHead, NodeLink as _, ReceivedReply, RequestId, SendError,
};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::stream::{NextItem, RemoteSource, StreamEnd, StreamError};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::codec::Codec;
use crate::message::{Body, Encodable};
use crate::remote::driver::open_session::OpenSession;
use crate::remote::driver::session_link::SessionLink;
use crate::remote::frame::{Frame, RequestHead};

const NODE_DOWN: StreamError = StreamError::Interrupted(ExitReason::NodeDown);
const GONE: StreamError = StreamError::Interrupted(ExitReason::Gone);
const SUPERSEDED: StreamError = StreamError::Interrupted(ExitReason::LeaseExpired);

/// The streams that this end of a session reads.
#[derive(Default)]
pub(super) struct ReceivedStreams {
    by_number: BTreeMap<u64, Arrived>,
    /// The sum of the growth of their windows.
    growth: usize,
}

/// The batches that wait for one reader. The window bounds them.
struct Arrived {
    /// Each batch, and whether it has used up the sender's credit.
    batches: VecDeque<(AlignedVec<16>, bool)>,
    window: Window,
    /// Whether the next batch came after news of a later holder of the actor's lease.
    is_superseded: bool,
    reader: Option<Waker>,
}

pub(super) struct RemoteStream<T> {
    system: System,
    node: NodeId,
    number: u64,
    /// Keeps the session open. `None` if the node cannot be reached.
    link: Option<Arc<SessionLink>>,
    is_passed_on: bool,
    claim: Option<Claim>,
    /// The rest of the last batch. `None` stands for an item that is not valid.
    items: VecDeque<Option<T>>,
}

/// A stream that this node reads. Dropping this cancels it.
struct Claim {
    link: Arc<SessionLink>,
    number: u64,
    call: Option<RequestId>,
    answer: oneshot::Receiver<Result<ReceivedReply, Failure>>,
    end: Option<StreamEnd>,
}

/// Keeps a batch for its reader. Returns false if the sender had no credit.
pub(super) fn accept(
    session: &OpenSession,
    system: &System,
    head: &RequestHead,
    body: &[u8],
) -> bool {
    // A copy, because a small batch would keep the whole receive buffer in memory.
    let mut items = AlignedVec::with_capacity(body.len());
    items.extend_from_slice(body);
    let token = FencingToken {
        singleton: head.singleton,
        epoch: head.epoch,
    };
    let mut streams = session.streams.received.lock();
    let Some(stream) = streams.by_number.get_mut(&head.target) else {
        // The batch has crossed a cancellation.
        return true;
    };
    if !stream.window.handle_arrival(batch::cost(body.len())) {
        return false;
    }
    stream.is_superseded |= !system.highest().admit(token);
    if !stream.is_superseded {
        stream
            .batches
            .push_back((items, head.shape == LIMITED_BATCH));
    }
    let reader = stream.reader.take();
    drop(streams);
    if let Some(reader) = reader {
        reader.wake();
    }
    true
}

impl<T> RemoteStream<T> {
    pub(super) fn new(system: System, node: NodeId, number: u64) -> Self {
        Self {
            link: system.nodes().session_with(&system, &node),
            system,
            node,
            number,
            is_passed_on: false,
            claim: None,
            items: VecDeque::new(),
        }
    }
}

impl<T: Encodable> RemoteSource<T> for RemoteStream<T> {
    fn poll_next(&mut self, task: &mut Context<'_>) -> Poll<NextItem<T>> {
        loop {
            if let Some(item) = self.items.pop_front() {
                return Poll::Ready(
                    item.map(Some)
                        .ok_or(StreamError::Failed(CallError::Malformed)),
                );
            }
            let claim = if let Some(claim) = &mut self.claim {
                claim
            } else {
                let link = self.link.clone().ok_or(NODE_DOWN)?;
                self.claim.insert(Claim::send(
                    link,
                    self.number,
                    &T::Codec::SCHEMA.own().text,
                )?)
            };
            let Some(batch) = ready!(claim.poll_batch(task))? else {
                return Poll::Ready(Ok(None));
            };
            self.system
                .clone()
                .receive(|| decode(&batch, &mut self.items));
        }
    }

    fn pass_on(&mut self) -> (NodeId, u64) {
        self.is_passed_on = true;
        (self.node.clone(), self.number)
    }
}

impl<T> Drop for RemoteStream<T> {
    fn drop(&mut self) {
        // A copy of this stream may have a reader in the same session.
        if let (Some(link), None, false) = (&self.link, &self.claim, self.is_passed_on)
            && !link
                .session()
                .streams
                .received
                .lock()
                .by_number
                .contains_key(&self.number)
        {
            cast(link.session(), CANCEL, self.number, &[]);
        }
    }
}

impl Claim {
    fn send(
        link: Arc<SessionLink>,
        number: u64,
        schema: &'static str,
    ) -> Result<Self, StreamError> {
        link.session().streams.received.lock().add(number)?;
        let (reply, answer) = oneshot::channel();
        let mut claim = Self {
            link,
            number,
            call: None,
            answer,
            end: None,
        };
        let head = MessageHead {
            target: number,
            id: ID,
            shape: CLAIM,
            token: FencingToken::NONE,
            deadline: None,
            trace: None,
        };
        let schema = Body::new(schema.into());
        let sent = claim
            .link
            .send(head, &mut |buf| buf.append_archive(&schema), Some(reply));
        claim.call = sent.map_err(|error| match error {
            SendError::Down | SendError::Gone => NODE_DOWN,
            _ => StreamError::Failed(CallError::Overloaded),
        })?;
        Ok(claim)
    }

    fn poll_batch(&mut self, task: &mut Context<'_>) -> Poll<NextItem<AlignedVec<16>>> {
        // In this order, because all batches have arrived once the end has.
        if self.end.is_none()
            && let Poll::Ready(answer) = Pin::new(&mut self.answer).poll(task)
        {
            self.end = Some(match answer {
                Ok(Ok(_)) => Ok(()),
                // The peer has said goodbye before it read the claim.
                Ok(Err(Failure::Refused(_))) if !self.link.is_up() => Err(NODE_DOWN),
                Ok(Err(failure)) => Err(error_of(failure)),
                Err(_) => Err(NODE_DOWN),
            });
        }
        let session = self.link.session();
        let mut streams = session.streams.received.lock();
        let ReceivedStreams { by_number, growth } = &mut *streams;
        let stream = by_number.get_mut(&self.number).ok_or(GONE)?;
        let Some((items, was_limited)) = stream.batches.pop_front() else {
            let end = stream
                .is_superseded
                .then_some(Err(SUPERSEDED))
                .or_else(|| self.end.clone());
            let earlier = stream.reader.replace(task.waker().clone());
            drop((streams, earlier));
            return end.map_or(Poll::Pending, |end| Poll::Ready(end.map(|()| None)));
        };
        let credit = stream
            .window
            .handle_read(batch::cost(items.len()), was_limited, growth);
        drop(streams);
        if let Some(credit) = credit {
            cast(session, PULL, self.number, &(credit as u32).to_le_bytes());
        }
        Poll::Ready(Ok(Some(items)))
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let session = self.link.session();
        let _arrived = session.streams.received.lock().remove(self.number);
        if let (Some(call), None) = (self.call, &self.end) {
            self.link.forget(call);
            cast(session, CANCEL, self.number, &[]);
        }
    }
}

impl ReceivedStreams {
    fn add(&mut self, number: u64) -> Result<(), StreamError> {
        if self.by_number.contains_key(&number) {
            return Err(GONE);
        }
        if self.by_number.len() >= SESSION_STREAMS_MAX {
            return Err(StreamError::TooMany);
        }
        let stream = Arrived {
            batches: VecDeque::new(),
            window: Window::new(),
            is_superseded: false,
            reader: None,
        };
        self.by_number.insert(number, stream);
        Ok(())
    }

    fn remove(&mut self, number: u64) -> Option<Arrived> {
        self.by_number
            .remove(&number)
            .inspect(|it| self.growth -= it.window.growth())
    }
}

/// Validates and reads the items of a batch, up to the first one that is not valid.
fn decode<T: Encodable>(bytes: &[u8], items: &mut VecDeque<Option<T>>) {
    let mut at = 0;
    while at < bytes.len() && items.back().is_none_or(Option::is_some) {
        let archived = batch::take(bytes, &mut at).and_then(|it| rkyv::access::<_, Error>(it).ok());
        items.push_back(archived.and_then(|it| T::Codec::read_whole(it).ok()));
    }
}

fn cast(session: &OpenSession, kind: u64, number: u64, body: &[u8]) {
    if session.is_open() {
        session.send_frame(&Frame::Request {
            head: cast_head(kind, number),
            archive: Bytes::copy_from_slice(body),
        });
    }
}

/// Returns the end that the refusal of a claim stands for.
fn error_of(failure: Failure) -> StreamError {
    match failure {
        Failure::Refused(Refusal::Full) => StreamError::TooMany,
        Failure::Refused(_) => GONE,
        Failure::Lost(CallError::Exited(reason)) => StreamError::Interrupted(reason),
        Failure::Lost(CallError::NodeDown) => NODE_DOWN,
        Failure::Lost(CallError::LeaseExpired) => SUPERSEDED,
        Failure::Lost(CallError::NoReply) => StreamError::Abandoned,
        Failure::Lost(CallError::ReplyTooLong { length, .. }) => {
            StreamError::Failed(CallError::ReplyTooLong {
                length,
                length_max: batch::ITEM_BYTES_MAX,
            })
        }
        Failure::Lost(error) => StreamError::Failed(error),
    }
}
