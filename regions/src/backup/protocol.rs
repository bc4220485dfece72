//! The requests of the commands `backup`, `restore` and `archive` to a node, and their answers.
//!
//! They travel as postcard, so variants may only be appended, and fields must stay as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use quorate::SaveError;
use serde::{Deserialize, Serialize};

use crate::access::{AuditedAction, Right};
pub(crate) use crate::id::Part;
use crate::id::{SHARDS, shard_of};
use crate::journal::{ArchiveItem, ArchiveReport, JournalRequest, Tick};
use crate::lease::{RegionSet, STATE_BYTES_MAX, State};
use crate::records::WallTime;
use crate::sharding::KEY_BYTES_MAX;

/// The time without a request after which a node ends the work of a command.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(30);

/// The longest pause that a node accepts.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A request. The comment of each variant names the type of its answer.
#[derive(Serialize, Deserialize)]
pub(crate) enum BackupRequest {
    /// [`NodeData`]. The command waits for the holders of these names.
    Survey(BTreeSet<String>),
    /// `()`.
    KeepAlive,
    /// `()`. The command ends at this time, and has written a whole backup of these names.
    End(WallTime, BTreeSet<String>),
    /// [`BusyActor`]. Begins the pause with this number, and takes the step `Drain`.
    Pause(u64, Vec<Part>, Duration),
    /// [`BusyActor`].
    Step(u64, PauseStep),
    /// [`ItemPage`].
    Read(Part, PageRequest),
    /// `()`. Drops the snapshot of a part.
    Close(Part),
    /// `bool`: whether the holder's program reads the types of this actor.
    Reads(Part, SavedActor),
    /// [`WriteReport`].
    Write(Part, ItemWrite),
    /// `BTreeSet<String>`: the names of which the node's replica has a hold. Earlier releases know
    /// neither this request nor the following ones.
    Holds,
    /// [`HoldReport`]. Begins the hold of this command, or takes an earlier one over (B13).
    Hold { part: Part, is_total: bool },
    /// [`WriteReport`]. As `Write`, but only under the hold of this command (B16).
    HeldWrite(Part, ItemWrite),
    /// `bool`: whether a hold has ended. That of another command ends only if it is abandoned.
    EndHold { part: Part, abandons: bool },
    /// [`TypeReport`]. The values have one type.
    Check(Part, ValueKind, Vec<State>),
    /// [`JournalPage`](crate::journal::JournalPage). No release before 0.1.4 knows this request or
    /// the following ones.
    Journal(JournalRequest),
    /// [`BasePage`].
    Base(Part, BasePosition),
    /// `()`. A node without a journal refuses it.
    Archived(Option<ArchiveReport>),
    /// The answer to this encoded request, which reads or writes a confined place (J5).
    From(CommandOrigin, Vec<u8>),
}

/// The region in the file of a command, and whether its operator lets it read other regions' data.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CommandOrigin {
    pub(crate) region: String,
    pub(crate) reads_abroad: bool,
    /// The names that its file confines.
    pub(crate) confined: BTreeSet<String>,
}

/// The start of a page of a base.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct BasePosition {
    pub(crate) key: String,
    /// The spaces of that key whose rows are left, the next one last. Without any, the page begins
    /// with a record.
    pub(crate) spaces: Vec<u128>,
    /// The first row that is left in the next space.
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
    /// Whether an earlier command has left its hold.
    pub(crate) is_inherited: bool,
    pub(crate) busy: BusyActor,
}

/// The use of a saved value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum ValueKind {
    State,
    Arguments,
    Table(String),
}

/// The answer of a node's program about some values of one type.
#[derive(Serialize, Deserialize)]
pub(crate) enum TypeReport {
    ReadsAllValues,
    ReadsTheseValues,
    /// The index of a value, and the reason.
    Unreadable(usize, String),
    UnknownTable,
}

/// The reason why a request has no answer.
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

/// The data that a node knows of.
#[derive(Serialize, Deserialize)]
pub(crate) struct NodeData {
    pub(crate) regions: RegionSet,
    pub(crate) allows_restore: bool,
    /// The names that its program can run.
    pub(crate) names: BTreeMap<String, ServedName>,
    /// The names of which its replica has saved data.
    pub(crate) stored: BTreeSet<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ServedName {
    pub(crate) kind: NameKind,
    pub(crate) is_paused: bool,
    pub(crate) held: BTreeSet<usize>,
}

/// The steps of a pause (B4).
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum PauseStep {
    /// Holds new work back, and waits for the running handlers.
    Drain,
    /// Holds all work back, and waits for the running handlers.
    Hold,
    /// Marks each snapshot when its actors are at rest.
    Mark,
    /// Ends the pause. Fails unless each snapshot was marked, and its lease is still valid.
    Resume,
}

/// The description of an actor for which a step has waited in vain.
pub(crate) type BusyActor = Option<String>;

/// The record of an actor, or one of the entries that follow it.
#[derive(Serialize, Deserialize)]
pub(crate) enum BackupItem {
    Actor(SavedActor),
    Entry(SavedEntry),
}

/// A record without its tail. One without a state and arguments deletes its key.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct SavedActor {
    pub(crate) key: String,
    pub(crate) saved_at: WallTime,
    pub(crate) state: Option<State>,
    pub(crate) arguments: Option<State>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SavedEntry {
    /// The index among the spaces of its record.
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
    /// The space and the key at which the entries of that actor go on.
    pub(crate) entry: Option<(usize, Bytes)>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ItemPage {
    pub(crate) items: Vec<BackupItem>,
    pub(crate) next: Option<PageRequest>,
}

/// Items to restore. Entries at the start belong to the last actor of the step before.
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

/// For each finished key, whether it was restored rather than left with its own record.
pub(crate) type WriteReport = Vec<(String, Result<bool, BackupError>)>;

impl BackupRequest {
    /// Returns the part that the request restores, or holds for a restore.
    pub(crate) fn written_part(&self) -> Option<&Part> {
        match self {
            Self::Write(part, _) | Self::HeldWrite(part, _) | Self::Hold { part, .. } => Some(part),
            _ => None,
        }
    }

    /// Returns whether the answer has saved data of this name.
    pub(crate) fn reads(&self, name: &String) -> bool {
        match self {
            Self::Read(part, _) | Self::Base(part, _) => part.name == *name,
            Self::Journal(request) => request.names.contains(name),
            _ => false,
        }
    }

    /// Returns the right that the request needs, and its line in the audit log. `None` if it
    /// neither returns saved data nor changes anything, so that the right to read suffices.
    pub(crate) fn audited(&self) -> Option<(Right, AuditedAction)> {
        let (right, action) = match self {
            Self::Read(part, page) => {
                let key = page.is_one_key.then_some(page.key.as_str());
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
            Self::Write(part, write) | Self::HeldWrite(part, write) => {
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
            Self::Hold { part, .. } => (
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
            | Self::Reads(..)
            | Self::Holds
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
            SaveError::Failed(why) => Self::Transient(why),
            SaveError::Full | SaveError::TooLarge(_) => Self::Refused(error.to_string()),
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
