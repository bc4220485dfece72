//! [`UsedTables`]: the types of the tables that the actors of one system have read or written.
//!
//! No program registers its tables, and a restore must know their types before it replaces values.

use std::collections::BTreeMap;

use crate::message::schema::Subject;
use crate::runtime::lock::RwLock;
use crate::storage::StoredTypes;

/// The name of an actor, the name of its table, and the shape of the values.
pub(super) type TableUse = (&'static str, &'static str, u64);

/// Has at most one entry for each table of each type of actors in the program.
#[derive(Debug, Default)]
pub(crate) struct UsedTables(RwLock<BTreeMap<TableUse, StoredTypes>>);

impl UsedTables {
    pub(crate) fn note(&self, table: TableUse, types: &dyn Fn() -> StoredTypes) {
        let known = self.0.read();
        if !known.contains_key(&table) {
            drop(known);
            let mut known = self.0.write();
            known.insert(table, types());
        }
    }

    /// Returns the types of each `Table` value that has stood for this table.
    pub(crate) fn types_of(&self, table: &Subject) -> Vec<StoredTypes> {
        let known = self.0.read();
        let own = known.values().filter(|it| it.subject == *table);
        own.cloned().collect()
    }
}
