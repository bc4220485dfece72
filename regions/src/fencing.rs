//! Fencing tokens, which keep a former holder of a lease from writing to a database of your own.
//!
//! An actor stops before its lease ends, but a write that it has already sent may arrive later. So
//! each holder has an [`Epoch`], which is higher than those of all holders before it. The actor
//! reads it with [`cx.epoch`](quorate::Context::epoch), and sends it with each write. The database
//! keeps the highest epoch beside the data, and refuses a write with a lower one. [`Fence`] is that
//! rule as a type.
//!
//! The data that Quorate saves for an actor needs no such code. The manual shows how to
//! [fence a database][manual].
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/how-to/fencing.md

#[doc(inline)]
pub use crate::id::Epoch;
#[doc(inline)]
pub use crate::lease::{Fence, Fenced};
