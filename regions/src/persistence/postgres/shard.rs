//! An open shard. Saves go through its writer task, and reads run concurrently.

use std::future::ready;
use std::pin::pin;
use std::sync::Arc;

use quorate::durable::{SaveError, Storing};
use quorate::host::erased;
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;

use crate::lease::STATE_BYTES_MAX;
use crate::persistence::stores::View;
use crate::persistence::{KeyPage, LoadedRecord, ShardStore, WriteCounter};
use crate::records::{Agenda, DuePage, KeyRange, Record, RecordPage, SavedShapes, WallTime};

use super::error::DatabaseError;
use super::pool::Retries;
use super::rows::{DatabaseRows, RowChange};
use super::writer::{DatabaseWriter, WriterJob, WriterTask};

/// The most requests that wait for the writer of a shard.
const JOBS_MAX: usize = 16_384;

/// The records of one shard in the database, under one lease.
pub(super) struct DatabaseShard {
    rows: Arc<DatabaseRows>,
    view: Option<View>,
    jobs: mpsc::Sender<WriterJob>,
    shapes: watch::Receiver<SavedShapes>,
    writer: AbortHandle,
}

impl DatabaseShard {
    pub(super) fn open(rows: DatabaseRows, view: Option<View>, runtime: &Handle) -> Self {
        let rows = Arc::new(rows);
        let (jobs, queue) = mpsc::channel(JOBS_MAX);
        let (found, shapes) = watch::channel(SavedShapes::default());
        let writer = DatabaseWriter::new(Arc::clone(&rows), found);
        let writer = runtime.spawn(erased(writer.run(queue))).abort_handle();
        Self {
            rows,
            view,
            jobs,
            shapes,
            writer,
        }
    }

    /// Runs a query when no earlier save can change its result any more.
    fn read<A, T, F>(
        &self,
        argument: A,
        query: impl Fn(Arc<DatabaseRows>, A) -> F + Send + 'static,
    ) -> Storing<T>
    where
        A: Clone + Send + 'static,
        T: Send,
        F: Future<Output = Result<T, DatabaseError>> + Send,
    {
        let (rows, jobs) = (Arc::clone(&self.rows), self.jobs.clone());
        Box::pin(async move {
            let mut retries = rows.pool.retries();
            submit(&jobs, WriterTask::Settle, retries.clone()).await?;
            loop {
                let result = {
                    let attempt = pin!(retries.attempt(query(Arc::clone(&rows), argument.clone())));
                    tokio::select! {
                        () = jobs.closed() => return Err(SaveError::InDoubt),
                        result = rows.pool.report_while_waiting(attempt) => result,
                    }
                };
                if let Some(result) = result {
                    if result.as_ref().is_err_and(DatabaseError::is_outage) {
                        // The writer reports the outage for as long as it lasts.
                        drop(submit(&jobs, WriterTask::Reopen, rows.pool.retries()));
                    }
                    return result.map_err(|it| it.for_caller(&rows.pool.name));
                }
                submit(&jobs, WriterTask::Reopen, retries.clone()).await?;
            }
        })
    }
}

/// Queues a task at once, so that tasks keep the order of the calls.
fn submit(jobs: &mpsc::Sender<WriterJob>, task: WriterTask, retries: Retries) -> Storing<()> {
    let (reply, replied) = oneshot::channel();
    if let Err(TrySendError::Full(_)) = jobs.try_send(WriterJob {
        task,
        retries,
        reply,
    }) {
        let why = format!("{JOBS_MAX} requests of this shard wait for PostgreSQL; try again later");
        return Box::pin(ready(Err(SaveError::Failed(why))));
    }
    Box::pin(async { replied.await.unwrap_or(Err(SaveError::InDoubt)) })
}

impl ShardStore for DatabaseShard {
    fn load(&self, key: &str) -> Storing<LoadedRecord> {
        let (jobs, retries) = (self.jobs.clone(), self.rows.pool.retries());
        let loaded = self.read(
            key.to_owned(),
            |rows, key| async move { rows.load(&key).await },
        );
        Box::pin(async move {
            let (record, is_confirmed) = loaded.await?;
            if !is_confirmed {
                // The read saw an unconfirmed write. Wait for the writer, because a cancelled
                // commit is visible before the synchronous standby has it, and could be lost.
                submit(&jobs, WriterTask::Settle, retries).await?;
            }
            // Only the caller's own saves change a record, so the store need not keep (pin) the
            // loaded record in memory.
            let pin = Box::new(());
            Ok(LoadedRecord { record, pin })
        })
    }

    fn save(&self, key: &str, record: Option<Record>) -> Storing<()> {
        // The regions' size limit applies here too, so that every record can move back to them.
        if record
            .as_ref()
            .is_some_and(|it| it.size() > STATE_BYTES_MAX)
        {
            return Box::pin(ready(Err(SaveError::TooLarge(STATE_BYTES_MAX as u64))));
        }
        let change = RowChange {
            key: key.to_owned(),
            view: self
                .view
                .as_ref()
                .and_then(|view| view(key, record.as_ref()?)),
            shows_key: !key.contains('\0'),
            record,
        };
        submit(
            &self.jobs,
            WriterTask::Save(vec![change]),
            self.rows.pool.retries(),
        )
    }

    fn save_many(&self, records: Vec<(String, Option<Record>)>) -> Storing<()> {
        let change = |(key, record)| RowChange {
            key,
            record,
            view: None,
            shows_key: false,
        };
        let task = WriterTask::Save(records.into_iter().map(change).collect());
        submit(&self.jobs, task, self.rows.pool.retries())
    }

    fn load_many(&self, keys: Vec<String>) -> Storing<Vec<Option<Record>>> {
        self.read(
            keys,
            |rows, keys| async move { rows.load_many(&keys).await },
        )
    }

    fn range(&self, range: KeyRange) -> Storing<RecordPage> {
        self.read(range, |rows, range| async move { rows.range(&range).await })
    }

    fn keys(&self, from: &str, limit: u16) -> Storing<KeyPage> {
        self.read(from.to_owned(), move |rows, from| async move {
            rows.keys(&from, limit).await
        })
    }

    fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Storing<DuePage> {
        self.read(after, move |rows, after| async move {
            rows.due(agenda, after.as_ref(), limit).await
        })
    }

    fn shapes(&self) -> SavedShapes {
        self.shapes.borrow().clone()
    }

    fn written(&self) -> WriteCounter {
        WriteCounter(self.rows.write_counter())
    }

    fn accept_loss(&self) -> Storing<bool> {
        let (rows, writer) = (Arc::clone(&self.rows), self.writer.clone());
        Box::pin(async move {
            let has_lost = rows.pool.request(|| rows.has_lost()).await?;
            if has_lost {
                // The writer would go on with the saves of actors whose states the database lacks.
                writer.abort();
                rows.pool.request(|| rows.accept_loss()).await?;
            }
            Ok(has_lost)
        })
    }

    fn close(&self) {
        self.writer.abort();
    }
}

impl Drop for DatabaseShard {
    fn drop(&mut self) {
        self.close();
    }
}
