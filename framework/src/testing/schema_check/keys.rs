//! Compares the keys of two versions of a table. Keys are never converted, but some types share
//! their stored form.

use crate::actor::durable::Table;
use crate::message::schema::{Layout, Schema};
use crate::storage::TableKey;

pub(super) fn schema_of<K: TableKey, V>(_: Table<K, V>) -> &'static Schema {
    K::KEY_SCHEMA
}

/// Returns whether each key of the type `old` is also one of the type `new`.
pub(super) fn fit(old: &Layout, new: &Layout) -> bool {
    let (old, new) = (parts(old), parts(new));
    old.len() == new.len() && old.iter().zip(&new).all(|(old, new)| part_fits(old, new))
}

/// Returns the texts of the parts. A tuple within a tuple is stored as its own parts.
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
