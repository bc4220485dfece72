//! The thread that writes to `quorate.redb`, and reads the log entries that are not in memory.
//!
//! It writes in the order of the requests, and syncs all waiting requests together. After a failure
//! it refuses every further write. After a failed sync nothing is certain about the disk, and a
//! later sync that succeeds proves nothing: the kernel may have dropped the pages.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use quorate::host::{CheckedFile, Mutex, spawn_disk_work};
use redb::ReadableTable as _;
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

use crate::format::{self, FormatVersion};
use crate::mutations::Mutation;
use crate::os::disk::CheckedDatabase;

use super::super::formats::Formats;
use super::super::raft::{LogEntry, encoded};
use super::commit_mark::CommitMark;
use super::database::FILE;
use super::health::DiskHealth;
use super::rewrite::replace_by_copy;
use super::rows::RecordsFile;
use super::tables::{DiskKey, open_log};
use super::write::{Write, apply};

/// The most jobs that wait for the disk. When the queue is full, callers wait.
const JOBS_MAX: usize = 1_024;
/// The most jobs that are synced together.
const JOBS_TOGETHER_MAX: usize = 64;

/// Called with the result when the writes are on disk or have failed.
type OnWritten = Box<dyn FnOnce(io::Result<()>) + Send>;

enum Job {
    Write(Vec<Write>, OnWritten),
    Read(
        RangeInclusive<u64>,
        oneshot::Sender<io::Result<Vec<LogEntry>>>,
    ),
    /// Replaces the file by a copy. The caller gets the old file to close, because closing it on
    /// the writing thread would delay writes.
    Rewrite(oneshot::Sender<io::Result<CheckedDatabase>>),
    Close(oneshot::Sender<()>),
}

/// Sends jobs to the writing thread. The thread ends when it is closed, or when all clones of this
/// value are dropped.
#[derive(Clone)]
pub(in super::super) struct Writer {
    jobs: mpsc::Sender<Job>,
    formats: Arc<Formats>,
    records: Arc<RecordsFile>,
    shared: Arc<Shared>,
}

/// The values that the thread shares with its callers.
struct Shared {
    is_proved: AtomicBool,
    health: DiskHealth,
    /// The checksums of the present file.
    checksums: Mutex<CheckedFile>,
}

impl Writer {
    /// Starts the thread. `on_disk` is the newest format version among the values in the file, and
    /// `commits` is the file's number of commits.
    pub(super) fn start(
        database: CheckedDatabase,
        records: RecordsFile,
        on_disk: FormatVersion,
        commits: u64,
        mark: CommitMark,
    ) -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel(JOBS_MAX);
        let shared = Arc::new(Shared {
            is_proved: AtomicBool::new(false),
            health: DiskHealth::new(),
            checksums: Mutex::new(database.checksums()),
        });
        let records = Arc::new(records);
        let file = DataFile {
            records: Arc::clone(&records),
            database,
            commits,
            mark,
            shared: Arc::clone(&shared),
            failure: None,
        };
        spawn(file, waiting)?;
        Ok(Self {
            jobs,
            formats: Arc::new(Formats::new(on_disk)),
            records,
            shared,
        })
    }

    /// Records that a rollback of this disk is no longer a danger: the file has everything that
    /// this replica ever confirmed, or the region has begun a recovery. From now on each commit
    /// updates the commit mark (a count of commits that is kept outside of this disk), so that the
    /// next start can trust the file.
    pub(in super::super) fn prove(&self) {
        self.shared.is_proved.store(true, Ordering::Relaxed);
    }

    /// Returns the format versions that this replica writes and knows of.
    pub(in super::super) fn formats(&self) -> &Arc<Formats> {
        &self.formats
    }

    /// Returns `records.redb`, which the writing thread closes together with `quorate.redb`.
    pub(in super::super) fn records(&self) -> &Arc<RecordsFile> {
        &self.records
    }

    /// Returns the problems found in both files.
    pub(in super::super) fn health(&self) -> &DiskHealth {
        &self.shared.health
    }

    /// Returns the checksums of the file, for a scrub.
    pub(in super::super) fn checksums(&self) -> CheckedFile {
        self.shared.checksums.lock().clone()
    }

    /// Reads log entries, after all writes that are queued.
    pub(in super::super) async fn read(
        &self,
        indexes: RangeInclusive<u64>,
    ) -> io::Result<Vec<LogEntry>> {
        let (done, read) = oneshot::channel();
        let sent = self.jobs.send(Job::Read(indexes, done)).await;
        sent.map_err(|_| closed())?;
        read.await.unwrap_or_else(|_| Err(closed()))
    }

    /// Replaces the file by a copy without the bytes of removed entries, after all writes that are
    /// queued. Later writes wait meanwhile.
    pub(in super::super) async fn rewrite(&self) -> io::Result<()> {
        let (done, rewritten) = oneshot::channel();
        let sent = self.jobs.send(Job::Rewrite(done)).await;
        sent.map_err(|_| closed())?;
        let old = rewritten.await.unwrap_or_else(|_| Err(closed()))?;
        Ok(spawn_disk_work(move || drop(old)).await?)
    }

    /// Returns a write that sets a single value to the encoding of `value`.
    pub(in super::super) fn put<T: Serialize>(&self, key: DiskKey, value: &T) -> io::Result<Write> {
        Ok(Write::Put(key, self.encode(value)?))
    }

    /// Returns a write that adds an entry to the log.
    pub(in super::super) fn entry(&self, entry: &LogEntry) -> io::Result<Write> {
        let bytes = self.encode(&encoded::Entry::from(entry))?;
        Ok(Write::Entry(entry.log_id.index, bytes))
    }

    fn encode<T: Serialize>(&self, value: &T) -> io::Result<Vec<u8>> {
        format::encode(self.formats.written(), value).map_err(io::Error::other)
    }

    /// Writes, and returns when the writes are on disk.
    pub(in super::super) async fn write(&self, writes: Vec<Write>) -> io::Result<()> {
        let (done, written) = oneshot::channel();
        let done = move |result| drop(done.send(result));
        self.submit(writes, done).await?;
        written.await.unwrap_or_else(|_| Err(closed()))
    }

    /// Queues writes. `done` is called when they are on disk or have failed.
    pub(in super::super) async fn submit(
        &self,
        writes: Vec<Write>,
        done: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        self.jobs
            .send(Job::Write(writes, Box::new(done)))
            .await
            .map_err(|_| closed())
    }

    /// Finishes the waiting jobs and closes the file.
    pub(in super::super) async fn close(&self) {
        let (done, closed) = oneshot::channel();
        if self.jobs.send(Job::Close(done)).await.is_ok() {
            // On an error the thread has already ended and closed the file.
            closed.await.unwrap_or(());
        }
    }
}

/// Returns the error of a file that is closed.
pub(in super::super) fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the data directory is closed")
}

/// Returns the error of a file that is damaged.
pub(super) fn invalid(what: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// The data file, with the state that only the writing thread uses.
struct DataFile {
    records: Arc<RecordsFile>,
    database: CheckedDatabase,
    commits: u64,
    mark: CommitMark,
    shared: Arc<Shared>,
    /// The kind and the text of the first failure.
    failure: Option<(io::ErrorKind, String)>,
}

/// Runs the jobs until the file is closed: on a new thread, or in a simulation as a task.
fn spawn(file: DataFile, mut waiting: mpsc::Receiver<Job>) -> io::Result<()> {
    let mut open = Some(file);
    #[cfg(feature = "test-util")]
    if quorate::host::is_simulated() {
        tokio::spawn(quorate::host::erased(async move {
            while let Some(file) = open {
                let first = waiting.recv().await;
                quorate::host::world::wait_for_disk().await;
                open = run_jobs(file, first, &mut waiting);
            }
        }));
        return Ok(());
    }
    let run = move || {
        while let Some(file) = open {
            open = run_jobs(file, waiting.blocking_recv(), &mut waiting);
        }
    };
    thread::Builder::new()
        .name("quorate-log".into())
        .spawn(run)
        .map(drop)
}

/// Runs the `next` job, and the waiting jobs that can share its sync. Returns the file, or `None`
/// after closing it. The file is closed by `Job::Close`, or if `next` is `None` because all senders
/// are gone.
fn run_jobs(
    mut file: DataFile,
    mut next: Option<Job>,
    waiting: &mut mpsc::Receiver<Job>,
) -> Option<DataFile> {
    let is_abandoned = next.is_none();
    let mut writes = Vec::new();
    let mut dones = Vec::new();
    let (mut reading, mut rewriting, mut closing) = (None, None, None);
    while let Some(job) = next {
        match job {
            Job::Write(mut more, done) => {
                writes.append(&mut more);
                dones.push(done);
            }
            Job::Read(indexes, done) => {
                reading = Some((indexes, done));
                break;
            }
            Job::Rewrite(done) => {
                rewriting = Some(done);
                break;
            }
            Job::Close(done) => {
                closing = Some(done);
                break;
            }
        }
        next = if dones.len() < JOBS_TOGETHER_MAX {
            waiting.try_recv().ok()
        } else {
            None
        };
    }
    if file.failure.is_none()
        && !dones.is_empty()
        && let Err(error) = file.commit(writes)
    {
        file.fail(&error);
    }
    let review = |error: &_| file.shared.health.review(FILE, error);
    let result = || match &file.failure {
        Some((kind, what)) => Err(io::Error::new(*kind, what.clone())),
        None => Ok(()),
    };
    for done in dones {
        done(result());
    }
    if let Some((indexes, done)) = reading {
        let read = result().and_then(|()| file.read(indexes));
        drop(done.send(read.inspect_err(review)));
    }
    if let Some(done) = rewriting {
        let dir = file.records.dir();
        let copy = result().and_then(|()| replace_by_copy(dir, &file.database));
        let copy = copy.inspect_err(review);
        // Sync the rename. Otherwise a crash could bring back the old file, which would lack the
        // writes that follow.
        if copy.is_ok()
            && let Err(error) = file.records.sync_dir()
        {
            file.fail(&error);
        }
        drop(done.send(copy.map(|it| file.replace(it))));
    }
    if closing.is_none() && !is_abandoned {
        return Some(file);
    }
    file.close();
    if let Some(done) = closing {
        // The caller may have stopped waiting.
        done.send(()).unwrap_or(());
    }
    None
}

impl DataFile {
    /// Notes a failure after which nothing is written any more.
    fn fail(&mut self, error: &io::Error) {
        self.shared.health.review(FILE, error);
        // Damage is logged elsewhere, once it is known whether the node can repair it.
        if self.shared.health.damage().is_none() {
            tracing::error!(
                error = error.to_string(),
                "a write to the data directory failed and this replica stops; repair the disk and start the node again"
            );
        }
        self.failure = Some((error.kind(), error.to_string()));
    }

    /// Switches to `copy`, and returns the old file.
    fn replace(&mut self, copy: CheckedDatabase) -> CheckedDatabase {
        *self.shared.checksums.lock() = copy.checksums();
        std::mem::replace(&mut self.database, copy)
    }

    fn commit(&mut self, mut writes: Vec<Write>) -> io::Result<()> {
        self.commits += 1;
        let commits = format::encode(FormatVersion::OLDEST, &self.commits);
        writes.push(Write::Put(
            DiskKey::Commits,
            commits.map_err(io::Error::other)?,
        ));
        let discards = writes.iter().any(|it| matches!(it, Write::RemoveRaftState));
        let mut transaction = self.database.begin_write().map_err(io_error)?;
        if Mutation::SkipsSync.is_planted() && !self.commits.is_multiple_of(64) {
            transaction
                .set_durability(redb::Durability::None)
                .map_err(io_error)?;
        }
        apply(&transaction, writes).map_err(io_error)?;
        transaction.commit().map_err(io_error)?;
        if discards {
            self.shared.is_proved.store(false, Ordering::Relaxed);
            self.mark.remove();
        } else if self.shared.is_proved.load(Ordering::Relaxed) {
            self.mark.set(self.commits);
        }
        Ok(())
    }

    fn read(&self, indexes: RangeInclusive<u64>) -> io::Result<Vec<LogEntry>> {
        let log = open_log(&self.database).map_err(io_error)?;
        let entries = log.range(indexes).map_err(io_error)?.map(|row| {
            let entry = format::decode::<encoded::Entry>(row.map_err(io_error)?.1.value());
            Ok(entry.map_err(invalid)?.1.into())
        });
        entries.collect()
    }

    fn close(mut self) {
        // The lock on `quorate.redb` guards the whole directory, so `records.redb` must close
        // first.
        self.records.close();
        if self.shared.is_proved.load(Ordering::Relaxed) {
            self.mark.close(self.commits);
        }
    }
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
