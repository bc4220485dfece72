//! A series: casts that share one frame and its checksums. They must have the same *head*, the
//! fixed fields such as target and method (rule W46 of the wire
//! format).
//!
//! Pure. [`Outgoing`](super::outgoing::Outgoing) writes a series, and
//! [`Incoming`](super::incoming::Incoming) returns each of its casts as a frame of its own.

use bytes::{Buf, Bytes};

use super::frame::{Frame, FrameError, REQUEST_HEAD_BYTES, RequestHead, padded_bytes};
use super::header::u32_at;

/// Bytes before each archive of a series. The first four hold the length of the archive.
pub(super) const PREFIX_BYTES: usize = 16;
/// The sender ends a series at this length. A longer series would more often be split between two
/// reads, which forces the receiver to copy its first part.
pub(crate) const SERIES_BYTES: usize = 4 << 10;

/// The offset and the value of the field that marks a request as a series.
const MARK_AT: usize = 56;
const MARK: [u8; 8] = 2_u64.to_le_bytes();

/// Returns whether requests with this head may share a frame.
pub(super) fn may_share(head: &RequestHead) -> bool {
    head.request == 0 && head.trace.is_none()
}

/// Returns the bytes before the first prefix.
pub(super) fn head_bytes(head: &RequestHead) -> [u8; REQUEST_HEAD_BYTES] {
    let mut bytes = [0; REQUEST_HEAD_BYTES];
    bytes[..MARK_AT].copy_from_slice(&head.to_bytes()[..MARK_AT]);
    bytes[MARK_AT..].copy_from_slice(&MARK);
    bytes
}

/// Returns whether the body of a request is a series.
pub(super) fn is_series(body: &[u8]) -> bool {
    body.get(MARK_AT..REQUEST_HEAD_BYTES) == Some(&MARK)
}

/// The casts of a received series that are not taken yet.
pub(super) struct ReceivedSeries {
    pub(super) head: RequestHead,
    pub(super) rest: Bytes,
}

impl ReceivedSeries {
    /// Takes the next cast.
    #[inline]
    pub(super) fn take(&mut self) -> Result<Frame, FrameError> {
        let room = self.rest.len().checked_sub(PREFIX_BYTES);
        let room = room.filter(|_| may_share(&self.head));
        let room = room.ok_or(FrameError::Series)?;
        let length = u32_at(&self.rest, 0) as usize;
        if length > room || padded_bytes(length) > room {
            return Err(FrameError::Series);
        }
        let archive = self.rest.slice(PREFIX_BYTES..PREFIX_BYTES + length);
        self.rest.advance(PREFIX_BYTES + padded_bytes(length));
        let head = self.head;
        Ok(Frame::Request { head, archive })
    }
}
