//! The databases of a simulated cluster. They keep their records in memory, and refuse the requests
//! of a replaced holder, as the SQL statements for PostgreSQL do.
//!
//! - `connection`: one node's connection to a database.
//! - `shard`: the requests of one shard's holder.

mod connection;
mod shard;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate::host::Mutex;
use quorate::host::world::{is_simulated, note};

use self::connection::SimulatedConnection;
use super::TestCluster;
use crate::config::StoreName;
use crate::id::{ResourceId, name_of};
use crate::persistence::{DatabaseMaker, StoreIdentity, WriteCounter};
use crate::records::{Record, SavedShapes};

/// The database servers of a cluster, by the names of their sections in the configuration.
#[derive(Clone, Default)]
pub(super) struct SimulatedDatabases(Arc<Mutex<BTreeMap<String, SharedServer>>>);

type SharedServer = Arc<Mutex<Server>>;

#[derive(Default)]
struct Server {
    is_stopped: bool,
    shards: BTreeMap<ResourceId, ShardRow>,
    tokens: BTreeSet<u64>,
    /// The databases of each name.
    siblings: BTreeMap<String, BTreeSet<StoreName>>,
    /// The shards at the time of the last dump.
    dump: BTreeMap<ResourceId, ShardRow>,
}

#[derive(Clone, Default)]
struct ShardRow {
    owner: Option<StoreIdentity>,
    is_opened: bool,
    epoch: u64,
    /// The shard's records at index 0, and the rows of its actors' tables at index 1.
    contents: [BTreeMap<String, Record>; 2],
    /// The write counters, with the same indexes.
    written: [WriteCounter; 2],
}

impl ShardRow {
    fn shapes(&self) -> SavedShapes {
        let mut shapes = SavedShapes::default();
        for record in self.contents[0].values() {
            shapes.add_record(record);
        }
        shapes
    }
}

impl SimulatedDatabases {
    /// Returns the databases for a node that starts; `None` outside of a simulation.
    pub(super) fn maker(&self) -> Option<DatabaseMaker> {
        let all = self.clone();
        let make: DatabaseMaker = Box::new(move |name, section| {
            let server = Arc::clone(all.0.lock().entry(name.to_string()).or_default());
            Box::new(SimulatedConnection::new(name, server, section.timeout))
        });
        is_simulated().then_some(make)
    }
}

/// In a [`Simulation`](quorate::testing::Simulation), each section `[databases.NAME]` is a database
/// in memory, whose `url_file` is not read. These methods panic for any other name.
impl TestCluster {
    /// Stops a database, which keeps its records. Saves that are under way may end in doubt.
    #[track_caller]
    pub fn stop_database(&self, name: &str) {
        self.server(name).lock().is_stopped = true;
        note(format_args!("stops the database {name}"));
    }

    /// Starts a [stopped](Self::stop_database) database again.
    #[track_caller]
    pub fn start_database(&self, name: &str) {
        self.server(name).lock().is_stopped = false;
        note(format_args!("starts the database {name}"));
    }

    /// Clears the owner of each shard in a database, so that another cluster can claim the shards.
    /// An operator does the same by SQL.
    #[doc(hidden)]
    pub fn release_database(&self, name: &str) {
        for shard in self.server(name).lock().shards.values_mut() {
            shard.owner = None;
        }
    }

    /// Makes a dump of a database, for [`roll_back_database`](Self::roll_back_database).
    #[doc(hidden)]
    pub fn back_up_database(&self, name: &str) {
        let server = self.server(name);
        let mut server = server.lock();
        server.dump = server.shards.clone();
    }

    /// Replaces the contents of a database by its last dump.
    #[doc(hidden)]
    pub fn roll_back_database(&self, name: &str) {
        let server = self.server(name);
        let mut server = server.lock();
        server.shards = server.dump.clone();
    }

    /// Returns the full name, the key and the bytes of each record and row in a database.
    #[doc(hidden)]
    pub fn dump_database(&self, name: &str) -> Vec<(String, String, Vec<u8>)> {
        let mut dump = Vec::new();
        for (shard, row) in &self.server(name).lock().shards {
            for (key, record) in row.contents.iter().flatten() {
                let parts = record.state.iter().chain(&record.arguments);
                let bytes = parts.flat_map(|it| it.bytes.to_vec()).collect();
                dump.push((name_of(shard), key.clone(), bytes));
            }
        }
        dump
    }

    #[track_caller]
    fn server(&self, name: &str) -> SharedServer {
        let Some(server) = self.site.databases.0.lock().get(name).cloned() else {
            panic!("no simulated node has a section [databases.{name}]");
        };
        server
    }
}
