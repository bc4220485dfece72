//! Functions with which a *host*, the cluster crate built on this one, runs workflows on an
//! ordinary actor.

use std::any::Any;

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::outputs;
use crate::actor::system::System;
use crate::durable::turn::DeliveryKind;
use crate::message::schema::{Schema, Subject};
use crate::message::{Body, Storable};
use crate::storage::{AnyValue, RecordFormat, StateStore, StoredTypes};

/// Returns the types of one part of a workflow, such as `orders.input`, for its schema file.
pub fn workflow_types(part: &str, schema: &'static Schema) -> StoredTypes {
    StoredTypes::new(Subject::new("workflow", part), &[schema])
}

/// Reads a value that any version of the program has saved for a part of a workflow.
///
/// # Errors
/// The reason why the value cannot be read as a `T`.
pub fn read_any<T: Storable>(system: &System, value: &AnyValue, part: &str) -> Result<T, String> {
    let body = convert_any(system, value, part, T::STORED_SCHEMA)?;
    system
        .read_saved(|| T::decode_stored(&body))
        .map_err(|it| it.to_string())
}

/// As [`read_any`], but returns the value as an archive of the type that `schema` describes.
///
/// # Errors
/// The reason why the value cannot be converted to that type.
pub fn convert_any(
    system: &System,
    value: &AnyValue,
    part: &str,
    schema: &'static Schema,
) -> Result<Body, String> {
    let types = || workflow_types(part, schema).in_system(system);
    let body = value.convert(&schema.own().text, &types);
    body.map_err(|it| it.to_string())
}

/// Runs `code` on behalf of the present actor, and forbids it to send messages: each call or cast
/// panics before it is sent.
pub fn without_requests<R>(code: impl FnOnce() -> R) -> R {
    outputs::forbidden(code)
}

/// The way in which the message of the running turn has come.
#[derive(Debug)]
pub enum MessageOrigin {
    /// A call or a cast, with or without an idempotency key.
    Request,
    /// A durable message, whose reply nobody reads, and which comes again after an `Err`.
    Send,
    /// A durable call, with the name and the key of its caller, and the value of its callback.
    DurableCall(String, String, Option<AnyValue>),
}

/// Returns the way in which the message of the running turn has come.
pub fn origin_of_turn<A: Actor>(cx: &mut Context<A>) -> MessageOrigin {
    let Some(durable) = cx.durable() else {
        return MessageOrigin::Request;
    };
    let is_durable = durable.turn().facts.delivery == DeliveryKind::Durable;
    match durable.autosave().call.as_ref().map(|it| &it.caller) {
        Some((caller, value)) => {
            let (name, key) = caller.parts();
            MessageOrigin::DurableCall(name.to_owned(), key.to_owned(), value.clone())
        }
        None if is_durable => MessageOrigin::Send,
        None => MessageOrigin::Request,
    }
}

/// Keeps the `Err` of the running method from being saved for an idempotency key, so that a
/// repetition of the call runs again.
pub fn note_premature<A: Actor>(cx: &mut Context<A>) {
    if let Some(turn) = cx.any().turn() {
        turn.is_premature = true;
    }
}

/// Returns the actor's store, if it has this type.
pub fn store_of<A: Actor, S: StateStore>(cx: &Context<A>) -> Option<&S> {
    let store: &dyn Any = &**cx.durable_ref()?.record().store();
    store.downcast_ref()
}

/// Returns the format of the actor's next write.
pub fn record_format<A: Actor>(cx: &Context<A>) -> RecordFormat {
    (cx.durable_ref()).map_or_else(RecordFormat::default, |it| it.record().format())
}
