//! Placement: which node tries to win the lease of a singleton, and when. Pure code: it takes `now`
//! and returns commands.
//!
//! - `rank`: the order of the nodes that may host a singleton, and the delay of each rank.
//! - `members`: the member tables of all regions, as this node last heard them.
//! - `campaign`: watches the resources (singletons and shards) that this node does not hold, learns
//!   their holders, and decides when to try to win them.
//! - `watched_resource`: the campaign's state for one resource.
//! - `shares`: the moves that give each node its share of a name's shards.
//! - `pace`: how fast the regions answer, and how many attempts may be under way.

mod campaign;
mod members;
mod pace;
mod rank;
mod shares;
mod watched_resource;

pub use campaign::{Campaign, CampaignCommand, RankDelay};
pub use members::{MemberTables, TablesSummary, address};
pub use rank::{EligibleNode, rank, rank_delay};
pub use rank::{affinity, slot};
pub use shares::{Share, even_out};
