//! The parts of a replica that serve earlier formats.
//!
//! The next release deletes `old_leader`. [`read_old_snapshot`] and `entry_order` stay, because a
//! data directory may be of any age.

mod entry_order;
mod old_leader;

pub(super) use entry_order::EntryOrdering;
pub(super) use old_leader::FormatNudge;

use crate::format::{self, DecodeError, FormatVersion};
use crate::lease::Acceptor;

/// Reads a snapshot of format 1 or 2, which has only the acceptor. Returns `None` for any other.
pub(super) fn read_old_snapshot(bytes: &[u8]) -> Option<Result<Acceptor, DecodeError>> {
    let is_old = format::version(bytes).is_ok_and(|it| it < FormatVersion::CHANGES);
    is_old.then(|| Ok(format::decode(bytes)?.1))
}
