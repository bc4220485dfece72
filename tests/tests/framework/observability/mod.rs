//! The ways to watch actors, in production and in tests.
//!
//! - `metrics`, `traces`, `tree`: the reports of a running system.
//! - `error_texts`: the errors of methods and of `#[init]` in the log.
//! - `testing`: the test kit.

pub mod error_texts;
pub mod metrics;
pub mod testing;
pub mod traces;
pub mod tree;
