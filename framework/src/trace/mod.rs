//! Traces that follow a request from actor to actor, and from node to node.
//!
//! A program connects its tracing library with [`set_tracer`], once. From then on, a message that
//! is sent within a trace carries the [`TraceParent`] of the sender's span (W3C Trace Context). Its
//! handler runs in a span of its own, `message`, with the fields `actor` and `method` (target
//! `quorate::message`), which belongs to the same trace. Such a call is queued, and never runs
//! [inline](crate::InlineCalls). Messages outside of a trace are sent as before, and so is a cast
//! with [`after`](crate::Request::after).
//!
//! A durable message and a reminder save their trace, except for a periodic reminder.
//!
//! The message also carries the header `tracestate`, if the tracer [returns it](Tracer::state).
//! Entries beyond its first 512 bytes are dropped. Baggage is not carried.
//!
//! Leave spans with the target `quorate::actor` out of the traces. Each of them lasts as long as
//! its actor, and the spans of all its handlers would be below it.
//!
//! With `tracing-opentelemetry` 0.34:
//!
//! ```ignore
#![doc = include_str!("opentelemetry.rs")]
//! ```

pub(crate) mod state;

use std::sync::OnceLock;

use tracing::Span;

/// The place of a span in its trace: the fields of the header `traceparent`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceParent {
    /// The number of the trace, never 0.
    pub trace: u128,
    /// The number of the span, never 0.
    pub span: u64,
    /// The flags. The lowest bit says that the trace is recorded.
    pub flags: u8,
}

/// Connects the spans of `tracing` with a library for distributed traces.
pub trait Tracer: Send + Sync + 'static {
    /// Returns the place of the current span. `None` outside of a trace. Called for each message
    /// that is sent.
    fn current(&self) -> Option<TraceParent>;

    /// Makes a new span a part of a trace, below the span `parent`.
    fn continue_in(&self, span: &Span, parent: TraceParent);

    /// Returns the header `tracestate` of the current span. The default returns none.
    fn state(&self) -> Option<String> {
        None
    }

    /// Replaces [`continue_in`](Self::continue_in) for a message with the header `tracestate`. The
    /// text may come from another node, and is not checked. The default drops it.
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

/// Returns the place of the current span, for a message that is sent now.
///
/// The span of an incarnation is in no trace. It lasts as long as the actor, and would join all
/// that the actor ever does.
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
