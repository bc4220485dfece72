//! The actor cell as other nodes reach it: decodes their requests and sends them to the actor.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{ActorCell, NoRoom};
use crate::actor::Actor;
use crate::actor::cell::envelope::{Item, MessageExt, Stamp};
use crate::actor::request::converted::{CalledMethod, Converter};
use crate::actor::request::node_link::{Endpoint, MessageHead, Reservation, WaitForRoom};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{IncomingMethod, Interface, Refusal, probe};
use crate::durable::callbacks::method_of;
use crate::durable::once::{self, OnceDelivery, SuppliedAttempt};
use crate::header::HeaderRef;
use crate::header::monitor::{MonitorId, Watcher};
use crate::message::schema::CallConversions;
use crate::message::{Body, Message, decode_reply};
use crate::runtime::memory::pool_box::PoolBox;
use crate::runtime::panics;
use crate::storage::{DurableAttempt, MessageKind};

impl<A: Actor> ActorCell<A> {
    /// Finds the requested method. Checks that the call is admitted and that the mailbox has room,
    /// so that no body is decoded in vain.
    fn admit(
        &self,
        head: &MessageHead,
        deadline: Option<Instant>,
        has_room: bool,
    ) -> Result<&'static IncomingMethod<A>, Refusal> {
        let method = self.method(head.id)?;
        if method.shape != head.shape {
            return Err(self.refuse_shape(method));
        }
        if let Some(deadline) = deadline
            && !self.admits(head.token, deadline, head.has_short_wait)
        {
            return Err(Refusal::Busy);
        }
        self.check_room(has_room).map(|()| method)
    }

    #[inline]
    fn check_room(&self, has_room: bool) -> Result<(), Refusal> {
        match self.room() {
            Err(NoRoom::Full) if has_room => Ok(()),
            room => room.map_err(Refusal::from),
        }
    }

    #[inline]
    fn method(&self, id: u64) -> Result<&'static IncomingMethod<A>, Refusal> {
        let method = A::WIRE.ok_or(Refusal::UnknownMessage)?.method(id);
        // A deadlock probe is not recorded as an unknown method: the session answers it after this
        // refusal.
        if method.is_none() && id != probe::ID {
            self.system().note_refused((A::NAME, None));
        }
        method.ok_or(Refusal::UnknownMessage)
    }

    #[cold]
    fn refuse_shape(&self, method: &IncomingMethod<A>) -> Refusal {
        self.system().note_refused((A::NAME, Some(method.name)));
        Refusal::SchemaMismatch
    }

    /// Returns the requested method, and the arguments converted to that method's types. If the
    /// sender has other types, also returns the converter for the reply.
    fn convert(
        &self,
        (id, shape): (u64, u64),
        arguments: &Body,
        conversions: &CallConversions,
    ) -> Result<(&'static IncomingMethod<A>, Body, Option<Converter>), Refusal> {
        let method = self.method(id)?;
        match conversions.get(&(id, shape)) {
            None if method.shape == shape => Ok((method, arguments.clone(), None)),
            None => Err(self.refuse_shape(method)),
            Some(conversion) => {
                let called = CalledMethod {
                    system: self.system().clone(),
                    actor: A::NAME,
                    method: method.own(),
                };
                let (converter, arguments) = Converter::begin(called, conversion, arguments)?;
                Ok((method, arguments, Some(converter)))
            }
        }
    }

    /// Delivers one attempt of a call with an idempotency key, as [`Endpoint::deliver`] does for
    /// other requests.
    pub(crate) fn deliver_attempt(
        &self,
        head: &MessageHead,
        body: &Body,
        port: RemotePort,
        incarnation: u64,
    ) -> Result<(), Refusal> {
        self.enqueue_attempt(
            head,
            body,
            port,
            incarnation,
            false,
            &CallConversions::new(),
        )
    }

    #[cold]
    fn enqueue_attempt(
        &self,
        head: &MessageHead,
        body: &Body,
        mut port: RemotePort,
        incarnation: u64,
        has_room: bool,
        conversions: &CallConversions,
    ) -> Result<(), Refusal> {
        if head.id == once::DURABLE_ID {
            return self.enqueue_durable(head, body, port, has_room);
        }
        let (received, sent) =
            SuppliedAttempt::receive(head, body, &port).inspect_err(|_| port.defuse())?;
        let converted = self.convert(
            (received.attempt.id, received.attempt.shape),
            &sent,
            conversions,
        );
        let (method, arguments, converter) = converted.inspect_err(|_| port.defuse())?;
        let call = OnceDelivery::new(received, sent, method.own(), converter, port);
        let head = MessageHead {
            id: method.id,
            shape: method.shape,
            ..*head
        };
        let ext = || Some(self.ext_of_attempt(&head, body, incarnation, &call));
        let delivered = self.enqueue(&head, &arguments, call.port(), has_room, ext);
        delivered.inspect_err(|_| call.defuse())
    }

    /// Delivers a durable message. The message carries its schema, since an earlier version of the
    /// program may have saved it.
    fn enqueue_durable(
        &self,
        head: &MessageHead,
        body: &Body,
        mut port: RemotePort,
        has_room: bool,
    ) -> Result<(), Refusal> {
        let attempt = decode_reply::<DurableAttempt>(body).ok();
        let attempt = attempt.filter(|_| head.shape == DurableAttempt::SHAPE && port.is_call());
        let attempt = attempt.and_then(|mut it| Some((it.take_message()?, it)));
        let attempt = self
            .check_room(has_room)
            .and(attempt.ok_or(Refusal::Malformed));
        let (message, attempt) = attempt.inspect_err(|_| port.defuse())?;
        let (is_release, system) = (attempt.is_release, self.system());
        let is_allowed = message.kind == MessageKind::Plain || port.is_trusted();
        let reply = method_of::<A>(&message.method).map(|it| (it.reply, it.not_found));
        let call = OnceDelivery::durable(attempt, (&message, reply), port);
        if !is_allowed {
            call.refuse("only a node may send a durable call, or an answer".to_owned());
            return Ok(());
        }
        match system.read_saved(|| message.read::<A>(system)) {
            Ok(mut envelope) => {
                // The port has no deadline, because a durable message must be handled however long
                // it has waited in the mailbox.
                A::port(&mut envelope).attach(call.port(), None);
                let mut ext = self.ext_of_attempt(head, body, 0, &call);
                if !is_release {
                    Stamp::take_saved_trace(&mut ext.stamp, &message);
                }
                let ext = Some(ext);
                self.send_beyond(Item::Message { envelope, ext });
            }
            Err(why) => call.refuse(format!("its receiver cannot read it: {why}")),
        }
        Ok(())
    }

    fn ext_of_attempt(
        &self,
        head: &MessageHead,
        body: &Body,
        incarnation: u64,
        call: &Arc<OnceDelivery>,
    ) -> PoolBox<MessageExt<A>> {
        PoolBox::new(MessageExt {
            token: head.token,
            stamp: self.stamp_of(head, body),
            incarnation,
            bounce: None,
            once: Some(Arc::clone(call)),
            pipe: None,
            ticket: None,
        })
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
        has_room: bool,
        ext: impl FnOnce() -> Option<PoolBox<MessageExt<A>>>,
    ) -> Result<(), Refusal> {
        let deadline = head.deadline.map(|left| Instant::now() + left);
        let method = (self.admit(head, deadline, has_room)).inspect_err(|_| port.defuse())?;
        let Ok(mut envelope) = (method.decode)(body, RemotePort::none()) else {
            port.defuse();
            return Err(Refusal::Malformed);
        };
        A::port(&mut envelope).attach(port, deadline);
        let ext = ext();
        // This may exceed the mailbox's bound for a moment, in two cases. If the sender has waited
        // for room, the message gets that room once the reservation is dropped. If another sender
        // has just taken the last place, the message gets the next place that becomes free.
        self.send_beyond(Item::Message { envelope, ext });
        Ok(())
    }
}

impl<A: Actor> Endpoint for ActorCell<A> {
    fn number(&self) -> u64 {
        self.header.number()
    }

    fn to_header(&self) -> HeaderRef {
        self.header_ref()
    }

    fn interface(&self) -> &'static Interface {
        Interface::of::<A>()
    }

    fn idle_time(&self) -> Option<Duration> {
        self.idle_times().stop
    }

    fn deliver(
        &self,
        head: &MessageHead,
        body: &Body,
        port: Option<RemotePort>,
        room: Option<&Reservation>,
    ) -> Result<(), Refusal> {
        if once::is_attempt(head.id) {
            return self.deliver_converted(head, body, port, room, &CallConversions::new());
        }
        let port = port.unwrap_or(RemotePort::none());
        let ext = || MessageExt::of(head.token, self.stamp_of(head, body), 0, None);
        self.enqueue(head, body, port, room.is_some(), ext)
    }

    #[cold]
    fn deliver_converted(
        &self,
        head: &MessageHead,
        body: &Body,
        port: Option<RemotePort>,
        room: Option<&Reservation>,
        conversions: &CallConversions,
    ) -> Result<(), Refusal> {
        let mut port = port.unwrap_or(RemotePort::none());
        if once::is_attempt(head.id) {
            return self.enqueue_attempt(head, body, port, 0, room.is_some(), conversions);
        }
        let converted = self.convert((head.id, head.shape), body, conversions);
        let (method, arguments, converter) = converted.inspect_err(|_| port.defuse())?;
        if let Some(converter) = converter {
            port = converter.port(port);
        }
        let head = MessageHead {
            shape: method.shape,
            ..*head
        };
        let ext = || MessageExt::of(head.token, self.stamp_of(&head, body), 0, None);
        self.enqueue(&head, &arguments, port, room.is_some(), ext)
    }

    fn undelivered(&self, id: u64, shape: u64, body: &Body, conversions: &CallConversions) {
        if let Ok((method, arguments, _)) = self.convert((id, shape), body, conversions)
            && let Ok(envelope) = (method.decode)(&arguments, RemotePort::none())
            && panics::caught(|| A::undelivered(A::into_message(envelope))).is_err()
        {
            tracing::error!(target: "quorate::dead_letter", actor = A::NAME, "`undelivered` panicked");
        }
    }

    fn wait_for_room(self: Arc<Self>) -> WaitForRoom {
        Box::pin(async move { Box::new(self.reserve().await) as Reservation })
    }

    fn monitor(&self, watcher: Watcher) {
        self.header.monitor(watcher);
    }

    fn demonitor(&self, id: MonitorId) {
        self.header.demonitor(id);
    }
}
