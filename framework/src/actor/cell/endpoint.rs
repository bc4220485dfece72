//! The actor cell as other nodes reach it: decodes their requests and sends them to the actor.

use std::sync::Arc;

use super::ActorCell;
use crate::actor::Actor;
use crate::actor::cell::envelope::{Item, MessageExt, Stamp};
use crate::actor::once::{self, OnceDelivery};
use crate::actor::request::node_link::{Endpoint, MessageHead};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{IncomingMethod, Refusal};
use crate::header::HeaderRef;
use crate::header::monitor::{MonitorId, Watcher};
use crate::message::Body;
use crate::runtime::mailbox::MessageNode;
use crate::runtime::memory::pool_box::PoolBox;

impl<A: Actor> ActorCell<A> {
    /// Finds the requested method, and checks that there is room for a message, before its body is
    /// decoded.
    fn admit(&self, head: &MessageHead) -> Result<&'static IncomingMethod<A>, Refusal> {
        let wire = A::WIRE.ok_or(Refusal::UnknownMessage)?;
        let method = wire.method(head.id).ok_or(Refusal::UnknownMessage)?;
        if method.shape != head.shape {
            return Err(Refusal::SchemaMismatch);
        }
        self.room().map_err(Refusal::from)?;
        Ok(method)
    }

    /// Delivers the attempt of a call with a key, as [`Endpoint::deliver`] does with any other.
    #[cold]
    pub(crate) fn deliver_attempt(
        &self,
        head: &MessageHead,
        body: &Body,
        port: RemotePort,
        incarnation: u64,
    ) -> Result<(), Refusal> {
        let (call, head, arguments) = OnceDelivery::receive(head, body, port)?;
        let ext = || {
            Some(PoolBox::new(MessageExt {
                token: head.token,
                stamp: self.stamp_of(&head, body),
                incarnation,
                bounce: None,
                once: Some(Arc::clone(&call)),
            }))
        };
        let delivered = self.enqueue(&head, &arguments, call.port(), ext);
        delivered.inspect_err(|_| call.defuse())
    }

    #[inline]
    fn stamp_of(&self, head: &MessageHead, body: &Body) -> Option<PoolBox<Stamp>> {
        let needs_stamp = head.trace.is_some() || self.handler_time().wants_stamp();
        needs_stamp.then(|| self.make_stamp(head.trace, Some(body.as_bytes())))?
    }

    #[inline]
    fn enqueue(
        &self,
        head: &MessageHead,
        body: &Body,
        mut port: RemotePort,
        ext: impl FnOnce() -> Option<PoolBox<MessageExt<A>>>,
    ) -> Result<(), Refusal> {
        let method = self.admit(head).inspect_err(|_| port.defuse())?;
        let Ok(mut envelope) = (method.decode)(body, RemotePort::none()) else {
            port.defuse();
            return Err(Refusal::Malformed);
        };
        let deadline = head.deadline.map(|left| tokio::time::Instant::now() + left);
        A::port(&mut envelope).attach(port, deadline);
        let ext = ext();
        let Err((no_room, item)) = self.send(MessageNode::new(Item::Message { envelope, ext }))
        else {
            return Ok(());
        };
        let refusal = Refusal::from(no_room);
        if let Item::Message { mut envelope, .. } = item.into_inner()
            && A::port(&mut envelope).is_call()
        {
            A::port(&mut envelope).refuse(refusal);
            return Ok(());
        }
        Err(refusal)
    }
}

impl<A: Actor> Endpoint for ActorCell<A> {
    fn number(&self) -> u64 {
        self.header.number()
    }

    fn to_header(&self) -> HeaderRef {
        self.header_ref()
    }

    fn wire_name(&self) -> &'static str {
        A::NAME
    }

    fn deliver(
        &self,
        head: &MessageHead,
        body: &Body,
        port: Option<RemotePort>,
    ) -> Result<(), Refusal> {
        let port = port.unwrap_or(RemotePort::none());
        if head.id == once::ID {
            return self.deliver_attempt(head, body, port, 0);
        }
        let ext = || MessageExt::of(head.token, self.stamp_of(head, body), 0, None);
        self.enqueue(head, body, port, ext)
    }

    fn monitor(&self, watcher: Watcher) {
        self.header.monitor(watcher);
    }

    fn demonitor(&self, id: MonitorId) {
        self.header.demonitor(id);
    }
}
