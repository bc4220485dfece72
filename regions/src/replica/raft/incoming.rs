//! The parts in which a snapshot travels, and the snapshot that a replica is receiving.
//!
//! The rows of the records come first, and are written to a new file page by page. The encoded
//! acceptor (the state of the leases) follows in chunks. Format 1 has only the chunks. The
//! replica's state does not change before the last part has arrived.

use std::io;
use std::sync::Arc;

use openraft::storage::Snapshot;
use openraft::type_config::alias::SnapshotOf;
use serde::{Deserialize, Serialize};

use crate::lease::Time;
use crate::os::disk::lacks_descriptor;
use crate::replica::disk::{NewRecordsFile, RecordsFile, Row};

use super::super::region_state::RegionState;
use super::rpc_server::RpcRefusal;
use super::state::{SnapshotRows, SnapshotState};
use super::{SnapshotMeta, Types, Vote, encoded};

/// The largest acceptor that a replica receives.
const ACCEPTOR_BYTES_MAX: usize = 256 << 20;

/// A part of the encoded acceptor. The answer to the last part is the result of installing the
/// snapshot; the other parts have an empty answer.
#[derive(Serialize, Deserialize)]
pub(in crate::replica) struct SnapshotChunk {
    pub(super) vote: encoded::Vote,
    pub(super) meta: encoded::SnapshotMeta,
    pub(super) offset: u64,
    pub(super) bytes: Vec<u8>,
    pub(super) last: bool,
}

/// A part of a snapshot since format 2.
#[derive(Serialize, Deserialize)]
pub(in crate::replica) struct SnapshotPart {
    /// A chunk of the acceptor. Its bytes are empty in a part that carries rows.
    pub(super) chunk: SnapshotChunk,
    /// The number of rows in all earlier parts.
    pub(super) rows_before: u64,
    pub(super) rows: Vec<Row>,
}

impl From<SnapshotChunk> for SnapshotPart {
    fn from(chunk: SnapshotChunk) -> Self {
        Self {
            chunk,
            rows_before: 0,
            rows: Vec::new(),
        }
    }
}

/// Puts the parts of snapshots together. Blocks on the disk.
pub(super) struct IncomingSnapshot {
    records: Arc<RecordsFile>,
    partial: Option<PartialSnapshot>,
    /// Whether a failed write was logged. It is logged only once, because the leader keeps
    /// retrying.
    has_reported: bool,
}

struct PartialSnapshot {
    /// The leader's vote and the snapshot's metadata, which together identify the transfer.
    of: (Vote, SnapshotMeta),
    rows: u64,
    file: Option<NewRecordsFile>,
    acceptor: Vec<u8>,
}

impl IncomingSnapshot {
    pub(super) fn new(records: Arc<RecordsFile>) -> Self {
        Self {
            records,
            partial: None,
            has_reported: false,
        }
    }

    /// Adds a part. Returns the snapshot after its last part.
    pub(super) fn add(
        &mut self,
        part: SnapshotPart,
    ) -> Result<Option<SnapshotOf<Types, SnapshotState>>, RpcRefusal> {
        let SnapshotPart {
            chunk,
            rows_before,
            rows,
        } = part;
        let of: (Vote, SnapshotMeta) = (chunk.vote.into(), chunk.meta.into());
        let start = (rows_before, chunk.offset);
        let rows_after = rows_before.saturating_add(rows.len() as u64);
        if start == (0, 0) {
            self.partial = Some(PartialSnapshot {
                of: of.clone(),
                rows: 0,
                file: None,
                acceptor: Vec::new(),
            });
        }
        let is_next =
            |it: &mut PartialSnapshot| it.of == of && (it.rows, it.acceptor.len() as u64) == start;
        let Some(mut partial) = self.partial.take_if(is_next) else {
            return match &self.partial {
                // The leader repeats a page that is already written, because the answer was lost.
                Some(it) if it.of == of && !rows.is_empty() && rows_after <= it.rows => Ok(None),
                _ => Err(RpcRefusal::OutOfOrder),
            };
        };
        if partial.acceptor.len() + chunk.bytes.len() > ACCEPTOR_BYTES_MAX {
            return Err(RpcRefusal::Malformed);
        }
        partial.acceptor.extend_from_slice(&chunk.bytes);
        if !rows.is_empty() {
            let file = self.write(partial.file, &rows);
            partial.file = Some(file.map_err(|error| self.report(&error))?);
            partial.rows = rows_after;
        }
        if !chunk.last {
            self.partial = Some(partial);
            return Ok(None);
        }
        // Installing bytes that cannot be decoded would stop this replica.
        if RegionState::restore(&partial.acceptor, Time::default()).is_err() {
            return Err(RpcRefusal::Malformed);
        }
        self.has_reported = false;
        let snapshot = SnapshotState {
            acceptor: partial.acceptor.into(),
            rows: partial.file.map(SnapshotRows::Received),
        };
        Ok(Some(Snapshot {
            meta: of.1,
            snapshot,
        }))
    }

    /// Ends an unfinished transfer from a leader whose vote is older than `vote`, and returns its
    /// file.
    pub(super) fn take_abandoned(&mut self, vote: &Vote) -> Option<NewRecordsFile> {
        self.partial.take_if(|it| it.of.0 < *vote)?.file
    }

    fn write(&self, file: Option<NewRecordsFile>, rows: &[Row]) -> io::Result<NewRecordsFile> {
        let mut file = file.map_or_else(|| self.records.create(), Ok)?;
        self.records.receive(&mut file, rows)?;
        Ok(file)
    }

    fn report(&mut self, error: &io::Error) -> RpcRefusal {
        let is_closed = error.kind() == io::ErrorKind::BrokenPipe;
        if !is_closed && !std::mem::replace(&mut self.has_reported, true) {
            let remedy = if lacks_descriptor(error) {
                "raise the limit of open files, which is LimitNOFILE for systemd"
            } else {
                "make room on its disk, or start it with an empty data directory"
            };
            tracing::error!(
                error = error.to_string(),
                "this node cannot write the copy of its region's records, and so cannot catch up; {remedy}"
            );
        }
        RpcRefusal::Stopped
    }
}
