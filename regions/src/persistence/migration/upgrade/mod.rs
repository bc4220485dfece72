//! The readers of shards that earlier formats have saved. The next release deletes nothing here,
//! because a shard keeps its form for as long as no node runs its name.

mod map;

pub(in crate::persistence) use map::SavedStates;

use crate::format::FormatVersion;

use super::Marker;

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
