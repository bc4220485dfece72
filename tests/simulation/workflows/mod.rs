//! Workflows and durable calls keep the rules of `docs/internals/workflows.md`.
//!
//! - `script`: a workflow with one function for each directed case, and the wallet that it calls.
//! - `steps`: races, signals, compensations, starts and retention; `stalls`: mistakes and limits.
//! - `calls`: the receiver of a durable call, and the same call by a plain actor.
//! - `writes`: the writes of each kind of step.
//! - `sweep`: orders of seats under all faults, with upgrades and restores.
//! - `planted`: a deliberate fault for each rule on which saved histories depend.

mod calls;
#[cfg(feature = "slow")]
mod planted;
mod script;
mod stalls;
mod steps;
#[cfg(feature = "slow")]
mod sweep;
#[cfg(feature = "slow")]
mod writes;
