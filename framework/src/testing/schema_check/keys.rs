//! Compares the key types of two versions of a table. Stored keys are never converted, so a key
//! type may change only to a type that stores the same keys in the same form.

use crate::durable::Table;
use crate::message::schema::{Layout, Schema};
use crate::storage::TableKey;

pub(super) fn schema_of<K: TableKey, V>(_: Table<K, V>) -> &'static Schema {
    K::KEY_SCHEMA
}

/// Returns whether each stored key of the type `old` is also a valid key of the type `new`.
pub(super) fn fit(old: &Layout, new: &Layout) -> bool {
    let (old, new) = (parts(old), parts(new));
    old.len() == new.len() && old.iter().zip(&new).all(|(old, new)| part_fits(old, new))
}

/// Returns the schema text of each part of a key. Nested tuples are flattened, as they are in the
/// stored key.
fn parts(key: &Layout) -> Vec<String> {
    match &key.fields()[..] {
        [] => vec![key.to_string()],
        fields => fields.iter().flat_map(|(_, it)| parts(it)).collect(),
    }
}

fn part_fits(old: &str, new: &str) -> bool {
    let bits = |word: &str| word.strip_prefix(['u', 'i'])?.parse::<u32>().ok();
    let is_wider = bits(old).is_some() && bits(new) > bits(old);
    old == new
        || (is_wider && (old.starts_with('u') || new.starts_with('i')))
        || (old.starts_with("array<") && new == "vec<u8>")
}
