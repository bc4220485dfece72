//! The requests of the commands `backup`, `restore` and `archive` to a node, and their answers.
//!
//! A *part* is the data under one lease: a shard or a singleton. A *hold* is the time in which a
//! restore keeps the durable messages and reminders of a part back. A *base* is the archive's full
//! copy of a part, and a *tick* is the archive's logical time.
//!
//! Requests and answers travel as postcard, so variants may only be appended, and fields must stay
//! as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use quorate::durable::SaveError;
use serde::{Deserialize, Serialize};

use crate::access::{AuditedAction, Right};
pub(crate) use crate::id::Part;
use crate::id::{SHARDS, shard_of};
use crate::journal::{ArchiveItem, ArchiveReport, JournalRequest, Tick};
use crate::lease::{RegionSet, STATE_BYTES_MAX, State};
use crate::records::WallTime;
use crate::sharding::KEY_BYTES_MAX;

/// A node drops the state that it keeps for a command after this long without a request.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(30);

/// The longest pause that a node accepts.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A request. The comment of each variant begins with the type of its answer.
#[derive(Serialize, Deserialize)]
pub(crate) enum BackupRequest {
    /// [`NodeData`]. Asks what the node runs and stores. The set has the names for which the
    /// command is waiting for a holder.
    Survey(BTreeSet<String>),
    /// `()`. Keeps the node from dropping its state for this command.
    KeepAlive,
    /// `()`. The command ends at this time, and has written a complete backup of these names.
    End(WallTime, BTreeSet<String>),
    /// [`BusyActor`]. Begins the pause with this number, for these parts and with this time limit,
    /// and takes the step `Drain`.
    Pause(u64, Vec<Part>, Duration),
    /// [`BusyActor`]. Takes a step of the pause with this number.
    Step(u64, PauseStep),
    /// [`ItemPage`].
    Read(Part, PageRequest),
    /// `()`. Drops the snapshot of a part.
    Close(Part),
    /// Unused. It keeps the numbers of the following variants.
    Unused7,
    /// Unused, like the previous variant.
    Unused8,
    /// `BTreeSet<String>`: the names that are under a hold, according to the node's replica.
    Holds,
    /// [`HoldReport`]. Begins the hold of this command, or takes over an earlier hold (B13).
    /// `is_total` says that the restore replaces and prunes all keys.
    Hold { part: Part, is_total: bool },
    /// [`WriteReport`]. Refused unless this command has the part's hold (B16).
    Write(Part, ItemWrite),
    /// `bool`: whether a hold has ended. The hold of another command ends only with `abandons`.
    EndHold { part: Part, abandons: bool },
    /// [`TypeReport`]. Asks whether the holder's program can decode these values, which all have
    /// the same type.
    Check(Part, ValueKind, Vec<State>),
    /// [`JournalPage`](crate::journal::JournalPage).
    Journal(JournalRequest),
    /// [`BasePage`].
    Base(Part, BasePosition),
    /// `()`. Tells the node the state of the archive. A node without a journal refuses this
    /// request, so `None` tests for a journal.
    Archived(Option<ArchiveReport>),
    /// The answer to the enclosed, encoded request. This wrapper says where the command runs, which
    /// the node must know if the request reads or writes a confined place (J5).
    From(CommandOrigin, Vec<u8>),
    /// As `Journal`, for a backup. A node without an archive then takes notes until `End` (B4).
    BackupJournal(JournalRequest),
    /// As `Base`, for a backup. With `is_one_key`, the base ends after the key of the position.
    BackupBase {
        part: Part,
        position: BasePosition,
        is_one_key: bool,
    },
    /// As `Hold`, for a restore that overwrites these keys, or all keys if there are none. Calls
    /// cannot change them during the hold.
    ReplacingHold {
        part: Part,
        is_total: bool,
        keys: Vec<String>,
    },
    /// Returns whether the node writes records of format 7.
    HasFormat7,
}

/// The region in a command's configuration file, and whether the operator lets the command read
/// data that is confined to other regions.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CommandOrigin {
    pub(crate) region: String,
    pub(crate) reads_abroad: bool,
    /// The names that are confined according to the command's configuration file.
    pub(crate) confined: BTreeSet<String>,
}

/// The start of a page of a base.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct BasePosition {
    pub(crate) key: String,
    /// The ids of the *spaces* (tables and outbox) of the actor `key` whose rows are still to be
    /// read, in reverse order. If there are none, the page begins with a record.
    pub(crate) spaces: Vec<u128>,
    /// The key of the first unread row in the next space.
    pub(crate) row: Bytes,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct BasePage {
    pub(crate) epoch: u64,
    /// The holder's ticks before and after it has read the page.
    pub(crate) began: Tick,
    pub(crate) ended: Tick,
    pub(crate) items: Vec<ArchiveItem>,
    pub(crate) next: Option<BasePosition>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HoldReport {
    /// Whether the command has taken over a hold that an earlier command left behind.
    pub(crate) is_inherited: bool,
    pub(crate) busy: BusyActor,
}

/// The purpose of a saved value in its actor.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum ValueKind {
    State,
    Arguments,
    Table(String),
}

/// The answer to whether a node's program can decode some values of one type.
#[derive(Serialize, Deserialize)]
pub(crate) enum TypeReport {
    ReadsAllValues,
    ReadsTheseValues,
    /// The index of a value that cannot be decoded, and the reason.
    Unreadable(usize, String),
    UnknownTable,
}

/// The reason why a request has failed.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum BackupError {
    /// The node does not hold the lease.
    NotHeld,
    /// The snapshot or the half-written actor is gone. The command may begin that actor again.
    Lost(String),
    /// The same request may succeed later.
    Transient(String),
    Refused(String),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NameKind {
    Singleton,
    Keyed,
    Children,
}

/// A node's answer to a survey: the names that it runs, and those that it stores.
#[derive(Serialize, Deserialize)]
pub(crate) struct NodeData {
    pub(crate) regions: RegionSet,
    pub(crate) allows_restore: bool,
    /// The names that its program can run.
    pub(crate) names: BTreeMap<String, ServedName>,
    /// The names for which the node's replica has saved data.
    pub(crate) stored: BTreeSet<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ServedName {
    pub(crate) kind: NameKind,
    pub(crate) is_paused: bool,
    pub(crate) held: BTreeSet<usize>,
}

/// The steps of a pause, which brings all actors to rest beside the previous release (B17).
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum PauseStep {
    /// Keeps new work from starting, and waits for the running handlers.
    Drain,
    /// Keeps all work from starting, and waits for the running handlers.
    Hold,
    /// Takes (*marks*) the snapshot of each part once no handler of that part runs.
    Mark,
    /// Ends the pause. Fails unless each snapshot was marked, and its lease is still valid.
    Resume,
}

/// Describes an actor that was still busy when a step stopped waiting. `None` if all were at rest.
pub(crate) type BusyActor = Option<String>;

/// The record of an actor, or one of the entries that follow it.
#[derive(Serialize, Deserialize)]
pub(crate) enum BackupItem {
    Actor(SavedActor),
    Entry(SavedEntry),
}

/// A record without its *tail*, the part that holds recent changes of its tables and outbox.
/// Restoring a `SavedActor` that has neither a state nor arguments deletes its key.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct SavedActor {
    pub(crate) key: String,
    pub(crate) saved_at: WallTime,
    pub(crate) state: Option<State>,
    pub(crate) arguments: Option<State>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SavedEntry {
    /// The index of the entry's space, such as a table or the outbox, among the spaces of its
    /// record.
    pub(crate) space: usize,
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
}

/// The start of a page.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct PageRequest {
    /// The number of the snapshot. Without one, the page gets a new snapshot.
    pub(crate) snapshot: Option<u64>,
    pub(crate) is_exact: bool,
    pub(crate) key: String,
    pub(crate) is_one_key: bool,
    /// If the page begins within the entries of the actor `key`: the space and key of its first
    /// entry.
    pub(crate) entry: Option<(usize, Bytes)>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ItemPage {
    pub(crate) items: Vec<BackupItem>,
    pub(crate) next: Option<PageRequest>,
}

/// Items to restore. If they begin with entries, those belong to the last actor of the job's
/// previous step.
#[derive(Serialize, Deserialize)]
pub(crate) struct ItemWrite {
    pub(crate) job: usize,
    pub(crate) step: u64,
    pub(crate) items: Vec<BackupItem>,
    /// Whether the next step begins with further entries of the last actor.
    pub(crate) goes_on: bool,
    pub(crate) rules: RestoreRules,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct RestoreRules {
    pub(crate) replaces: bool,
    pub(crate) needs_pause: bool,
    pub(crate) keeps_outbox: bool,
}

/// The outcome for each finished key: `true` if it was restored, and `false` if it has kept its
/// existing record.
pub(crate) type WriteReport = Vec<(String, Result<bool, BackupError>)>;

impl BackupRequest {
    /// Returns the part that the request writes to, or on which it begins a hold.
    pub(crate) fn written_part(&self) -> Option<&Part> {
        match self {
            Self::Write(part, _) | Self::Hold { part, .. } | Self::ReplacingHold { part, .. } => {
                Some(part)
            }
            _ => None,
        }
    }

    /// Returns whether the answer to this request contains saved data of this name.
    pub(crate) fn reads(&self, name: &String) -> bool {
        match self {
            Self::Read(part, _) | Self::Base(part, _) | Self::BackupBase { part, .. } => {
                part.name == *name
            }
            Self::Journal(request) | Self::BackupJournal(request) => request.names.contains(name),
            _ => false,
        }
    }

    /// Returns the right that the request needs, and its line in the audit log. Returns `None` for
    /// a request that neither returns saved data nor changes anything. Such a request needs only
    /// `Right::Read`, which every call of `Inspector::backup` needs anyway.
    pub(crate) fn audited(&self) -> Option<(Right, AuditedAction)> {
        let (right, action) = match self {
            Self::Read(part, page) => {
                let key = page.is_one_key.then_some(page.key.as_str());
                (
                    Right::Read,
                    AuditedAction::new("backup", &part.name).key(key),
                )
            }
            Self::BackupJournal(_) => (Right::Read, AuditedAction::new("backup", "")),
            Self::BackupBase {
                part,
                position,
                is_one_key,
            } => {
                let key = is_one_key.then_some(position.key.as_str());
                (
                    Right::Read,
                    AuditedAction::new("backup", &part.name).key(key),
                )
            }
            Self::Journal(_) => (Right::Read, AuditedAction::new("archive", "")),
            Self::Base(part, _) => (Right::Read, AuditedAction::new("archive", &part.name)),
            Self::Pause(..) => (
                Right::Read,
                AuditedAction::new("backup", "").detail("pause"),
            ),
            Self::Write(part, write) => {
                let mut keys = write.items.iter().filter_map(|it| match it {
                    BackupItem::Actor(actor) => Some(actor.key.as_str()),
                    BackupItem::Entry(_) => None,
                });
                let key = keys.next().filter(|_| keys.next().is_none());
                (
                    Right::Change,
                    AuditedAction::new("restore", &part.name).key(key),
                )
            }
            Self::Hold { part, .. } | Self::ReplacingHold { part, .. } => (
                Right::Change,
                AuditedAction::new("restore", &part.name).detail("hold"),
            ),
            Self::EndHold { part, abandons } => {
                let detail = if *abandons { "abandon" } else { "end of hold" };
                (
                    Right::Change,
                    AuditedAction::new("restore", &part.name).detail(detail),
                )
            }
            Self::Survey(_)
            | Self::KeepAlive
            | Self::End(..)
            | Self::Step(..)
            | Self::Close(_)
            | Self::Unused7
            | Self::Unused8
            | Self::Holds
            | Self::HasFormat7
            | Self::Archived(_)
            | Self::From(..)
            | Self::Check(..) => return None,
        };
        Some((right, action.repeating()))
    }
}

impl NameKind {
    pub(crate) fn parts(self) -> usize {
        if self == Self::Singleton {
            1
        } else {
            SHARDS as usize
        }
    }

    pub(crate) fn parts_of(self, name: &str) -> impl Iterator<Item = Part> {
        (0..self.parts()).map(|shard| Part {
            name: name.to_owned(),
            shard,
        })
    }

    pub(crate) fn shard_of(self, key: &str) -> usize {
        shard_of(key) % self.parts()
    }

    pub(crate) fn can_have_key(self, key: &str) -> bool {
        key.is_empty() || (self != Self::Singleton && key.len() <= KEY_BYTES_MAX)
    }

    /// Returns whether a name of this kind can have this actor.
    pub(crate) fn can_have(self, actor: &SavedActor) -> bool {
        let bytes: usize = actor
            .state
            .iter()
            .chain(&actor.arguments)
            .map(|it| it.bytes.len())
            .sum();
        bytes <= STATE_BYTES_MAX
            && self.can_have_key(&actor.key)
            && (self != Self::Singleton || actor.arguments.is_none())
    }
}

impl fmt::Display for NameKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Singleton => "singleton",
            Self::Keyed => "keyed",
            Self::Children => "children",
        })
    }
}

impl From<SaveError> for BackupError {
    fn from(error: SaveError) -> Self {
        match error {
            SaveError::InDoubt => Self::Transient("its store does not answer".to_owned()),
            SaveError::Failed(why) | SaveError::Blocked(why) => Self::Transient(why),
            error => Self::Refused(error.to_string()),
        }
    }
}

impl fmt::Display for BackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotHeld => "its holder has changed",
            Self::Lost(why) | Self::Transient(why) | Self::Refused(why) => why,
        })
    }
}
