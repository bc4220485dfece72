//! Tests of the state machine.
//!
//! - [`lifecycle`], [`groups`], [`races`]: the exact commands after each event, case by case
//! - [`otp_model`]: random cases against a plain rewrite of OTP's `supervisor.erl`
//! - [`invariants`]: random cases where children answer late, in any order, or never
//! - [`harness`], [`arbitrary`]: what the tests share
//!
//! The prefix `r6_` of a test names its rule in `docs/internals/supervision-rules.md`.

mod arbitrary;
mod groups;
mod harness;
mod invariants;
mod lifecycle;
mod otp_model;
mod races;
