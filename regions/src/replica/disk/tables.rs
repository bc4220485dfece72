//! The tables and keys of the data file, and the code that reads them.
//!
//! Each value begins with its own [format version](crate::format).

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::format::{self, DecodeError, FormatVersion};
use crate::formation::{DiskId, FormationState};

use super::super::error::OpenError;
use super::super::raft::{LogEntry, LogId, Vote, encoded};
use super::log::{self, LogFile, LogLayout};
use super::rows::Checkpoint;
use super::upgrade;
use super::{DataDirOwner, FILE, group_note};
use crate::os::disk::{drop_all_cached, open_storage};

/// The table of single values.
pub(super) const VALUES: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("values");

/// The keys of the single values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) enum DiskKey {
    /// [`DataDirOwner`].
    DataDirOwner,
    /// [`DiskId`].
    Disk,
    /// [`FormationState`].
    FormationState,
    /// The Raft vote.
    Vote,
    /// The last log id that was known to be committed while the log was a table.
    Committed,
    /// The last log id that was purged.
    Purged,
    /// The newest snapshot, while the region has no records.
    Snapshot,
    /// [`LogLayout`], from the time at which the log has its own file.
    LogLayout,
    /// The number of the last commit to this file.
    Commits,
    /// The [`DiskId`] of a replica that was discarded. The next start removes its `records.redb`.
    Discarded,
    /// An empty value that exists while the files contain the bytes of deleted keys. Earlier
    /// releases ignore it.
    Deletions,
    /// The time at which the last weekly erasure was due. Earlier releases ignore it.
    WeeklyErasure,
}

impl DiskKey {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::DataDirOwner => "owner",
            Self::Disk => "disk",
            Self::FormationState => "memory",
            Self::Vote => "vote",
            Self::Committed => "committed",
            Self::Purged => "purged",
            Self::Snapshot => "snapshot",
            Self::LogLayout => "log_layout",
            Self::Commits => "commits",
            Self::Discarded => "discarded",
            Self::Deletions => "deletions",
            Self::WeeklyErasure => "weekly_erasure",
        }
    }
}

/// The Raft state that was read from disk.
pub(in super::super) struct StoredRaftState {
    /// The newest format version among all values in the file.
    pub(in super::super) version: FormatVersion,
    pub(in super::super) vote: Option<Vote>,
    pub(in super::super) committed: Option<LogId>,
    pub(in super::super) purged: Option<LogId>,
    /// The id and the size of each log entry, in order.
    pub(in super::super) entries: Vec<(LogId, usize)>,
    pub(in super::super) snapshot: Option<Checkpoint>,
    pub(in super::super) has_deletions: bool,
    pub(in super::super) weekly_erasure: Option<Duration>,
    /// The number of commits to `quorate.redb` and to the log together.
    pub(super) commits: u64,
    /// The blocks of a last batch that is not complete.
    pub(super) torn: Vec<u64>,
    pub(super) discarded: Option<DiskId>,
}

impl StoredRaftState {
    /// Adopts the checkpoint of `records.redb`, and checks that the log continues from it. An old
    /// checkpoint is acceptable if the log has all entries after it. A checkpoint that is ahead of
    /// the log is acceptable too, because it has only committed entries.
    pub(super) fn continue_from(
        &mut self,
        checkpoint: Option<Checkpoint>,
        is_formed: bool,
    ) -> Result<(), &'static str> {
        let mut gap = "records.redb is missing";
        if let Some(checkpoint) = checkpoint {
            gap = "records.redb is older than quorate.redb";
            if let Some(last) = checkpoint.meta.last_log_id {
                let mut ids = self.entries.iter().map(|(id, _)| id);
                if !is_formed || ids.any(|id| id.index == last.index && *id != last) {
                    return Err("records.redb and quorate.redb are of different times");
                }
                // openraft expects that no entry comes from a later leader than the one in the
                // stored vote, so raise the vote if needed.
                if self.vote.is_none_or(|vote| vote.leader_id < last.leader_id) {
                    self.vote = Some(Vote::new(last.leader_id.term, last.leader_id.node_id));
                }
            }
            self.snapshot = Some(checkpoint);
        }
        let applied = self.snapshot.as_ref().and_then(|it| it.meta.last_log_id);
        if applied < self.purged {
            return Err(gap);
        }
        Ok(())
    }
}

/// Reads the whole file and the log. An empty file is first initialised for `owner`.
pub(super) fn load(
    path: &Path,
    owner: &DataDirOwner,
    database: &Database,
) -> Result<(DiskId, FormationState, StoredRaftState, Option<LogFile>), OpenError> {
    let damaged = |what: String| OpenError::Damaged {
        path: path.into(),
        what,
    };
    let mut values = read_values(database).map_err(|error| damaged(error.to_string()))?;
    if values.is_empty() {
        if group_note::exists(path) {
            return Err(damaged(format!("{FILE} has lost its contents")));
        }
        values = initialize(owner, database).map_err(|error| unwritable(path, error))?;
    }

    let mut values = Values {
        path,
        map: values,
        newest: FormatVersion::OLDEST,
    };
    check_owner(path, owner, &values.need(DiskKey::DataDirOwner)?)?;

    let mut stored = StoredRaftState {
        version: FormatVersion::OLDEST,
        vote: values.get::<encoded::Vote>(DiskKey::Vote)?.map(Into::into),
        committed: values.log_id(DiskKey::Committed)?,
        purged: values.log_id(DiskKey::Purged)?,
        entries: Vec::new(),
        snapshot: values
            .get::<(encoded::SnapshotMeta, Vec<u8>)>(DiskKey::Snapshot)?
            .map(|(meta, bytes)| Checkpoint {
                meta: meta.into(),
                acceptor: bytes.into(),
                rows: None,
            }),
        has_deletions: values.map.contains_key(DiskKey::Deletions.name()),
        weekly_erasure: values.get(DiskKey::WeeklyErasure)?,
        discarded: values.get(DiskKey::Discarded)?,
        commits: values.get(DiskKey::Commits)?.unwrap_or(0),
        torn: Vec::new(),
    };
    let disk = values.need(DiskKey::Disk)?;
    let log = match values.get(DiskKey::LogLayout)? {
        Some(layout) => Some(open_log(disk, layout, &mut values, &mut stored)?),
        None => None,
    };
    let unreadable = |error: io::Error| damaged(error.to_string());
    for entry in entries(database, log.as_ref(), 0..=u64::MAX).map_err(unreadable)? {
        let (index, bytes) = entry.map_err(unreadable)?;
        let entry: encoded::Entry =
            values.decode(&bytes, || format!("entry {index} of the log"))?;
        let entry = LogEntry::from(entry);
        let expected = stored.entries.last().map_or(index, |(id, _)| id.index + 1);
        if index != expected || index != entry.log_id.index {
            return Err(damaged("the log has a hole".into()));
        }
        stored.entries.push((entry.log_id, bytes.len()));
    }
    drop_all_cached(&path.join(log::FILE));
    let formation = values.need(DiskKey::FormationState)?;
    stored.version = values.newest;
    Ok((disk, formation, stored, log))
}

/// Returns the index and the bytes of each log entry within `indexes`.
pub(super) fn entries<'a>(
    database: &Database,
    log: Option<&'a LogFile>,
    indexes: RangeInclusive<u64>,
) -> io::Result<Entries<'a>> {
    Ok(match log {
        Some(log) => Box::new(log.entries(indexes)),
        None => Box::new(upgrade::entries(database, indexes)?),
    })
}

type Entries<'a> = Box<dyn Iterator<Item = io::Result<(u64, Vec<u8>)>> + 'a>;

/// Opens `raft.log`, and adds to `stored` what its newest batches say.
fn open_log(
    disk: DiskId,
    layout: LogLayout,
    values: &mut Values<'_>,
    stored: &mut StoredRaftState,
) -> Result<LogFile, OpenError> {
    let opened = open_storage(&values.path.join(log::FILE));
    let opened = opened.and_then(|it| LogFile::open(it, disk, layout, stored.commits));
    let (mut log, replay) = opened.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => values.damaged(format!("{} is missing", log::FILE)),
        io::ErrorKind::InvalidData => values.damaged(format!("{}: {error}", log::FILE)),
        _ => unwritable(values.path, error.into()),
    })?;
    if let Some(id) = replay.committed {
        let id: encoded::LogId = values.decode(&id, || DiskKey::Committed.name().into())?;
        stored.committed = Some(id.into());
    }
    if let Some(purged) = stored.purged {
        log.forget_up_to(purged.index);
    }
    (stored.commits, stored.torn) = (replay.commits, replay.torn);
    Ok(log)
}

type ValueMap = BTreeMap<String, Vec<u8>>;

struct Values<'a> {
    path: &'a Path,
    map: ValueMap,
    /// The newest version of the values that were decoded.
    newest: FormatVersion,
}

impl Values<'_> {
    fn get<T: DeserializeOwned>(&mut self, key: DiskKey) -> Result<Option<T>, OpenError> {
        let bytes = self.map.remove(key.name());
        bytes
            .map(|bytes| self.decode(&bytes, || key.name().into()))
            .transpose()
    }

    fn log_id(&mut self, key: DiskKey) -> Result<Option<LogId>, OpenError> {
        Ok(self.get::<encoded::LogId>(key)?.map(Into::into))
    }

    fn need<T: DeserializeOwned>(&mut self, key: DiskKey) -> Result<T, OpenError> {
        self.get(key)?
            .ok_or_else(|| self.damaged(key.name().into()))
    }

    fn decode<T: DeserializeOwned>(
        &mut self,
        bytes: &[u8],
        what: impl FnOnce() -> String,
    ) -> Result<T, OpenError> {
        match format::decode(bytes) {
            Ok((version, value)) => {
                self.newest = self.newest.max(version);
                Ok(value)
            }
            Err(DecodeError::OtherVersion(found)) => Err(OpenError::OtherFormat {
                path: self.path.into(),
                found,
                newest: FormatVersion::newest(),
            }),
            Err(DecodeError::Malformed) => Err(self.damaged(what())),
        }
    }

    fn damaged(&self, what: String) -> OpenError {
        OpenError::Damaged {
            path: self.path.into(),
            what,
        }
    }
}

fn check_owner(path: &Path, asks: &DataDirOwner, owns: &DataDirOwner) -> Result<(), OpenError> {
    let parts = [
        ("cluster", &owns.cluster[..], &asks.cluster[..]),
        ("region", owns.region.as_str(), asks.region.as_str()),
        ("node", owns.node.as_str(), asks.node.as_str()),
    ];
    match parts
        .into_iter()
        .find(|(_, found, expected)| found != expected)
    {
        None => Ok(()),
        Some((what, found, expected)) => Err(OpenError::Foreign {
            path: path.into(),
            what,
            found: found.into(),
            expected: expected.into(),
        }),
    }
}

fn read_values(database: &Database) -> Result<ValueMap, redb::Error> {
    let mut values = ValueMap::new();
    let table = match database.begin_read()?.open_table(VALUES) {
        Ok(table) => table,
        Err(TableError::TableDoesNotExist(_)) => return Ok(values),
        Err(error) => return Err(error.into()),
    };
    for row in table.iter()? {
        let (key, value) = row?;
        values.insert(key.value().into(), value.value().into());
    }
    Ok(values)
}

/// Writes the identity of a new data directory, which never changes afterwards.
fn initialize(owner: &DataDirOwner, database: &Database) -> Result<ValueMap, redb::Error> {
    let mut disk = [0; 16];
    getrandom::fill(&mut disk).map_err(|error| redb::StorageError::Io(error.into()))?;
    let values = ValueMap::from([
        (DiskKey::DataDirOwner.name().into(), encode(owner)),
        (
            DiskKey::Disk.name().into(),
            encode(&DiskId(u128::from_le_bytes(disk))),
        ),
        (
            DiskKey::FormationState.name().into(),
            encode(&FormationState::default()),
        ),
    ]);
    let write = database.begin_write()?;
    {
        let mut table = write.open_table(VALUES)?;
        for (key, value) in &values {
            table.insert(key.as_str(), value.as_slice())?;
        }
        write.open_table(upgrade::LOG)?;
    }
    write.commit()?;
    Ok(values)
}

pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    format::encode(FormatVersion::OLDEST, value)
        .expect("names and numbers have a length and so an encoding")
}

fn unwritable(path: &Path, error: redb::Error) -> OpenError {
    let source = match error {
        redb::Error::Io(source) => source,
        other => io::Error::other(other),
    };
    OpenError::NotUsable {
        path: path.into(),
        source,
    }
}
