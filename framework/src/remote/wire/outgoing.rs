//! The send buffer: frames are appended to a batch, and the writer sends the batch as a whole.
//!
//! Senders append under a short lock and go on. The writer takes the batch, writes it, and brings
//! the emptied buffer back. So two buffers alternate and a message allocates nothing. An archive (a
//! value encoded by rkyv) is written straight into the batch, behind the header of its frame.
//!
//! The buffer is bounded in bytes, and counts those that wait and those that are being written.
//! Requests and replies are refused from [`OUTGOING_BYTES_MAX`] on. Answers that the peer must not
//! miss (refusals, `Down`s, pongs) may use [`ANSWER_BYTES_MAX`] more. When these do not fit either,
//! the session ends, so that no answer is silently dropped.
//!
//! Consecutive casts with the same *head* (target, method and other fixed fields) may share one
//! frame, which is called a *series*.
//!
//! Pure: writes no socket.

use rkyv::util::AlignedVec;

use super::frame::{FRAME_ALIGN, Frame, FrameHeader, HEADER_BYTES, Kind, Reply, RequestHead};
use super::series::{self, PREFIX_BYTES, SERIES_BYTES};
use crate::remote::protocol::flow::Credits;

/// Requests and replies are refused while this many bytes wait for one peer: 16 MiB.
pub const OUTGOING_BYTES_MAX: usize = 16 << 20;
/// Room for answers on top of a full buffer: 8 MiB, enough to refuse all calls of a session and to
/// end all its monitors.
pub const ANSWER_BYTES_MAX: usize = 8 << 20;
/// The usual size of a write: 64 KiB. A buffer that has grown beyond four times this size is freed
/// once a write uses less than a quarter of the buffer.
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
    written: u64,
    /// The bytes by which the last request or reply has exceeded [`OUTGOING_BYTES_MAX`]. They are
    /// added to the limit for answers, so that they do not reduce the room for answers.
    excess: usize,
    is_protected: bool,
    /// The head of the last cast of the batch. The next cast with this head joins a series.
    last_cast: Option<RequestHead>,
    /// The offset of the batch's last frame, if it is a series whose header is not written yet.
    open_series: Option<usize>,
    /// The flow-control credit for casts. It is stored here so that a cast needs no second lock.
    pub(crate) credits: Credits,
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

    /// Returns the bytes that were written since the start.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.written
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
        self.append_message(Kind::Request, &head.to_bytes(), encode)
    }

    /// Appends a request. A cast that follows one with the same head joins a series.
    ///
    /// # Panics
    /// When the archive and a whole series are longer than the longest body.
    #[inline]
    pub(crate) fn short_request<E>(
        &mut self,
        head: &RequestHead,
        encode: impl FnOnce(&mut AlignedVec<16>) -> Result<(), E>,
    ) -> Result<(), AppendError<E>> {
        if self.last_cast.as_ref() != Some(head) {
            self.request(head, encode)?;
            self.last_cast = series::may_share(head).then_some(*head);
            return Ok(());
        }
        if self.waiting_bytes() >= OUTGOING_BYTES_MAX {
            return Err(AppendError::Overloaded);
        }
        let slot = Slot::new(&mut self.batch);
        let frame_at = self.open_series.unwrap_or(slot.start);
        if self.open_series.is_none() {
            slot.batch.extend_from_slice(&[0; HEADER_BYTES]);
            slot.batch.extend_from_slice(&series::head_bytes(head));
        }
        let prefix_at = slot.batch.len();
        slot.batch.extend_from_slice(&[0; PREFIX_BYTES]);
        encode(slot.batch).map_err(AppendError::Encode)?;
        let length = (slot.batch.len() - prefix_at - PREFIX_BYTES) as u32;
        slot.batch[prefix_at..][..4].copy_from_slice(&length.to_le_bytes());
        slot.complete();
        self.open_series = Some(frame_at);
        if self.batch.len() - frame_at >= SERIES_BYTES {
            self.end_series();
        }
        Ok(())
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
        self.append_message(Kind::Reply, &head.to_bytes(), encode)
    }

    /// Appends a frame of another kind, which may use the room for answers.
    ///
    /// # Errors
    /// [`AppendError::Overloaded`] when that room is used up too, and [`AppendError::TooLong`].
    /// Nothing was appended.
    pub fn frame(&mut self, frame: &Frame) -> Result<(), AppendError<std::convert::Infallible>> {
        let (kind, body) = frame.to_body();
        let waiting_bytes_max = OUTGOING_BYTES_MAX + self.excess + ANSWER_BYTES_MAX;
        self.append(kind, &body, waiting_bytes_max, |_| Ok(()))
    }

    /// Gives the batch to the writer, and goes on with `spare` after clearing it.
    pub fn take(&mut self, mut spare: AlignedVec<16>) -> AlignedVec<16> {
        if spare.capacity() > spare.len().max(BATCH_BYTES) * 4 {
            spare = AlignedVec::new();
        }
        spare.clear();
        self.end_casts();
        let batch = std::mem::replace(&mut self.batch, spare);
        self.in_flight += batch.len();
        batch
    }

    /// Puts a short frame in front of a batch that the writer has taken, but not begun to write.
    #[cold]
    pub(crate) fn put_before(&mut self, frame: &Frame, taken: &mut AlignedVec<16>) {
        let mut front = Self::new();
        // An empty buffer has room.
        let _ = front.frame(frame);
        self.in_flight += front.batch.len();
        front.batch.extend_from_slice(taken);
        *taken = front.batch;
    }

    /// Frees the buffer of the next batch, unless frames wait in it.
    pub(crate) fn free_buffer(&mut self) {
        if self.batch.is_empty() {
            self.batch = AlignedVec::new();
        }
    }

    /// Notes that `count` of the bytes that were taken are written.
    ///
    /// # Panics
    /// When fewer bytes were taken and not yet written.
    pub fn written(&mut self, count: usize) {
        assert!(count <= self.in_flight, "no more is written than was taken");
        self.in_flight -= count;
        self.written += count as u64;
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
    fn append_message<E>(
        &mut self,
        kind: Kind,
        head: &[u8],
        encode: impl FnOnce(&mut AlignedVec<16>) -> Result<(), E>,
    ) -> Result<(), AppendError<E>> {
        self.append(kind, head, OUTGOING_BYTES_MAX, encode)?;
        self.excess = self.waiting_bytes().saturating_sub(OUTGOING_BYTES_MAX);
        Ok(())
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
        self.end_casts();
        let slot = Slot::new(&mut self.batch);
        let frame_at = slot.start;
        slot.batch.extend_from_slice(&[0; HEADER_BYTES]);
        slot.batch.extend_from_slice(head);
        encode(slot.batch).map_err(AppendError::Encode)?;
        let length = slot.batch.len() - frame_at - HEADER_BYTES;
        if length > kind.body_bytes_max() {
            return Err(AppendError::TooLong { length });
        }
        slot.complete();
        self.write_header(frame_at, kind, length);
        Ok(())
    }

    /// Keeps the next cast from joining those before it.
    #[inline]
    fn end_casts(&mut self) {
        self.last_cast = None;
        self.end_series();
    }

    #[inline]
    fn end_series(&mut self) {
        if let Some(frame_at) = self.open_series.take() {
            let length = self.batch.len() - frame_at - HEADER_BYTES;
            self.write_header(frame_at, Kind::Request, length);
        }
    }

    /// Writes the header of the last frame of the batch.
    fn write_header(&mut self, frame_at: usize, kind: Kind, length: usize) {
        let (header, padded) = self.batch[frame_at..].split_at_mut(HEADER_BYTES);
        header.copy_from_slice(&if self.is_protected {
            FrameHeader::with_checksum(kind, length, 0)
        } else {
            FrameHeader::build(kind, length, padded)
        });
    }
}

/// A frame or a cast under construction. If it is dropped before it is complete, such as when
/// `encode` panics, it removes its bytes from the batch.
struct Slot<'a> {
    batch: &'a mut AlignedVec<16>,
    start: usize,
}

impl<'a> Slot<'a> {
    #[inline]
    fn new(batch: &'a mut AlignedVec<16>) -> Self {
        let start = batch.len();
        Self { batch, start }
    }

    /// Pads the bytes, and leaves them in the batch.
    #[inline]
    fn complete(self) {
        let padded_end = self.batch.len().next_multiple_of(FRAME_ALIGN);
        // A copy of a fixed length is a single instruction.
        self.batch.extend_from_slice(&[0; FRAME_ALIGN]);
        self.batch.resize(padded_end, 0);
        std::mem::forget(self);
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.batch.resize(self.start, 0);
    }
}
