//! Workflows and durable calls keep the rules of `docs/internals/workflows.md`.
//!
//! - `script`: a workflow with one function for each directed case, and the wallet that it calls.
//! - `steps`: races, signals, compensations, starts and retention; `stalls`: mistakes and limits.
//! - `calls`: the receiver of a durable call, and the same call by a plain actor.
//! - `deploys`: functions that differ from their histories, and rollbacks.
//! - `undoing`: the steps that are undone, and the cancellations that are refused.
//! - `signals`: early and late signals, and deleted ids; `children`: children, reads and the time.
//! - `families`: the books of a parent with its children, and workflows that cancel each other.
//! - `mending`: the commands of an operator.
//! - `flood`: the admission of starts.
//! - `writes`: the writes of each kind of step.
//! - `sweep`: orders under all faults, with deploys and restores; `box_office` is their program.
//! - `planted`: a deliberate fault for each rule that keeps the books.

#[cfg(feature = "slow")]
mod box_office;
mod calls;
mod children;
mod deploys;
mod families;
#[cfg(feature = "slow")]
mod flood;
mod mending;
#[cfg(feature = "slow")]
mod planted;
mod script;
mod signals;
mod stalls;
mod steps;
#[cfg(feature = "slow")]
mod sweep;
mod undoing;
#[cfg(feature = "slow")]
mod writes;
