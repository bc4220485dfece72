//! Answers operators (feature `admin`). `docs/reference/http.md` describes each answer.
//!
//! - `node`: the answers of a node, as text; `survey` has those that need several nodes.
//! - `names`: finds the name that an operator has typed.
//! - `records`: amounts, disks and keys; `move_records` moves a name to another store.
//! - `state`: the saved state, the tables and the unsent messages of one actor.
//! - `calls`: lists the methods of a name, and calls one with JSON.
//! - `workflows`: lists workflows, and shows or cancels one.
//! - `backup`: passes the requests of the commands `backup` and `restore` on.
//! - `regions`: adds and removes regions; `scopes` changes the scope of a name, by `scope_plan`.
//! - `revocations`: ends a revocation that only absent nodes hold.
//! - `http`: gives them out over HTTP; `server` accepts connections and finds the role of a token,
//!   and `tls` has its certificate.
//! - `audited`: the commands that the audit log records.
//! - `inspector`: gives them to other nodes, and to the command `quorate`.
//! - `json`, `tree`: the answers as types.
//! - `plan`: joins what the nodes say about a loss.
//! - `recorder`, `gauges`: metrics for Prometheus.
//! - `page`: the live page, which asks over HTTP.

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
pub(crate) use self::workflows::{JsonEvent, JsonWorkflow, WorkflowRequest};
