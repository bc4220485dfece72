//! The codec of values that are stored as JSON text: fields with `#[message(serde)]`, and the
//! values of `serde_json`.
//!
//! The writer parses the text that it has produced before it accepts a value, so that no state is
//! saved that cannot be loaded. The reader of a serde type serializes the value again and compares
//! the texts, to detect fields that the type has silently ignored.

use std::collections::BTreeMap;

use rkyv::Place;
use rkyv::rancor::{BoxedError, Error, Source};
use rkyv::string::{ArchivedString, StringResolver};
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Value;

use super::{Codec, Unarchiver, json_check};
use crate::message::schema::Schema;
use crate::message::{Archiver, shape};

/// The most levels of arrays and objects in a text.
pub(crate) const NESTING_MAX: usize = 100;

/// The beginning of an object that `serde_json` treats specially. With its features `raw_value` or
/// `arbitrary_precision`, it may read such an object as a different value.
const RESERVED_START: &str = r#"{"$serde_json::private::"#;

/// The codec. `IS_VALUE` is set for the types of `serde_json`, which ignore no field.
#[derive(Debug)]
pub struct JsonText<const IS_VALUE: bool = false>;

#[cfg(feature = "serde_json")]
super::encodable!([] Value => JsonText<true>);
#[cfg(feature = "serde_json")]
super::encodable!([] serde_json::Map<String, Value> => JsonText<true>);

impl<const IS_VALUE: bool> JsonText<IS_VALUE> {
    const WORD: &'static str = if IS_VALUE { "json" } else { "serde" };

    /// Parses a text, and checks that no value is lost. `is_own` means that this program has just
    /// written the text. In that case each value must come back unchanged. Otherwise it is enough
    /// that the count of values does not shrink.
    fn parse<T: Serialize + DeserializeOwned>(text: &str, is_own: bool) -> serde_json::Result<T> {
        check_nesting(text)?;
        let value = serde_json::from_str(text)?;
        if is_own && text.contains(RESERVED_START) && print(&value)? != text {
            let why = "serde_json would change an object whose key begins with `$serde_json`";
            return Err(serde_json::Error::custom(why));
        }
        if !IS_VALUE {
            check_all_kept(text, &print(&value)?, is_own)?;
        }
        Ok(value)
    }
}

impl<T: Serialize + DeserializeOwned, const IS_VALUE: bool> Codec<T> for JsonText<IS_VALUE> {
    type Archived = ArchivedString;
    type Resolver = (String, StringResolver);
    const SHAPE: u64 = shape::start(Self::WORD);
    const SCHEMA: &'static Schema = &Schema::Word(Self::WORD);

    fn write(value: &T, to: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError> {
        let text = print(value).map_err(BoxedError::new)?;
        let resolver = ArchivedString::serialize_from_str(&text, to)?;
        Self::parse::<T>(&text, true).map_err(BoxedError::new)?;
        Ok((text, resolver))
    }

    fn resolve(_: &T, (text, resolver): Self::Resolver, out: Place<ArchivedString>) {
        ArchivedString::resolve_from_str(&text, resolver, out);
    }

    fn read(archived: &ArchivedString, _: &mut Unarchiver) -> Result<T, Error> {
        Self::parse(archived, false).map_err(Error::new)
    }
}

fn print(value: &impl Serialize) -> serde_json::Result<String> {
    json_check::check(value)?;
    serde_json::to_string(value)
}

fn check_nesting(text: &str) -> serde_json::Result<()> {
    let (mut bytes, mut depth, mut is_in_string) = (text.bytes(), 0, false);
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => _ = bytes.next(),
            _ if is_in_string => {}
            b'[' | b'{' if depth == NESTING_MAX => return Err(json_check::too_deep()),
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

/// Returns an error if a value was lost in parsing. `written` is the original text, and `kept` is
/// the parsed value, serialized again. The *path* of a value is the sequence of object keys that
/// leads to it. A value was lost if some path has more values in `written` than in `kept`. Paths
/// leave out the indices of arrays, because the order of a set can change.
///
/// With `is_own`, the value itself is a part of its path, so a changed value counts as lost.
fn check_all_kept(written: &str, kept: &str, is_own: bool) -> serde_json::Result<()> {
    if written == kept {
        return Ok(());
    }
    let (written, kept): (Value, Value) = (written.parse()?, kept.parse()?);
    let mut counts = BTreeMap::new();
    count(&written, (0, ""), (1, is_own), &mut counts);
    count(&kept, (0, ""), (-1, is_own), &mut counts);
    match counts.values().find(|(_, lost)| *lost > 0) {
        Some((key, _)) => Err(serde_json::Error::custom(format_args!(
            "the serde type would lose the value of `{key:.100}`"
        ))),
        None => Ok(()),
    }
}

/// Adds `step` to the count of the path of each number, text and boolean in `value`. `counts` is
/// keyed by the hash of the path, and keeps the path's last key for the error message.
fn count<'v>(
    value: &'v Value,
    (path, key): (u64, &'v str),
    (step, by_value): (i64, bool),
    counts: &mut BTreeMap<u64, (&'v str, i64)>,
) {
    match value {
        Value::Null => {}
        Value::Array(elements) => {
            for element in elements {
                count(element, (path, key), (step, by_value), counts);
            }
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                count(
                    field,
                    (shape::text(path, key), key),
                    (step, by_value),
                    counts,
                );
            }
        }
        _ => {
            let path = if by_value {
                shape::text(path, &value.to_string())
            } else {
                path
            };
            counts.entry(path).or_insert((key, 0)).1 += step;
        }
    }
}
