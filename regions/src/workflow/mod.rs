//! Workflows: async functions with named steps, which one type of keyed actor runs (feature
//! `workflows`).
//!
//! ```text
//! history       the events that a workflow saves; `shown` formats them for people
//! summary       its state beside the history, and its rows in two indexes
//! work          that which a step does when it begins; `reading` runs a read
//! known_step    all that is known about one step                                       (pure)
//! rules         all that a run is told beside its history
//! replay        the steps of one run of the function, and the choice of the next one   (pure)
//! divergence    whether a run still fits the history                                   (pure)
//! verdicts      whether a workflow may be cancelled or resumed                         (pure)
//! plan          all that must be saved after a run                                     (pure)
//! step          one step as a future, with its compensation; `steps` creates them
//! declaration   the name and the types of a workflow, and its function without those types
//! driver        runs the function as far as the history goes
//! actor         receives each event, and saves it in one write with the plan
//! window        how many workflows may run on a node before a start waits              (pure)
//! admission     lets starts wait for that window
//! recheck       replays the open workflows of a shard in the background
//! metrics       counts starts, ends, stalls and signals that are left
//! handle        starts, signals and follows a workflow from any node
//! json_calls    the same requests with JSON, for the command and the gateway
//! upgrade       the histories of format 6
//! ```
//! The rules Y1 to Y16 are in `docs/internals/workflows.md`.

mod actor;
mod admission;
mod declaration;
mod divergence;
mod driver;
mod handle;
mod history;
#[cfg(any(feature = "admin", feature = "gateway"))]
mod json_calls;
mod known_step;
mod metrics;
mod plan;
mod reading;
mod recheck;
mod replay;
mod rules;
mod shown;
mod step;
mod steps;
mod summary;
mod upgrade;
mod verdicts;
mod window;
mod work;

pub(crate) use self::actor::WorkflowActor;
pub(crate) use self::declaration::{AnySignal, WorkflowCode};
pub use self::declaration::{Signal, Workflow};
pub use self::handle::{WorkflowOutcome, WorkflowRef, Workflows};
#[cfg(any(feature = "admin", feature = "gateway"))]
pub(crate) use self::json_calls::{WorkflowCall, WorkflowMethod};
pub(crate) use self::recheck::Rechecks;
pub use self::shown::HistoryEntry;
pub use self::step::Step;
pub use self::steps::Steps;
pub(crate) use self::summary::{ENDED, OPEN, Summary};
pub use self::summary::{Stage, WorkflowStatus};
