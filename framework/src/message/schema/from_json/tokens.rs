//! Splits JSON into its values, one level at a time. A value stays a text until its type is known.
//! So a number keeps all its digits, and the depth of the recursion depends on the schema, not on
//! the input.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::JsonError;
use crate::message::codec::json::{NESTING_MAX, check_nesting};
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

    /// Returns the JSON without white space, for a field that holds any JSON.
    pub(super) fn compact(self) -> Result<String, JsonError> {
        let too_deep = |_| JsonError::new(format!("is nested more than {NESTING_MAX} levels deep"));
        check_nesting(self.0).map_err(too_deep)?;
        let mut compact = String::with_capacity(self.0.len());
        let (mut letters, mut string_start) = (self.0.chars(), None);
        while let Some(letter) = letters.next() {
            if string_start.is_none() && letter.is_ascii_whitespace() {
                continue;
            }
            compact.push(letter);
            match (letter, string_start) {
                ('"', None) => string_start = Some(compact.len() - 1),
                ('"', Some(start)) => {
                    string_start = None;
                    Token(&compact[start..]).check_not_reserved()?;
                }
                ('\\', _) => compact.extend(letters.next()),
                _ => {}
            }
        }
        Ok(compact)
    }

    /// Refuses the strings that `serde_json` reserves. After a key with this prefix, `serde_json`
    /// may parse a string as further JSON, which would bypass the check of the nesting.
    fn check_not_reserved(self) -> Result<(), JsonError> {
        match self.string() {
            Some(text) if !text.starts_with("$serde_json::private::") => Ok(()),
            _ => Err(JsonError::new(
                "has a string that is no Unicode, or begins with `$serde_json::private::`",
            )),
        }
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
