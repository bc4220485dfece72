//! Sends the actors of a checked backup file to the holders of their leases, which restore them.
//! The file is sent in *chunks*, which are runs of consecutive actors, a few chunks at a time.

use std::collections::BTreeMap;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::sync::Arc;

use quorate::host::{EntryReader, Mutex};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::PROGRESS_EVERY;
use super::holders::{Failures, Holders};
use super::index::{CHUNK_BYTES, Chunk, ReminderFilter};
use crate::backup::format::BackupFile;
use crate::backup::format::reader::{Lines, unread};
use crate::backup::protocol::{
    BackupError, BackupItem, BackupRequest, ItemWrite, RestoreRules, WriteReport,
};
use crate::persistence::stored;
use crate::terminal::Printer;

/// The most chunks that are under way.
const JOBS_MAX: usize = 16;

pub(super) struct Transfer {
    pub(super) holders: Arc<Holders>,
    pub(super) file: Mutex<BackupFile>,
    pub(super) rules: RestoreRules,
    pub(super) reminders: ReminderFilter,
    /// Maps the old name to the new name for each renamed receiver of durable messages.
    pub(super) receivers: BTreeMap<String, String>,
    /// Whether the actors of the file are deleted rather than restored, as for `--prune`.
    pub(super) deletes: bool,
    /// Whether the outcome lists each key. Only a restore of named keys has few enough.
    pub(super) lists_keys: bool,
}

/// The outcome of a transfer.
#[derive(Default)]
pub(super) struct Transferred {
    pub(super) written: usize,
    /// The number of actors that have kept their own data.
    pub(super) kept: usize,
    /// For each key and name, whether it was written.
    pub(super) keys: BTreeMap<String, BTreeMap<String, bool>>,
}

/// The work on one chunk. After a failure it begins again, without the actors that are done.
struct ChunkJob {
    transfer: Arc<Transfer>,
    number: usize,
    chunk: Chunk,
    /// The keys that are done, and whether each was written.
    done: BTreeMap<String, bool>,
    /// `Some` if the entries of the last actor must be sent, and `None` if they are skipped.
    entries: Option<EntryReader>,
}

impl Transfer {
    pub(super) async fn run(
        self,
        chunks: Vec<Chunk>,
        actors: u64,
        printer: &mut Printer<'_>,
    ) -> Result<Transferred, String> {
        let (transfer, mut chunks) = (Arc::new(self), chunks.into_iter().enumerate());
        let (mut jobs, mut shown) = (JoinSet::new(), Instant::now());
        let (mut done, mut all, mut outcome) = (0, Transferred::default(), Ok(()));
        loop {
            while jobs.len() < JOBS_MAX
                && outcome.is_ok()
                && let Some((number, chunk)) = chunks.next()
            {
                let mut job = ChunkJob {
                    transfer: Arc::clone(&transfer),
                    number,
                    chunk,
                    done: BTreeMap::new(),
                    entries: None,
                };
                jobs.spawn(async move { (job.run().await, job.chunk.part.name, job.done) });
            }
            tokio::select! {
                biased;
                () = sleep_until(shown + PROGRESS_EVERY) => {
                    printer.progress(format_args!("{done} of {actors} actors are done"));
                    shown = Instant::now();
                }
                ended = jobs.join_next() => {
                    let Some(ended) = ended else { break };
                    let (result, name, keys) = ended.map_err(|it| it.to_string())?;
                    done += keys.len();
                    all.written += keys.values().filter(|it| **it).count();
                    all.kept = done - all.written;
                    for (key, is_written) in keys.into_iter().filter(|_| transfer.lists_keys) {
                        all.keys.entry(key).or_default().insert(name.clone(), is_written);
                    }
                    outcome = outcome.and(result);
                }
            }
        }
        outcome.map(|()| all).map_err(|why| format!(
            "{why}\nThe restore has stopped after {done} of {actors} actors. Each actor is as it was, or as in the backup. Run the command again; if it has an undo file, keep that one and name another."
        ))
    }
}

impl ChunkJob {
    async fn run(&mut self) -> Result<(), String> {
        let (holders, part) = (Arc::clone(&self.transfer.holders), self.chunk.part.clone());
        let (mut rest, mut step, mut failures) = (self.chunk.span.clone(), 0, Failures::default());
        while !rest.is_empty() {
            let items = self.read(&mut rest)?;
            if items.is_empty() {
                break;
            }
            step += 1;
            let write = ItemWrite {
                job: self.number,
                step,
                items,
                goes_on: !rest.is_empty(),
                rules: self.transfer.rules,
            };
            let request = BackupRequest::Write(part.clone(), write);
            let report = holders.of(&part).await?.ask(&request).await;
            if let Err(error) = report.and_then(|it| self.note(it)) {
                holders.recover(&part, &error, &mut failures).await?;
                rest = self.chunk.span.clone();
            }
        }
        Ok(())
    }

    fn note(&mut self, report: WriteReport) -> Result<(), BackupError> {
        let mut outcome = Ok(());
        for (key, result) in report {
            match result {
                Ok(is_written) => drop(self.done.insert(key, is_written)),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    /// Reads the items for one request, and advances `rest` past them. A request is only ever cut
    /// off within an actor's entries, so anything that is left begins with an entry.
    fn read(&mut self, rest: &mut Range<u64>) -> Result<Vec<BackupItem>, String> {
        let transfer = &*self.transfer;
        let file = transfer.file.lock();
        (&*file)
            .seek(SeekFrom::Start(rest.start))
            .map_err(|it| unread(&it))?;
        let (mut lines, mut items) = (Lines::new((&*file).take(rest.end - rest.start)), Vec::new());
        while let Some(item) = lines.next_item()? {
            match (item, &self.entries) {
                (BackupItem::Actor(actor), _) if self.done.contains_key(&actor.key) => {
                    self.entries = None;
                }
                (BackupItem::Actor(mut actor), _) => {
                    if transfer.deletes {
                        (actor.state, actor.arguments) = (None, None);
                    }
                    transfer.reminders.apply(&mut actor);
                    self.entries = actor
                        .state
                        .clone()
                        .and_then(|it| EntryReader::of(&stored(it)));
                    items.push(BackupItem::Actor(actor));
                }
                (BackupItem::Entry(_), None) => {}
                (BackupItem::Entry(_), Some(_)) if lines.span.start >= CHUNK_BYTES => {
                    rest.start += lines.span.start;
                    return Ok(items);
                }
                (BackupItem::Entry(mut entry), Some(entries)) => {
                    if entries.is_outbox(entry.space)
                        && let Some(value) = EntryReader::readdressed(
                            (&entry.key, &entry.value),
                            &transfer.receivers,
                        )
                    {
                        entry.value = value;
                    }
                    items.push(BackupItem::Entry(entry));
                }
            }
        }
        rest.start += lines.span.end;
        rest.is_empty()
            .then_some(items)
            .ok_or_else(|| "the file has become shorter since it was checked".to_owned())
    }
}
