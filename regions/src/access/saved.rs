//! [`SavedRevocations`]: a node's [`RevocationTable`], and its copy in the data directory (Z8).
//!
//! A change applies in memory at once, and is written afterwards. The file contains the digest of
//! the table, followed by the table.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate::host::{Mutex, private_file};
use tokio::sync::watch;

use super::revocations::RevocationTable;
use crate::id::hash_bytes;
use crate::os::disk::sync_dir;

const FILE: &str = "revocations";
const NEW_FILE: &str = "revocations.new";

/// A table, with the values that are derived from it.
#[derive(Default)]
pub(crate) struct KnownRevocations {
    pub(crate) table: RevocationTable,
    pub(crate) bytes: Vec<u8>,
    /// The digest of the bytes; 0 for an empty table.
    pub(crate) digest: u64,
    /// The names that the other members revoke.
    pub(super) of_others: BTreeSet<String>,
}

/// The revocations of a node. A process that is not a node uses the default, and never changes it.
#[derive(Default)]
pub(super) struct SavedRevocations {
    /// The name of this member.
    pub(super) own: String,
    dir: PathBuf,
    pub(super) known: watch::Sender<Arc<KnownRevocations>>,
    /// Locked for the whole of a change, including its write to the disk.
    changing: Mutex<()>,
    /// The reason why the last change could not be written to the file.
    problem: Mutex<Option<String>>,
}

impl KnownRevocations {
    fn new(table: RevocationTable, own: &str) -> Self {
        let others = table.lists().filter(|(member, _)| *member != own);
        let of_others: BTreeSet<_> = others.flat_map(|(_, names)| names).collect();
        let bytes = table.to_bytes();
        Self {
            of_others: of_others.into_iter().cloned().collect(),
            digest: if table.is_empty() {
                0
            } else {
                hash_bytes(&bytes)
            },
            bytes,
            table,
        }
    }
}

impl SavedRevocations {
    /// Reads the table. If the file is damaged, the node starts with an empty table, as a new node
    /// does, and learns the revocations from the other members.
    pub(super) fn open(dir: PathBuf, own: String) -> Self {
        let path = dir.join(FILE);
        let table = if path.exists() {
            read(&path)
        } else {
            Ok(RevocationTable::default())
        };
        let table = table.unwrap_or_else(|error| {
            tracing::error!(file = %path.display(), error = error.to_string(), "the saved revocations cannot be read, so only those of this node's access file hold until another node has answered; check the disk");
            RevocationTable::default()
        });
        Self {
            known: watch::Sender::new(Arc::new(KnownRevocations::new(table, &own))),
            own,
            dir,
            ..Self::default()
        }
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Changes the table, and writes it if the file differs. Blocks on the disk. The caller's
    /// process must have opened the data directory.
    pub(super) fn change(&self, change: impl FnOnce(&mut RevocationTable)) {
        let _changing = self.changing.lock();
        let mut known = Arc::clone(&self.known.borrow());
        let mut table = known.table.clone();
        change(&mut table);
        let lost = table.shrink(&self.own);
        if lost > 0 {
            tracing::error!(
                lost,
                "the access files of the nodes differ in too many revocations, so this node ignores some of them; give all nodes the same file"
            );
        }
        if table != known.table {
            known = Arc::new(KnownRevocations::new(table, &self.own));
            self.known.send_replace(Arc::clone(&known));
        } else if self.problem().is_none() {
            return;
        }
        let problem = self.write(&known.bytes).err().map(|error| {
            format!("it cannot save the revocations of the cluster, and would forget the newest at a restart ({error}); check its disk")
        });
        let last = std::mem::replace(&mut *self.problem.lock(), problem.clone());
        if let Some(problem) = problem.filter(|_| last.is_none()) {
            tracing::error!("this node has a problem: {problem}");
        }
    }

    fn write(&self, table: &[u8]) -> io::Result<()> {
        let new = self.dir.join(NEW_FILE);
        let mut file = private_file().truncate(true).open(&new)?;
        file.write_all(&[&hash_bytes(table).to_le_bytes(), table].concat())?;
        file.sync_all()?;
        std::fs::rename(new, self.dir.join(FILE))?;
        sync_dir(&self.dir)
    }
}

fn read(path: &Path) -> io::Result<RevocationTable> {
    let bytes = std::fs::read(path)?;
    let parts = bytes.split_first_chunk();
    let whole = parts.filter(|(digest, table)| u64::from_le_bytes(**digest) == hash_bytes(table));
    let table = whole.and_then(|(_, table)| RevocationTable::from_bytes(table));
    table.ok_or_else(|| io::Error::other("the file is damaged"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revoke(table: &mut RevocationTable) {
        table.set_list("e/b", Arc::new(["bob".to_owned()].into()));
    }

    #[test]
    fn a_change_holds_although_its_write_fails_and_is_written_later() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("missing");
        let open = || SavedRevocations::open(dir.clone(), "e/a".to_owned());
        let has_bob = |it: &SavedRevocations| it.known.borrow().of_others.contains("bob");
        let saved = open();
        saved.change(revoke);
        assert!(has_bob(&saved) && saved.problem().is_some());
        std::fs::create_dir(&dir).unwrap();
        saved.change(|_| {});
        assert!(has_bob(&open()) && saved.problem().is_none());

        let mut bytes = std::fs::read(dir.join(FILE)).unwrap();
        *bytes.last_mut().unwrap() += 1;
        std::fs::write(dir.join(FILE), bytes).unwrap();
        assert!(open().known.borrow().table.is_empty());
    }
}
