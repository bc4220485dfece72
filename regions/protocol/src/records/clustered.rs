//! Keeps the rows of an index in one of a shard's 64 buckets, so that reading a range of them costs
//! one seek instead of 64 (K20). Pure code. These keys are stored, so their form must never change.
//!
//! ```text
//! clustered key = prefix text NUL salt        the prefix is "i" and 16 further bytes
//! ```
//! A key's *bucket* follows from its hash. The salt is two characters, chosen so that the whole key
//! hashes to the same bucket as its prefix. So a region needs no special code to store and find
//! these keys.

use std::ops::RangeInclusive;

use super::range::KeyRange;
use super::record::bucket_of;

const PREFIX_BYTES: usize = 17;
/// The characters of a salt. The chance that no pair of them gives the wanted bucket is below
/// 2⁻²⁰⁰.
const SALT: RangeInclusive<char> = ' '..='~';
/// The length of the NUL and the salt.
pub const CLUSTERED_END_BYTES: usize = 3;

/// Appends the NUL and the salt to a key that begins with a prefix. Keys keep their order, unless
/// one key begins with another key followed by a NUL.
pub fn clustered(mut key: String) -> String {
    let (bucket, length) = (bucket_of_prefix(&key), key.len());
    for (first, second) in SALT.flat_map(|first| SALT.map(move |second| (first, second))) {
        key.truncate(length);
        key.extend(['\0', first, second]);
        if Some(bucket_of(&key)) == bucket {
            break;
        }
    }
    key
}

/// Returns the one bucket that has all keys of a range, if these keys are clustered. The range must
/// be in a shard of table and index rows.
pub(super) fn sole_bucket(range: &KeyRange) -> Option<u8> {
    let has_one_prefix = range.from.get(..PREFIX_BYTES) == range.to.get(..PREFIX_BYTES);
    bucket_of_prefix(&range.from).filter(|_| has_one_prefix)
}

fn bucket_of_prefix(key: &str) -> Option<u8> {
    let prefix = key.get(..PREFIX_BYTES).filter(|it| it.starts_with('i'));
    prefix.map(bucket_of)
}
