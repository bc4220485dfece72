//! [`SavedTrace`]: the trace of a reminder, a durable message, an effect or a workflow.
//!
//! ```text
//! trace    trace:u128 span:u64 flags:u8 state:bytes           an empty state means none
//! ```

use tracing::Span;

use super::encoding::{PackedInput, put_bytes};
use crate::trace::{self, TraceParent};

/// The place of a span in its trace, in a form that an actor can save.
#[quorate::message]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedTrace {
    trace: u128,
    span: u64,
    flags: u8,
    /// The header `tracestate`.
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
        let (parent, state) = self.parent();
        trace::message_span(actor, method, parent, state)
    }

    /// Returns the saved span, with its header `tracestate`.
    pub(crate) fn parent(&self) -> (TraceParent, Option<&str>) {
        let Self {
            trace, span, flags, ..
        } = *self;
        (TraceParent { trace, span, flags }, self.state.as_deref())
    }

    pub(super) fn size(&self) -> usize {
        32 + self.state.as_ref().map_or(0, String::len)
    }

    pub(super) fn put(&self, out: &mut Vec<u8>) {
        out.extend(self.trace.to_le_bytes());
        out.extend(self.span.to_le_bytes());
        out.push(self.flags);
        put_bytes(out, self.state.as_deref().unwrap_or_default().as_bytes());
    }

    pub(super) fn take(input: &mut PackedInput<'_>) -> Option<Self> {
        Some(Self {
            trace: input.id().filter(|it| *it != 0)?,
            span: input.number().filter(|it| *it != 0)?,
            flags: u8::from_le_bytes(input.array()?),
            state: trace::state::shortened(&input.text()?).map(String::from),
        })
    }
}
