//! Schemas, and the conversion of archives between versions of a type.
//!
//! - `archives`, `json`, `limits`: real types, compared with rkyv's own archives.
//! - `random_types`: random pairs of types, compared with `model`.
//! - `from_json`: the reader of JSON, with its fuzzer.
//! - `damage`: a fuzzer of schemas and archives.

pub mod archives;
pub mod damage;
pub mod from_json;
pub mod json;
pub mod limits;
mod model;
pub mod random_types;

use quorate::__private::{Archive, Body, Conversion, Layout, Message, Mismatch};
use tests::dice::Dice;

fn layout<T: Message>() -> &'static Layout {
    &T::SCHEMA.own().layout
}

fn archive<T: Message>(value: &T) -> Vec<u8> {
    Archive::of(value).as_bytes().to_vec()
}

fn apply(conversion: &Conversion, archive: &[u8]) -> Result<Vec<u8>, Mismatch> {
    let converted = conversion.apply(&Body::new(archive.to_vec().into()))?;
    Ok(converted.as_bytes().to_vec())
}
