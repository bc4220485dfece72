//! Checks that the nodes agree on where data lies, before a node stores any there (P7, P8, J6).
//!
//! - `reporter`: the actor that answers for this node, and the requests to those of other nodes.
//! - `same_database`: proves that a name of a database leads all nodes to one database.
//! - `up_to_date`: refuses a database that has gone back in time.
//! - `confinement`: compares the confined places, and their databases.
//! - `shared_check`: lets the shards of a name share the result of one check.

mod confinement;
mod reporter;
mod same_database;
mod shared_check;
mod up_to_date;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use tokio::sync::watch;

use crate::config::{Config, StoreName};
use crate::persistence::Stores;
use crate::report::OtherNodes;
use crate::rpc::Sessions;

pub(crate) use self::reporter::{STORE_REPORTER, StoreReporter};
use self::same_database::DatabaseUse;
pub(super) use self::shared_check::SharedCheck;

/// This node's side of the checks. It has no reference to the replica, so a check that waits does
/// not keep the data directory open.
pub(crate) struct StoreAgreement {
    config: Config,
    stores: Arc<Stores>,
    sessions: Weak<Sessions>,
    others: watch::Receiver<OtherNodes>,
    databases: BTreeMap<StoreName, DatabaseUse>,
}

impl StoreAgreement {
    pub(crate) fn new(
        config: &Config,
        stores: Arc<Stores>,
        sessions: &Arc<Sessions>,
        others: watch::Receiver<OtherNodes>,
    ) -> Self {
        let databases = stores.databases();
        let databases = databases.map(|it| (it.clone(), DatabaseUse::default()));
        Self {
            config: config.clone(),
            databases: databases.collect(),
            stores,
            sessions: Arc::downgrade(sessions),
            others,
        }
    }
}
