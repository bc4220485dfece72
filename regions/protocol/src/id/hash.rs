//! A hash that is the same in every build. The hashers of `std` do not promise that.

use std::fmt::{self, Write as _};

/// Computes the hash of these texts, one after the other.
pub fn hash(parts: &[&str]) -> u64 {
    TextHash::EMPTY.finish_with(parts)
}

/// Computes the hash of these bytes.
pub fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut hash = TextHash::EMPTY;
    hash.add(bytes);
    mix(hash.0)
}

/// Applies the finaliser of MurmurHash3: each bit of the input changes half of the result's bits.
pub fn mix(hash: u64) -> u64 {
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    hash ^ (hash >> 33)
}

/// The 64-bit FNV-1a hash of a prefix. It can be computed once, and reused for all texts that begin
/// with that prefix.
#[derive(Clone, Copy)]
pub struct TextHash(u64);

impl TextHash {
    const EMPTY: Self = Self(0xcbf2_9ce4_8422_2325);

    /// Hashes the text of `start`, without allocating it.
    pub fn of(start: impl fmt::Display) -> Self {
        let mut hash = Self::EMPTY;
        // Writing to a hash never fails.
        let _ = write!(hash, "{start}");
        hash
    }

    /// Hashes `parts` after the prefix, and returns the result of `mix`. Without mixing, FNV would
    /// give similar texts similar high bits.
    pub fn finish_with(mut self, parts: &[&str]) -> u64 {
        for part in parts {
            self.add(part.as_bytes());
        }
        mix(self.0)
    }

    fn add(&mut self, mut bytes: &[u8]) {
        while let [byte, rest @ ..] = bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
            bytes = rest;
        }
    }
}

impl fmt::Write for TextHash {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.add(text.as_bytes());
        Ok(())
    }
}
