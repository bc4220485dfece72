//! Restores actors (B7). It first writes an actor's *entries*, the contents of its tables and
//! outbox. They go into new *spaces*: groups of rows whose keys begin with the same random number.
//! Then it saves the record that refers to those spaces.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;
use quorate::durable::{SaveError, StoredState};
use quorate::host::{Readability, RestoredRecord, RowKey};

use super::NodeBackups;
use crate::backup::protocol::{
    BackupError, BackupItem, ItemWrite, Part, RestoreRules, SavedActor, SavedEntry, TypeReport,
    ValueKind, WriteReport,
};
use crate::hosting::{HeldData, RecordTypes, is_vacant_for};
use crate::lease::{STATE_BYTES_MAX, State};
use crate::os::random;
use crate::persistence::{record_of, restored_space, stored};
use crate::records::Record;

/// The most actors of one command that wait for further entries.
const INCOMING_MAX: usize = 64;

/// An actor that is being restored, from the arrival of its record until that of its last entry.
pub(super) struct IncomingActor {
    part: Part,
    /// The epoch of the lease under which the new spaces are reserved. Only that lease's cleaner,
    /// which deletes unused spaces, knows that it must keep them.
    epoch: u64,
    key: String,
    record: Record,
    with_entries: Option<RestoredRecord>,
    unwritten: Vec<(RowKey, Option<Bytes>)>,
    spaces: NewSpaces,
}

enum NewSpaces {
    None,
    Reserved(Box<dyn Any + Send + Sync>),
    /// The key keeps its existing record, so the entries from the backup are skipped.
    NotNeeded,
}

impl NodeBackups {
    pub(super) fn check_allowed(&self) -> Result<(), BackupError> {
        (self.allows_restore.then_some(()))
            .ok_or_else(|| refused("its holder has `allow_restore = false`"))
    }

    /// Reports whether this program can decode some values of one type (B6).
    pub(super) fn check(
        &self,
        part: &Part,
        kind: &ValueKind,
        values: Vec<State>,
    ) -> Result<TypeReport, BackupError> {
        let RecordTypes { states, arguments } = self.held(part)?.types;
        for (index, value) in values.into_iter().map(stored).enumerate() {
            let answer = match (kind, &arguments) {
                (ValueKind::State, _) => states.check(&value),
                (ValueKind::Table(table), _) => states.check_entry(table, &value),
                (ValueKind::Arguments, Some(types)) => types.check(&value),
                (ValueKind::Arguments, None) => return Err(refused("it has no children")),
            };
            return Ok(match answer {
                Readability::ThisValue => continue,
                Readability::AllValues => TypeReport::ReadsAllValues,
                Readability::Unreadable(why) => TypeReport::Unreadable(index, why.to_string()),
                Readability::UnknownTable => TypeReport::UnknownTable,
            });
        }
        Ok(TypeReport::ReadsTheseValues)
    }

    pub(super) async fn write(
        &self,
        run: u64,
        part: Part,
        data: HeldData,
        write: ItemWrite,
    ) -> Result<WriteReport, BackupError> {
        let ItemWrite {
            job,
            step,
            items,
            goes_on,
            rules,
        } = write;
        let name = &self.names[&part.name];
        self.check_allowed()?;
        if rules.needs_pause && !name.is_paused {
            return Err(refused("its holder is not paused"));
        }
        let (is_first, earlier) = self.runs.with(run, |it| {
            (
                it.logged.insert(part.name.clone()),
                it.incoming.remove(&job),
            )
        })?;
        if is_first {
            tracing::warn!(
                name = part.name,
                replaces = rules.replaces,
                "an operator restores saved data from a backup"
            );
        }
        let epoch = data.lease.epoch();
        let mut actors = Vec::new();
        if !matches!(items.first(), Some(BackupItem::Actor(_))) {
            let earlier = earlier.filter(|(last, it)| {
                last.wrapping_add(1) == step && it.epoch == epoch && it.part == part
            });
            actors.push(
                earlier
                    .ok_or_else(|| {
                        BackupError::Lost("the restore of a large actor was interrupted".to_owned())
                    })?
                    .1,
            );
        }
        for item in items {
            super::upgrade::check_format(&item, data.state.format.get())?;
            match item {
                BackupItem::Actor(it)
                    if name.kind.can_have(&it) && name.kind.shard_of(&it.key) == part.shard =>
                {
                    IncomingActor::new(part.clone(), epoch, it, rules).map(|it| actors.push(it))
                }
                BackupItem::Actor(_) => None,
                BackupItem::Entry(entry) => actors.last_mut().and_then(|it| it.add(entry)),
            }
            .ok_or_else(|| refused("an actor of the backup is damaged"))?;
        }
        if !actors.is_sorted_by(|a, b| a.key < b.key) {
            return Err(refused("the keys of the backup are out of order"));
        }
        try_join_all(actors.iter_mut().map(|it| it.write_rows(&data, rules))).await?;
        if let Some(last) = actors.pop_if(|_| goes_on) {
            self.runs.with(run, |it| {
                if it.incoming.len() >= INCOMING_MAX {
                    it.incoming.pop_first();
                }
                it.incoming.insert(job, (step, last));
            })?;
        }
        Ok(save_records(data, actors, rules).await)
    }
}

async fn save_records(
    data: HeldData,
    actors: Vec<IncomingActor>,
    rules: RestoreRules,
) -> WriteReport {
    let (mut report, mut records, mut reserved) = (Vec::new(), Vec::new(), Vec::new());
    for IncomingActor {
        key,
        mut record,
        with_entries,
        spaces,
        ..
    } in actors
    {
        match spaces {
            NewSpaces::NotNeeded => {
                report.push((key, Ok(false)));
                continue;
            }
            NewSpaces::Reserved(spaces) => reserved.push(spaces),
            NewSpaces::None => {}
        }
        if let Some(whole) = with_entries {
            record = record_of(whole.finish(), record.arguments);
        }
        records.push((key, record));
    }
    // The journal learns of rows only from the changes that saved records carry. A restore writes
    // its rows directly, so the journal must record that it is incomplete here.
    let interrupt = || data.state.journal.iter().for_each(|it| it.interrupt());
    interrupt();
    let results = Arc::clone(&data.actors)
        .restore(records, rules.replaces)
        .await;
    interrupt();
    drop(reserved);
    report.extend(
        results
            .into_iter()
            .map(|(key, it)| (key, it.map_err(BackupError::from))),
    );
    report
}

impl IncomingActor {
    fn new(part: Part, epoch: u64, actor: SavedActor, rules: RestoreRules) -> Option<Self> {
        let state = actor.state.map(stored);
        let with_entries = match state.clone().filter(StoredState::has_entries) {
            Some(it) => Some(RestoredRecord::new(it, rules.keeps_outbox, || {
                restored_space([random::u64(), random::u64()])
            })?),
            None => None,
        };
        Some(Self {
            part,
            epoch,
            key: actor.key,
            record: record_of(state, actor.arguments),
            with_entries,
            unwritten: Vec::new(),
            spaces: NewSpaces::None,
        })
    }

    fn add(&mut self, SavedEntry { space, key, value }: SavedEntry) -> Option<()> {
        let record = self
            .with_entries
            .as_mut()
            .filter(|_| value.len() <= STATE_BYTES_MAX)?;
        let tail_bytes = record.add(space, key, value, &mut self.unwritten)?;
        (tail_bytes <= STATE_BYTES_MAX).then_some(())
    }

    async fn write_rows(&mut self, data: &HeldData, rules: RestoreRules) -> Result<(), SaveError> {
        let Some(spaces) = self.with_entries.as_ref().map(RestoredRecord::row_spaces) else {
            return Ok(());
        };
        let (store, unwritten) = (
            || Arc::clone(&data.store),
            std::mem::take(&mut self.unwritten),
        );
        let rows = store().rows_of_key(&self.key);
        if matches!(self.spaces, NewSpaces::None) && !spaces.is_empty() {
            if rules.replaces
                || is_vacant_for(
                    &store().record_of_key(self.key.clone()).await?,
                    &self.record,
                )
            {
                let ids = spaces.iter().map(|it| it.id).collect();
                self.spaces = NewSpaces::Reserved(store().reserve_spaces(&self.key, ids));
                try_join_all(spaces.into_iter().map(|it| rows.create(it))).await?;
            } else {
                self.spaces = NewSpaces::NotNeeded;
            }
        }
        match self.spaces {
            NewSpaces::Reserved(_) => rows.write(unwritten).await,
            NewSpaces::None | NewSpaces::NotNeeded => Ok(()),
        }
    }
}

fn refused(why: &str) -> BackupError {
    BackupError::Refused(why.to_owned())
}
