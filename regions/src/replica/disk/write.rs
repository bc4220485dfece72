//! The changes of a data directory: [`Write`] for a single value, and [`LogWrite`] for the log.

use redb::{Table, WriteTransaction};

use super::tables::{DiskKey, VALUES};

/// The size of a page in redb.
const PAGE_BYTES: usize = 4_096;

/// A change of `quorate.redb`.
pub(in super::super) enum Write {
    /// Sets a single value.
    Put(DiskKey, Vec<u8>),
    /// Removes a single value.
    Remove(DiskKey),
    /// Removes all log entries up to this index, and stores the encoded id of that entry.
    Purge(u64, Vec<u8>),
    /// Removes the whole Raft state.
    RemoveRaftState,
}

/// A change at the end of the log.
pub(in super::super) enum LogWrite {
    /// Adds an entry.
    Entry(u64, Vec<u8>),
    /// Removes all entries from this index on.
    TruncateFrom(u64),
    /// Notes the id of the last entry that is known to be committed.
    Committed(Vec<u8>),
}

impl LogWrite {
    /// Returns the size of the entry or id.
    pub(in super::super) fn bytes(&self) -> usize {
        match self {
            Self::Entry(_, bytes) | Self::Committed(bytes) => bytes.len(),
            Self::TruncateFrom(_) => 0,
        }
    }
}

/// Changes the single values. The caller removes the entries of the log.
pub(super) fn apply(transaction: &WriteTransaction, writes: &[Write]) -> Result<(), redb::Error> {
    let mut values = transaction.open_table(VALUES)?;
    for write in writes {
        match write {
            Write::Put(DiskKey::Snapshot, value) => put_snapshot(&mut values, value)?,
            Write::Put(key, value) => drop(values.insert(key.name(), value.as_slice())?),
            Write::Remove(key) => drop(values.remove(key.name())?),
            Write::Purge(_, id) => drop(values.insert(DiskKey::Purged.name(), id.as_slice())?),
            Write::RemoveRaftState => {
                for key in [
                    DiskKey::Vote,
                    DiskKey::Committed,
                    DiskKey::Purged,
                    DiskKey::Snapshot,
                    DiskKey::LogLayout,
                ] {
                    drop(values.remove(key.name())?);
                }
            }
        }
    }
    Ok(())
}

/// Stores a snapshot in a B-tree leaf of its own.
///
/// redb copies a whole leaf to change one value. If a small value shared a leaf with a large
/// snapshot, each change of that value would delay lease renewals by seconds. redb adds nothing to
/// a leaf that has a single large value. So this function empties the table, inserts a large
/// placeholder, and then inserts the other values. The snapshot replaces the placeholder last,
/// because those inserts are cheaper beside the placeholder than beside the snapshot.
pub(super) fn put_snapshot(
    values: &mut Table<'_, &str, &[u8]>,
    snapshot: &[u8],
) -> Result<(), redb::Error> {
    let name = DiskKey::Snapshot.name();
    values.remove(name)?;
    let mut others = Vec::new();
    while let Some((key, value)) = values.pop_first()? {
        others.push((key.value().to_owned(), value.value().to_vec()));
    }
    values.insert(name, [0; 2 * PAGE_BYTES].as_slice())?;
    for (key, value) in &others {
        values.insert(key.as_str(), value.as_slice())?;
    }
    values.insert(name, snapshot)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use redb::{Database, ReadableTableMetadata};

    use super::*;

    #[test]
    fn a_large_snapshot_shares_its_leaf_with_no_other_value() {
        let dir = tempfile::tempdir().unwrap();
        let database = Database::create(dir.path().join("file")).unwrap();
        let transaction = database.begin_write().unwrap();
        let sizes = [
            (DiskKey::Commits, 8),
            (DiskKey::Vote, 8),
            (DiskKey::Snapshot, 1 << 20),
        ];
        let writes = sizes.map(|(key, bytes)| Write::Put(key, vec![7; bytes]));
        apply(&transaction, &writes).unwrap();
        let values = transaction.open_table(VALUES).unwrap();
        assert_eq!(values.len().unwrap(), 3);
        assert_eq!(values.stats().unwrap().leaf_pages(), 3);
    }
}
