//! [`Promises`]: the receiving side of calls that follow the request for a keyed actor.
//!
//! A peer asks the key's *owner* (the actor that starts keyed actors) for an actor, and chooses a
//! *promised number* to stand for it. Calls to that number wait here until the owner has answered.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use super::super::frame::RequestHead;
use super::{KeyAnswer, KeyReply, KeyRequest, Opening};
use crate::actor::request::guard::{AccessKind, GuardedPeer};
use crate::actor::request::node_link::{Answer, RequestId};
use crate::actor::request::{Failure, Refusal};
use crate::actor::system::System;
use crate::durable::once::DURABLE_ID;
use crate::header::exit::ExitReason;
use crate::lease::fencing::FencingToken;
use crate::message::{Body, Message, decode_reply, encode, shape};

/// The most requests of one session that may wait for an owner. Also the most promised numbers that
/// are remembered after the answer, for calls that were still in flight.
const PROMISES_MAX: usize = 8_192;
/// The most bytes of the requests and calls that wait in one session.
const WAITING_BYTES_MAX: usize = 16 << 20;

/// When a peer's rights are checked, its request for a key counts as a call of the owner's method
/// with this name.
const OPEN_METHOD: &str = "open";

/// The promised numbers of one session. When a limit is reached, calls are refused with `Gone`. The
/// caller then waits for the actor's address, and sends its call again.
#[derive(Default)]
pub(crate) struct Promises {
    open: BTreeMap<u64, Promise>,
    waiting_bytes: usize,
    /// The actor of each number that was answered, or the reason why there is none.
    settled: BTreeMap<u64, Result<u64, Refusal>>,
    oldest_settled: VecDeque<u64>,
}

struct Promise {
    request: RequestHead,
    calls: Vec<(RequestHead, Body, Instant)>,
    bytes: usize,
    /// Set when a call was refused, so that no later one overtakes it.
    is_full: bool,
}

impl Promises {
    /// Handles a request for a key. [`settle`](Self::settle) must follow with the answer.
    pub(crate) fn begin(
        &mut self,
        (system, guarded): (&System, Option<&GuardedPeer>),
        head: &RequestHead,
        body: &Body,
    ) -> Result<Opening, Refusal> {
        let is_valid = head.request > 0
            && head.shape == KeyRequest::SHAPE
            && !self.open.contains_key(&head.target);
        let request = decode_reply::<KeyRequest>(body).ok().filter(|_| is_valid);
        let KeyRequest { owner, key } = request.ok_or(Refusal::Malformed)?;
        if let Some((peer, to)) = guarded.zip(system.nodes().exported(owner)) {
            let open = AccessKind::Call(shape::message_id(to.interface().name, OPEN_METHOD));
            peer.check(&*to, open, None).map_err(Refusal::Denied)?;
        }
        let bytes = cost(body);
        let has_room =
            self.open.len() < PROMISES_MAX && self.waiting_bytes + bytes <= WAITING_BYTES_MAX;
        let opener = system.nodes().key_opener.get().filter(|_| has_room);
        let opening = opener
            .and_then(|open| open(system, owner, key, head.timeout))
            .ok_or(Refusal::Gone)?;
        self.waiting_bytes += bytes;
        self.open.insert(
            head.target,
            Promise {
                request: *head,
                calls: Vec::new(),
                bytes,
                is_full: false,
            },
        );
        Ok(opening)
    }

    /// Handles a request whose target is not the number of an actor, and so may be a promised
    /// number. Returns the number of the actor that it stands for, or `None` if the request now
    /// waits here.
    pub(crate) fn route(
        &mut self,
        now: Instant,
        head: &RequestHead,
        body: &Body,
    ) -> Result<Option<u64>, Refusal> {
        if head.request == 0 {
            return Err(Refusal::Gone);
        }
        let Some(promise) = self.open.get_mut(&head.target) else {
            let is_new_call = head.epoch == 0 && head.id != DURABLE_ID;
            return match self.settled.get(&head.target).ok_or(Refusal::Gone)? {
                // Only new calls are refused for overload. `Gone` makes the sender of any other
                // message ask for the actor again, in a way that is not refused.
                Err(Refusal::Busy) if !is_new_call => Err(Refusal::Gone),
                settled => settled.clone().map(Some),
            };
        };
        promise.is_full |= self.waiting_bytes + cost(body) > WAITING_BYTES_MAX;
        if promise.is_full {
            return Err(Refusal::Gone);
        }
        promise.bytes += cost(body);
        self.waiting_bytes += cost(body);
        // Copies the body, which would otherwise keep the whole receive buffer alive.
        promise
            .calls
            .push((*head, Body::new(body.as_bytes().to_vec().into()), now));
        Ok(None)
    }

    /// Sends the owner's answer to the peer. Returns the calls that have waited, which can be
    /// [routed](Self::route) now.
    pub(crate) fn settle(
        &mut self,
        now: Instant,
        (system, peer): (&System, &dyn Answer),
        promised: u64,
        answer: Option<KeyAnswer>,
    ) -> Vec<(RequestHead, Body)> {
        let Some(promise) = self.open.remove(&promised) else {
            return Vec::new();
        };
        self.waiting_bytes -= promise.bytes;
        let found = match &answer {
            Some(KeyAnswer::Running(at, _)) => at.number_on(system.node()).ok_or(Refusal::Gone),
            Some(KeyAnswer::Failed(why)) => Err(Refusal::Exited(ExitReason::error(why))),
            Some(KeyAnswer::Later | KeyAnswer::Ended) => Err(Refusal::Gone),
            None => Err(Refusal::Busy),
        };
        let idle = found
            .as_ref()
            .ok()
            .and_then(|it| system.nodes().exported(*it)?.idle_time());
        let request = RequestId(promise.request.request);
        match answer {
            Some(answer) => {
                let reply: KeyReply = (answer, idle);
                peer.reply(request, FencingToken::NONE, &mut |buf| encode(&reply, buf));
            }
            None => peer.fail(request, Failure::Refused(Refusal::Busy)),
        }
        if !promise.is_full {
            self.remember(promised, found);
        }
        let calls = promise.calls.into_iter().map(|(mut head, body, arrived)| {
            head.timeout = head.timeout.map(|it| it.saturating_sub(now - arrived));
            (head, body)
        });
        calls.collect()
    }

    /// Removes and returns all waiting requests and calls, so that the caller can refuse them.
    pub(crate) fn take_all(&mut self) -> Vec<RequestHead> {
        let open = std::mem::take(self).open.into_values();
        open.flat_map(|it| {
            it.calls
                .into_iter()
                .map(|(head, ..)| head)
                .chain([it.request])
        })
        .collect()
    }

    fn remember(&mut self, promised: u64, found: Result<u64, Refusal>) {
        if self.oldest_settled.len() == PROMISES_MAX
            && let Some(oldest) = self.oldest_settled.pop_front()
        {
            self.settled.remove(&oldest);
        }
        self.settled.insert(promised, found);
        self.oldest_settled.push_back(promised);
    }
}

fn cost(body: &Body) -> usize {
    body.as_bytes().len() + size_of::<(RequestHead, Body, Instant)>()
}
