//! Walks through JSON whose syntax `serde_json` has checked. A value stays a text until its type is
//! known. So a number keeps all its digits, and the depth of the recursion depends on the schema,
//! not on the input.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use super::JsonError;
use crate::runtime::text::without_bom;

/// The unread part of valid JSON. This part begins with a value, a key or a closing bracket,
/// because commas and colons are skipped like white space.
#[derive(Clone, Copy)]
pub(super) struct Tokens<'a>(&'a str);

/// The text of one JSON value, without white space around it.
#[derive(Clone, Copy)]
pub(super) struct Token<'a>(&'a str);

impl<'a> Tokens<'a> {
    /// Checks the syntax of a whole text, which may begin with a byte order mark.
    pub(super) fn of_document(bytes: &'a [u8]) -> Result<Self, JsonError> {
        let text = str::from_utf8(bytes).ok().filter(|it| !it.contains('\0'));
        let text = without_bom(text.ok_or_else(|| JsonError::must_be("text in UTF-8"))?);
        let checked = serde_json::from_str::<IgnoredAny>(text);
        checked.map_err(|error| JsonError::new(format!("is not valid: {error}")))?;
        Ok(Self(text.trim_ascii_start()))
    }

    /// Skips this bracket or word if it comes next, and returns whether it did.
    #[inline]
    pub(super) fn take(&mut self, symbol: &str) -> bool {
        let is_next = self.0.starts_with(symbol);
        if is_next {
            self.skip(symbol.len());
        }
        is_next
    }

    /// Takes the next key, or the next value with all its parts.
    pub(super) fn value(&mut self) -> Token<'a> {
        let (text, mut length, mut depth) = (self.0, 0, 0_usize);
        while let Some(first) = text.as_bytes().get(length) {
            length += length_of_first(&text[length..]);
            match first {
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth = depth.saturating_sub(1),
                _ => {}
            }
            if depth == 0 {
                break;
            }
        }
        self.skip(length);
        Token(&text[..length])
    }

    #[inline]
    fn skip(&mut self, length: usize) {
        let is_gap = |it: &&u8| matches!(**it, 0..=b' ' | b',' | b':');
        let gap = self.0.as_bytes()[length..].iter().take_while(is_gap);
        self.0 = &self.0[length + gap.count()..];
    }
}

impl<'a> Token<'a> {
    /// Takes a text that is known to be one valid value.
    pub(super) fn new(text: &'a str) -> Self {
        Self(text)
    }

    pub(super) fn parts(self) -> Tokens<'a> {
        Tokens(self.0)
    }

    pub(super) fn is_null(self) -> bool {
        self.0 == "null"
    }

    /// Returns the content of a string.
    #[inline]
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

    /// Returns the JSON text, with its quotes if it is a string.
    pub(super) fn text(self) -> &'a str {
        self.0
    }
}

/// Returns the length of the string, the number, the word or the symbol that begins valid JSON.
#[inline]
pub(super) fn length_of_first(json: &str) -> usize {
    let is_literal = |it: &u8| matches!(it, b'0'..=b'9' | b'a'..=b'z' | b'E' | b'+' | b'-' | b'.');
    if !json.starts_with('"') {
        return json.bytes().take_while(is_literal).count().max(1);
    }
    let mut bytes = json.bytes().enumerate().skip(1);
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => return at + 1,
            b'\\' => _ = bytes.next(),
            _ => {}
        }
    }
    json.len()
}
