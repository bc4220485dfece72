//! The reader of a stream whose actor is on another node. Its first poll *claims* the stream, which
//! starts the transfer. It has no task of its own: the session stores the arriving batches, and the
//! reader's polls decode them and send *pulls*, which allow the sender to send more.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use rkyv::de::Pool;
use rkyv::rancor::Error;
use tokio::sync::oneshot;

use super::arrived::ArrivedBatch;
use super::batch::{self, ArchivedRun};
use super::{CANCEL, CLAIM, ID, PULL, cast, copies};
use crate::actor::request::guard::UntrustedSender;
use crate::actor::request::node_link::{
    Answer as _, MessageHead, NodeLink as _, ReceivedReply, ReplyLink, RequestId, SendError,
};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::stream::{NextItem, RemoteSource, StreamEnd, StreamError};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::codec::{Codec, Unarchiver};
use crate::message::schema::OwnSchema;
use crate::message::{Body, Encodable};
use crate::remote::driver::session_link::SessionLink;

const NODE_DOWN: StreamError = StreamError::Interrupted(ExitReason::NodeDown);
const GONE: StreamError = StreamError::Interrupted(ExitReason::Gone);
const SUPERSEDED: StreamError = StreamError::Interrupted(ExitReason::LeaseExpired);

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

impl<T> RemoteStream<T> {
    pub(super) fn new(system: System, node: NodeId, number: u64) -> Self {
        let of_reply = ReplyLink::current().filter(|it| *it.node() == node && it.is_up());
        let of_reply = of_reply.and_then(|it| it.session_handle()?.downcast().ok());
        Self {
            link: of_reply.or_else(|| system.nodes().session_with(&system, &node)),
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
                self.claim
                    .insert(Claim::send(link, self.number, T::Codec::SCHEMA.own())?)
            };
            let Some(batch) = ready!(claim.poll_batch(task))? else {
                return Poll::Ready(Ok(None));
            };
            let _sender = UntrustedSender::enter(claim.link.session().guarded());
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
        // Cancels the stream unless it is claimed. The same stream may have arrived twice in this
        // session, and the other value may be reading it.
        if let (Some(link), None, false) = (&self.link, &self.claim, self.is_passed_on)
            && link
                .session()
                .streams
                .received
                .lock()
                .get(self.number)
                .is_none()
        {
            cast(link.session(), CANCEL, self.number, &[]);
        }
    }
}

impl Claim {
    fn send(
        link: Arc<SessionLink>,
        number: u64,
        schema: &'static OwnSchema,
    ) -> Result<Self, StreamError> {
        let hash = copies::hash_of(schema);
        link.session().streams.received.lock().claim(number, hash)?;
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
            has_short_wait: false,
            trace: None,
        };
        let schema = Body::new(schema.text.as_str().into());
        let sent = claim
            .link
            .send(head, &mut |buf| buf.append_archive(&schema), Some(reply));
        claim.call = sent.map_err(|error| match error {
            SendError::Down | SendError::Gone => NODE_DOWN,
            _ => StreamError::Failed(CallError::Overloaded),
        })?;
        Ok(claim)
    }

    fn poll_batch(&mut self, task: &mut Context<'_>) -> Poll<NextItem<ArrivedBatch>> {
        // Checks for the end before taking a batch. All batches arrive before the end, so in this
        // order none can be missed.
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
        let Some((items, credit)) = streams.next_batch(self.number) else {
            let stream = streams.get(self.number).ok_or(GONE)?;
            let end = stream
                .is_superseded
                .then_some(Err(SUPERSEDED))
                .or_else(|| self.end.clone());
            let earlier = stream.reader.replace(task.waker().clone());
            drop((streams, earlier));
            return end.map_or(Poll::Pending, |end| Poll::Ready(end.map(|()| None)));
        };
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

/// Validates and reads the items of a batch, up to the first one that is not valid.
fn decode<T: Encodable>(batch: &ArrivedBatch, items: &mut VecDeque<Option<T>>) {
    let mut at = 0;
    while at < batch.archives.len() {
        let read = batch::take(&batch.archives, &mut at).and_then(|archive| {
            let all = if !batch.has_runs() {
                std::slice::from_ref(rkyv::access::<_, Error>(archive).ok()?)
            } else if batch::is_short_run(archive) {
                rkyv::access::<ArchivedRun<T>, Error>(archive)
                    .ok()?
                    .as_slice()
            } else {
                return None;
            };
            let mut shared = Pool::new();
            for item in all {
                items.push_back(Some(
                    T::Codec::read(item, Unarchiver::wrap(&mut shared)).ok()?,
                ));
            }
            Some(())
        });
        if read.is_none() {
            return items.push_back(None);
        }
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
