//! Traces that follow a request from actor to actor, and from node to node.
//!
//! A program connects its tracing library with [`set_tracer`], once. From then on, a message that
//! is sent within a trace carries the [`TraceParent`] of the sender's span (W3C Trace Context). Its
//! handler runs in a span of its own, `message`, with the fields `actor` and `method` (target
//! `quorate::message`), which belongs to the same trace. Such a call is queued, and never runs
//! [inline](crate::sending::InlineCalls). A message outside of a trace carries no trace, and
//! neither does a cast with [`after`](crate::Request::after).
//!
//! Durable messages and reminders save their trace with them, except for periodic reminders.
//!
//! The message also carries the header `tracestate`, if the tracer [returns it](Tracer::state).
//! Entries beyond its first 512 bytes are dropped. Baggage is not carried.
//!
//! Filter the spans with the target `quorate::actor` out of the traces. Such a span lasts as long
//! as its actor, so all handlers of that actor would end up in one trace below it.
//!
//! With `tracing-opentelemetry` 0.34:
//!
//! ```ignore
#![doc = include_str!("opentelemetry.rs")]
//! ```

pub(crate) mod state;

use std::sync::OnceLock;

use tracing::Span;

/// Identifies a span and its trace, with the fields of the W3C header `traceparent`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceParent {
    /// The id of the trace, never 0.
    pub trace: u128,
    /// The id of the span, never 0.
    pub span: u64,
    /// The flags. The lowest bit says that the trace is recorded.
    pub flags: u8,
}

/// Connects the spans of `tracing` with a library for distributed traces.
pub trait Tracer: Send + Sync + 'static {
    /// Returns the ids of the current span and its trace, or `None` outside of a trace. This is
    /// called for each message that is sent.
    fn current(&self) -> Option<TraceParent>;

    /// Makes a new span a part of a trace, below the span `parent`.
    fn continue_in(&self, span: &Span, parent: TraceParent);

    /// Returns the header `tracestate` of the current span. The default returns none.
    fn state(&self) -> Option<String> {
        None
    }

    /// Is called instead of [`continue_in`](Self::continue_in) for a message that has the header
    /// `tracestate`. The text may come from another node, and is not checked. The default
    /// implementation ignores it.
    fn continue_with_state(&self, span: &Span, parent: TraceParent, state: &str) {
        let _ = state;
        self.continue_in(span, parent);
    }
}

/// The target of the spans of incarnations.
const ACTOR_SPANS: &str = "quorate::actor";

static TRACER: OnceLock<Box<dyn Tracer>> = OnceLock::new();

/// Sets the tracer of this process. Call it before the first system starts.
///
/// # Errors
/// The tracer is returned when the process has one already.
pub fn set_tracer<T: Tracer>(tracer: T) -> Result<(), Box<dyn Tracer>> {
    TRACER.set(Box::new(tracer))
}

/// Whether the process has a tracer.
#[inline]
pub(crate) fn is_on() -> bool {
    TRACER.get().is_some()
}

/// Returns the trace parent for a message that is sent now.
///
/// Returns `None` if the current span is that of an incarnation. That span lasts as long as the
/// actor, so it would put everything that the actor ever does into one trace.
#[inline]
pub(crate) fn current() -> Option<TraceParent> {
    #[cold]
    fn ask(tracer: &dyn Tracer) -> Option<TraceParent> {
        let target = Span::current().metadata().map(tracing::Metadata::target);
        (target != Some(ACTOR_SPANS)).then(|| tracer.current())?
    }

    ask(&**TRACER.get()?)
}

/// Returns the header `tracestate` for a message that is sent now, within a trace.
#[cold]
pub(crate) fn current_state() -> Option<Box<str>> {
    state::shortened(&TRACER.get()?.state()?).map(Box::from)
}

/// Whether the current span is in a trace.
#[inline]
pub(crate) fn is_traced() -> bool {
    is_on() && current().is_some()
}

/// Makes the span in which a message is handled.
#[cold]
pub(crate) fn message_span(
    actor: &str,
    method: &str,
    parent: TraceParent,
    state: Option<&str>,
) -> Span {
    let span = tracing::info_span!(target: "quorate::message", "message", actor, method);
    if let Some(tracer) = TRACER.get() {
        match state {
            Some(state) => tracer.continue_with_state(&span, parent, state),
            None => tracer.continue_in(&span, parent),
        }
    }
    span
}
