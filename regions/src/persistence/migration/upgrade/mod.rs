//! The readers of shards that earlier formats have saved. The next release deletes only
//! `encode_without_memory`, because a shard keeps its form for as long as no node runs its name.

mod map;

pub(in crate::persistence) use map::SavedStates;

use serde::Serialize;

use crate::format::{self, FormatVersion};

use super::{DatabaseMemory, Marker};

/// Fills in the fields that a marker before format 6 does not store. Returns false for any later
/// marker.
///
/// The version of such a marker is data: it is 4 if the shard has rows, and else 2.
pub(super) fn complete_old_marker(version: FormatVersion, marker: &mut Marker) -> bool {
    let is_old = version <= FormatVersion::PAGES;
    if is_old {
        marker.has_rows = version == FormatVersion::PAGES;
        marker.source_identity = marker.identity;
    }
    is_old
}

/// Returns whether a marker of this version stores a [`DatabaseMemory`].
pub(super) fn has_memory(version: FormatVersion) -> bool {
    version > FormatVersion::BASELINE
}

/// Encodes the other `fields` of a marker that remembers nothing, in the form that 0.1.4 reads.
pub(super) fn encode_without_memory(
    marker: &Marker,
    fields: &impl Serialize,
) -> Option<postcard::Result<Vec<u8>>> {
    let is_empty = marker.memory == DatabaseMemory::default();
    is_empty.then(|| format::encode(FormatVersion::BASELINE, fields))
}
