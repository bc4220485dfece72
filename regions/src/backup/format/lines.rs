//! The lines of a backup (B5). Each later release must read them, so a field never changes.
//!
//! ```text
//! header (actor entry*)* end checksum
//! ```
//! Each word stands for one line of JSON, and `*` for any number of repetitions. An *entry* is an
//! item in a table or in the outbox of the actor before it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use ring::digest::Context;
use serde::{Deserialize, Serialize};

use crate::backup::protocol::{BackupItem, NameKind, SavedActor, SavedEntry};
use crate::config::{Config, Confinement};
use crate::lease::State;
use crate::records::WallTime;

/// The version of a new backup. The earlier ones have the same lines.
pub(crate) const VERSION: u32 = 3;

/// The first bytes of a backup, in every version.
pub(crate) const MAGIC: &[u8] = br#"{"quorate_backup":"#;

/// The longest line. The largest record takes two thirds of it.
pub(crate) const LINE_BYTES_MAX: usize = 2 << 20;

/// The first line.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FileHeader {
    pub(crate) quorate_backup: u32,
    pub(crate) cluster: String,
    /// The version of the cluster's set of regions. With `groups`, the ids of the regions' Raft
    /// groups, it lets a restore recognise another cluster and check its epochs (B12).
    pub(crate) config_version: u32,
    pub(crate) groups: BTreeSet<String>,
    pub(crate) began_at: WallTime,
    pub(crate) exact: bool,
    pub(crate) names: BTreeMap<String, NameKind>,
    /// The keys to which the backup was limited, if there are any.
    pub(crate) keys: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) confined: BTreeMap<String, Confinement>,
}

impl FileHeader {
    /// Records in the header which of its names are confined, according to `config`.
    pub(crate) fn with_confinements(mut self, config: &Config) -> Self {
        for (name, it) in config.confined() {
            if self.names.contains_key(name) {
                self.confined.insert(name.clone(), it.confinement.clone());
            }
        }
        self
    }
}

/// A line between the header and the checksum.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Line {
    Actor {
        name: String,
        key: String,
        saved_at: WallTime,
        state: Option<ShapedText>,
        arguments: Option<ShapedText>,
    },
    Entry {
        space: usize,
        key: String,
        value: String,
    },
    End {
        counts: Counts,
        ended_at: WallTime,
    },
}

/// A stored value with its *shape*, a 64-bit hash of its type. The shape is written as hexadecimal
/// text, because JavaScript would round such a number.
#[derive(Serialize, Deserialize)]
pub(crate) struct ShapedText {
    shape: String,
    base64: String,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub(crate) actors: u64,
    pub(crate) entries: u64,
}

impl Line {
    pub(crate) fn of(name: &str, item: BackupItem) -> Self {
        match item {
            BackupItem::Actor(it) => Self::Actor {
                name: name.to_owned(),
                key: it.key,
                saved_at: it.saved_at,
                state: it.state.map(|it| ShapedText::new(it.shape, &it.bytes)),
                arguments: it.arguments.map(|it| ShapedText::new(it.shape, &it.bytes)),
            },
            BackupItem::Entry(it) => Self::Entry {
                space: it.space,
                key: STANDARD.encode(it.key),
                value: STANDARD.encode(it.value),
            },
        }
    }

    /// Converts the line to an item. Returns `None` for `End`, and for invalid base64 or hex.
    pub(crate) fn into_item(self) -> Option<BackupItem> {
        let part = |text: Option<ShapedText>| text.map_or(Some(None), |it| it.decode().map(Some));
        match self {
            Self::Actor {
                key,
                saved_at,
                state,
                arguments,
                ..
            } => Some(BackupItem::Actor(SavedActor {
                key,
                saved_at,
                state: part(state)?,
                arguments: part(arguments)?,
            })),
            Self::Entry { space, key, value } => Some(BackupItem::Entry(SavedEntry {
                space,
                key: bytes_of(&key)?,
                value: bytes_of(&value)?,
            })),
            Self::End { .. } => None,
        }
    }
}

impl ShapedText {
    pub(crate) fn new(shape: u64, bytes: &[u8]) -> Self {
        Self {
            shape: format!("{shape:016x}"),
            base64: STANDARD.encode(bytes),
        }
    }

    fn decode(&self) -> Option<State> {
        Some(State {
            shape: u64::from_str_radix(&self.shape, 16).ok()?,
            bytes: bytes_of(&self.base64)?,
        })
    }
}

impl Counts {
    pub(crate) fn count(&mut self, item: &BackupItem) {
        match item {
            BackupItem::Actor(_) => self.actors += 1,
            BackupItem::Entry(_) => self.entries += 1,
        }
    }
}

/// Writes one line. Fails if the line is longer than readers accept.
pub(crate) fn write_line(to: &mut impl Write, line: &impl Serialize) -> io::Result<()> {
    let mut text = serde_json::to_vec(line)?;
    if text.len() > LINE_BYTES_MAX {
        return Err(io::Error::other(
            "a line would be too long; name fewer keys or names",
        ));
    }
    text.push(b'\n');
    to.write_all(&text)
}

/// Returns the last line, without its line end, for the digest of all lines before it.
pub(crate) fn checksum_line(digest: Context) -> String {
    format!(r#"{{"sha256":"{}"}}"#, hex::encode(digest.finish()))
}

fn bytes_of(text: &str) -> Option<Bytes> {
    STANDARD.decode(text).ok().map(Bytes::from)
}
