//! Splits JSON into its values, one level at a time. A value stays a text until its type is known.
//! So a number keeps all its digits, and the depth of the recursion depends on the schema, not on
//! the input.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::JsonError;
use crate::runtime::text::without_bom;

/// The text of one JSON value. Its syntax is checked, and it has no white space around it.
#[derive(Clone, Copy)]
pub(super) struct Token<'a>(&'a str);

/// The items of an array.
pub(super) type Tokens<'a> = std::vec::IntoIter<Token<'a>>;

/// Checks the syntax of a whole text, which may begin with a byte order mark.
pub(super) fn document(bytes: &[u8]) -> Result<Token<'_>, JsonError> {
    let text = str::from_utf8(bytes).ok().filter(|it| !it.contains('\0'));
    let text = text.ok_or_else(|| JsonError::must_be("text in UTF-8"))?;
    let value = serde_json::from_str::<&RawValue>(without_bom(text));
    let value = value.map_err(|error| JsonError::new(format!("is not valid: {error}")))?;
    Ok(Token(value.get()))
}

impl<'a> Token<'a> {
    pub(super) const NULL: Self = Self("null");

    /// Takes a text that is known to be one valid value.
    pub(super) fn new(text: &'a str) -> Self {
        Self(text)
    }

    pub(super) fn is_null(self) -> bool {
        self.0 == "null"
    }

    /// Returns the content of a string.
    pub(super) fn string(self) -> Option<Cow<'a, str>> {
        match self.0.strip_prefix('"')?.strip_suffix('"')? {
            plain if plain.bytes().all(|it| it != b'\\') => Some(plain.into()),
            _ => serde_json::from_str(self.0).ok().map(Cow::Owned),
        }
    }

    /// Returns the content of a string, or the JSON text of any other value. This allows a number
    /// to be written in quotes.
    pub(super) fn unquoted(self) -> Cow<'a, str> {
        self.string().unwrap_or(self.0.into())
    }

    pub(super) fn array(self) -> Option<Tokens<'a>> {
        let is_array = self.0.starts_with('[');
        let items: Vec<&RawValue> = is_array.then(|| serde_json::from_str(self.0).ok())??;
        let items: Vec<_> = items.into_iter().map(|it| Self(it.get())).collect();
        Some(items.into_iter())
    }

    /// Returns the keys and values of an object, including duplicate keys.
    pub(super) fn object(self) -> Option<impl Iterator<Item = (Self, Self)>> {
        let mut json = serde_json::Deserializer::from_str(self.0);
        let is_object = self.0.starts_with('{');
        let members = is_object.then(|| json.deserialize_map(Members).ok())??;
        Some(members.into_iter())
    }

    /// Returns the JSON text, with its quotes if it is a string.
    pub(super) fn text(self) -> &'a str {
        self.0
    }
}

/// Reads the keys and values of an object. A map would drop duplicate keys.
struct Members;

impl<'a> Visitor<'a> for Members {
    type Value = Vec<(Token<'a>, Token<'a>)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut object: M) -> Result<Self::Value, M::Error> {
        let mut members = Vec::new();
        while let Some((key, value)) = object.next_entry::<&RawValue, &RawValue>()? {
            members.push((Token(key.get()), Token(value.get())));
        }
        Ok(members)
    }
}
