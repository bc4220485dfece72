//! The names that most programs of a cluster need, with those of `quorate::prelude`:
//! `use quorate_regions::prelude::*;`.

pub use quorate::HandlerError;
pub use quorate::prelude::*;

pub use crate::config::Config;
pub use crate::groups::{Group, GroupName};
pub use crate::node::{
    Cluster, ClusterBuilder, InCluster, InGroup, InPlace, MainError, SendByName as _,
};
pub use crate::sharding::{ClusterSupervisor, KeyedActors};
pub use crate::singleton::Readiness;
