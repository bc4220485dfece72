//! The names that most programs of a cluster need, with those of `quorate::prelude`:
//! `use quorate_regions::prelude::*;`.

pub use quorate::HandlerError;
pub use quorate::prelude::*;

pub use crate::config::Config;
pub use crate::groups::{Group, GroupName};
pub use crate::node::{
    Cluster, ClusterBuilder, ClusterSupervisor, InCluster, InGroup, InPlace, KeyedActors, MainError,
};
pub use crate::singleton::Readiness;
