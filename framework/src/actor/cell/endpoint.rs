//! The actor cell as other nodes reach it: decodes their requests and sends them to the actor.

use super::ActorCell;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::request::node_link::{Endpoint, MessageHead};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{IncomingMethod, Refusal};
use crate::header::HeaderRef;
use crate::header::monitor::{MonitorId, Watcher};
use crate::message::Body;
use crate::runtime::mailbox::MessageNode;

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
        let mut port = port.unwrap_or(RemotePort::none());
        let method = match self.admit(head) {
            Ok(method) => method,
            Err(refusal) => {
                port.defuse();
                return Err(refusal);
            }
        };
        let Ok(mut envelope) = (method.decode)(body, RemotePort::none()) else {
            port.defuse();
            return Err(Refusal::Malformed);
        };
        let deadline = head.deadline.map(|left| tokio::time::Instant::now() + left);
        A::port(&mut envelope).attach(port, deadline);
        let needs_stamp = head.trace.is_some() || self.handler_time().wants_stamp();
        let stamp = needs_stamp
            .then(|| self.make_stamp(head.trace, Some(body.as_bytes())))
            .flatten();
        let item = Item::message(envelope, head.token, stamp, 0, None);
        let Err((no_room, item)) = self.send(MessageNode::new(item)) else {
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

    fn monitor(&self, watcher: Watcher) {
        self.header.monitor(watcher);
    }

    fn demonitor(&self, id: MonitorId) {
        self.header.demonitor(id);
    }
}
