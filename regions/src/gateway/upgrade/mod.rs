//! The idempotency keys of format 6, whose digests cover the arguments of `set` too.

use std::sync::{Arc, Weak};

use crate::Cluster;
use crate::replica::Replica;
use crate::sharding::NodeStores;

/// Tells the format of a node. It does not keep the node's files open, as a router may outlive it.
pub(super) struct NodeFormat(Weak<NodeStores>);

impl NodeFormat {
    pub(super) fn of(cluster: &Cluster) -> Self {
        Self(Arc::downgrade(&cluster.stores))
    }

    /// Returns whether an actor may be asked not to compare the arguments of `set`. A node of 0.1.4
    /// knows neither that request, nor the digest that it leaves in a record.
    pub(super) fn may_skip_supplied(&self) -> bool {
        let stores = self.0.upgrade();
        let written =
            stores.and_then(|it| it.replica.borrow().as_ref().map(Replica::format_version));
        crate::upgrade::record_format(written) == quorate::host::RecordFormat::Typed
    }
}
