//! [`TableNumbers`]: the last key of each table that numbers its own entries (T14).
//!
//! ```text
//! tag 8    (table:bytes last:u64)*
//! ```

use super::encoding::{PackedInput, put_bytes};
use crate::storage::sealed::Decode as _;
use crate::storage::{Change, EntryChange, SaveError, StoredTable};

/// The last keys of one record's numbered tables. They are deleted together with the tables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TableNumbers(Vec<(String, u64)>);

impl TableNumbers {
    pub(crate) fn last(&self, table: &str) -> Option<u64> {
        Some(self.0.iter().find(|it| it.0 == table)?.1)
    }

    pub(super) fn set(&mut self, table: &str, last: u64) {
        match self.0.iter_mut().find(|it| it.0 == table) {
            Some(known) => known.1 = last,
            None => self.0.push((table.to_owned(), last)),
        }
    }

    /// Refuses an entry that a later `append` would replace.
    pub(crate) fn check_put(&self, key: &[u8]) -> Result<(), SaveError> {
        if !self.0.is_empty()
            && let Some(table) = StoredTable::of_entry(key)
            && let Some(last) = self.last(table.0)
            && u64::decode(&mut table.own_part(key)) > Some(last)
        {
            return Err(Self::mixed_keys(table.0));
        }
        Ok(())
    }

    /// Returns a table into which these changes `put` an entry before the table's first `append`.
    pub(crate) fn put_before_append(changes: &[Change]) -> Option<&'static str> {
        let is_put = |change: &Change, table| {
            matches!(change, Change::Entry(EntryChange::Put(entry))
                if StoredTable::of_entry(&entry.key).is_some_and(|it| it.0 == table))
        };
        changes.iter().enumerate().find_map(|(at, it)| match *it {
            Change::Number(table, 1) if changes[..at].iter().any(|it| is_put(it, table)) => {
                Some(table)
            }
            _ => None,
        })
    }

    pub(crate) fn mixed_keys(table: &str) -> SaveError {
        SaveError::Refused(format!(
            "the table {table:?} gets new keys both by `put` and by `append`, which could replace an \
             entry; use only the one that the table has begun with"
        ))
    }

    pub(super) fn encode(&self) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        for (table, last) in &self.0 {
            put_bytes(&mut out, table.as_bytes());
            out.extend(last.to_le_bytes());
        }
        (!out.is_empty()).then_some(out)
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut input, mut numbers) = (PackedInput(bytes), Vec::new());
        while !input.0.is_empty() {
            numbers.push((input.text()?, input.number()?));
        }
        Some(Self(numbers))
    }
}
