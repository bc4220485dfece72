//! The send buffer: frames are appended to a batch, and the writer sends the batch as a whole.
//!
//! Senders append under a short lock and go on. The writer takes the batch, writes it, and brings
//! the emptied buffer back. So two buffers alternate and a message allocates nothing. An archive is
//! written straight into the batch, behind the header of its frame.
//!
//! The buffer is bounded in bytes, and counts those that wait and those that are being written.
//! Requests and replies are refused from [`OUTGOING_BYTES_MAX`] on. Answers that the peer must not
//! miss (refusals, `Down`s, pongs) may use [`ANSWER_BYTES_MAX`] more. When these do not fit either,
//! the session ends: no answer is dropped in silence.
//!
//! Pure: writes no socket.

use rkyv::util::AlignedVec;

use super::frame::{FRAME_ALIGN, Frame, FrameHeader, HEADER_BYTES, Kind, Reply, RequestHead};

/// Requests and replies are refused while this many bytes wait for one peer: 16 MiB.
pub const OUTGOING_BYTES_MAX: usize = 16 << 20;
/// Room for answers beyond [`OUTGOING_BYTES_MAX`]: 1 MiB.
pub const ANSWER_BYTES_MAX: usize = 1 << 20;
/// The usual size of a write: 64 KiB. A buffer that grew to more than four times as much is freed
/// after a write that has used less than a quarter of it.
pub const BATCH_BYTES: usize = 64 << 10;

/// A frame was not appended. The batch is as it was.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendError<E> {
    /// The bound is reached: the peer reads slower than this node sends.
    Overloaded,
    /// The frame's body is longer than its kind allows.
    TooLong {
        /// Bytes of the body.
        length: usize,
    },
    /// The value could not be serialised.
    Encode(E),
}

/// The frames that wait to be written to one peer.
#[derive(Default)]
pub struct Outgoing {
    batch: AlignedVec<16>,
    /// Bytes that the writer has taken and not brought back.
    in_flight: usize,
    is_protected: bool,
}

impl Outgoing {
    /// Creates an empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Leaves out the checksums of bodies from now on, because TLS protects the bytes (rule W4).
    pub fn protect(&mut self) {
        self.is_protected = true;
    }

    /// Returns the bytes that wait or are being written.
    pub fn waiting_bytes(&self) -> usize {
        self.batch.len() + self.in_flight
    }

    /// Appends a request. `encode` writes the archive of the arguments.
    ///
    /// # Errors
    /// [`AppendError`]; nothing was appended.
    pub fn request<E>(
        &mut self,
        head: &RequestHead,
        encode: impl FnOnce(&mut AlignedVec<16>) -> Result<(), E>,
    ) -> Result<(), AppendError<E>> {
        self.append(Kind::Request, &head.to_bytes(), OUTGOING_BYTES_MAX, encode)
    }

    /// Appends a reply. `encode` writes the archive of the value.
    ///
    /// # Errors
    /// [`AppendError`]; nothing was appended.
    pub fn reply<E>(
        &mut self,
        head: &Reply,
        encode: impl FnOnce(&mut AlignedVec<16>) -> Result<(), E>,
    ) -> Result<(), AppendError<E>> {
        self.append(Kind::Reply, &head.to_bytes(), OUTGOING_BYTES_MAX, encode)
    }

    /// Appends a frame of another kind, which may use the room for answers.
    ///
    /// # Errors
    /// [`AppendError::Overloaded`] when that room is used up too, and [`AppendError::TooLong`].
    /// Nothing was appended.
    pub fn frame(&mut self, frame: &Frame) -> Result<(), AppendError<std::convert::Infallible>> {
        let (kind, body) = frame.to_body();
        self.append(kind, &body, OUTGOING_BYTES_MAX + ANSWER_BYTES_MAX, |_| {
            Ok(())
        })
    }

    /// Gives the batch to the writer, and goes on with `spare` after clearing it.
    pub fn take(&mut self, mut spare: AlignedVec<16>) -> AlignedVec<16> {
        if spare.capacity() > spare.len().max(BATCH_BYTES) * 4 {
            spare = AlignedVec::new();
        }
        spare.clear();
        let batch = std::mem::replace(&mut self.batch, spare);
        self.in_flight += batch.len();
        batch
    }

    /// Notes that `count` of the bytes that were taken are written.
    ///
    /// # Panics
    /// When fewer bytes were taken and not yet written.
    pub fn written(&mut self, count: usize) {
        assert!(count <= self.in_flight, "no more is written than was taken");
        self.in_flight -= count;
    }

    /// Returns true when there is nothing to take.
    pub fn is_empty(&self) -> bool {
        self.batch.is_empty()
    }

    /// Returns true when there is enough for a write of the usual size.
    pub fn has_batch(&self) -> bool {
        self.batch.len() >= BATCH_BYTES
    }

    #[inline]
    fn append<E>(
        &mut self,
        kind: Kind,
        head: &[u8],
        waiting_bytes_max: usize,
        encode: impl FnOnce(&mut AlignedVec<16>) -> Result<(), E>,
    ) -> Result<(), AppendError<E>> {
        if self.waiting_bytes() >= waiting_bytes_max {
            return Err(AppendError::Overloaded);
        }
        let mut slot = Slot {
            start: self.batch.len(),
            batch: &mut self.batch,
            complete: false,
        };
        let body_at = slot.start + HEADER_BYTES;
        slot.batch.extend_from_slice(&[0; HEADER_BYTES]);
        slot.batch.extend_from_slice(head);
        encode(slot.batch).map_err(AppendError::Encode)?;
        let length = slot.batch.len() - body_at;
        if length > kind.body_bytes_max() {
            return Err(AppendError::TooLong { length });
        }
        let padded_end = slot.batch.len().next_multiple_of(FRAME_ALIGN);
        // A copy of a fixed length is a single instruction.
        slot.batch.extend_from_slice(&[0; FRAME_ALIGN]);
        slot.batch.resize(padded_end, 0);
        let header = if self.is_protected {
            FrameHeader::with_checksum(kind, length, 0)
        } else {
            FrameHeader::build(kind, length, &slot.batch[body_at..])
        };
        slot.batch[slot.start..body_at].copy_from_slice(&header);
        slot.complete = true;
        Ok(())
    }
}

/// A frame under construction. Dropped before it is complete, it removes its bytes from the batch,
/// also when `encode` panics.
struct Slot<'a> {
    batch: &'a mut AlignedVec<16>,
    start: usize,
    complete: bool,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        if !self.complete {
            self.batch.resize(self.start, 0);
        }
    }
}
