//! Schemas: descriptions of the structure of types, with which one version of a program reads the
//! archives (values encoded by rkyv) of another version.
//!
//! The layout of an archive follows from the structure of its type alone. So stored data and peers
//! supply the structure of their types as a text. An archive that was written with one schema is
//! then rewritten for the reader's schema, unless the two are equal. The rules are in
//! `docs/reference/schemas.md`.
//!
//! ```text
//! tree       `Schema`, the constant that the macros generate for a type
//! layout     a schema with the hash of its structure, and the offsets of its fields
//! text       writing and parsing the text of a schema
//! own        the layout and the text of a type of this program, computed once
//! plan       compares two layouts, and plans the conversion between them
//! input      reads an archive that nobody has validated
//! output     writes an archive by its layout
//! convert    carries out a plan on an archive
//! integer    converts a number to a wider type, or to a narrower one if it fits
//! join       makes the arguments of a method from the archives of single values
//! compare    finds the difference of two values, by the rules of conversions
//! json       converts an archive to JSON
//! display    formats times, ids and bytes for that JSON
//! from_json  converts JSON to an archive (feature `from-json`)
//! signature  the arguments and the reply of a method, and their conversion for a caller
//! file       the schema file, which lists the earlier types of a program
//! ```
#![forbid(unsafe_code)]

mod compare;
mod convert;
mod display;
mod file;
#[cfg(feature = "from-json")]
mod from_json;
mod input;
mod integer;
mod join;
mod json;
mod layout;
mod output;
mod own;
mod plan;
mod signature;
mod text;
mod tree;

pub use self::compare::ValueDifference;
#[cfg(feature = "test-util")]
pub(crate) use self::file::SchemaLine;
pub(crate) use self::file::Subject;
pub use self::file::{SchemaFile, SchemaFileError};
#[cfg(feature = "from-json")]
pub use self::from_json::JsonError;
pub(crate) use self::input::is_little_endian;
pub use self::json::JsonStyle;
pub use self::layout::Layout;
pub use self::own::OwnSchema;
pub use self::plan::{Conversion, Mismatch};
pub use self::signature::OwnMethod;
pub(crate) use self::signature::{CallConversion, CallConversions, Signature};
pub use self::tree::{RustName, Schema, SchemaField, SchemaVariant};
