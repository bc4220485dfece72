//! Buffers for rkyv archives: [`FrameBuf`] for writing, [`Body`] for reading.

use std::fmt;

use bytes::Bytes;
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{BoxedError, Error, Source};
use rkyv::ser::{Positional, Writer};
use rkyv::util::AlignedVec;

/// The alignment of each [`Body`], in bytes.
pub(super) const BODY_ALIGN: usize = 16;

/// A writer that appends one archive of limited length to a buffer.
///
/// A write that would exceed the limit fails before it copies anything. So even a value of a
/// gigabyte costs no more time and memory than one at the limit.
pub struct FrameBuf<'b> {
    /// The archive must start at a multiple of 16, so that it is aligned where it is received.
    bytes: &'b mut AlignedVec<BODY_ALIGN>,
    /// Length of `bytes` at which the archive starts.
    start: usize,
    length_max: usize,
}

impl<'b> FrameBuf<'b> {
    /// Appends to `bytes` an archive of at most `length_max` bytes.
    #[inline]
    pub fn new(bytes: &'b mut AlignedVec<BODY_ALIGN>, length_max: usize) -> Self {
        Self {
            start: bytes.len(),
            bytes,
            length_max,
        }
    }

    /// Appends bytes that are not part of the archive. Pads them with zeros, so that the archive
    /// stays aligned.
    pub(crate) fn append_padded(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        let padding = bytes.len().next_multiple_of(BODY_ALIGN) - bytes.len();
        let parts = [bytes, &[0; BODY_ALIGN][..padding]];
        self.append(|mut buf| parts.into_iter().try_for_each(|part| buf.write(part)))
    }

    /// Appends an archive that is written already.
    pub(crate) fn append_archive(&mut self, archive: &Body) -> Result<(), EncodeError> {
        self.append(|mut buf| buf.write(archive.as_bytes()))
    }

    /// Runs `write` on this buffer. If `write` fails, removes the bytes that it has appended.
    #[inline]
    pub(super) fn append(
        &mut self,
        write: impl FnOnce(FrameBuf<'_>) -> Result<(), BoxedError>,
    ) -> Result<(), EncodeError> {
        let length = self.bytes.len();
        let written = write(FrameBuf {
            bytes: &mut *self.bytes,
            start: self.start,
            length_max: self.length_max,
        });
        if let Err(error) = written {
            self.bytes.resize(length, 0);
            return Err(EncodeError(error));
        }
        Ok(())
    }
}

impl Positional for FrameBuf<'_> {
    #[inline]
    fn pos(&self) -> usize {
        self.bytes.len()
    }
}

impl<E: Source> Writer<E> for FrameBuf<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), E> {
        let length = self.bytes.len() - self.start + bytes.len();
        if length > self.length_max {
            return Err(E::new(TooLong {
                length,
                length_max: self.length_max,
            }));
        }
        // Skips empty writes, which are common: rkyv writes padding even if its length is 0.
        if !bytes.is_empty() {
            self.bytes.extend_from_slice(bytes);
        }
        Ok(())
    }
}

impl fmt::Debug for FrameBuf<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FrameBuf")
            .field("length", &(self.bytes.len() - self.start))
            .field("length_max", &self.length_max)
            .finish_non_exhaustive()
    }
}

/// The bytes of one archive, aligned to 16. A clone shares the memory.
#[derive(Clone, Debug)]
pub struct Body(Bytes);

impl Body {
    /// Wraps bytes, and copies them if they are not aligned. The bytes of a receive buffer are
    /// aligned.
    #[inline]
    pub fn new(bytes: Bytes) -> Self {
        if bytes.as_ptr().align_offset(BODY_ALIGN) == 0 {
            Self(bytes)
        } else {
            let mut aligned = AlignedVec::with_capacity(bytes.len());
            aligned.extend_from_slice(&bytes);
            Self::from_buf(aligned)
        }
    }

    /// Takes over a buffer without a copy.
    pub fn from_buf(buf: AlignedVec<BODY_ALIGN>) -> Self {
        Self(Bytes::from_owner(buf))
    }

    /// Returns the bytes.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the body of a nested archive. `part` must be a slice of this body. Shares the memory
    /// if the part is aligned, else copies it.
    #[inline]
    pub(crate) fn part(&self, part: &[u8]) -> Self {
        Self::new(self.0.slice_ref(part))
    }

    /// Returns a part of this body that needs no alignment, and shares its memory. `part` must be a
    /// slice of this body.
    pub(crate) fn bytes_of(&self, part: &[u8]) -> Bytes {
        self.0.slice_ref(part)
    }

    /// Validates the archived form `A` at the end of this body.
    ///
    /// # Errors
    /// The bytes are not a valid `A`.
    pub(crate) fn access<A>(&self) -> Result<&A, DecodeError>
    where
        A: rkyv::Portable + for<'c> CheckBytes<rkyv::api::high::HighValidator<'c, Error>>,
    {
        rkyv::access::<A, Error>(&self.0).map_err(DecodeError)
    }
}

/// The error for bytes that are not a valid archive of the expected type.
#[derive(Debug, thiserror::Error)]
pub struct DecodeError(pub(crate) Error);

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes are not an archive of the expected type")?;
        // In release builds, rkyv's error has no details, only a fixed text that says so.
        if cfg!(debug_assertions) {
            write!(f, ": {}", self.0)?;
        }
        Ok(())
    }
}

/// A value was not archived: its archive is longer than the buffer allows, or a hand-written rkyv
/// impl failed.
///
/// Keeps the text of the failure in release builds too, which [`rkyv::rancor::Error`] does not.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0)]
pub struct EncodeError(BoxedError);

impl EncodeError {
    /// Returns the length and the limit, if the error is that the archive was too long.
    pub(crate) fn too_long(&self) -> Option<TooLong> {
        // A hand-written impl may have wrapped `TooLong` in another error that adds context.
        let mut error = Some(BoxedError::inner(&self.0));
        while let Some(cause) = error {
            if let Some(too_long) = cause.downcast_ref() {
                return Some(*too_long);
            }
            error = cause.source();
        }
        None
    }
}

impl From<TooLong> for EncodeError {
    fn from(too_long: TooLong) -> Self {
        Self(BoxedError::new(too_long))
    }
}

/// The error for an archive that exceeds its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the archive has {} bytes or more; at most {} are allowed", .length, .length_max)]
pub(crate) struct TooLong {
    /// The length in bytes up to the end of the write that failed. The whole archive is at least as
    /// long.
    pub(crate) length: usize,
    /// The bound in bytes.
    pub(crate) length_max: usize,
}
