//! Reports the state of the cluster to operators and programs. This is pure code, and nothing here
//! changes the cluster.
//!
//! - `status`: a node's view of the cluster. `problems` lists what is wrong in it, `regions`
//!   describes each region, and `note` is what each member publishes about itself.
//! - `actor_problems`: the actors that need an operator; `problem_report` turns their problems into
//!   sentences and logs them.
//! - `waiting`: the effects, durable messages and index changes that are saved but not finished.
//! - `access_rules`: the nodes whose access files differ.
//! - `formats`: the format version that all regions know.
//! - `unregistered`: the stored data whose name no node runs.
//! - `view`: the events between two views; `trust`: problems with certificates.
//! - `history`: the moves of each singleton and their causes; `hand_off`: the target and the result
//!   of a planned move.
//! - `loss`: the consequences of losing a region or a node; `may_stop`: those of stopping this
//!   node.
//! - `metrics`, `shard_log`, `lateness`: numbers for the program's recorder, and lines for its log.

mod access_rules;
mod actor_problems;
mod formats;
mod hand_off;
mod history;
mod lateness;
#[cfg_attr(not(feature = "admin"), allow(dead_code))]
mod loss;
#[cfg(feature = "admin")]
mod may_stop;
pub(crate) mod metrics;
mod note;
mod problem_report;
mod problems;
mod regions;
mod shard_log;
mod status;
mod trust;
mod unregistered;
mod view;
mod waiting;

pub(crate) use access_rules::{absent_revocations, other_rules};
pub(crate) use actor_problems::{ActorProblem, Finding, LATE_AFTER, ProblemTable};
pub(crate) use formats::{MemberFormats, agreed_format};
pub use hand_off::{HandOffError, HandOffTarget, HandedOff};
pub(crate) use history::{History, NewHolder};
pub use history::{MOVES_MAX, Move, MoveCause};
pub(crate) use lateness::Lateness;
pub(crate) use loss::{Loss, PlannedMove};
#[cfg(feature = "admin")]
pub(crate) use loss::{parse_loss, problems_after};
#[cfg(feature = "admin")]
pub(crate) use may_stop::{last_home, losses_by_a_stop};
pub(crate) use note::{MemberNote, other_settings};
#[cfg(feature = "cli")]
pub(crate) use problem_report::steers_terminal;
#[cfg(feature = "admin")]
pub(crate) use problem_report::without_users_text;
pub(crate) use problem_report::{ProblemReport, Subject, printable};
#[cfg(feature = "cli")]
pub(crate) use problems::CHECK_NETWORK;
pub(crate) use problems::catching_up;
pub(crate) use regions::{RegionTable, RegionTables};
pub(crate) use shard_log::{ShardEvent, ShardLog};
pub use status::{HolderStatus, MemberStatus, RegionStatus, SingletonStatus, Status};
pub(crate) use trust::Trust;
pub(crate) use unregistered::{UnregisteredNames, is_retired, unheld_names};
pub use view::ClusterEvent;
pub(crate) use view::{ClusterView, OtherNode, OtherNodes};
pub(crate) use waiting::{WAITING_KINDS, WaitingTotal, WorkSource};
