//! Schemas: the structure of a type, by which other versions of a program read its archives.
//!
//! The layout of an archive follows from the structure of its type alone. So stored data and peers
//! bring that structure as a text, and an archive of one schema is rewritten for another. Equal
//! types are never converted. The rules are in `docs/internals/schemas.md`.
//!
//! ```text
//! tree       the constant that the annotations generate
//! ```
#![forbid(unsafe_code)]

mod tree;

pub use self::tree::{Schema, SchemaField, SchemaVariant};
