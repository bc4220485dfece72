//! The encoding of index rows, and the writes that change the index rows of one actor. Index rows
//! are stored beside the rows of tables. Pure code. These bytes are stored for ever.
//!
//! ```text
//! key of the row        content                meaning
//! "i" index position    (length:u32 value)+    the values of one actor under one index key
//! "k" actor's key       a `RowList`            all index rows of one actor
//! "m"                   a `FillRecord`         the indexes that are complete
//!
//! position = index key, NUL, actor's key, NUL, salt
//! ```
//!
//! `index` is the id of the index in 16 hex digits. `records/clustered.rs` explains the salt.
//!
//! Each byte of an encoded key becomes the character with that code point, preserving the order.

use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};

use quorate::durable::SaveError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Rows;
use crate::format::{self, FormatVersion};
use crate::id::{Epoch, hash};
use crate::mutations::Mutation;
use crate::persistence::rows::{RowChanges, row_record};
use crate::records::{CLUSTERED_END_BYTES, Record, clustered};

/// The prefix of the keys of all `RowList`s, and the first key after them.
pub(super) const LISTS: &str = "k";
pub(super) const LISTS_END: &str = "l";
pub(super) const FILL_KEY: &str = "m";
/// The size limit of a `RowList`. During an update, one record must fit the keys of both the old
/// list and the new list.
const LIST_BYTES_MAX: usize = 384 << 10;

/// The hash of the name, the version and the types of an index. Any change makes another index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct IndexId(pub(crate) u64);

/// The rows of one actor in all indexes. The map's keys are the rows' keys, cut off before the
/// actor's key. An empty value means that the row is being changed, so the stored row may be
/// missing or have any values (X3).
#[derive(Default, Serialize, Deserialize)]
pub(super) struct RowList {
    rows: BTreeMap<String, Vec<u8>>,
}

/// The stored note of which indexes were complete under the holder of `epoch` (X5).
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct FillRecord {
    pub(super) epoch: Epoch,
    pub(super) filled: BTreeSet<IndexId>,
    /// Whether no further pass over all keys is needed. This has two conditions. When the last pass
    /// began, no save of an earlier holder could appear any more. And that pass left no rows other
    /// than those of the indexes in `filled`.
    pub(super) is_final: bool,
}

/// The three writes of an update: mark the rows as changing in the list, write the rows, and store
/// the new list. Each write waits until the previous one is confirmed.
pub(super) type RowSteps = [RowChanges; 3];

impl IndexId {
    pub(crate) fn of(name: &str, version: u32, schema: &str) -> Self {
        Self(hash(&[name, &version.to_string(), schema]))
    }

    /// Returns the id that stands for the conversion of states from the earlier type `shape`. It is
    /// added to the `FillRecord` once those states have been indexed in their converted form.
    pub(crate) fn of_conversion(shape: u64) -> Self {
        Self(hash(&["from", &shape.to_string()]))
    }

    /// Returns the id that stands for one function of one executable. It is added to the
    /// `FillRecord` once a pass has compared all rows with the results of that function.
    pub(super) fn of_code(executable: u64, function: TypeId) -> Self {
        Self(hash(&["code", &format!("{executable} {function:?}")]))
    }

    pub(super) fn prefix(self) -> String {
        format!("i{:016x}", self.0)
    }

    /// Returns the place of a row in this index.
    pub(crate) fn position(self, key: &[u8], actor: &str) -> String {
        let prefix = self.prefix();
        clustered(format!("{prefix}{}{actor}", key_start(key))).split_off(prefix.len())
    }
}

impl RowList {
    pub(super) fn key(actor: &str) -> String {
        format!("{LISTS}{actor}")
    }

    /// Adds the rows of one index, unless the list would get too large. The error is worded to
    /// follow the name of the index.
    pub(super) fn add(&mut self, index: IndexId, rows: Rows) -> Result<(), String> {
        let row = |(key, values): (Vec<u8>, _)| (index.prefix() + &key_start(&key), values);
        let rows = rows.into_iter().map(row).collect();
        if bytes_of(&self.rows) + bytes_of(&rows) > LIST_BYTES_MAX {
            return Err("and the other indexes get more than 384 KiB from one state".to_owned());
        }
        self.rows.extend(rows);
        Ok(())
    }

    /// Returns whether an interrupted update has left the list above its limit, with both the old
    /// and the new keys. The record may then have no room for the keys of a further update.
    pub(super) fn is_overfull(&self) -> bool {
        bytes_of(&self.rows) > LIST_BYTES_MAX
    }

    /// Returns whether two lists have different rows in one index.
    pub(super) fn differs_in(&self, other: &Self, index: IndexId) -> bool {
        let prefix = index.prefix();
        let is_in = |row: &(&String, &Vec<u8>)| row.0.starts_with(&prefix);
        (self.rows.iter().filter(is_in)).ne(other.rows.iter().filter(is_in))
    }

    /// Adds the writes that lead from this stored list to a new one.
    pub(super) fn change_to(
        self,
        new: &Self,
        actor: &str,
        steps: &mut RowSteps,
    ) -> Result<(), SaveError> {
        if self.rows == new.rows {
            return Ok(());
        }
        let keys = self.rows.keys().chain(new.rows.keys());
        let mut changing = Self {
            rows: keys.map(|it| (it.clone(), Vec::new())).collect(),
        };
        if Mutation::ListsValuesEarly.is_planted() {
            changing.rows.extend(new.rows.clone());
        }
        let [before, rows, after] = steps;
        if !Mutation::ListsRowsLate.is_planted() {
            before.push((Self::key(actor), Some(encode(&changing)?)));
        }
        for key in changing.rows.keys() {
            let value = new.rows.get(key);
            if self.rows.get(key) != value {
                rows.push((
                    clustered(format!("{key}{actor}")),
                    value.map(|it| row_record(it.clone().into())),
                ));
            }
        }
        let settled = (!new.rows.is_empty()).then(|| encode(new)).transpose()?;
        after.push((Self::key(actor), settled));
        Ok(())
    }
}

fn bytes_of(rows: &BTreeMap<String, Vec<u8>>) -> usize {
    rows.iter().map(|(key, it)| key.len() + it.len()).sum()
}

/// Appends a serialized value to the values that one actor has under one index key.
pub(crate) fn push_value(values: &mut Vec<u8>, archive: &[u8]) {
    values.extend((archive.len() as u32).to_le_bytes());
    values.extend(archive);
}

/// Undoes [`push_value`]. Returns `None` for damaged bytes.
pub(crate) fn split_values(mut values: &[u8]) -> Option<Vec<&[u8]>> {
    let mut archives = Vec::new();
    while !values.is_empty() {
        let (length, rest) = values.split_first_chunk()?;
        let (archive, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        archives.push(archive);
        values = rest;
    }
    Some(archives)
}

/// Returns the beginning of the positions of all rows with this key.
pub(crate) fn key_start(key: &[u8]) -> String {
    key.iter().copied().map(char::from).chain(['\0']).collect()
}

/// Undoes [`IndexId::position`]. `decode` must consume the index key at the start of its input.
pub(crate) fn split_position<K>(
    position: &str,
    decode: impl FnOnce(&mut &[u8]) -> Option<K>,
) -> Option<(K, String)> {
    let position = position.get(..position.len().checked_sub(CLUSTERED_END_BYTES)?)?;
    let bytes: Vec<_> = position
        .chars()
        .map_while(|it| u8::try_from(it).ok())
        .collect();
    let mut rest = &bytes[..];
    let key = decode(&mut rest)?;
    Some((
        key,
        position
            .chars()
            .skip(bytes.len() - rest.len() + 1)
            .collect(),
    ))
}

pub(super) fn encode(value: &impl Serialize) -> Result<Record, SaveError> {
    let bytes = format::encode(FormatVersion::PAGES, value);
    Ok(row_record(
        bytes
            .map_err(|it| SaveError::Failed(it.to_string()))?
            .into(),
    ))
}

pub(super) fn decode<T: DeserializeOwned>(record: Option<Record>) -> Result<Option<T>, SaveError> {
    let decoded = record
        .and_then(|it| it.state)
        .map(|it| format::decode(&it.bytes));
    let unreadable = |why| SaveError::Failed(format!("a row of the indexes cannot be read: {why}"));
    Ok(decoded
        .transpose()
        .map_err(unreadable)?
        .map(|(_, value)| value))
}

#[cfg(test)]
mod tests {
    use quorate::host::{decode_key, encode_key};

    use super::*;

    #[test]
    fn positions_are_ordered_by_key_and_then_by_actor() {
        let rows = [
            ("", "\u{ff}"),
            ("\0", ""),
            ("a", "\0"),
            ("a", "z"),
            ("a", "日"),
            ("a\0", "a"),
            ("é", ""),
        ];
        let positions = rows.map(|(key, actor)| IndexId(1).position(&encode_key(key), actor));
        assert!(positions.is_sorted());
        for ((key, actor), position) in rows.into_iter().zip(positions) {
            let split = split_position(&position, decode_key::<String>);
            assert_eq!(split, Some((key.to_owned(), actor.to_owned())));
        }
    }

    #[test]
    fn rows_keep_their_bytes() {
        let (mut list, mut steps) = (RowList::default(), RowSteps::default());
        let mut values = Vec::new();
        push_value(&mut values, &[7]);
        list.add(IndexId(0xab), [(vec![0x21, 0xff], values)].into())
            .unwrap();
        RowList::default()
            .change_to(&list, "ann", &mut steps)
            .unwrap();
        let key = "i00000000000000ab!ÿ\0";
        let listed = |value: &[u8]| [&[4, 1, 21], key.as_bytes(), value].concat();
        let expected = [
            ("kann".to_owned(), listed(&[0])),
            (format!("{key}ann\0 S"), vec![1, 0, 0, 0, 7]),
            ("kann".to_owned(), listed(&[5, 1, 0, 0, 0, 7])),
        ];
        assert_eq!(
            steps,
            expected.map(|(key, it)| vec![(key, Some(row_record(it.into())))])
        );
    }
}
