//! [`StoredState`]: a value encoded by rkyv (an *archive*), together with the description of its
//! type (the *schema*) and a hash of the type's structure (the *shape*). See rule E6.
//!
//! ```text
//! bytes    magic length:u32 schema zeros archive        the archive begins at a multiple of 16
//! ```
//! rkyv reads an archive from its end, so older releases of Quorate, which know no schemas, ignore
//! the prefix before the archive. Data that they have written has no prefix.

use std::fmt;

use rkyv::rancor::{Error, Source as _};
use rkyv::util::AlignedVec;

use super::format;
use crate::message::form::Form;
use crate::message::schema::{Conversion, Layout, OwnSchema};
use crate::message::{Body, DecodeError, EncodeError, FrameBuf, Storable, shape};
use crate::storage::upgrade::earlier_shape;

/// Marks the prefix. Its first byte never occurs in UTF-8, because an archive without a prefix
/// often begins with a user's text, which must not be mistaken for this marker.
const MAGIC: &[u8] = b"\xffQsc";

/// A state in its encoded form, with its reminders, as a [`StateStore`](super::StateStore) keeps
/// it.
#[derive(Clone, PartialEq, Eq)]
pub struct StoredState {
    /// Identifies the structure of the state's type.
    pub shape: u64,
    /// The encoded value.
    pub bytes: Vec<u8>,
}

impl StoredState {
    /// Returns the [`shape`](Self::shape) of states whose type has this shape.
    #[doc(hidden)]
    pub fn shape_for(type_shape: u64) -> u64 {
        shape::number(type_shape, format::own())
    }

    /// Returns the [`shape`](Self::shape) of the states of a type.
    #[doc(hidden)]
    pub fn shape_of<T: Storable>() -> u64 {
        Self::shape_for(T::STORED_SCHEMA.own().layout.shape)
    }

    /// Encodes a state, together with the schema of its type.
    ///
    /// # Panics
    /// If [`try_of`](Self::try_of) fails.
    pub fn of<T: Storable>(state: &T) -> Self {
        Self::try_of(state).expect("the state cannot be encoded")
    }

    /// Encodes a state, together with the schema of its type.
    ///
    /// # Errors
    /// A field with `#[message(serde)]` or a hand-written rkyv impl has refused its value.
    pub fn try_of<T: Storable>(state: &T) -> Result<Self, EncodeError> {
        Self::replacing(None, state)
    }

    /// Encodes a state that is probably about as large as the `saved` one.
    pub(crate) fn replacing<T: Storable>(
        saved: Option<&Self>,
        state: &T,
    ) -> Result<Self, EncodeError> {
        let archive = archive_with_room(state, saved.map_or(0, |it| it.bytes.len()))?;
        Ok(Self::with_schema(T::STORED_SCHEMA.own(), &archive))
    }

    /// Returns whether the state was saved as a `T`.
    pub(crate) fn is_of<T: Storable>(&self) -> bool {
        (self.data()).is_some_and(|it| it.has_shape_of(&T::STORED_SCHEMA.own().layout))
    }

    /// Reads a state that was saved as a `T`. `None` if the type has another structure.
    ///
    /// # Errors
    /// The bytes are damaged, or they contain an `ActorRef` and this method is called outside of
    /// [`System::read_saved`](crate::System::read_saved).
    pub fn read<T: Storable>(&self) -> Option<Result<T, DecodeError>> {
        let (own, data) = (T::STORED_SCHEMA.own(), self.data()?);
        if !data.has_shape_of(&own.layout) {
            return None;
        }
        let other = (data.schema() != Some(&own.text))
            .then(|| data.writer())
            .flatten();
        let conversion = Conversion::between(other.as_ref().unwrap_or(&own.layout), &own.layout);
        let body = conversion.and_then(|it| it.apply(&data.body()));
        Some(
            body.map_err(|it| DecodeError(Error::new(it)))
                .and_then(|it| T::decode_stored(&it)),
        )
    }

    /// Returns the state as JSON, by the schema that was saved with it. `None` if there is no state
    /// or no schema, or if the type contains a hand-written [`Message`](crate::message::Message).
    pub fn to_json(&self) -> Option<String> {
        let data = self.data()?;
        data.writer()?.json(data.bytes).ok()
    }

    pub(crate) fn with_schema(own: &OwnSchema, archive: &[u8]) -> Self {
        Self {
            shape: Self::shape_for(own.layout.shape),
            bytes: prefixed(&own.text, archive),
        }
    }

    /// Returns the length of the schema's prefix with its zeros, for a value that is not packed.
    pub(super) fn prefix_bytes(&self) -> Option<usize> {
        let end = MAGIC.len() + size_of::<u32>() + self.data()?.schema()?.len();
        Some(end.next_multiple_of(16))
    }

    /// Returns the text of the schema that was saved with the value.
    pub(crate) fn schema(&self) -> Option<&str> {
        self.data()?.schema()
    }

    /// Returns the archive of a value that is not packed, without its prefix.
    pub(crate) fn archive(&self) -> &[u8] {
        let archive = self.prefix_bytes().and_then(|at| self.bytes.get(at..));
        archive.unwrap_or(&self.bytes)
    }

    /// Returns the actor's own state. `None` if there are only reminders and receipts.
    pub(crate) fn data(&self) -> Option<StoredData<'_>> {
        let (shape, bytes) = self
            .split()
            .map_or(Some((self.shape, &*self.bytes)), |it| it.0)?;
        Some(StoredData { shape, bytes })
    }
}

impl fmt::Debug for StoredState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { shape, bytes } = self;
        write!(f, "StoredState({shape:016x}, {} bytes)", bytes.len())
    }
}

/// One stored value that is not packed with others.
#[derive(Clone, Copy)]
pub(crate) struct StoredData<'a> {
    pub(super) shape: u64,
    pub(super) bytes: &'a [u8],
}

impl<'a> StoredData<'a> {
    pub(super) fn has_shape_of(self, layout: &Layout) -> bool {
        let is_own = |shape| self.shape == StoredState::shape_for(shape);
        is_own(layout.shape) || earlier_shape(layout).is_some_and(is_own)
    }

    /// Returns the schema text in the prefix, if there is a prefix.
    pub(super) fn schema(self) -> Option<&'a str> {
        let (length, rest) = self.bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        str::from_utf8(rest.get(..u32::from_le_bytes(*length) as usize)?).ok()
    }

    /// Returns the layout of the type that wrote the data, from the schema in the prefix. A user's
    /// bytes may happen to look like a prefix, so a schema that does not match `shape` is ignored.
    pub(super) fn writer(self) -> Option<Layout> {
        Layout::parse(self.schema()?)
            .ok()
            .filter(|it| self.has_shape_of(it))
    }

    pub(super) fn body(self) -> Body {
        Body::new(self.bytes.to_vec().into())
    }
}

/// Returns the archive of a value, with its refs in their saved form.
pub(crate) fn archive_of<T: Storable>(value: &T) -> Result<AlignedVec, EncodeError> {
    archive_with_room(value, 0)
}

fn archive_with_room<T: Storable>(value: &T, bytes: usize) -> Result<AlignedVec, EncodeError> {
    // Allocates in advance, because an empty vector has a dangling pointer, and some processors are
    // very slow when rkyv writes its padding there, even if that is zero bytes long.
    let mut archive = AlignedVec::with_capacity(bytes.max(64));
    Form::Saved.scope(|| value.encode_stored(&mut FrameBuf::new(&mut archive, usize::MAX)))?;
    Ok(archive)
}

/// Returns the prefix with this schema, followed by the archive.
pub(super) fn prefixed(schema: &str, archive: &[u8]) -> Vec<u8> {
    let length = (schema.len() as u32).to_le_bytes();
    let end = MAGIC.len() + length.len() + schema.len();
    let zeros = &[0; 16][..end.next_multiple_of(16) - end];
    [MAGIC, &length, schema.as_bytes(), zeros, archive].concat()
}
