//! Makes a backup file for one moment of the archive (H7). For each part, it takes a base (a full
//! copy) and applies the later saves from the segments. `archive/mod.rs` defines the terms.
//!
//! The items are streamed once in sorted order, so memory use does not depend on the number of keys
//! or rows.

use std::collections::BTreeSet;
use std::io::{self, Seek as _, Write as _};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use quorate::durable::StoredState;
use quorate::host::{EntryReader, SpaceEntries};
use tokio::time::Instant;

use super::arguments::ExtractArguments;
use super::catalog::Catalog;
use super::erasures::Erasures;
use super::error::{ATTEMPTS_MAX, ArchiveError};
use super::moment::{ChosenMoment, WantedMoment};
use super::objects::{ArchiveStore, ItemRange, MergedItems};
use super::open_work::OpenWork;
use super::sources::{MomentSource, common_moment, joint_header, open_needed};
use crate::backup::client::PROGRESS_EVERY;
use crate::backup::client::arguments::Selection;
use crate::backup::client::confined::check_is_within;
use crate::backup::client::past_time::MomentArguments;
use crate::backup::client::take::Taken;
use crate::backup::format::lines::{Counts, Line, write_line};
use crate::backup::format::reader::no_temporary;
use crate::backup::format::writer::BackupWriter;
use crate::backup::format::{BackupFile, SealedFile};
use crate::backup::protocol::{BackupItem, SavedActor, SavedEntry};
use crate::config::Config;
use crate::id::Part;
use crate::journal::{ArchiveItem, ItemId, ItemSlot, ItemValue, Tick};
use crate::os::wall_clock;
use crate::persistence::{is_blank, record_of, stored};
use crate::records::{Record, WallTime};
use crate::terminal::{Printer, time};

/// The size at which buffered lines are written to the backup. It is also the size at which the
/// lines of one *space* (a table or the outbox of an actor) spill into a temporary file.
const BUFFER_BYTES: usize = 256 << 10;
/// A requested time that is further than this in the future was probably meant in another zone.
const AHEAD_MAX: std::time::Duration = std::time::Duration::from_mins(1);

/// The state of writing the actors of one archive into the backup.
struct Extraction<'a, 'b, 'c> {
    store: &'a Arc<ArchiveStore>,
    catalog: &'a Catalog,
    moment: &'a ChosenMoment,
    erasures: &'a Erasures,
    /// The erasures of all archives, because a message may go to a key in any of them.
    all_erasures: &'a [Erasures],
    work: &'a mut OpenWork,
    writer: &'a mut BackupWriter<'b, 'c>,
    lines: Vec<u8>,
    counts: Counts,
    shown: Instant,
}

/// Reads the items of one part, and skips those for which `counts` returns false, such as saves
/// after the moment.
struct PartItems<'a> {
    items: &'a mut MergedItems,
    counts: &'a (dyn Fn(&ArchiveItem) -> bool + Sync),
    part: &'a Part,
    next: Option<ArchiveItem>,
}

/// Runs `quorate archive extract`.
pub(crate) async fn extract(
    config: &Config,
    arguments: &ExtractArguments,
    printer: &mut Printer<'_>,
) -> Result<(), ArchiveError> {
    let ExtractArguments {
        file,
        moment,
        selection,
        leave_confinement,
    } = arguments;
    if file.exists() {
        return Err(format!("{} exists; name a new file", file.display()).into());
    }
    if !leave_confinement {
        check_is_within(config, |it| selection.takes(it), "--leave-confinement")?;
    }
    backup_of(config, moment, selection, Some(file), printer).await?;
    printer.good(format_args!(
        "{} is a backup of that moment",
        file.display()
    ));
    Ok(())
}

/// Writes the backup of a moment to the new file `path`, or to a temporary file if there is no
/// path. Prints which moment it is, and which messages and effects were unfinished.
pub(crate) async fn backup_of(
    config: &Config,
    arguments: &MomentArguments,
    selection: &Selection,
    path: Option<&Path>,
    printer: &mut Printer<'_>,
) -> Result<BackupFile, ArchiveError> {
    let now = WallTime::from(wall_clock::now());
    let wanted = WantedMoment {
        time: arguments.at.and_then(|it| it.time(now)),
        tick_max: Tick::MAX,
        history: arguments.history.as_deref(),
        selection,
    };
    let (asked, stores) = (wanted.time, open_needed(config, selection)?);
    let mut sources = common_moment(config, stores, wanted).await?;
    let header = joint_header(config, selection, &sources)?;
    let taken = header.began_at;
    if let Some(future) = asked.filter(|it| *it > now.max(taken).after(AHEAD_MAX)) {
        return Err(format!(
            "{} is in the future; check the zone of that time",
            time(future.0)
        )
        .into());
    }
    let names: BTreeSet<_> = sources
        .iter()
        .flat_map(|it| &it.moment.jobs)
        .map(|(part, _)| part.name.as_str())
        .collect();
    printer.line(format_args!(
        "the moment is {}, {} s ago, and has {}",
        time(taken.0),
        now.0.saturating_sub(taken.0) / 1_000,
        Vec::from_iter(names).join(", ")
    ));
    if let Some(remark) = &sources[0].moment.remark {
        printer.line(format_args!(
            "warning: that is an earlier moment, because {remark}"
        ));
    }
    let archived = &sources[0].catalog.coverage.cluster.name;
    if archived != config.cluster.name.as_str() {
        printer.line(format_args!(
            "warning: that moment is of the cluster {archived}, and not of {}",
            config.cluster.name
        ));
    }
    if let Some(source) = sources.iter().find(|it| it.has_other_histories) {
        printer.line(format_args!(
            "it is of the history {}",
            source.moment.history
        ));
    }
    let mut attempts = 1;
    loop {
        let (mut work, mut read) = (OpenWork::new(arguments.open_work.as_deref())?, 0);
        let attempt = async {
            let mut writer = BackupWriter::create_or_temporary(path, printer)?;
            write_line(&mut writer, &header).map_err(unwritten)?;
            let (mut counts, mut erasures) = (Counts::default(), Vec::new());
            for source in &sources {
                erasures.push(Erasures::load(&source.store).await?);
            }
            for (index, source) in sources.iter().enumerate() {
                read = index;
                counts = add_source(
                    source,
                    (&erasures[index], &erasures),
                    &mut work,
                    &mut writer,
                    counts,
                )
                .await?;
            }
            if counts.actors == 0 {
                (writer.printer).line("warning: that moment has none of the chosen actors; `quorate archive states` shows when one has existed");
            }
            let ended_at = taken;
            write_line(&mut writer, &Line::End { counts, ended_at }).map_err(unwritten)?;
            writer.finish_for_passes().map_err(unwritten)
        };
        let (result, source) = (attempt.await, &mut sources[read]);
        match result {
            Ok(file) => return work.report(printer).map(|()| file),
            Err(ArchiveError::Missing(name) | ArchiveError::Damaged(name))
                if source.catalog.can_spare(&name, source.moment.tick) =>
            {
                printer.line(format_args!(
                    "the object {name} cannot be read, so an earlier copy and more saves are read"
                ));
                source.passed_over.insert(name);
            }
            Err(error) if error.may_pass() && attempts < ATTEMPTS_MAX => attempts += 1,
            Err(error) => return Err(error),
        }
        let history = source.moment.history.clone();
        source.catalog = Catalog::load(&source.store, history, WallTime(0)).await?;
        (source.catalog).retain_bases(|it| !source.passed_over.contains(it));
    }
}

/// Writes the header and the actors of a moment of a temporary archive (B4).
pub(super) async fn write_moment(
    store: &Arc<ArchiveStore>,
    catalog: &Catalog,
    moment: &ChosenMoment,
    writer: &mut BackupWriter<'_, '_>,
) -> Result<Taken, ArchiveError> {
    write_line(writer, &moment.header).map_err(unwritten)?;
    let extraction = Extraction {
        store,
        catalog,
        moment,
        erasures: &Erasures::load(store).await?,
        all_erasures: &[],
        work: &mut OpenWork::new(None)?,
        writer,
        lines: Vec::new(),
        counts: Counts::default(),
        shown: Instant::now(),
    };
    extraction.run().await
}

/// Writes the actors of one archive, and adds them to `counts`.
async fn add_source(
    MomentSource {
        store,
        catalog,
        moment,
        ..
    }: &MomentSource,
    (erasures, all_erasures): (&Erasures, &[Erasures]),
    work: &mut OpenWork,
    writer: &mut BackupWriter<'_, '_>,
    counts: Counts,
) -> Result<Counts, ArchiveError> {
    work.find_later_effects(store, catalog, moment, erasures)
        .await?;
    let extraction = Extraction {
        store,
        catalog,
        moment,
        erasures,
        all_erasures,
        work,
        writer,
        lines: Vec::new(),
        counts,
        shown: Instant::now(),
    };
    Ok(extraction.run().await?.counts)
}

impl Extraction<'_, '_, '_> {
    async fn run(mut self) -> Result<Taken, ArchiveError> {
        let (jobs, mut missing) = (&self.moment.jobs, self.moment.header.keys.clone());
        for jobs in jobs.chunk_by(|a, b| a.0.name == b.0.name) {
            if self.moment.header.keys.is_empty() {
                let parts: Vec<_> = jobs.iter().map(|(part, _)| part).collect();
                self.add_range(&parts, ItemRange::of_name(&parts[0].name))
                    .await?;
            }
            for (part, keys) in jobs {
                for key in keys {
                    let before = self.counts.actors;
                    self.add_range(&[part], ItemRange::of_actor(part, key))
                        .await?;
                    if self.counts.actors > before {
                        missing.remove(key);
                    }
                }
            }
        }
        self.writer.write_all(&self.lines).map_err(unwritten)?;
        let counts = self.counts;
        Ok(Taken { counts, missing })
    }

    /// Adds the actors within a range, which covers these parts.
    async fn add_range(&mut self, parts: &[&Part], range: ItemRange) -> Result<(), ArchiveError> {
        let (catalog, tick, erasures) = (self.catalog, self.moment.tick, self.erasures);
        let mut bases = Vec::new();
        for part in parts {
            let lost = || {
                format!(
                    "the archive has lost that moment of {} meanwhile; see `quorate archive verify`",
                    part.name
                )
            };
            bases.push(
                catalog
                    .coverage
                    .bases_for(part, tick)
                    .next()
                    .ok_or_else(lost)?,
            );
        }
        let first = bases
            .iter()
            .map(|(base, _)| base.began)
            .min()
            .unwrap_or(tick);
        let mut items = MergedItems::default();
        items
            .add(self.store, catalog.segments_with(first, tick), &range)
            .await?;
        for (part, (base, reach)) in parts.iter().zip(bases) {
            items
                .add(self.store, vec![catalog.base_name(base)], &range)
                .await?;
            let counts = |item: &ArchiveItem| {
                let is_noted = (base.began..=tick).contains(&item.0.tick)
                    && (base.epoch..=reach.epoch).contains(&item.0.epoch);
                (item.0.tick == 0 || is_noted) && !erasures.hide(item, base.began)
            };
            let mut items = PartItems {
                items: &mut items,
                counts: &counts,
                part,
                next: None,
            };
            while let Some((id, value)) = items.next_if(|_| true).await? {
                if let ItemValue::Saved(record) | ItemValue::Loaded(record) = value {
                    self.add_actor(&id, record, &mut items).await?;
                }
            }
        }
        Ok(())
    }

    async fn add_actor(
        &mut self,
        id: &ItemId,
        record: Record,
        items: &mut PartItems<'_>,
    ) -> Result<(), ArchiveError> {
        if is_blank(&record) {
            return Ok(());
        }
        let lacks = |what: &str| {
            format!(
                "the archive {what} of the key {:?} of {} at that moment; choose another moment, or add --skip {1}",
                id.key, id.part.name
            )
        };
        let damaged = || lacks("has a damaged record");
        let packed = record
            .state
            .clone()
            .map(stored)
            .filter(StoredState::has_entries);
        let (state, spaces, mut reader) = match packed {
            None => (record.state, Vec::new(), EntryReader::default()),
            Some(packed) => {
                let spaces = packed.space_entries().ok_or_else(damaged)?;
                let reader = EntryReader::of(&packed).ok_or_else(damaged)?;
                (record_of(packed.without_tail(), None).state, spaces, reader)
            }
        };
        let actor = SavedActor {
            key: id.key.clone(),
            saved_at: record.saved_at,
            state,
            arguments: record.arguments,
        };
        self.counts.actors += 1;
        write_line(
            &mut self.lines,
            &Line::of(&id.part.name, BackupItem::Actor(actor)),
        )
        .map_err(unwritten)?;

        // Rows arrive sorted by the id of their space, but a backup lists the spaces in the order
        // in which the record names them. So each space gets its own buffer.
        let mut lines: Vec<_> = spaces
            .iter()
            .map(|_| SealedFile::new(BUFFER_BYTES))
            .collect();
        let mut row_spaces = Vec::new();
        for (index, space) in spaces.into_iter().enumerate() {
            match space {
                SpaceEntries::Rows(space) => row_spaces.push((space.0, index, false)),
                SpaceEntries::InRecord(entries) => {
                    for entry in entries {
                        self.add_entry(id, &mut reader, (index, &mut lines[index]), entry)?;
                    }
                }
            }
        }
        while let Some((row, value)) = items.next_if(|it| it.key == id.key).await? {
            if let (ItemSlot::Row(space, key), ItemValue::Entry(value)) = (row.slot, value)
                && let Some((_, index, has_start)) = row_spaces.iter_mut().find(|it| it.0 == space)
            {
                *has_start |= key.is_empty();
                if let Some(value) = value {
                    self.add_entry(id, &mut reader, (*index, &mut lines[*index]), (key, value))?;
                }
            }
        }
        if row_spaces.iter().any(|(_, _, has_start)| !has_start) {
            return Err(lacks("lacks some entries").into());
        }
        self.work.end_actor(id)?;
        self.write(lines).map_err(unwritten)
    }

    fn add_entry(
        &mut self,
        owner: &ItemId,
        reader: &mut EntryReader,
        (space, lines): (usize, &mut SealedFile),
        (key, value): (Bytes, Bytes),
    ) -> Result<(), ArchiveError> {
        if reader.is_outbox(space) {
            let content = reader.read(space, key.clone(), value.clone());
            if !self
                .work
                .admit(owner, content, self.moment.tick, self.all_erasures)?
            {
                return Ok(());
            }
        }
        self.counts.entries += 1;
        let line = Line::of("", BackupItem::Entry(SavedEntry { space, key, value }));
        write_line(lines, &line).map_err(|it| no_temporary(&it).to_string().into())
    }

    /// Finishes an actor by appending the buffered lines of its spaces.
    fn write(&mut self, spaces: Vec<SealedFile>) -> io::Result<()> {
        for mut space in spaces {
            space.rewind()?;
            if space.is_on_disk() {
                self.writer.write_all(&std::mem::take(&mut self.lines))?;
                io::copy(&mut space, &mut self.writer)?;
            } else {
                io::copy(&mut space, &mut self.lines)?;
            }
        }
        if self.lines.len() >= BUFFER_BYTES {
            self.writer.write_all(&std::mem::take(&mut self.lines))?;
        }
        if self.shown.elapsed() >= PROGRESS_EVERY {
            let Counts { actors, entries } = self.counts;
            (self.writer.printer).progress(format_args!(
                "read {actors} actors and {entries} entries of that moment"
            ));
            self.shown = Instant::now();
        }
        Ok(())
    }
}

impl PartItems<'_> {
    /// Returns the newest version of the next record or row, if `fits` accepts its id.
    async fn next_if(
        &mut self,
        fits: impl Fn(&ItemId) -> bool,
    ) -> Result<Option<ArchiveItem>, ArchiveError> {
        let mut found: Option<ArchiveItem> = None;
        loop {
            while self.next.is_none()
                && let Some(item) = self.items.next_if(|it| it.part == *self.part).await?
            {
                self.next = Some(item).filter(self.counts);
            }
            let next = self.next.take_if(|(id, _)| match &found {
                Some((last, _)) => (&last.key, &last.slot) == (&id.key, &id.slot),
                None => fits(id),
            });
            match next {
                Some(_) => found = next,
                None => return Ok(found),
            }
        }
    }
}

#[allow(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
fn unwritten(error: io::Error) -> ArchiveError {
    format!("the backup of the moment cannot be written; check the room of its folder, or of TMPDIR: {error}").into()
}
