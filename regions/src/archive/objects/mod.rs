//! The file format of the archive's objects (H9). An object has sorted items, which are versions of
//! records, rows and effects, and a summary. To *seal* is to encrypt and authenticate.
//!
//! ```text
//! object    any number of blocks, then the index, the summary and the trailer
//! block     consecutive items
//! index     for each block, the id of its first item and the offset at which the block ends
//! summary   a `Coverage`, which says what a segment contains; it is empty in a base
//! trailer   salt:32 key_id:8 index_at:u64 summary_at:u64 "QuorArc" version:u8
//! ```
//! Each block, the index and the summary are encoded with postcard, compressed with LZ4, and sealed
//! with AES-256-GCM. In the trailer, 32 and 8 are lengths in bytes.
//!
//! - `store`: the folder or the bucket; `keys` seals and opens the parts of an object.
//! - `writer`, `reader`: write and read one object. `merged` reads many objects as one sequence.

mod bucket;
mod keys;
mod merged;
mod reader;
mod store;
mod writer;

pub(super) use self::merged::MergedItems;
pub(super) use self::reader::{ItemRange, StoredObject};
pub(crate) use self::store::ArchiveStore;
pub(super) use self::writer::ObjectWriter;

/// The most objects that are opened at once.
pub(super) const REQUESTS_MAX: usize = 32;

const MAGIC: &[u8; 7] = b"QuorArc";
/// The version of the objects. Each later release must read it.
const VERSION: u8 = 1;
const TRAILER_BYTES: usize = 64;
