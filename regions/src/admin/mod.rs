//! The node's side of the operator's interface (feature `admin`): it answers HTTP requests and the
//! command `quorate`. `docs/reference/http.md` describes each answer.
//!
//! - `node`: the answers of a node, as text. `survey` has the answers that need several nodes.
//! - `names`: finds the name that an operator has typed.
//! - `records`: the amounts of records, disk usage and keys. `move_records` moves the records of a
//!   name to another store.
//! - `state`: the saved state, the tables and the unsent messages of one actor.
//! - `calls`: lists the methods of a name, and calls one with JSON.
//! - `workflows`: lists workflows, and shows or cancels one.
//! - `backup`: passes the requests of the commands `backup` and `restore` on.
//! - `regions`: adds and removes regions. `scopes` changes the scope of a name, in the steps that
//!   `scope_plan` decides.
//! - `revocations`: ends a revocation that only the files of absent nodes list.
//! - `http`: the HTTP routes for these answers. `server` accepts connections and finds the role of
//!   a token, and `tls` loads the server's certificate.
//! - `audited`: the commands that the audit log records.
//! - `inspector`: the actor that serves the answers to other nodes and to the command `quorate`.
//! - `json`, `tree`: the answers as types.
//! - `plan`: combines the nodes' predictions of what the loss of a region or node would change.
//! - `recorder`, `gauges`: metrics for Prometheus.
//! - `page`: the live status page for browsers, which fetches its data over HTTP.

mod audited;
pub(crate) mod backup;
mod calls;
mod gauges;
mod http;
mod inspector;
pub(crate) mod json;
mod move_records;
mod names;
mod node;
mod plan;
mod recorder;
mod records;
mod regions;
mod revocations;
mod scope_plan;
mod scopes;
mod server;
mod state;
mod survey;
mod tls;
mod tree;
mod workflows;

pub(crate) use self::calls::CallableNames;
#[cfg(feature = "cli")]
pub(crate) use self::calls::{CallRequest, JsonCallEnd, JsonMethod};
pub(crate) use self::gauges::update as update_metrics;
#[cfg(feature = "cli")]
pub(crate) use self::inspector::{INSPECTOR, Inspector, drain};
#[cfg(feature = "cli")]
pub(crate) use self::move_records::MoveProgress;
#[cfg(feature = "cli")]
pub(crate) use self::names::more_helpful;
pub(crate) use self::node::{AdminNode, NodeParts};
#[cfg(feature = "cli")]
pub(crate) use self::node::{AdminReply, FORBIDDEN, NOT_FOUND, no_answer};
pub(crate) use self::recorder::install as record_metrics;
#[cfg(feature = "cli")]
pub(crate) use self::records::JsonRecords;
#[cfg(feature = "cli")]
pub(crate) use self::regions::{ChangeOrder, ChangeProgress, ChangeStage};
pub(crate) use self::server::serve;
#[cfg(feature = "cli")]
pub(crate) use self::state::{JsonRecord, StateRequest};
#[cfg(feature = "cli")]
pub(crate) use self::workflows::{JsonCounts, JsonEvent, JsonWorkflow, Period, WorkflowRequest};
