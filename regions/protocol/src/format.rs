//! The version in front of every value that nodes write to disk and send to each other.
//!
//! A build can decode all versions since 1, because stored data never expires. A cluster writes the
//! newest version that all its nodes know, and at least [`FormatVersion::BASELINE`]. The page
//! `docs/operate/upgrades.md` has the rules.
//!
//! The number in front of a value is not always the version of its region. A value whose encoding
//! has never changed keeps the version that introduced it.
//!
//! How to change a value in a new version: append variants to an enum and write them only in the
//! new version, or keep the old type beside the new one and convert. The old and the new encoding
//! must then stay readable for ever. A new kind of answer needs no version if earlier releases
//! cannot ask for that answer. `replica/raft/golden_formats.txt` lists all encoded types, so that
//! no change goes unnoticed.

use std::cell::Cell;
use std::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The version of the encoding of files, log entries and messages between nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FormatVersion(u16);

impl FormatVersion {
    /// The first version. It must never rise, because many stored values have it.
    pub const OLDEST: Self = Self(1);
    /// The version that introduced a record for each key.
    pub const RECORDS: Self = Self(2);
    /// The version that introduced changes of the set of regions.
    pub const CHANGES: Self = Self(3);
    /// The version that introduced operations on many records at once.
    pub const PAGES: Self = Self(4);
    /// The version that introduced the log's own file.
    pub const LOG_FILE: Self = Self(7);
    /// The newest version of the previous release. Each replica writes at least this version.
    pub const BASELINE: Self = Self(6);
    /// The newest version of this release.
    pub const NEWEST: Self = Self(7);

    /// Returns the newest version that this build reads and writes.
    pub fn newest() -> Self {
        Self(Self::NEWEST.0 + later_versions())
    }

    /// Returns the version that follows the newest published version, for tests.
    #[cfg(feature = "mutations")]
    pub const fn next() -> Self {
        Self(Self::NEWEST.0 + 1)
    }

    /// Returns this version as a number, for a message to a node that may not know it.
    pub const fn number(self) -> u16 {
        self.0
    }

    /// Returns the newest version that both this build and another build know. `number` is the
    /// newest version of the other build.
    pub fn common(number: u16) -> Self {
        Self(number.clamp(Self::OLDEST.0, Self::newest().0))
    }

    fn from_number(number: u16) -> Option<Self> {
        (Self::OLDEST.0..=Self::newest().0)
            .contains(&number)
            .then_some(Self(number))
    }
}

/// Returns how many versions beyond `NEWEST` this process pretends to know, in a test of upgrades.
#[cfg(feature = "mutations")]
fn later_versions() -> u16 {
    static LATER: std::sync::LazyLock<u16> = std::sync::LazyLock::new(|| {
        let later = std::env::var(NEXT_FORMAT_VAR).ok();
        later.and_then(|later| later.parse().ok()).unwrap_or(0)
    });
    *LATER
}

#[cfg(not(feature = "mutations"))]
const fn later_versions() -> u16 {
    0
}

impl fmt::Display for FormatVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The environment variable that makes a process act as a node of a later release, for tests of
/// upgrades. It says how many versions that release knows beyond those of this build. Values are
/// encoded in the same way in these extra versions.
#[cfg(feature = "mutations")]
#[doc(hidden)]
pub const NEXT_FORMAT_VAR: &str = "QUORATE_TEST_NEXT_FORMAT";

/// Reasons why a value cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The value has a version with this number, which this build does not know.
    #[error(
        "its format has version {}, and this release reads {} to {}",
        .0,
        FormatVersion::OLDEST,
        FormatVersion::newest()
    )]
    OtherVersion(u16),
    /// The bytes are no value of the expected type.
    #[error("it cannot be decoded")]
    Malformed,
}

/// The largest buffer that a thread keeps for its next encoding.
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// Encodes a value in this version.
///
/// # Errors
///
/// Fails if the value contains a sequence of unknown length. No type of this crate does.
pub fn encode<T: Serialize + ?Sized>(
    version: FormatVersion,
    value: &T,
) -> postcard::Result<Vec<u8>> {
    thread_local! {
        /// A reused buffer, so that an encoding need not grow a new vector step by step.
        static BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    }
    let mut buffer = postcard::to_io(&(version.0, value), BUFFER.take())?;
    if buffer.capacity() > BUFFER_BYTES_MAX {
        // Free the spare capacity, because the caller may keep the bytes for long, and counts only
        // their length against its memory limits.
        buffer.shrink_to_fit();
        return Ok(buffer);
    }
    let bytes = buffer.clone();
    buffer.clear();
    BUFFER.set(buffer);
    Ok(bytes)
}

/// Decodes a value. Returns its version, too.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<(FormatVersion, T), DecodeError> {
    let (version, bytes) = take_version(bytes)?;
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok((version, value)),
        _ => Err(DecodeError::Malformed),
    }
}

/// Reads the version of an encoded value.
pub fn version(bytes: &[u8]) -> Result<FormatVersion, DecodeError> {
    take_version(bytes).map(|(version, _)| version)
}

fn take_version(bytes: &[u8]) -> Result<(FormatVersion, &[u8]), DecodeError> {
    let (number, bytes) = postcard::take_from_bytes(bytes).map_err(|_| DecodeError::Malformed)?;
    let version = FormatVersion::from_number(number).ok_or(DecodeError::OtherVersion(number))?;
    Ok((version, bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_release_reads_the_first_version() {
        assert_eq!(FormatVersion::OLDEST.number(), 1);
        let (version, value) = decode::<u64>(&[1, 7]).expect("a value of version 1");
        assert_eq!((version, value), (FormatVersion::OLDEST, 7));
    }
}
