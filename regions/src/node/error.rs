//! The reasons why a node cannot join its cluster.

use std::io;

use quorate::remote::{BindError, LookupError};

use crate::certificates::CertificatesError;
use crate::config::StoreName;
use crate::hosting::LOCAL_STORE;
use crate::id::{ConfigVersion, NameError, RegionName};
use crate::lease::TimingError;
use crate::replica;
use crate::sharding::InvalidName;

/// Reasons why a program cannot connect to a cluster.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    /// The certificates that `[tls]` names cannot be used.
    #[error("{0}")]
    Certificates(#[source] CertificatesError),
    /// No node answered. The text has the reason for each node.
    #[error("no node of the cluster answers: {0}")]
    NoNode(String),
    /// The credential is revoked, has expired, has no role, or was issued from a different secret
    /// than the cluster's. The text has the reason.
    #[error("the cluster refuses the credential: {0}; get a new one")]
    Refused(String),
}

/// Reasons why an actor on a node cannot be found. The actor has received no message.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FindError {
    /// No live member of the cluster has this name, `region/node`.
    #[error("no live node {0} is known; `Cluster::members` lists those that are")]
    NoMember(String),
    /// The node cannot be reached.
    #[error("cannot reach the node {node}: {reason}")]
    Unreachable {
        /// Its name, `region/node`.
        node: String,
        /// The reason, in words.
        reason: String,
    },
    /// The node has no such actor.
    #[error("{0}")]
    Lookup(#[source] LookupError),
}

/// Reasons why a node cannot join. Its parts have been stopped, and its data directory is closed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// This name is not a valid name for a singleton.
    #[error("{0:?} is not a valid name for a singleton: {1}")]
    Name(&'static str, #[source] NameError),
    /// Two singletons were registered under this name.
    #[error("two singletons are registered as {0:?}; give each its own name")]
    NameTwice(&'static str),
    /// Two functions were registered for the effects with this name.
    #[error(
        "two functions are registered for the effect {0:?}, so one would do the work of both; give \
         each kind of effect its own name, and register it once"
    )]
    EffectTwice(&'static str),
    /// An index cannot be registered, for this reason.
    #[error("{0}")]
    Index(String),
    /// A conversion of [`arguments_from`](crate::ClusterBuilder::arguments_from) has this mistake.
    #[error("{0}")]
    Arguments(String),
    /// The data directory cannot be used.
    #[error("{0}")]
    DataDir(#[source] replica::OpenError),
    /// The certificates that `[tls]` names cannot be used.
    #[error("{0}")]
    Certificates(#[source] CertificatesError),
    /// The file that `cluster.access_file` names cannot be used, for this reason.
    #[error("{0}")]
    Access(String),
    /// The node cannot listen on its address.
    #[error("{0}")]
    Listen(#[source] BindError),
    /// The node cannot answer over HTTP, as `[admin]` asks.
    #[error("cannot answer over HTTP; check the keys of [admin]: {0}")]
    Admin(#[source] io::Error),
    /// The section `[postgres]` cannot be used, for this reason. The database was not asked.
    #[error("cannot use the section [postgres]: {0}")]
    Postgres(String),
    /// The configuration has a `store` for the singleton with this name.
    #[error(
        "only keyed actors and cluster supervisors have a store; remove `store` from \
         [singletons.{0}], or `databases`"
    )]
    StoreOfSingleton(&'static str),
    /// The spec of the singleton with this name has `forget_after`.
    #[error(
        "only the state of keyed actors has a lifetime; remove `forget_after` from the spec of \
         the singleton {0}"
    )]
    LifetimeOfSingleton(&'static str),
    /// The spec of the singleton with this name has a store that only one machine can reach.
    #[error("the spec of the singleton {0} has {LOCAL_STORE}")]
    LocalStore(&'static str),
    /// The operating system did not start a thread.
    #[error("cannot start an internal thread of the node: {0}")]
    Thread(#[source] io::Error),
    /// The program is process 1, as in a container, and has received the signal with this name. The
    /// program should end.
    #[error("received {0} before this node had joined its cluster; the node has stopped")]
    Interrupted(&'static str),
    /// An internal actor did not start.
    #[error("an internal actor of the node did not start: {0}")]
    Control(#[source] quorate::StartError),
    /// The node's replica of its region did not start, or its disk failed.
    #[error("{0}")]
    Replica(#[source] replica::StartError),
    /// The lease term or the stop budget in this node's configuration file does not fit the limits
    /// that the region agreed on.
    #[error("{0}; give all nodes the same timings")]
    Timing(#[source] TimingError),
    /// An internal thread has ended because of a bug. The log has its panic.
    #[error(
        "an internal thread of the node has ended because of a bug; the log has its panic, please \
         report it"
    )]
    Stopped,
    /// The configuration does not fit the data directory, or was built by hand with a mistake.
    #[error("the node cannot start with this configuration: {0}")]
    Config(&'static str),
    /// An actor of [`ClusterBuilder::spawn`](crate::ClusterBuilder::spawn) did not start.
    #[error("an actor of the program did not start, so the node has left: {0}")]
    Actor(#[source] quorate::StartError),
    /// The node's region was removed from the cluster, with this version of the set of regions.
    #[error(
        "the region {} was removed from the cluster (version {}); to add it again, empty the data \
         directories of its nodes",
        .0,
        .1.0
    )]
    Removed(RegionName, ConfigVersion),
    /// The configuration has `places` for the singleton with this name.
    #[error(
        "only keyed actors and cluster supervisors have places; write `home` instead of `places` \
         in [singletons.{0}]"
    )]
    PlacesOfSingleton(&'static str),
    /// This name and its place, as in `carts@eu`, are longer than 50 bytes together.
    #[error(
        "the name and the place of {0} have more than 50 bytes together; choose a shorter place"
    )]
    PlaceTooLong(&'static str),
    /// This name had `scope = "region"`, and now has a place that is named after a region, or the
    /// reverse. One address would then lead to two actors.
    #[error(
        "{0} cannot change between `scope = \"region\"` and a place with the name of a region, \
         because `at` would lead to two actors; undo the change, or use another name"
    )]
    PlaceOrRegion(&'static str),
    /// These two names would share a lease, as `carts@eu` and `carts.at-eu` would.
    #[error(
        "{0} and {1} would share the lease of a shard; give the newer of them another name or place"
    )]
    NamesCollide(&'static str, &'static str),
    /// The file of [`ClusterBuilder::schemas`](crate::ClusterBuilder::schemas) has this mistake.
    #[error("{0}")]
    Schemas(String),
    /// The section `[databases.NAME]` with this name cannot be used, for this reason. The database
    /// was not asked.
    #[error("cannot use the section [databases.{0}]: {1}")]
    Database(String, String),
    /// The program [confines](crate::ClusterBuilder::confine) this name or place, such as
    /// `patients@eu`, but the configuration does not. None of its data was saved.
    #[error(
        "the program confines {0}, and the configuration does not; its section in [singletons] \
         needs `places` and `databases`, and each of those databases needs `regions`"
    )]
    NotConfined(String),
}

impl JoinError {
    pub(super) fn of_database((name, why): (StoreName, String)) -> Self {
        match name {
            StoreName::Named(name) => Self::Database(name.to_string(), why),
            _ => Self::Postgres(why),
        }
    }
}

impl From<InvalidName> for JoinError {
    fn from(error: InvalidName) -> Self {
        match error {
            InvalidName::Name(name, error) => Self::Name(name, error),
            InvalidName::PlaceTooLong(label) => Self::PlaceTooLong(label),
        }
    }
}

/// Returns the message for an operator when a node's inspector actor was not found.
#[cfg(feature = "cli")]
pub(crate) fn no_inspector(error: &FindError) -> String {
    match error {
        FindError::Lookup(_) => {
            format!("{error}; its program needs the feature `admin` of quorate-regions")
        }
        _ => error.to_string(),
    }
}
