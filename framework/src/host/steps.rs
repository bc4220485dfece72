//! Functions with which a *host*, the cluster crate built on this one, runs workflows on an
//! ordinary actor.

use crate::actor::outputs;
use crate::actor::system::System;
use crate::message::schema::{Schema, Subject};
use crate::message::{Body, Storable};
use crate::storage::{AnyValue, StoredTypes};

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
