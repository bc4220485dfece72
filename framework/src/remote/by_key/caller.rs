//! Asks the *owner* of a key (the actor that starts keyed actors) for that key's actor. *Early
//! calls* follow the request without waiting for its answer. They are addressed to a *promised
//! number*, which this end chooses and the owner's node maps to the actor.

use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{oneshot, watch};

use super::{ID, KeyAnswer, KeyReply, KeyRequest};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::To;
use crate::actor::refs::redirect::{EarlyRedirector, EarlyTarget, Waiter};
use crate::actor::request::node_link::{
    Encode, MessageHead, NodeLink, RemoteActor, ReplySender, RequestId, SendError, SentCall,
    WaitForRoom,
};
use crate::actor::request::{CallError, Failure, Interface, Refusal};
use crate::actor::system::System;
use crate::header::monitor::{MonitorId, Watcher};
use crate::id;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::{Message, decode_reply, encode};
use crate::runtime::erased::erased;

/// The calls that were sent right behind a request for a key, before its actor was located.
///
/// Their callers get the answers only when this value is dropped. Set the actor's location before
/// dropping it, because a caller may monitor the actor as soon as it has a reply.
pub struct EarlyCalls {
    redirector: Arc<dyn EarlyTarget>,
    version: u64,
    idle: Option<Duration>,
    /// The number by which the other node knows the actor, or its refusal to name the actor.
    target: watch::Sender<Result<u64, Refusal>>,
}

impl Drop for EarlyCalls {
    fn drop(&mut self) {
        self.redirector.end_early(self.version, self.idle);
    }
}

impl fmt::Debug for EarlyCalls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EarlyCalls")
    }
}

impl EarlyRedirector {
    /// Asks `owner`, a redirected ref, for the actor of a key, and sends early calls meanwhile.
    ///
    /// Returns `None` if the caller must ask the owner with an ordinary message instead. That is
    /// the case if the owner is not on a node for which `is_far` is true. The inner `None` means
    /// that the node is overloaded, and could not start the actor within `timeout`.
    pub async fn open_key<O: Actor>(
        &self,
        system: &System,
        owner: &ActorRef<O>,
        (key, timeout): (&str, Duration),
        is_far: impl Fn(&NodeId) -> bool,
    ) -> Option<(Option<KeyAnswer>, EarlyCalls)> {
        let To::Redirected(owner) = &ActorRef::raw(owner).to else {
            return None;
        };
        let mut outdated = 0;
        loop {
            let located = Arc::clone(owner)
                .next_for_call(outdated, Waiter::Begun)
                .await;
            let remote = match located.raw?.to {
                To::Remote(remote) if is_far(remote.link.node()) => remote,
                _ => return None,
            };
            let asked = tokio::select! {
                biased;
                asked = self.ask(system, &remote, located.epoch, (key, timeout)) => asked,
                () = owner.moved_on() => Err(Unanswered::OwnerLost),
            };
            match asked {
                Ok((Some(KeyAnswer::Ended), _)) | Err(Unanswered::OwnerLost) => {
                    outdated = located.version;
                }
                asked => return asked.ok(),
            }
        }
    }

    async fn ask(
        &self,
        system: &System,
        owner: &RemoteActor,
        epoch: u64,
        (key, timeout): (&str, Duration),
    ) -> Result<(Option<KeyAnswer>, EarlyCalls), Unanswered> {
        if !owner.link.is_up() {
            return Err(Unanswered::OwnerLost);
        }
        // Two nodes may have several sessions. Early calls take the session that later calls to the
        // actor's address will take, because order holds only within one session.
        let session = system.nodes().link(system, owner.link.node().clone());
        // While the owner's session is up, the caller can still ask the owner by a plain message.
        let lost = || {
            if owner.link.is_up() {
                Unanswered::Refused
            } else {
                Unanswered::OwnerLost
            }
        };
        let promised = id::random();
        let head = MessageHead {
            target: promised,
            id: ID,
            shape: KeyRequest::SHAPE,
            token: FencingToken::NONE,
            deadline: Some(timeout),
            has_short_wait: false,
            trace: None,
        };
        let request = KeyRequest {
            owner: owner.target,
            key: key.to_owned(),
        };
        let (sender, reply) = oneshot::channel();
        let _sent = match session.send(head, &mut |buf| encode(&request, buf), Some(sender)) {
            Ok(id) => id.map(|id| SentCall(&*session, id)),
            Err(SendError::Down | SendError::Gone) => return Err(lost()),
            Err(_) => return Err(Unanswered::Refused),
        };
        let target = watch::Sender::new(Ok(promised));
        let link = Arc::new(EarlyLink {
            session: Arc::clone(&session),
            target: target.subscribe(),
        });
        let at = RemoteActor {
            link,
            target: promised,
            named: None,
        };
        let mut early = EarlyCalls {
            redirector: Arc::clone(&self.0),
            version: self.0.set_early(at, epoch),
            idle: None,
            target,
        };
        let (answer, idle) = match reply.await {
            Ok(Ok((body, ..))) => {
                decode_reply::<KeyReply>(&body).map_err(|_| Unanswered::Refused)?
            }
            Ok(Err(Failure::Lost(CallError::NodeDown))) | Err(_) => return Err(lost()),
            Ok(Err(Failure::Refused(Refusal::Busy))) => return Ok((None, early)),
            // The other node has denied the request, but refuses the early calls only as `Gone`,
            // which their callers retry. So they are given the denial instead. Otherwise a caller
            // that pauses between attempts would never see a lookup fail, and would retry until its
            // deadline.
            Ok(Err(Failure::Refused(denied @ Refusal::Denied(_)))) => {
                drop(early.target.send_replace(Err(denied)));
                return Err(Unanswered::Refused);
            }
            Ok(Err(_)) => return Err(Unanswered::Refused),
        };
        if let KeyAnswer::Running(address, _) = &answer
            && let Some(found) = address.number_on(owner.link.node())
        {
            drop(early.target.send_replace(Ok(found)));
        }
        early.idle = idle;
        Ok((Some(answer), early))
    }
}

/// The reason why a request for a key has no answer.
enum Unanswered {
    OwnerLost,
    Refused,
}

/// The session of early calls. It keeps their answers back until [`EarlyCalls`] is dropped.
struct EarlyLink {
    session: Arc<dyn NodeLink>,
    target: watch::Receiver<Result<u64, Refusal>>,
}

impl NodeLink for EarlyLink {
    fn send(
        &self,
        mut head: MessageHead,
        encode: Encode<'_>,
        caller: Option<ReplySender>,
    ) -> Result<Option<RequestId>, SendError> {
        let (caller, mut target) = (caller.ok_or(SendError::Gone)?, self.target.clone());
        // Uses the actor's real number once it is known. A call that waits for long later sends a
        // probe to the same target, to search for a deadlock, and by then the peer may have
        // forgotten the promised number.
        head.target = target.borrow().clone().map_err(|_| SendError::Gone)?;
        let (sender, reply) = oneshot::channel();
        let id = self.session.send(head, encode, Some(sender))?;
        tokio::spawn(erased(async move {
            if let Ok(reply) = reply.await {
                while target.changed().await.is_ok() {}
                let target = target.borrow().clone();
                drop(caller.send(target.map_err(Failure::Refused).and(reply)));
            }
        }));
        Ok(id)
    }

    fn announce(&self, interface: &Interface) {
        self.session.announce(interface);
    }

    fn wait_for_room(&self, target: u64) -> WaitForRoom {
        self.session.wait_for_room(target)
    }

    fn session_handle(&self) -> Option<Arc<dyn Any + Send + Sync>> {
        self.session.session_handle()
    }

    fn forget(&self, id: RequestId) {
        self.session.forget(id);
    }

    fn monitor(&self, target: u64, watcher: Watcher) {
        self.session.monitor(target, watcher);
    }

    fn demonitor(&self, target: u64, id: MonitorId) {
        self.session.demonitor(target, id);
    }

    fn node(&self) -> &NodeId {
        self.session.node()
    }

    fn is_up(&self) -> bool {
        self.session.is_up()
    }

    fn has_failed_to_connect(&self) -> bool {
        self.session.has_failed_to_connect()
    }
}
