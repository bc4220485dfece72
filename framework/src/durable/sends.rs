//! The sender's API for durable sends: messages that are saved with their sender, and change their
//! receiver once. The sender's [outbox](crate::storage::outbox) delivers them.

use std::fmt;
use std::marker::PhantomData;

use super::Saving;
use super::autosave::Autosaved;
use super::callbacks::{MethodTaking, method_of};
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::refs::raw_ref::To;
use crate::actor::request::{Method, Refusal, Request};
use crate::header::Header;
use crate::header::exit::ExitReason;
use crate::header::ref_name::{Named, RefName};
use crate::message::Message;
use crate::message::form::Form;
use crate::message::schema::Schema;
use crate::storage::{
    AnswerForm, AnyValue, Callback, EntryChange, MessageKind, SaveError, SavedMessage, StoredState,
    UnsentMessage,
};

/// A message that an actor `A` can [send durably](Saving::send): a [`Request`] for the method `M`,
/// or a durable call.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no message that `{A}` can send",
    note = "write `receiver.method(..)`, perhaps with `.then(Self::other_method)`"
)]
pub trait DurableMessage<A, M> {
    #[doc(hidden)]
    fn into_encoded(self) -> EncodedMessage;
}

/// A request with the method of `A` that gets its reply. [`Request::then`] returns it.
#[must_use = "a call is saved by `cx.send(call).stage()`"]
pub struct DurableCall<A, M>(EncodedMessage, PhantomData<fn(A, M)>);

/// A durable message without its types: the name of its method, and either its receiver and encoded
/// arguments, or the reason why it cannot be sent.
#[derive(Debug)]
pub struct EncodedMessage(&'static str, Result<AddressedMessage, String>);

#[derive(Debug)]
struct AddressedMessage {
    to: RefName,
    message: SavedMessage,
    arguments: Option<&'static Schema>,
    is_async: bool,
}

impl<A: Actor> Context<A> {
    /// Saves a message that must arrive, as in `cx.send(to.add(cents)).stage()`. [`Saving::send`]
    /// has the guarantees and an example.
    pub fn send<M: Method>(&mut self, message: impl DurableMessage<A, M>) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).send(message)
    }

    /// As [`send`](Self::send), for a message that no longer borrows its receiver.
    #[doc(hidden)]
    pub fn send_encoded(&mut self, message: EncodedMessage) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).send_encoded(message)
    }
}

impl AnyContext<'_> {
    /// Gives the outbox of an actor that has stopped itself a moment to deliver, if it still has
    /// messages from an earlier incarnation (D5). An actor that stops after each call would
    /// otherwise never deliver anything.
    pub(crate) async fn catch_up_sends(&mut self) {
        let is_sound = !self.must_reinitialise();
        if let Some(durable) = self.durable().filter(|_| is_sound)
            && !durable.receipts().is_open()
            && let Some(entries) = durable.record().sending().cloned()
            && entries.outbox.lock().was_behind
            && entries.outbox.catch_up().await
        {
            drop(self.save_deliveries().await);
        }
    }
}

impl<A: Actor> Saving<'_, A> {
    /// Saves a message for another actor in this write, and has it delivered afterwards.
    ///
    /// - **It arrives**, also after this actor has ended, was forgotten, or all nodes were down.
    ///   This actor does not wait for that, so two actors may send to each other at once.
    /// - **It changes the receiver's saved state once.** The first write of its method counts as
    ///   the delivery. The method runs again if that write was lost, so its other work may repeat.
    /// - **It keeps its order** among the durable messages of this actor to the same receiver.
    /// - **It is never dropped silently.** If the method panics, returns `Err` or calls
    ///   [`fail`](Context::fail) before it saves, the message comes again. Later messages for that
    ///   receiver wait, and the cluster's status reports the message. The same holds until a
    ///   receiver with `#[create]` methods is created.
    ///
    /// The receiver is a singleton, a keyed actor or a child of `quorate-regions`. Its reply is
    /// discarded, unless [`then`](Request::then) names a method for it. Arguments are read by later
    /// versions as those of a [reminder](Context::remind).
    ///
    /// # Errors
    /// The write fails, and nothing is saved, for any other receiver, for arguments of more than 64
    /// KiB, and when this actor has 16,384 unsent messages or 16 MiB of them. A limited reserve
    /// beyond that bound remains for receivers that have few unsent messages, and for methods that
    /// themselves handle a durable message.
    ///
    /// # Examples
    ///
    /// ```
    /// # use quorate::prelude::*;
    /// #[actor]
    /// pub struct Wallet(#[autosaved] i64);
    ///
    /// #[actor]
    /// impl Wallet {
    ///     pub fn pay(&mut self, to: ActorRef<Wallet>, cents: i64, cx: &mut Context<Self>) {
    ///         self.0 -= cents;
    ///         cx.send(to.add(cents)).stage();
    ///     }
    ///
    ///     pub fn add(&mut self, cents: i64) {
    ///         self.0 += cents;
    ///     }
    /// }
    /// ```
    pub fn send<M: Method>(self, message: impl DurableMessage<A, M>) -> Self {
        self.send_encoded(message.into_encoded())
    }

    /// As [`send`](Self::send), for a message that no longer borrows its receiver.
    #[doc(hidden)]
    pub fn send_encoded(self, message: EncodedMessage) -> Self {
        let change = message.into_change(self.cx.header());
        self.with_entry(change)
    }
}

impl<M: Method> Request<'_, M> {
    /// Makes this a *durable call*: a [durable message](Saving::send) whose reply is given to a
    /// method of the sender, as in `cx.send(wallet.hold(cents).then(Self::held)).stage()`.
    ///
    /// The receiver saves its reply in the write of its turn. So the method runs once, and the
    /// reply changes the sender once, however long either of them is away.
    ///
    /// - **An `Err` is the reply**, and undoes the receiver's turn. The call is repeated only after
    ///   a panic, after a failure of the store, or after a [`HandlerError`](crate::HandlerError)
    ///   with the status 503 or 429.
    /// - **A receiver that is not created** replies with [`NotFound`](super::NotFound).
    /// - **The turn must be one write.** It is undone if it changes anything after a checkpoint,
    ///   keeps its reply port for later, or replies with more than 64 KiB. The call
    ///   then stays in the outbox, and the cluster's status reports it.
    ///
    /// Both actors belong to a cluster, and each one's node must have registered the other's name.
    pub fn then<A: Actor, F, Form>(self, _method: F) -> DurableCall<A, M>
    where
        F: MethodTaking<A, (M::Reply,), Form>,
        M::Actor: Autosaved,
        M::Reply: Message,
    {
        let () = M::ANSWERS_DURABLE_CALLS;
        let callback = Callback::of::<A, F>(<M::Reply>::SCHEMA);
        DurableCall(
            EncodedMessage::of(self).with_callback(callback),
            PhantomData,
        )
    }

    /// As [`then`](Self::then), for a method that takes `value` in front of the reply. The value
    /// has at most 4 KiB, and tells the replies of several calls apart.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "it is passed like an argument"
    )]
    pub fn then_with<A: Actor, V: Message, F, Form>(self, value: V, _method: F) -> DurableCall<A, M>
    where
        F: MethodTaking<A, (V, M::Reply), Form>,
        M::Actor: Autosaved,
        M::Reply: Message,
    {
        let () = M::ANSWERS_DURABLE_CALLS;
        let callback = Callback::of::<A, F>(<M::Reply>::SCHEMA).and_then(|it| it.passing(&value));
        DurableCall(
            EncodedMessage::of(self).with_callback(callback),
            PhantomData,
        )
    }
}

#[diagnostic::do_not_recommend]
impl<A, M: Method> DurableMessage<A, M> for Request<'_, M> {
    fn into_encoded(self) -> EncodedMessage {
        EncodedMessage::of(self)
    }
}

#[diagnostic::do_not_recommend]
impl<A, M> DurableMessage<A, M> for DurableCall<A, M> {
    fn into_encoded(self) -> EncodedMessage {
        self.0
    }
}

impl EncodedMessage {
    /// Encodes a request. If that fails, the error is reported when the message is saved.
    pub fn of<M: Method>(message: Request<'_, M>) -> Self {
        let (to, method, _) = message.into_parts();
        let no_name = || {
            let failure = match &to.to {
                To::Redirected(target) => target.failure(),
                _ => None,
            };
            match failure {
                Some(Refusal::Exited(ExitReason::Error(why))) => why.to_string(),
                Some(Refusal::KeyTooLong) => {
                    "the key of its receiver has more than 1,024 bytes".to_owned()
                }
                _ => "its receiver is no singleton, keyed actor or child that this node has registered"
                    .to_owned(),
            }
        };
        let parts = Named::of(to).ok_or_else(no_name).and_then(|(to, _)| {
            let message = SavedMessage::of(&method, Form::Saved).map_err(|it| it.to_string())?;
            Ok(AddressedMessage {
                to: to.name,
                arguments: method_of::<M::Actor>(&message.method).map(|it| it.arguments),
                message,
                is_async: M::KIND.is_async,
            })
        });
        Self(M::NAME, parts)
    }

    /// Returns the name and the key of the receiver, and the stored name of its method.
    ///
    /// # Errors
    /// The reason why the message cannot be saved.
    pub fn target(&self) -> Result<[&str; 3], String> {
        let AddressedMessage { to, message, .. } =
            self.1.as_ref().map_err(|why| refusal(self.0, why))?;
        Ok([to.parts().0, to.parts().1, &message.method])
    }

    /// Returns the arguments with their schema, unless the message cannot be saved.
    pub fn arguments(&self) -> Option<(&'static Schema, &StoredState)> {
        let addressed = self.1.as_ref().ok()?;
        Some((addressed.arguments?, &addressed.message.arguments))
    }

    /// Returns whether the message is for an async method.
    pub fn is_async(&self) -> bool {
        self.1.as_ref().is_ok_and(|it| it.is_async)
    }

    /// Gives the message another receiver of the same type.
    #[must_use]
    pub fn to(mut self, receiver: RefName) -> Self {
        if let Ok(addressed) = &mut self.1 {
            addressed.to = receiver;
        }
        self
    }

    /// Returns the arguments, unless the message cannot be saved.
    pub fn arguments_mut(&mut self) -> Option<&mut StoredState> {
        Some(&mut self.1.as_mut().ok()?.message.arguments)
    }

    /// Names the method of the sender that gets the reply. Its arguments are `value` and then an
    /// `AnyAnswer`.
    #[must_use]
    pub fn then_undecoded(self, method: &str, value: AnyValue) -> Self {
        self.with_callback(Ok(Callback {
            method: method.to_owned(),
            form: AnswerForm::WithChange,
            actor: None,
            value: Some(value),
        }))
    }

    fn with_callback(self, callback: Result<Callback, String>) -> Self {
        let parts = self.1.and_then(|mut addressed| {
            addressed.message.kind = MessageKind::Call(Box::new(callback?));
            Ok(addressed)
        });
        Self(self.0, parts)
    }

    fn into_change(self, sender: &Header) -> Result<EntryChange, SaveError> {
        let refused = |why: &str| SaveError::Refused(refusal(self.0, why));
        let AddressedMessage {
            to, mut message, ..
        } = self.1.map_err(|why| refused(&why))?;
        if let Some(caller) = message.caller_mut() {
            let why = "only a singleton, a keyed actor or a child of a cluster can get its reply";
            *caller = Some(sender.named().ok_or_else(|| refused(why))?.name.clone());
        }
        let unsent = UnsentMessage::new(to, message.traced());
        Ok(EntryChange::Send(Box::new(unsent)))
    }
}

fn refusal(method: &str, why: &str) -> String {
    format!("`{method}` cannot be sent durably: {why}")
}

impl<A, M> fmt::Debug for DurableCall<A, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DurableCall({})", self.0.0)
    }
}
