//! Durable sends as an actor makes them: messages that are saved with their sender, and change
//! their receiver once. Its [outbox](crate::storage::outbox) delivers them.

use super::Saving;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::refs::raw_ref::To;
use crate::actor::request::{Method, Refusal, Request};
use crate::header::exit::ExitReason;
use crate::header::ref_name::Named;
use crate::message::form::Form;
use crate::storage::{EntryChange, Mark, SaveError, SavedMessage, UnsentMessage};

impl<A: Actor> Context<A> {
    /// Saves a message that must arrive, as in `cx.send(to.add(cents)).stage()`. [`Saving::send`]
    /// has the guarantees and an example.
    pub fn send<M: Method>(&mut self, message: Request<'_, M>) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).send(message)
    }
}

impl AnyContext<'_> {
    /// Gives the courier of an actor that has stopped itself a moment, if it is behind (D5). An
    /// actor that stops after each of many calls would otherwise never deliver anything.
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
    /// - **It is never dropped in silence.** If the method panics, returns `Err` or calls
    ///   [`fail`](Context::fail) before it saves, the message comes again. Later messages for that
    ///   receiver wait, and the status names it.
    ///
    /// The receiver is a singleton, a keyed actor or a child of `quorate-regions`. Its reply is
    /// discarded. Arguments are read by later versions as those of a [reminder](Context::remind).
    ///
    /// # Errors
    /// The write fails, and nothing is saved, for any other receiver, for arguments of more than
    /// 64 KiB, and when this actor has 16,384 unsent messages or 16 MiB of them. Bounded reserves
    /// on top serve receivers with few messages, and methods that handle a durable message.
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
    pub fn send<M: Method>(self, message: Request<'_, M>) -> Self {
        let (to, method, _) = message.into_parts();
        let no_name = || {
            if let To::Redirected(target) = &to.to
                && let Some(Refusal::Exited(ExitReason::Error(why))) = target.failure()
            {
                return why.to_string();
            }
            "the key of its receiver is too long, or that receiver is no singleton, keyed actor or child that this node has registered"
                .to_owned()
        };
        let unsent = Named::of(to).ok_or_else(no_name).and_then(|(to, _)| {
            let message = SavedMessage::of(&method, Form::Saved).map_err(|it| it.to_string())?;
            Ok(UnsentMessage {
                mark: Mark::default(),
                to: to.name,
                message: message.traced(),
                effect: None,
            })
        });
        let refused =
            |why| SaveError::Failed(format!("`{}` cannot be sent durably: {why}", M::NAME));
        self.with_entry(unsent.map(EntryChange::Send).map_err(refused))
    }
}
