//! The ways to watch actors, in production and in tests.
//!
//! - `metrics`, `traces`, `tree`: the reports of a running system.
//! - `testing`: the test kit.

pub mod metrics;
pub mod testing;
pub mod traces;
pub mod tree;
