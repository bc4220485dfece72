//! Functions with which a *host*, the cluster crate built on this one, runs workflows on an
//! ordinary actor.

use tracing::Span;

use crate::actor::outputs;
use crate::actor::system::System;
use crate::message::schema::{Schema, Subject};
use crate::message::{Body, Storable};
use crate::storage::{AnyValue, StoredTypes};
use crate::trace::{self, TraceParent};

/// The place of a span in its trace, in a form that an actor can save.
#[quorate::message]
#[derive(Clone, Debug)]
pub struct SavedTrace {
    trace: u128,
    span: u64,
    flags: u8,
    state: Option<String>,
}

impl SavedTrace {
    /// Returns the place of the current span, if that is in a trace.
    pub fn current() -> Option<Self> {
        let TraceParent { trace, span, flags } = trace::current()?;
        let state = trace::current_state().map(String::from);
        Some(Self {
            trace,
            span,
            flags,
            state,
        })
    }

    /// Returns a new span below the saved one.
    pub fn span(&self, actor: &str, method: &str) -> Span {
        let Self {
            trace, span, flags, ..
        } = *self;
        let parent = TraceParent { trace, span, flags };
        trace::message_span(actor, method, parent, self.state.as_deref())
    }
}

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
