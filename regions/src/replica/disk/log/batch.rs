//! A *batch*: the changes of the log that are written and synced together.
//!
//! ```text
//! batch    the number of its commit (8 bytes) | records
//! record   kind (1) | index (8) | size of the value (4) | value
//! ```

use std::ops::Range;

use super::super::write::LogWrite;

const ENTRY: u8 = 1;
const TRUNCATION: u8 = 2;
const COMMITTED: u8 = 3;
const RECORD_HEADER_BYTES: usize = 13;

/// A change in a batch. A range is the position of its value in the bytes of the batch.
pub(super) enum Record {
    Entry(u64, Range<usize>),
    TruncateFrom(u64),
    Committed(Range<usize>),
}

/// Returns the size of the batch that has these writes.
pub(super) fn size(writes: &[LogWrite]) -> usize {
    let records = writes.iter().map(|it| RECORD_HEADER_BYTES + it.bytes());
    size_of::<u64>() + records.sum::<usize>()
}

pub(super) fn encode(commit: u64, writes: &[LogWrite]) -> Vec<u8> {
    let mut batch = Vec::with_capacity(size(writes));
    batch.extend_from_slice(&commit.to_le_bytes());
    for write in writes {
        let (kind, index, value) = match write {
            LogWrite::Entry(index, entry) => (ENTRY, *index, &entry[..]),
            LogWrite::TruncateFrom(index) => (TRUNCATION, *index, &[][..]),
            LogWrite::Committed(id) => (COMMITTED, 0, &id[..]),
        };
        batch.push(kind);
        batch.extend_from_slice(&index.to_le_bytes());
        batch.extend_from_slice(&(value.len() as u32).to_le_bytes());
        batch.extend_from_slice(value);
    }
    batch
}

/// Returns the number of the commit and the records, or `None` if these bytes are no batch.
pub(super) fn decode(batch: &[u8]) -> Option<(u64, Vec<Record>)> {
    let (commit, mut rest) = batch.split_first_chunk()?;
    let mut records = Vec::new();
    while let Some((kind, record)) = rest.split_first() {
        let (index, record) = record.split_first_chunk()?;
        let (size, record) = record.split_first_chunk()?;
        rest = record.get(u32::from_le_bytes(*size) as usize..)?;
        let index = u64::from_le_bytes(*index);
        let value = batch.len() - record.len()..batch.len() - rest.len();
        records.push(match *kind {
            ENTRY => Record::Entry(index, value),
            TRUNCATION => Record::TruncateFrom(index),
            COMMITTED => Record::Committed(value),
            _ => return None,
        });
    }
    Some((u64::from_le_bytes(*commit), records))
}
