//! Takes JSON apart, one level at a time. A value stays a text until its type is known, so a number
//! keeps all its digits, and only the schema decides how deep the reader goes.

use std::borrow::Cow;
use std::fmt;

use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

use super::JsonError;
use crate::message::codec::json::NESTING_MAX;

/// The text of one JSON value. Its syntax is checked, and it has no white space around it.
#[derive(Clone, Copy)]
pub(super) struct Token<'a>(&'a str);

/// Checks the syntax of a whole text, which may begin with a byte order mark.
pub(super) fn document(bytes: &[u8]) -> Result<Token<'_>, JsonError> {
    let text = str::from_utf8(bytes).ok().filter(|it| !it.contains('\0'));
    let text = text.ok_or_else(|| JsonError::must_be("text in UTF-8"))?;
    let value = serde_json::from_str::<&RawValue>(text.trim_start_matches('\u{feff}'));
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
            plain if !plain.contains('\\') => Some(plain.into()),
            _ => serde_json::from_str(self.0).ok().map(Cow::Owned),
        }
    }

    /// Returns the content of a string, or else the JSON itself. So a number may be in quotes.
    pub(super) fn unquoted(self) -> Cow<'a, str> {
        self.string().unwrap_or(self.0.into())
    }

    pub(super) fn array(self) -> Option<Vec<Self>> {
        let elements: Vec<&RawValue> = serde_json::from_str(self.0).ok()?;
        Some(elements.into_iter().map(|it| Self(it.get())).collect())
    }

    /// Returns all members of an object, also those with equal keys.
    pub(super) fn object(self) -> Option<Vec<(Cow<'a, str>, Self)>> {
        let mut json = serde_json::Deserializer::from_str(self.0);
        json.deserialize_map(Members).ok()?
    }

    /// Returns the JSON without white space, for a field that holds any JSON.
    pub(super) fn compact(self) -> Result<String, JsonError> {
        let (mut compact, mut depth) = (String::with_capacity(self.0.len()), 0);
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
                ('[' | '{', None) if depth == NESTING_MAX => {
                    let problem = format!("is nested more than {NESTING_MAX} levels deep");
                    return Err(JsonError::new(problem));
                }
                ('[' | '{', None) => depth += 1,
                (']' | '}', None) => depth -= 1,
                _ => {}
            }
        }
        Ok(compact)
    }

    /// After such a key, serde_json reads a string as further JSON, whose nesting is not checked.
    fn check_not_reserved(self) -> Result<(), JsonError> {
        match self.string() {
            Some(text) if !text.starts_with("$serde_json::private::") => Ok(()),
            _ => Err(JsonError::new(
                "has a string that is no Unicode, or begins with `$serde_json::private::`",
            )),
        }
    }
}

struct Members;

impl<'a> Visitor<'a> for Members {
    type Value = Option<Vec<(Cow<'a, str>, Token<'a>)>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<Self::Value, M::Error> {
        let mut members = Vec::new();
        while let Some((key, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            let Some(key) = Token(key.get()).string() else {
                return Ok(None);
            };
            members.push((key, Token(value.get())));
        }
        Ok(Some(members))
    }
}
