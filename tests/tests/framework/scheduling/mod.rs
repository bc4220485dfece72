//! The threads on which actors run.
//!
//! - `scheduler`, `runtime_shutdown`: the workers of a runtime, and their end.
//! - `inline_calls`, `inline_starts`: work on the caller's thread.
//! - `assist`, `assist_race`: tasks that run actors while they wait.

pub mod assist;
pub mod assist_race;
pub mod inline_calls;
pub mod inline_starts;
pub mod runtime_shutdown;
pub mod scheduler;
