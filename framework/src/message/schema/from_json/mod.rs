//! Converts JSON to an rkyv archive, using only the layout of the type (rule E13). This is the
//! inverse of `schema/json.rs` (rule E10).
//!
//! Equal values get equal archives, whatever the order of their fields and entries, because calls
//! with an idempotency key compare hashes of archives.
//!
//! ```text
//! reader   checks JSON against a layout, and turns it into a `Parsed` value
//! tokens   lets serde_json check the syntax, and then walks through the values
//! any_json checks a field that holds any JSON
//! texts    parses numbers, times, ids and bytes from their texts
//! value    `Parsed`, a value without its Rust type, and the code that writes its archive
//! ```

mod any_json;
mod reader;
mod texts;
mod tokens;
mod value;

use std::fmt;

use self::reader::JsonReader;
use self::tokens::Tokens;
use super::Layout;
use crate::message::Body;

/// The most characters of a sender's text that an error repeats.
const QUOTED_CHARS_MAX: usize = 100;

/// The reason why a text is not the JSON of a type.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct JsonError {
    /// The JSON Pointer of the wrong value, by RFC 6901. Empty for the whole text.
    pub pointer: String,
    /// The rest of a sentence whose subject is the wrong value, such as "is missing".
    pub problem: String,
    /// Whether the error is an exceeded size limit. The value itself may then be valid.
    pub is_too_large: bool,
}

impl Layout {
    /// Returns the archive of the value that the JSON `text` describes. `supplied` adds fields to
    /// the outermost object, each as a name and a JSON text. `text` must not contain these fields.
    ///
    /// The archive is valid, but the Rust type may refuse its value, such as a date out of range.
    ///
    /// # Errors
    /// The text is not JSON or does not fit this type, or its archive would not fit into a message.
    pub fn read_json(&self, text: &[u8], supplied: &[(&str, String)]) -> Result<Body, JsonError> {
        if self.has_opaque_part() {
            return Err(JsonError::new("has a type that has no JSON"));
        }
        let value = JsonReader::new().root(self, Tokens::of_document(text)?, supplied)?;
        value.archive(self).map_err(|_| JsonError::too_large())
    }
}

impl JsonError {
    fn new(problem: impl Into<String>) -> Self {
        Self {
            pointer: String::new(),
            problem: problem.into(),
            is_too_large: false,
        }
    }

    fn must_be(expected: impl fmt::Display) -> Self {
        Self::new(format!("must be {expected}"))
    }

    fn too_large() -> Self {
        Self {
            is_too_large: true,
            ..Self::new("is too large for one message; send it in parts")
        }
    }

    /// Prefixes the pointer with the field or the index that contains the wrong value.
    fn within(mut self, step: impl fmt::Display) -> Self {
        let step = format!("{:.QUOTED_CHARS_MAX$}", step.to_string());
        let escaped = step.replace('~', "~0").replace('/', "~1");
        self.pointer.insert_str(0, &format!("/{escaped}"));
        self
    }
}

impl fmt::Display for JsonError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.pointer {
            "" => write!(f, "the JSON {}", self.problem),
            pointer => write!(f, "`{pointer}` {}", self.problem),
        }
    }
}
