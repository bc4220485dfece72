//! [`OpenWork`]: tells the operator what was unfinished at a restored moment. It lists the durable
//! messages and effects that were still in an outbox, and the effects that were saved later, which
//! may have happened although the restored actors do not know them.

use std::collections::BTreeMap;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{EntryContent, UnsentFacts};
use serde_json::json;
use tempfile::NamedTempFile;

use super::catalog::Catalog;
use super::erasures::Erasures;
use super::error::ArchiveError;
use super::moment::ChosenMoment;
use super::objects::{ArchiveStore, ItemRange, MergedItems};
use crate::backup::client::export::message_fields;
use crate::backup::format::writer::folder_of;
use crate::journal::{ItemId, ItemSlot, ItemValue, Tick};
use crate::records::WallTime;
use crate::report::printable;
use crate::terminal::{Printer, printable_json, time};

/// The most kinds of work that are counted one by one.
const KINDS_MAX: usize = 100;
/// The longest time from the moment an effect gets its number until its save is confirmed.
const CONFIRMATION_MAX: Duration = Duration::from_mins(10);

#[derive(Default)]
pub(super) struct OpenWork {
    kinds: BTreeMap<WorkKind, u64>,
    list: Option<(BufWriter<NamedTempFile>, PathBuf)>,
    /// The message that was read last. It is not counted yet, because the next entry of the outbox
    /// may say that it has arrived.
    last: Option<UnsentFacts>,
    has_dropped_last: bool,
    to_erased: u64,
    /// For each archive, a sentence that says which later effects may be missing from the report.
    unknown: Vec<String>,
}

/// The stage, the name of the sender, and the receiver with its method.
type WorkKind = (WorkStage, String, String);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum WorkStage {
    Message,
    OpenEffect,
    LaterEffect,
}

impl OpenWork {
    /// Starts counting. With a `path`, also writes a list of each message and effect, which appears
    /// under that path only when it is complete.
    pub(super) fn new(path: Option<&Path>) -> Result<Self, ArchiveError> {
        let mut work = Self::default();
        if let Some(path) = path {
            if path.exists() {
                return Err(
                    format!("{} exists; name a new file for --open-work", path.display()).into(),
                );
            }
            let file = NamedTempFile::new_in(folder_of(path)).map_err(|it| unlisted(path, &it))?;
            work.list = Some((BufWriter::new(file), path.to_owned()));
        }
        Ok(work)
    }

    /// Notes an entry of an outbox at the moment `tick`. Returns false if it must be left out,
    /// because it would bring an erased key back (H8).
    pub(super) fn admit(
        &mut self,
        owner: &ItemId,
        entry: EntryContent,
        tick: Tick,
        erasures: &[Erasures],
    ) -> Result<bool, ArchiveError> {
        let EntryContent::Unsent(message) = entry else {
            if matches!(entry, EntryContent::Confirmation) {
                self.last = None;
            }
            return Ok(!self.has_dropped_last);
        };
        self.end_actor(owner)?;
        let erased = erasures
            .iter()
            .filter_map(|it| it.of_receiver(&message.receiver.0, &message.receiver.1))
            .max();
        let saved = tick.min(WallTime::from(message.saved_at).0);
        self.has_dropped_last = erased.is_some_and(|it| saved <= it);
        self.to_erased += u64::from(self.has_dropped_last);
        self.last = (!self.has_dropped_last).then_some(message);
        Ok(!self.has_dropped_last)
    }

    pub(super) fn end_actor(&mut self, owner: &ItemId) -> Result<(), ArchiveError> {
        self.has_dropped_last = false;
        match self.last.take() {
            Some(it) if it.is_effect => self.add(WorkStage::OpenEffect, owner, it),
            Some(it) => self.add(WorkStage::Message, owner, it),
            None => Ok(()),
        }
    }

    /// Counts the effects that the actors of a moment have saved after it.
    pub(super) async fn find_later_effects(
        &mut self,
        store: &Arc<ArchiveStore>,
        catalog: &Catalog,
        moment: &ChosenMoment,
        erasures: &Erasures,
    ) -> Result<(), ArchiveError> {
        let (coverage, parts) = (&catalog.coverage, moment.jobs.iter().map(|it| it.0.clone()));
        let known_to = coverage
            .moments(&parts.collect::<Vec<_>>())
            .end_of(moment.tick);
        let known_to = time(coverage.time_of(known_to.unwrap_or(moment.tick)).0);
        // A damaged later segment is only a warning, because this moment does not need it.
        let unknown = match self
            .count_later_effects(store, catalog, moment, erasures)
            .await
        {
            Ok(()) => format!("effects that were saved after {known_to} may be unknown"),
            Err(ArchiveError::Damaged(name)) => format!(
                "warning: later effects may be unknown, because the object {name} is cut off or changed"
            ),
            Err(error) => return Err(error),
        };
        self.unknown.push(store.about(unknown));
        Ok(())
    }

    async fn count_later_effects(
        &mut self,
        store: &Arc<ArchiveStore>,
        catalog: &Catalog,
        moment: &ChosenMoment,
        erasures: &Erasures,
    ) -> Result<(), ArchiveError> {
        let mut ranges = Vec::new();
        for (part, keys) in &moment.jobs {
            ranges.extend(
                (keys.is_empty() && part.shard == 0).then(|| ItemRange::of_name(&part.name)),
            );
            ranges.extend(keys.iter().map(|key| ItemRange::of_actor(part, key)));
        }
        // An effect may be archived again whenever its outbox is saved. So it is new since the
        // moment only if the archive has no version of it up to the moment. To rule such a version
        // out, the search must go back to the time at which the effect was created, which is at
        // most `CONFIRMATION_MAX` before the moment.
        let lately = moment.header.began_at.before(CONFIRMATION_MAX);
        for range in ranges {
            let (mut items, mut last) = (MergedItems::default(), None::<ItemId>);
            let segments = catalog.segments_with(lately.0, Tick::MAX);
            items.add(store, segments, &range.effects()).await?;
            while let Some(item) = items.next().await? {
                let is_hidden = erasures.hide(&item, 0);
                let (id, value) = item;
                let is_known = last.is_some_and(|it| {
                    (&it.part, &it.key, &it.slot) == (&id.part, &id.key, &id.slot)
                });
                if let (ItemSlot::Effect(number), ItemValue::Entry(Some(entry))) = (&id.slot, value)
                    && id.tick > moment.tick
                    && !is_known
                    && !is_hidden
                    && let Some(effect) = UnsentFacts::of_entry(*number, &entry)
                    && WallTime::from(effect.saved_at) >= lately
                {
                    self.add(WorkStage::LaterEffect, &id, effect)?;
                }
                last = Some(id);
            }
        }
        Ok(())
    }

    /// Prints the counts, and finishes the list.
    pub(super) fn report(self, printer: &mut Printer<'_>) -> Result<(), ArchiveError> {
        for (stage, none, some) in [
            (
                WorkStage::Message,
                "no durable message crosses that moment",
                "these durable messages were under way at that moment:",
            ),
            (
                WorkStage::OpenEffect,
                "no effect was open at that moment",
                "these effects were open at that moment, and may have happened since:",
            ),
            (
                WorkStage::LaterEffect,
                "the archive has no effect that was saved after it",
                "these effects were saved after it and may have happened, but the restored actors will not know them:",
            ),
        ] {
            let kinds: Vec<_> = self.kinds.iter().filter(|it| it.0.0 == stage).collect();
            printer.line(if kinds.is_empty() { none } else { some });
            for ((_, sender, receiver), count) in kinds {
                printer.line(printable(&format!("  {count} of {sender}{receiver}")));
            }
        }
        printer.line(self.unknown.join("\n"));
        if self.to_erased > 0 {
            printer.line(format_args!(
                "{} messages to erased keys are left out",
                self.to_erased
            ));
        }
        match self.list {
            Some((file, path)) => {
                let file = file
                    .into_inner()
                    .map_err(|it| unlisted(&path, it.error()))?;
                file.persist_noclobber(&path)
                    .map_err(|it| unlisted(&path, &it.error))?;
                printer.line(format_args!("{} lists each of them", path.display()));
            }
            None if self.kinds.is_empty() => {}
            None => printer.line("--open-work FILE lists each of them"),
        }
        Ok(())
    }

    fn add(
        &mut self,
        stage: WorkStage,
        owner: &ItemId,
        work: UnsentFacts,
    ) -> Result<(), ArchiveError> {
        let receiver = match stage {
            WorkStage::Message => format!(" for `{}` of {}", work.method, work.receiver.0),
            _ => format!(", of the kind `{}`", work.method),
        };
        let mut kind = (stage, owner.part.name.clone(), receiver);
        if self.kinds.len() >= KINDS_MAX && !self.kinds.contains_key(&kind) {
            kind = (stage, "other kinds".to_owned(), String::new());
        }
        *self.kinds.entry(kind).or_default() += 1;
        let Some((file, path)) = &mut self.list else {
            return Ok(());
        };
        let stage = ["message", "open_effect", "later_effect"][stage as usize];
        let line = format!(
            r#"{{"work":"{stage}","name":{},"key":{},"saved_at":"{}",{}}}"#,
            json!(owner.part.name),
            json!(owner.key),
            time(WallTime::from(work.saved_at).0),
            message_fields(work),
        );
        writeln!(file, "{}", printable_json(&line)).map_err(|it| unlisted(path, &it))
    }
}

fn unlisted(path: &Path, error: &std::io::Error) -> ArchiveError {
    format!("{} cannot be written: {error}", path.display()).into()
}
