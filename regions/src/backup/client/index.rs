//! [`FileIndex`]: the positions of the chosen actors in a backup file. It is built during the pass
//! that checks the file.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::ops::Range;

use super::arguments::{PendingWork, RestoreArguments};
use super::contents::BackupContents;
use crate::backup::format::BackupFile;
use crate::backup::format::reader::from_start;
use crate::backup::protocol::{BackupItem, Part, SavedActor};
use crate::os::wall_clock;
use crate::persistence::{record_of, stored};
use crate::records::WallTime;

/// A chunk is full when it reaches this size in the file, or this number of actors.
pub(super) const CHUNK_BYTES: u64 = 512 << 10;
const CHUNK_ACTORS: usize = 256;

pub(super) struct FileIndex {
    pub(super) contents: BackupContents,
    pub(super) chunks: Vec<Chunk>,
    /// The names in `--drop-reminder` that no chosen actor has.
    pub(super) unknown_reminders: BTreeSet<String>,
    hasher: RandomState,
    /// The sorted hashes of the names and keys, if they were asked for.
    hashes: Vec<u64>,
}

/// A run of consecutive lines with complete actors, all from the same shard or singleton.
#[derive(Clone)]
pub(super) struct Chunk {
    pub(super) part: Part,
    pub(super) span: Range<u64>,
    actors: usize,
}

/// The reminders that a restore leaves out if their time has passed (B10).
#[derive(Clone, Default)]
pub(super) struct ReminderFilter {
    names: Vec<String>,
    drops_all: bool,
    began: WallTime,
}

impl FileIndex {
    /// Checks a whole file. `is_chosen` takes the name and the key of each actor.
    pub(super) fn of(
        file: &BackupFile,
        reminders: &ReminderFilter,
        lists_keys: bool,
        mut is_chosen: impl FnMut(&str, &str) -> bool,
    ) -> Result<Self, String> {
        let mut index = Self {
            contents: BackupContents::new(),
            chunks: Vec::new(),
            unknown_reminders: reminders.names.iter().cloned().collect(),
            hasher: RandomState::new(),
            hashes: Vec::new(),
        };
        let (mut reader, mut takes) = (from_start(file)?, false);
        while let Some(mut item) = reader.next()? {
            let (part, span) = (&reader.part, reader.span());
            if let BackupItem::Actor(actor) = &mut item {
                takes = is_chosen(&part.name, &actor.key);
                if !takes {
                    continue;
                }
                let unknown = &mut index.unknown_reminders;
                if let Some(state) = actor.state.clone().filter(|_| !unknown.is_empty()) {
                    for reminder in stored(state).reminder_facts() {
                        unknown.remove(&reminder.name);
                    }
                }
                reminders.apply(actor);
                index.add_actor(part, span.start);
                index
                    .hashes
                    .extend(lists_keys.then(|| index.hasher.hash_one((&part.name, &actor.key))));
            }
            if let Some(chunk) = index.chunks.last_mut().filter(|_| takes) {
                chunk.span.end = span.end;
                index.contents.add(&mut reader, &item);
            }
        }
        index.hashes.sort_unstable();
        Ok(index)
    }

    /// Returns whether an actor was chosen. A hash collision is tolerable, because it would only
    /// keep `--prune` from deleting a key.
    pub(super) fn has(&self, name: &str, key: &str) -> bool {
        self.hashes
            .binary_search(&self.hasher.hash_one((name, key)))
            .is_ok()
    }

    fn add_actor(&mut self, part: &Part, start: u64) {
        match self.chunks.last_mut() {
            Some(it)
                if it.part == *part
                    && it.span.end == start
                    && it.actors < CHUNK_ACTORS
                    && start - it.span.start < CHUNK_BYTES =>
            {
                it.actors += 1;
            }
            _ => self.chunks.push(Chunk {
                part: part.clone(),
                span: start..start,
                actors: 1,
            }),
        }
    }
}

impl Chunk {
    pub(super) fn renamed(&self, name: &str) -> Self {
        let mut chunk = self.clone();
        name.clone_into(&mut chunk.part.name);
        chunk
    }
}

impl ReminderFilter {
    pub(super) fn of(arguments: &RestoreArguments) -> Self {
        Self {
            names: arguments.drop_reminder.clone(),
            drops_all: arguments.overdue == Some(PendingWork::Drop),
            began: wall_clock::now().into(),
        }
    }

    pub(super) fn apply(&self, actor: &mut SavedActor) {
        if let Some(state) = actor
            .state
            .take_if(|_| self.drops_all || !self.names.is_empty())
            .map(stored)
        {
            let reminders = state.reminder_facts().into_iter();
            let mut dropped = reminders.filter(|it| {
                WallTime::from(it.due) < self.began
                    && ((self.drops_all && !it.is_built_in()) || self.names.contains(&it.name))
            });
            actor.state = record_of(
                dropped.try_fold(state, |state, it| state.without_reminder(&it.name)),
                None,
            )
            .state;
        }
    }
}
