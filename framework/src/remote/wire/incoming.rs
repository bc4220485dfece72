//! The receive buffer: cuts the bytes of a stream into frames as they arrive.
//!
//! Put bytes into [`Incoming::space`], then take the whole frames with [`Incoming::poll`]. A
//! frame's archive (its encoded value) is a slice of the receive buffer, aligned to 16 bytes, and
//! is not copied again. If the bytes that have arrived fill at least a quarter of the buffer, the
//! frames keep that buffer, and reading goes on in a new one. Fewer bytes are copied out of the
//! buffer instead, because a message of 100 bytes must not keep 64 KiB alive.
//!
//! The buffer grows with the bytes that arrive, to at most twice their number, and shrinks after
//! several short reads. So a quiet session has a small buffer, and a peer that announces a long
//! body and sends nothing costs no memory. A body that exceeds the limit for its kind is refused as
//! soon as its header arrives. A buffer is reused once all its frames are dropped.
//!
//! Pure: reads no socket. Never panics, whatever the bytes.

use std::sync::{Arc, Weak};

use bytes::{Buf, Bytes};
use rkyv::util::AlignedVec;

use super::frame::{Frame, FrameError, FrameHeader, HEADER_BYTES};
use super::series::{self, ReceivedSeries};
use crate::runtime::lock::Mutex;

/// The most bytes of one read, unless a frame is longer.
pub const RECEIVE_BYTES: usize = 64 << 10;

/// Bytes of the first buffer of a session.
const FIRST_BYTES: usize = 1 << 10;
/// The longest buffer that is used again.
const SPARE_BYTES_MAX: usize = 4 * RECEIVE_BYTES;

/// Bytes that fill less than `1 / COPY_BELOW` of the buffer are copied out of it.
const COPY_BELOW: usize = 4;
/// A grown buffer is freed after this many consecutive reads that would fit the first buffer.
const SHORT_READS_MAX: u8 = 8;

/// Cuts a stream into frames.
pub struct Incoming {
    buffer: AlignedVec<16>,
    /// Length of the bytes that have arrived. The first of them is the first byte of a frame.
    filled: usize,
    /// Bytes that were taken from the buffer and not parsed yet: whole frames, and perhaps the
    /// start of one more. The buffer is empty until they are parsed or put back.
    chunk: Bytes,
    /// The remaining casts of a frame with several casts (a series). They come before `chunk`.
    series: Option<ReceivedSeries>,
    /// The first error in the stream, after which no further frame can be read.
    failed: Option<FrameError>,
    is_protected: bool,
    short_reads: u8,
    spare: Arc<Spare>,
}

/// A buffer whose frames are all dropped.
type Spare = Mutex<Option<AlignedVec<16>>>;

/// A buffer that frames refer to. It becomes the spare one when the last of them is dropped.
struct Lent {
    buffer: AlignedVec<16>,
    spare: Weak<Spare>,
}

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.buffer
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        if self.buffer.len() <= SPARE_BYTES_MAX
            && let Some(spare) = self.spare.upgrade()
        {
            *spare.lock() = Some(std::mem::take(&mut self.buffer));
        }
    }
}

impl Incoming {
    /// Creates an empty buffer.
    pub fn new() -> Self {
        Self {
            buffer: fresh(FIRST_BYTES),
            filled: 0,
            chunk: Bytes::new(),
            series: None,
            failed: None,
            is_protected: false,
            short_reads: 0,
            spare: Arc::default(),
        }
    }

    /// Does not check the checksums of bodies, because TLS protects the bytes (rule W4).
    pub fn protect(&mut self) {
        self.is_protected = true;
    }

    /// Returns the place for the next bytes, which is never empty.
    pub fn space(&mut self) -> &mut [u8] {
        if !self.chunk.is_empty() {
            self.put_back();
        }
        if self.filled == self.buffer.len() {
            // `poll` has taken all whole frames, so a single frame is longer than the buffer.
            // Growing is safe, because its bytes have really arrived, and were not just announced.
            let length = self.buffer.len();
            self.buffer.resize(length * 2, 0);
        }
        // Ends the read just behind a long frame, so that little of the next frame has to be moved.
        let announced = first_header(&self.buffer[..self.filled]).ok().flatten();
        let long = announced.map(|it| it.frame_bytes() + HEADER_BYTES);
        let wanted = long.filter(|it| *it > RECEIVE_BYTES / 2);
        let end = Some(wanted.unwrap_or(RECEIVE_BYTES)).filter(|it| *it > self.filled);
        let end = end.unwrap_or(usize::MAX).min(self.buffer.len());
        &mut self.buffer[self.filled..end]
    }

    /// Notes that `count` bytes were put into [`Incoming::space`].
    ///
    /// # Panics
    /// When the space was smaller.
    pub fn advance(&mut self, count: usize) {
        assert!(
            count <= self.buffer.len() - self.filled,
            "no more bytes arrive than there was space"
        );
        self.filled += count;
    }

    /// Returns the next whole frame, or `None` when more bytes are needed.
    ///
    /// # Errors
    /// The bytes are not a frame. All frames before them have been returned. Every later call
    /// returns the same error.
    #[inline]
    pub fn poll(&mut self) -> Result<Option<Frame>, FrameError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let frame = match self.series {
            Some(_) => self.take_cast(),
            None => self.parse_first(),
        };
        if let Err(error) = &frame {
            (self.series, self.chunk) = (None, Bytes::new());
            self.filled = 0;
            self.failed = Some(error.clone());
        }
        frame
    }

    /// Checks that the stream ended between two frames.
    ///
    /// # Errors
    /// [`FrameError::Truncated`].
    pub fn finish(&self) -> Result<(), FrameError> {
        match self.chunk.len() + self.filled {
            0 => Ok(()),
            arrived => Err(FrameError::Truncated { arrived }),
        }
    }

    /// Returns the bytes that are reserved for frames that have not arrived whole.
    #[cfg(feature = "mutations")]
    pub fn reserved_bytes(&self) -> usize {
        self.buffer.capacity()
    }

    #[inline]
    fn parse_first(&mut self) -> Result<Option<Frame>, FrameError> {
        if self.chunk.is_empty() && whole_frame(&self.buffer[..self.filled])?.is_some() {
            self.take_buffer();
        }
        let Some(header) = whole_frame(&self.chunk)? else {
            return Ok(None);
        };
        let padded = &self.chunk[HEADER_BYTES..header.frame_bytes()];
        if !self.is_protected {
            header.check_body(padded)?;
        }
        let body = &padded[..header.length];
        let is_series = series::is_series(body);
        let frame = Frame::parse(header.kind, body, &self.chunk)?;
        self.chunk.advance(header.frame_bytes());
        match frame {
            Frame::Request { head, archive } if is_series => {
                let rest = archive;
                self.series = Some(ReceivedSeries { head, rest });
                self.take_cast()
            }
            frame => Ok(Some(frame)),
        }
    }

    #[inline]
    fn take_cast(&mut self) -> Result<Option<Frame>, FrameError> {
        let cast = self.series.as_mut().map(ReceivedSeries::take);
        self.series.take_if(|it| it.rest.is_empty());
        cast.transpose()
    }

    /// Moves the bytes that have arrived to `chunk`.
    fn take_buffer(&mut self) {
        let (filled, length) = (std::mem::take(&mut self.filled), self.buffer.len());
        let is_short = filled < FIRST_BYTES.min(length / COPY_BELOW) && length > FIRST_BYTES;
        self.short_reads = if is_short { self.short_reads + 1 } else { 0 };
        if filled < length / COPY_BELOW {
            let mut copy = AlignedVec::<16>::with_capacity(filled);
            copy.extend_from_slice(&self.buffer[..filled]);
            self.chunk = Bytes::from_owner(copy);
            if self.short_reads == SHORT_READS_MAX {
                (self.buffer, self.spare) = (fresh(FIRST_BYTES), Arc::default());
                self.short_reads = 0;
            }
            return;
        }
        // If a read has filled the whole buffer, the next buffer is twice as large.
        let wanted = if filled == length { length * 2 } else { length };
        let wanted = wanted.min(RECEIVE_BYTES);
        let spare = self.spare.lock().take();
        let spare = spare.filter(|it| it.len() >= wanted);
        let lent = Lent {
            buffer: std::mem::replace(&mut self.buffer, spare.unwrap_or_else(|| fresh(wanted))),
            spare: Arc::downgrade(&self.spare),
        };
        self.chunk = Bytes::from_owner(lent).slice(..filled);
    }

    /// Moves the rest of `chunk` back to the buffer, where the end of its frame will arrive.
    fn put_back(&mut self) {
        let rest = std::mem::take(&mut self.chunk);
        if rest.len() > self.buffer.len() {
            self.buffer = fresh(rest.len().next_power_of_two());
        }
        self.buffer[..rest.len()].copy_from_slice(&rest);
        self.filled = rest.len();
    }
}

impl Default for Incoming {
    fn default() -> Self {
        Self::new()
    }
}

fn fresh(length: usize) -> AlignedVec<16> {
    let mut buffer = AlignedVec::with_capacity(length);
    buffer.resize(length, 0);
    buffer
}

/// Returns the header of the first frame, or `None` when the frame has not arrived whole.
#[inline]
fn whole_frame(bytes: &[u8]) -> Result<Option<FrameHeader>, FrameError> {
    Ok(first_header(bytes)?.filter(|it| it.frame_bytes() <= bytes.len()))
}

#[inline]
fn first_header(bytes: &[u8]) -> Result<Option<FrameHeader>, FrameError> {
    bytes.first_chunk().map(FrameHeader::parse).transpose()
}
