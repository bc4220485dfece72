//! `quorate restore`. It checks the file, begins the hold, writes the undo file, replaces actors,
//! prunes the keys that the backup lacks, and ends the hold.
//!
//! The *hold* keeps durable messages and reminders back, and refuses the calls that would change a
//! replaced actor. The *undo file* is a backup of the data that the restore may change.
//!
//! - `plan`: checks the file and the cluster before the first write (B6, B8, B10 to B12).
//! - `types`: asks whether the nodes' program can decode each value. `present` lists the keys that
//!   exist in the cluster.
//! - `hold`: begins and ends the hold (B13 to B16).

mod hold;
mod plan;
mod present;
mod types;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use quorate::host::Mutex;

use self::hold::CommandHold;
use self::plan::RestorePlan;
use super::arguments::{PendingWork, RestoreArguments};
use super::holders::Holders;
use super::index::{FileIndex, ReminderFilter};
use super::take;
use super::transfer::{Transfer, Transferred};
use crate::backup::format::BackupFile;
use crate::backup::format::reader::open_for_passes;
use crate::backup::format::writer::BackupWriter;
use crate::backup::protocol::RestoreRules;
use crate::terminal::Printer;

/// Appended to the error of a failed restore whose hold may still be in place.
const STILL_HELD: &str = "If `quorate status` shows a hold, the durable messages and reminders of its names wait until a restore of them has finished, or until `quorate restore --abandon`.";

pub(crate) async fn restore(
    holders: &Arc<Holders>,
    arguments: RestoreArguments,
    printer: &mut Printer<'_>,
) -> Result<(), String> {
    let Some(path) = &arguments.file else {
        return hold::abandon(holders, &arguments.selection, printer).await;
    };
    let file = open_for_passes(path).map_err(unchanged)?;
    restore_file(holders, arguments, file, printer).await
}

#[allow(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
pub(crate) fn unchanged(why: String) -> String {
    format!("{why}\nNothing was restored.")
}

pub(crate) async fn restore_file(
    holders: &Arc<Holders>,
    arguments: RestoreArguments,
    file: BackupFile,
    printer: &mut Printer<'_>,
) -> Result<(), String> {
    let plan = RestorePlan::new(holders, arguments, &file, printer)
        .await
        .map_err(unchanged)?;
    if plan.arguments.dry_run {
        printer.good(format_args!(
            "all checks pass for {} actors of {}; the restore would replace {} actors and delete {}; nothing was written",
            plan.index.contents.actors(),
            plan.target_names(),
            plan.replaced,
            plan.pruned
        ));
        return Ok(());
    }
    let mut hold = CommandHold::new(holders);
    let undo = match plan.prepare(holders, &mut hold, printer).await {
        Ok(undo) => undo,
        Err(why) if hold.take_back().await => return Err(unchanged(why)),
        Err(why) => return Err(format!("{} {STILL_HELD}", unchanged(why))),
    };
    let restored = plan.write(holders, file, undo, printer).await;
    let restored = restored.map_err(|why| format!("{why}\n{STILL_HELD}"))?;
    hold.end().await.map_err(|why| {
        format!("{why}\nAll actors are restored, but some still hold their durable messages and reminders back. End that with `quorate restore --abandon`.")
    })?;
    plan.report(&restored, printer)
}

impl RestorePlan {
    /// Begins the hold, and then writes and returns the undo file. In the other order, a message
    /// could create a key that the undo file lacks, and that key would not be pruned.
    async fn prepare(
        &self,
        holders: &Arc<Holders>,
        hold: &mut CommandHold<'_>,
        printer: &mut Printer<'_>,
    ) -> Result<Option<BackupFile>, String> {
        printer.line(format_args!(
            "durable messages and reminders of {} wait until the restore ends",
            self.target_names()
        ));
        let replaces = self.arguments.replace;
        if replaces {
            printer.line("calls cannot change the replaced actors until then");
        }
        if let Some(busy) = hold.begin(&self.scope, replaces, self.is_total()).await? {
            printer.line(format_args!(
                "warning: {busy} is still busy, and may change other actors after they are restored"
            ));
        }
        let Some(path) = &self.arguments.undo else {
            return Ok(None);
        };
        let undo = self.write_undo(holders, path, printer).await;
        undo.map(Some)
            .map_err(|why| format!("the undo file has failed: {why}"))
    }

    async fn write(
        &self,
        holders: &Arc<Holders>,
        file: BackupFile,
        undo: Option<BackupFile>,
        printer: &mut Printer<'_>,
    ) -> Result<Transferred, String> {
        let chunks = self.index.chunks.iter();
        let chunks = chunks.map(|it| it.renamed(&self.targets[&it.part.name]));
        let restored = self
            .transfer(holders, file, false)
            .run(chunks.collect(), self.index.contents.actors(), printer)
            .await?;
        printer.good(format_args!("restored {} actors", restored.written));
        if let Some(file) = undo.filter(|_| self.arguments.prune) {
            let surplus = self.surplus(&file)?;
            let deleted = self
                .transfer(holders, file, true)
                .run(surplus.chunks, surplus.contents.actors(), printer)
                .await?;
            printer.good(format_args!(
                "deleted {} actors that the backup lacks",
                deleted.written
            ));
        }
        Ok(restored)
    }

    /// Prints the outcome for each key given with `--key`, in each of its places. Fails if such a
    /// key was not restored in any place.
    fn report(&self, restored: &Transferred, printer: &mut Printer<'_>) -> Result<(), String> {
        for (key, names) in &restored.keys {
            for (name, is_written) in names {
                let outcome = if *is_written { "is restored" } else { "stays" };
                printer.line(format_args!("the key {key:?} of {name} {outcome}"));
            }
        }
        if restored.kept > 0 {
            let kept = format!(
                "{} actors have saved data and stay as they are",
                restored.kept
            );
            let advice = format!("{kept}; `--replace --undo FILE` overwrites them");
            let mut keys = restored.keys.values();
            if keys.any(|names| !names.values().any(|is_written| *is_written)) {
                return Err(advice);
            }
            // Each named key was restored somewhere. The actors that were not replaced merely share
            // that key in another place (`carts@us` beside `carts@eu`), so do not suggest replacing
            // them.
            let has_keys = !restored.keys.is_empty();
            printer.line(if has_keys { kept } else { advice });
        }
        if self.arguments.all && self.is_paused {
            printer.line("Now remove `paused` from the nodes' files, and restart the nodes.");
        }
        Ok(())
    }

    /// Writes the undo file, and reads it back.
    async fn write_undo(
        &self,
        holders: &Arc<Holders>,
        path: &Path,
        printer: &mut Printer<'_>,
    ) -> Result<BackupFile, String> {
        let mut writer = BackupWriter::create(path, printer)?;
        let taken = take::take(holders, &self.scope, None, 0, &mut writer).await?;
        let amounts = taken.finish(writer)?;
        printer.line(format_args!(
            "the undo file {} has {amounts}",
            path.display()
        ));
        let (file, all) = (open_for_passes(path)?, ReminderFilter::default());
        let unsent = FileIndex::of(&file, &all, false, |_, _| true)?
            .contents
            .unsent;
        if unsent > 0 && self.arguments.replace && !self.keeps_messages {
            printer.line(format_args!("warning: it has {unsent} unsent messages; an actor that is replaced or deleted no longer sends those"));
        }
        Ok(file)
    }

    /// Finds the actors of the undo file that the backup lacks.
    fn surplus(&self, undo: &BackupFile) -> Result<FileIndex, String> {
        let sources: BTreeMap<_, _> = self
            .targets
            .iter()
            .map(|(old, new)| (new.as_str(), old))
            .collect();
        let is_surplus =
            |name: &str, key: &str| sources.get(name).is_some_and(|it| !self.index.has(it, key));
        FileIndex::of(undo, &ReminderFilter::default(), false, is_surplus)
    }

    fn transfer(&self, holders: &Arc<Holders>, file: BackupFile, deletes: bool) -> Transfer {
        Transfer {
            holders: Arc::clone(holders),
            file: Mutex::new(file),
            rules: RestoreRules {
                replaces: self.arguments.replace,
                needs_pause: self.needs_pause(),
                keeps_outbox: self.arguments.unsent != Some(PendingWork::Drop),
            },
            reminders: self.reminders.clone(),
            receivers: self.receivers.clone(),
            deletes,
            lists_keys: !self.arguments.selection.keys.is_empty(),
        }
    }
}
