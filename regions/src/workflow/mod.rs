//! Workflows: async functions with named steps, which one type of keyed actor runs (feature
//! `workflows`).
//!
//! - `history`: the events and the summary that a workflow saves; `shown` formats them for people.
//! - `replay`: the steps of one run of the function, and the choice of the next one. Pure code.
//! - `step`: one step as a future, with its compensation; `steps` creates them.
//! - `declaration`: the name and the types of a workflow, and its function without those types.
//! - `driver`: runs the function as far as the history goes, and plans one write.
//! - `actor`: receives each event, and saves it in one write with the driver's plan.
//! - `handle`: starts, signals and follows a workflow from any node.
//! - `json_calls`: the same requests with JSON, for the command and the gateway.
//!
//! The rules Y1 to Y12 are in `docs/internals/workflows.md`.

mod actor;
mod declaration;
mod driver;
mod handle;
mod history;
#[cfg(any(feature = "admin", feature = "gateway"))]
mod json_calls;
mod replay;
mod shown;
mod step;
mod steps;

pub(crate) use self::actor::OPEN;
pub(crate) use self::actor::WorkflowActor;
pub(crate) use self::declaration::AnySignal;
pub(crate) use self::declaration::WorkflowCode;
pub use self::declaration::{Signal, Workflow};
pub use self::handle::{WorkflowOutcome, WorkflowRef, Workflows};
pub(crate) use self::history::Summary;
pub use self::history::{Stage, WorkflowStatus};
#[cfg(any(feature = "admin", feature = "gateway"))]
pub(crate) use self::json_calls::{WorkflowCall, WorkflowMethod};
pub use self::shown::HistoryEntry;
pub use self::step::Step;
pub use self::steps::Steps;
