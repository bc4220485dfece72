//! The names that most programs of a cluster need, with those of `quorate::prelude`:
//! `use quorate_regions::prelude::*;`.

#[doc(no_inline)]
pub use quorate::{HandlerError, prelude::*};

#[doc(no_inline)]
pub use crate::{
    Cluster, ClusterBuilder, ClusterSupervisor, Config, Group, GroupName, InCluster, InGroup,
    InPlace, MainError, keyed::KeyedActors, serving::Readiness,
};
