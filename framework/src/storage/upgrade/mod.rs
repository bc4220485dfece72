//! Reads the state files that releases up to 0.1.2 have written without a checksum. The next
//! release deletes nothing here, because a file keeps its form until its next save.
//!
//! `save_error` recognises the stored types that have the earlier form of `SaveError`.

mod save_error;

pub(super) use self::save_error::{earlier_shape, earlier_text};

/// The smallest unit of data that a disk loses.
const SECTOR_BYTES: usize = 512;

/// Returns the content of a file that has no marker of a checked file; `None` if it is damaged.
///
/// A checked file loses both markers if it is truncated or zeroed from somewhere within `start`. So
/// a file is damaged if its first sector has only a prefix of `start`, followed by zeros or
/// nothing.
pub(super) fn unchecked_content<'a>(file: &'a [u8], start: &[u8]) -> Option<&'a [u8]> {
    let left = file.iter().zip(start).take_while(|(a, b)| a == b).count();
    let mut rest = file.iter().take(SECTOR_BYTES).skip(left);
    rest.any(|it| *it != 0).then_some(file)
}
