//! The thread that writes to `quorate.redb` and `raft.log`, and reads the log entries that are not
//! in memory.
//!
//! It works in the order of the requests. The changes of the log that wait together share one
//! batch, and so one sync.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use quorate::host::{CheckedFile, Mutex, spawn_disk_work};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

use crate::format::{self, FormatVersion};

use super::super::formats::Formats;
use super::super::raft::{LogEntry, encoded};
use super::files::{DataFiles, OpenedFiles};
use super::health::DiskHealth;
use super::log::Upkeep;
use super::rows::RecordsFile;
use super::tables::DiskKey;
use super::write::{LogWrite, Write};

/// The most jobs that wait for the disk. When the queue is full, callers wait.
const JOBS_MAX: usize = 1_024;
/// The most jobs that are synced together.
const JOBS_TOGETHER_MAX: usize = 64;

/// Called with the result when the writes are on disk or have failed.
type OnWritten = Box<dyn FnOnce(io::Result<()>) + Send>;

enum Job {
    Append(Vec<LogWrite>, OnWritten),
    Run(Box<dyn FnOnce(&mut DataFiles) + Send>),
    Close(oneshot::Sender<()>),
}

/// Sends jobs to the writing thread. The thread ends when it is closed, or when all clones of this
/// value are dropped.
#[derive(Clone)]
pub(in super::super) struct Writer {
    jobs: mpsc::Sender<Job>,
    shared: Arc<Shared>,
}

/// The values that the thread shares with its callers.
pub(super) struct Shared {
    pub(super) formats: Arc<Formats>,
    pub(super) records: Arc<RecordsFile>,
    pub(super) is_proved: AtomicBool,
    pub(super) health: DiskHealth,
    /// The checksums of the present `quorate.redb`.
    pub(super) checksums: Mutex<CheckedFile>,
}

impl Writer {
    /// Starts the thread. `on_disk` is the newest format version among the values in the files.
    pub(super) fn start(
        opened: OpenedFiles,
        records: RecordsFile,
        on_disk: FormatVersion,
    ) -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel(JOBS_MAX);
        let shared = Arc::new(Shared {
            formats: Arc::new(Formats::new(on_disk)),
            records: Arc::new(records),
            is_proved: AtomicBool::new(false),
            health: DiskHealth::new(),
            checksums: Mutex::new(opened.database.checksums()),
        });
        spawn(DataFiles::new(opened, Arc::clone(&shared)), waiting)?;
        Ok(Self { jobs, shared })
    }

    /// Records that a rollback of this disk is no longer a danger: the files have everything that
    /// this replica ever confirmed, or the region has begun a recovery. From now on each commit
    /// updates the commit mark (a count of commits that is kept outside of this disk), so that the
    /// next start can trust the files.
    pub(in super::super) fn prove(&self) {
        self.shared.is_proved.store(true, Ordering::Relaxed);
    }

    /// Returns the format versions that this replica writes and knows of.
    pub(in super::super) fn formats(&self) -> &Arc<Formats> {
        &self.shared.formats
    }

    /// Returns `records.redb`, which the writing thread closes together with `quorate.redb`.
    pub(in super::super) fn records(&self) -> &Arc<RecordsFile> {
        &self.shared.records
    }

    /// Returns the problems found in the files.
    pub(in super::super) fn health(&self) -> &DiskHealth {
        &self.shared.health
    }

    /// Returns the checksums of `quorate.redb`, for a scrub.
    pub(in super::super) fn checksums(&self) -> CheckedFile {
        self.shared.checksums.lock().clone()
    }

    /// Reads log entries, after all writes that are queued.
    pub(in super::super) async fn read(
        &self,
        indexes: RangeInclusive<u64>,
    ) -> io::Result<Vec<LogEntry>> {
        self.run(move |files| files.read(indexes)).await
    }

    /// Returns whether the log has its own file, which it has from format 7 on.
    pub(in super::super) async fn has_log_file(&self) -> io::Result<bool> {
        self.run(|files| Ok(files.has_log_file())).await
    }

    /// Checks one slot of the log on the disk.
    pub(in super::super) async fn scrub_log(&self, slot: u32) -> io::Result<Upkeep> {
        self.run(move |files| files.scrub(slot)).await
    }

    /// Removes the bytes of purged entries and of removed values from the files. Later writes wait
    /// while the entries that stay are copied.
    pub(in super::super) async fn erase(&self) -> io::Result<()> {
        let old = self.run(DataFiles::rewrite).await?;
        // Closing the old file on the writing thread would delay writes.
        spawn_disk_work(move || drop(old)).await?;
        let mut slot = 0;
        while self.run(move |files| files.erase(slot)).await? != Upkeep::Ended {
            slot += 1;
        }
        Ok(())
    }

    /// Returns a write that sets a single value to the encoding of `value`.
    pub(in super::super) fn put<T: Serialize>(&self, key: DiskKey, value: &T) -> io::Result<Write> {
        Ok(Write::Put(key, self.encode(value)?))
    }

    /// Returns a write that adds an entry to the log.
    pub(in super::super) fn entry(&self, entry: &LogEntry) -> io::Result<LogWrite> {
        let bytes = self.encode(&encoded::Entry::from(entry))?;
        Ok(LogWrite::Entry(entry.log_id.index, bytes))
    }

    /// Encodes a value in the version that this replica writes.
    pub(in super::super) fn encode<T: Serialize>(&self, value: &T) -> io::Result<Vec<u8>> {
        format::encode(self.formats().written(), value).map_err(io::Error::other)
    }

    /// Changes single values, and returns when they are on disk.
    pub(in super::super) async fn write(&self, writes: Vec<Write>) -> io::Result<()> {
        self.run(move |files| files.write(&writes)).await
    }

    /// Changes the log, and returns when the changes are on disk.
    pub(in super::super) async fn append(&self, writes: Vec<LogWrite>) -> io::Result<()> {
        self.run(move |files| files.append(&writes)).await
    }

    /// Queues changes of the log. `done` is called when they are on disk or have failed.
    pub(in super::super) async fn submit(
        &self,
        writes: Vec<LogWrite>,
        done: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        let sent = self.jobs.send(Job::Append(writes, Box::new(done))).await;
        sent.map_err(|_| closed())
    }

    /// Finishes the waiting jobs and closes the files.
    pub(in super::super) async fn close(&self) {
        let (done, closed) = oneshot::channel();
        if self.jobs.send(Job::Close(done)).await.is_ok() {
            // On an error the thread has already ended and closed the files.
            closed.await.unwrap_or(());
        }
    }

    /// Runs `work` on the thread after all jobs that are queued, unless a write has failed.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut DataFiles) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (done, result) = oneshot::channel();
        let job = |files: &mut DataFiles| drop(done.send(files.check().and_then(|()| work(files))));
        let sent = self.jobs.send(Job::Run(Box::new(job))).await;
        sent.map_err(|_| closed())?;
        result.await.unwrap_or_else(|_| Err(closed()))
    }
}

/// Runs the jobs until the files are closed: on a new thread, or in a simulation as a task.
fn spawn(files: DataFiles, mut waiting: mpsc::Receiver<Job>) -> io::Result<()> {
    let mut open = Some(files);
    #[cfg(feature = "test-util")]
    if quorate::host::is_simulated() {
        tokio::spawn(quorate::host::erased(async move {
            while let Some(files) = open {
                let first = waiting.recv().await;
                quorate::host::world::wait_for_disk().await;
                open = run_jobs(files, first, &mut waiting);
            }
        }));
        return Ok(());
    }
    let run = move || {
        while let Some(files) = open {
            open = run_jobs(files, waiting.blocking_recv(), &mut waiting);
        }
    };
    thread::Builder::new()
        .name("quorate-log".into())
        .spawn(run)
        .map(drop)
}

/// Runs the `next` job, and the waiting jobs that can share its sync. Returns the files, or `None`
/// after closing them. They are closed by `Job::Close`, or if `next` is `None` because all senders
/// are gone.
fn run_jobs(
    mut files: DataFiles,
    mut next: Option<Job>,
    waiting: &mut mpsc::Receiver<Job>,
) -> Option<DataFiles> {
    if next.is_none() {
        files.close();
        return None;
    }
    let (mut writes, mut dones) = (Vec::new(), Vec::new());
    while let Some(Job::Append(mut more, done)) = next.take_if(|it| matches!(it, Job::Append(..))) {
        writes.append(&mut more);
        dones.push(done);
        if dones.len() < JOBS_TOGETHER_MAX {
            next = waiting.try_recv().ok();
        }
    }
    if !dones.is_empty() {
        // The files keep a failure, and give each caller its own copy.
        drop(files.append(&writes));
        for done in dones {
            done(files.check());
        }
    }
    match next {
        Some(Job::Run(work)) => work(&mut files),
        Some(Job::Close(done)) => {
            files.close();
            // The caller may have stopped waiting.
            done.send(()).unwrap_or(());
            return None;
        }
        Some(Job::Append(..)) | None => {}
    }
    Some(files)
}

/// Returns the error of a file that is closed.
pub(in super::super) fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the data directory is closed")
}

/// Returns the error of a file that is damaged.
pub(super) fn invalid(what: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

pub(in super::super) fn io_error(error: impl Into<redb::Error>) -> io::Error {
    match error.into() {
        redb::Error::Io(error) => error,
        redb::Error::DatabaseClosed => closed(),
        // `UpgradeRequired` is damage too: a flipped bit in the header can make the file seem to
        // have an older version of redb's format.
        redb::Error::Corrupted(_) | redb::Error::UpgradeRequired(_) => {
            invalid("the check of its pages fails")
        }
        error @ redb::Error::TableDoesNotExist(_) => invalid(error),
        other => io::Error::other(other),
    }
}
