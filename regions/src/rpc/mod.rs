//! Calls between nodes and regions, carried by the actors of the framework.
//!
//! - `voter`: the actor that answers for this node's region: leases, records, Raft, formation.
//! - `heard_clock`: the voter's answer about the clocks of other nodes.
//! - `own_disk`: the problems of this node's disk, and the actor that reports them.
//! - `remote_region`: sends requests to the leader of a region. `exchange` defines the kinds of
//!   requests.
//! - `own_leader`: passes record requests to a leader in this process.
//! - `search_lock`: lets one request at a time look for that leader.
//! - `all_regions`: requests that go to all regions at once.
//! - `region_book`: the regions that this node knows, each with a discovery and a `RemoteRegion`.
//! - `transport`: carries the Raft messages of a region's replicas.
//! - `remote_actors`: refs to the actor that has the same name on each node, looked up on first
//!   use.
//! - `sessions`: sessions to other nodes, opened on first use and shared.

mod all_regions;
mod exchange;
mod heard_clock;
mod own_disk;
mod own_leader;
mod region_book;
mod remote_actors;
mod remote_region;
mod search_lock;
mod sessions;
mod transport;
mod voter;

pub(crate) use all_regions::{find_leaders, release_dead};
pub(crate) use heard_clock::{HeardClock, HeardClocks};
pub(crate) use own_disk::{DISK_REPORTER, DiskReporter, OwnDisk};
pub(crate) use own_leader::OwnLeader;
pub(crate) use region_book::{KnownRegions, RegionBook, RegionList, RemoteRegions};
pub(crate) use remote_actors::{OwnNode, RemoteActors};
pub(crate) use sessions::{AddressBook, ReachError, Sessions};
pub(crate) use transport::VoterTransport;
pub(crate) use voter::{
    FORMATION_CALLS_MAX, FormationCall, JoinReply, OwnReplica, VOTER, Voter, VoterConfig,
};

/// The labels by which the node's single listener tells the node's three actor systems apart.
pub(crate) const STORE: &str = "store";
pub(crate) const LEASE: &str = "lease";
pub(crate) const APP: &str = "app";
