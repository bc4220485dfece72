//! [`AnyValue`] and [`AnyAnswer`]: values whose Rust type their holder does not know.
//!
//! Both are saved, so they may change only by the rules for users' saved types. The code that
//! renders an archive as JSON recognises an `AnyValue` by the name of its first field, and shows
//! the wrapped value.

use std::fmt;

use super::stored::{StoredData, StoredState, archive_of, prefixed};
use super::types::StoredTypes;
use crate::message::schema::{Layout, Mismatch};
use crate::message::{Body, EncodeError, Storable};

/// A value of any type, with the text of its schema.
#[quorate::message]
#[derive(Clone, PartialEq, Eq)]
pub struct AnyValue {
    pub(super) any_schema: String,
    pub(super) any_archive: Vec<u8>,
}

/// The answer to a durable call or an effect, for a method that takes answers of all types.
#[quorate::message]
#[derive(Clone, Debug)]
pub enum AnyAnswer {
    /// The reply of a turn that is saved, or the answer of an effect that has succeeded.
    Value(AnyValue),
    /// The `Err` of a turn that is undone, or the answer of an effect that was given up or whose
    /// output is an `Err`.
    Error(AnyValue),
    /// The turn could not be saved, for the given reason, and was undone. The call may be repeated.
    Refusal(String),
    /// The reply of a turn that has changed, staged and sent nothing.
    Unchanged(AnyValue),
}

#[allow(clippy::missing_errors_doc)]
impl AnyValue {
    /// Encodes a value.
    pub fn of<T: Storable>(value: &T) -> Result<Self, EncodeError> {
        let archive = archive_of(value)?;
        Ok(Self::new(&T::STORED_SCHEMA.own().text, &archive))
    }

    /// Wraps an archive of the type whose schema has this text.
    pub fn new(schema: &str, archive: &[u8]) -> Self {
        Self {
            any_schema: schema.to_owned(),
            any_archive: archive.to_vec(),
        }
    }

    /// Returns the bytes of the archive, without those of the schema.
    pub fn size(&self) -> usize {
        self.any_archive.len()
    }

    /// Returns the value as JSON; `None` if its type contains a hand-written `Message`.
    pub fn to_json(&self) -> Option<String> {
        self.layout().ok()?.json(&self.any_archive).ok()
    }

    /// Returns the value as an archive of the type with this schema. Calls `types` only if the
    /// value has a different schema and must be converted.
    pub(crate) fn convert(
        &self,
        schema: &str,
        types: &dyn Fn() -> StoredTypes,
    ) -> Result<Body, Mismatch> {
        if self.any_schema == schema {
            return Ok(Body::new(self.any_archive.clone().into()));
        }
        let stored = StoredState::with_layout(&self.layout()?, &self.any_archive);
        let data = stored.data().ok_or_else(|| Mismatch::new("is damaged"))?;
        Ok(types().convert(data)?.1)
    }

    pub(crate) fn archive(&self) -> &[u8] {
        &self.any_archive
    }

    /// Returns whether the value has exactly this schema and these bytes.
    pub(crate) fn is(&self, schema: &str, archive: &[u8]) -> bool {
        self.any_archive == archive && self.any_schema == schema
    }

    pub(crate) fn layout(&self) -> Result<Layout, Mismatch> {
        Layout::parse(&self.any_schema)
    }
}

impl AnyAnswer {
    /// Wraps the saved answer of an effect.
    pub(super) fn of_effect(answer: &StoredState) -> Self {
        match answer.sole_value() {
            Ok((layout, archive)) if layout.is_err(archive) => {
                Self::Error(AnyValue::new(&layout.to_string(), archive))
            }
            Ok((layout, archive)) => Self::Value(AnyValue::new(&layout.to_string(), archive)),
            Err(damage) => Self::Refusal(damage.to_string()),
        }
    }
}

impl StoredState {
    pub(super) fn with_layout(layout: &Layout, archive: &[u8]) -> Self {
        Self {
            shape: Self::shape_for(layout.shape),
            bytes: prefixed(&layout.to_string(), archive),
        }
    }

    /// Returns the layout and the archive of this value. If the value is an argument list with
    /// exactly one argument, returns those of that argument.
    pub(super) fn sole_value(&self) -> Result<(Layout, &[u8]), Mismatch> {
        let layout = self.data().and_then(StoredData::writer);
        let archive = self.prefix_bytes().and_then(|it| self.bytes.get(it..));
        let found = layout.map(Layout::into_sole_argument).zip(archive);
        found.ok_or_else(|| Mismatch::new("is damaged"))
    }
}

impl fmt::Debug for AnyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AnyValue({} bytes)", self.size())
    }
}
