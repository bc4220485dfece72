//! [`UsedTables`]: the types of the tables that the actors of one system have read or written.
//!
//! A restore must know the types of a table before it replaces values. Programs do not register
//! their tables, so the types are recorded when a table is used.

use std::collections::BTreeMap;

use crate::message::schema::Subject;
use crate::runtime::lock::RwLock;
use crate::storage::StoredTypes;

/// The name of an actor, the name of its table, and the shape of the values.
pub(super) type TableUse = (&'static str, &'static str, u64);

/// The used tables. The map has at most one entry for each table of each actor type in the program.
#[derive(Debug, Default)]
pub(crate) struct UsedTables(RwLock<BTreeMap<TableUse, StoredTypes>>);

impl UsedTables {
    /// Records a table, unless its types are faulty. So each use of such a table gets the error.
    pub(crate) fn note(
        &self,
        table: TableUse,
        types: &dyn Fn() -> StoredTypes,
    ) -> Result<(), String> {
        let known = self.0.read();
        if !known.contains_key(&table) {
            drop(known);
            let types = types();
            types.check_from_runs()?;
            self.0.write().insert(table, types);
        }
        Ok(())
    }

    /// Returns the types of each `Table` value through which this table has been used.
    pub(crate) fn types_of(&self, table: &Subject) -> Vec<StoredTypes> {
        let known = self.0.read();
        let own = known.values().filter(|it| it.subject == *table);
        own.cloned().collect()
    }
}
