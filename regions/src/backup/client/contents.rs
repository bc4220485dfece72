//! Counts what a backup has, and prints that for `quorate verify`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use quorate::durable::StoredState;
use quorate::host::{EntryContent, RecordFormat};

use crate::backup::format::lines::Counts;
use crate::backup::format::reader::{BackupReader, open_stream};
use crate::backup::protocol::BackupItem;
use crate::id::{Ballot, ConfigVersion};
use crate::os::wall_clock;
use crate::persistence::stored;
use crate::records::WallTime;
use crate::terminal::{Printer, time};

/// A reminder that is overdue by more than this is restored only if the operator says what to do
/// with it (B10).
const OVERDUE: Duration = Duration::from_hours(1);

/// The most names of overdue reminders that are listed.
const LISTED_MAX: usize = 20;

/// The most changes of the set of regions that are assumed to have followed the backup. Each change
/// raises the cluster's epochs, so `epochs_after` must allow for them (B12).
const LATER_VERSIONS: u32 = 1_024;

/// Statistics about the items of a backup.
pub(super) struct BackupContents {
    overdue_by: WallTime,
    pub(super) names: BTreeMap<String, Counts>,
    /// The number of overdue reminders for each name. Names beyond `LISTED_MAX` count under `None`.
    overdue: BTreeMap<Option<String>, u64>,
    pub(super) unsent: u64,
    /// The names that the outboxes have messages for.
    pub(super) receivers: BTreeSet<String>,
    /// The newest format of a record.
    pub(super) format: RecordFormat,
}

impl BackupContents {
    pub(super) fn new() -> Self {
        Self {
            overdue_by: WallTime::from(wall_clock::now()).before(OVERDUE),
            names: BTreeMap::new(),
            overdue: BTreeMap::new(),
            unsent: 0,
            receivers: BTreeSet::new(),
            format: RecordFormat::default(),
        }
    }

    /// Counts the item that a reader has just returned.
    pub(super) fn add(&mut self, reader: &mut BackupReader<impl Read>, item: &BackupItem) {
        self.names
            .entry(reader.part.name.clone())
            .or_default()
            .count(item);
        match item {
            BackupItem::Actor(actor) => {
                let record = actor.state.clone().map(stored);
                let format = record.as_ref().map(StoredState::record_format);
                self.format = self.format.max(format.unwrap_or_default());
                let reminders = record.map(|it| it.reminder_facts()).unwrap_or_default();
                for it in reminders
                    .into_iter()
                    .filter(|it| WallTime::from(it.due) < self.overdue_by && !it.is_built_in())
                {
                    let name = Some(it.name);
                    let is_listed =
                        self.overdue.len() < LISTED_MAX || self.overdue.contains_key(&name);
                    *self.overdue.entry(name.filter(|_| is_listed)).or_default() += 1;
                }
            }
            BackupItem::Entry(it) if reader.items.entries.is_outbox(it.space) => {
                match reader
                    .items
                    .entries
                    .read(it.space, it.key.clone(), it.value.clone())
                {
                    EntryContent::Confirmation => self.unsent = self.unsent.saturating_sub(1),
                    EntryContent::Unsent(message) => {
                        self.unsent += 1;
                        self.receivers.insert(message.receiver.0);
                    }
                    _ => self.unsent += 1,
                }
            }
            BackupItem::Entry(_) => {}
        }
    }

    pub(super) fn actors(&self) -> u64 {
        self.names.values().map(|it| it.actors).sum()
    }

    /// Describes the overdue reminders, if there are any.
    pub(super) fn overdue(&self) -> Option<String> {
        let mut text = "reminders that are overdue by more than an hour:".to_owned();
        for (name, count) in self.overdue.iter().rev() {
            let _ = match name {
                Some(name) => write!(text, "\n  {count} of the name {name:?}"),
                None => write!(text, "\n  {count} of other names"),
            };
        }
        (!self.overdue.is_empty()).then_some(text)
    }
}

/// Runs `quorate verify`.
pub(crate) fn verify(path: &Path, printer: &mut Printer<'_>) -> Result<(), String> {
    let (mut reader, mut contents) = (
        BackupReader::new(open_stream(path)?)?,
        BackupContents::new(),
    );
    while let Some(item) = reader.next()? {
        contents.add(&mut reader, &item);
    }
    let header = &reader.header;
    let moment = if header.exact {
        "all its actors are of one moment"
    } else {
        "each actor is of its own moment"
    };
    printer.good(format_args!(
        "the backup is whole; it was taken of the cluster {} at {}, and {moment}",
        header.cluster,
        time(header.began_at.0)
    ));
    if !header.keys.is_empty() {
        printer.line(format_args!("it was limited to the keys {:?}", header.keys));
    }
    let rows = header.names.iter().map(|(name, kind)| {
        let counts = contents.names.get(name).copied().unwrap_or_default();
        [
            name.clone(),
            kind.to_string(),
            counts.actors.to_string(),
            counts.entries.to_string(),
        ]
    });
    printer.table(
        ["NAME", "KIND", "ACTORS", "ENTRIES"],
        &rows.collect::<Vec<_>>(),
    );
    printer.line(format_args!("unsent messages: {}", contents.unsent));
    if let Some(overdue) = contents.overdue() {
        printer.line(overdue);
    }
    printer.line(format_args!(
        "a new cluster needs this in [cluster]: epochs_after = {}",
        epochs_after(header.config_version)
    ));
    Ok(())
}

/// Returns an epoch that is higher than any that the backed-up cluster can have reached.
pub(crate) fn epochs_after(config_version: u32) -> u64 {
    Ballot::floor(ConfigVersion(config_version.saturating_add(LATER_VERSIONS))).0
}
