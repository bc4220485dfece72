//! Which node tries for a singleton, and when. Pure code: it takes `now` and returns commands.
//!
//! - `rank`: the order of the nodes that may host a singleton, and the delay of each rank.
//! - `members`: the member tables of all regions, as this node last heard them.
//! - `campaign`: when this node tries for each resource, and the holders that it sees meanwhile; a
//!   `watched_resource` is one of them.
//! - `shares`: the moves that give each node its share of a name's shards.
//! - `pace`: how fast the regions answer, and how many attempts may be under way.

mod campaign;
mod members;
mod pace;
mod rank;
mod shares;
mod watched_resource;

pub(crate) use campaign::{Campaign, CampaignCommand, RankDelay};
pub(crate) use members::{MemberTables, TablesSummary, address};
pub use rank::{EligibleNode, rank, rank_delay};
pub(crate) use rank::{affinity, slot};
pub(crate) use shares::{Share, even_out};
