//! Calls between nodes and regions, carried by the actors of the framework.
//!
//! - `voter`: the actor that answers for this node's region: leases, records, Raft, formation.
//! - `client`: sends requests to the leader of a region. `exchange` has their three kinds.
//! - `region_book`: the regions that this node knows, with their discoveries and clients.
//! - `transport`: carries the Raft messages of a region's replicas.
//! - `remote_actors`: refs to the actor that has the same name on each node, looked up on first
//!   use.
//! - `sessions`: sessions to other nodes, opened on first use and shared.

mod client;
mod exchange;
mod region_book;
mod remote_actors;
mod sessions;
mod transport;
mod voter;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub(crate) use client::RegionError;
pub(crate) use region_book::{KnownRegions, RegionBook, RegionClients, RegionList};
pub(crate) use remote_actors::{OwnNode, RemoteActors};
pub(crate) use sessions::{AddressBook, Sessions};
pub(crate) use transport::VoterTransport;
pub(crate) use voter::{
    FORMATION_CALLS_MAX, FormationCall, JoinReply, OwnReplica, VOTER, Voter, VoterConfig,
};

/// Locks a mutex even after a panic: those of this module guard only caches and hints.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
