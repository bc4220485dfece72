//! The task that opens a shard and writes to it. Saves that arrive during a write are batched into
//! the next write.
//!
//! ```text
//! unsettled -- the shard is opened --> settled -- a write is sent --> unsettled
//!                                         ^                               |
//!                                         +-- it commits or is rejected --+
//! ```
//!
//! After any other result of a write, the writer opens the shard again.
//!
//! A shard is *settled* while no write that was sent can still commit. Reads wait for that state.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::SaveError;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use crate::records::SavedShapes;

use super::error::DatabaseError;
use super::pool::Retries;
use super::rows::{DatabaseRows, RowChange};

/// The most jobs of a batch.
const BATCH_JOBS_MAX: usize = 512;
/// The size at which a batch takes no more saves.
const BATCH_BYTES: usize = 1 << 20;
/// The time after a write or a failure at which the writer runs `review`.
const REVIEW_DELAY: Duration = Duration::from_secs(2);

/// A request to the writer.
pub(super) struct WriterJob {
    pub(super) task: WriterTask,
    pub(super) retries: Retries,
    pub(super) reply: oneshot::Sender<Result<(), SaveError>>,
}

pub(super) enum WriterTask {
    Save(Vec<RowChange>),
    /// Waits until each earlier save has been committed, or never will be.
    Settle,
    /// Opens the shard again, because a read has failed.
    Reopen,
}

/// The only writer of a shard under one lease.
pub(super) struct DatabaseWriter {
    rows: Arc<DatabaseRows>,
    shapes: watch::Sender<SavedShapes>,
    is_settled: bool,
    failure: Option<Arc<DatabaseError>>,
}

impl DatabaseWriter {
    pub(super) fn new(rows: Arc<DatabaseRows>, shapes: watch::Sender<SavedShapes>) -> Self {
        Self {
            rows,
            shapes,
            is_settled: false,
            failure: None,
        }
    }

    pub(super) async fn run(mut self, mut jobs: mpsc::Receiver<WriterJob>) {
        let mut review_at = Some(Instant::now());
        loop {
            let needs_review = tokio::select! {
                job = jobs.recv() => {
                    let Some(job) = job else { return };
                    let write_counter = self.rows.write_counter();
                    self.serve(batch(job, &mut jobs)).await;
                    self.rows.write_counter() != write_counter
                }
                () = sleep_until(review_at.unwrap_or_else(Instant::now)), if review_at.is_some() => {
                    review_at = None;
                    self.review().await;
                    false
                }
            };
            if needs_review || !self.is_settled {
                review_at.get_or_insert(Instant::now() + REVIEW_DELAY);
            }
        }
    }

    /// Opens the shard if that is needed, and forgets the shapes that no record has any more.
    async fn review(&mut self) {
        let mut retries = self.rows.pool.retries();
        if !self.is_settled {
            let _ = self.write(&[], &mut retries, &mut false).await;
        } else if let Some(Ok(shapes)) = retries.attempt(self.rows.shapes()).await {
            self.shapes.send_replace(shapes);
        } else {
            self.is_settled = false;
        }
    }

    async fn serve(&mut self, jobs: Vec<WriterJob>) {
        let Some(mut retries) = jobs.last().map(|job| job.retries.clone()) else {
            return;
        };
        let (mut changes, mut savers, mut readers) = (BTreeMap::new(), Vec::new(), Vec::new());
        for WriterJob { task, reply, .. } in jobs {
            match task {
                WriterTask::Save(own) => {
                    let keys: Vec<_> = own.iter().map(|it| it.key.clone()).collect();
                    changes.extend(keys.iter().cloned().zip(own));
                    savers.push((keys, reply));
                }
                WriterTask::Settle => readers.push(reply),
                WriterTask::Reopen => {
                    self.is_settled = false;
                    readers.push(reply);
                }
            }
        }
        let failed = self
            .save(changes.into_values().collect(), &mut retries)
            .await;
        for (keys, reply) in savers {
            let error = keys.iter().find_map(|key| failed.get(key));
            let _ = reply.send(error.cloned().map_or(Ok(()), Err));
        }
        if !readers.is_empty() {
            let settled = self.write(&[], &mut retries, &mut false).await;
            let settled = settled.map_err(|it| it.for_caller(&self.rows.pool.name));
            for reply in readers {
                let _ = reply.send(settled.clone());
            }
        }
    }

    /// Saves distinct keys, and returns the keys that have failed. A batch that the database
    /// rejects is halved until the rejected key is alone.
    async fn save(
        &mut self,
        changes: Vec<RowChange>,
        retries: &mut Retries,
    ) -> BTreeMap<String, SaveError> {
        let (saves, deletes) = changes.into_iter().partition(|it| it.record.is_some());
        let mut parts: Vec<Vec<_>> = vec![saves, deletes];
        parts.retain(|part| !part.is_empty());
        let (mut failed, mut is_in_doubt) = (BTreeMap::new(), false);
        while let Some(mut part) = parts.pop() {
            let Err(error) = self.write(&part, retries, &mut is_in_doubt).await else {
                continue;
            };
            match (error, part.as_mut_slice()) {
                (DatabaseError::Rejected(_), [_, _, ..]) => {
                    parts.push(part.split_off(part.len() / 2));
                }
                (DatabaseError::Rejected(why), [only]) if only.view.is_some() => {
                    self.rows
                        .pool
                        .health
                        .report_view(&self.rows.name, &only.key, &why);
                    only.view = None;
                }
                // The database's encoding may lack a character of the key, so retry without the
                // column `key`.
                (DatabaseError::Rejected(_), [only]) if only.shows_key && !only.key.is_ascii() => {
                    only.shows_key = false;
                }
                (error, _) => {
                    let error = if is_in_doubt {
                        SaveError::InDoubt
                    } else {
                        error.for_caller(&self.rows.pool.name)
                    };
                    failed.extend(part.into_iter().map(|it| (it.key, error.clone())));
                    continue;
                }
            }
            parts.push(part);
        }
        failed
    }

    /// Repeats a write until it has a final result. Without changes, it only opens the shard.
    async fn write(
        &mut self,
        changes: &[RowChange],
        retries: &mut Retries,
        is_in_doubt: &mut bool,
    ) -> Result<(), DatabaseError> {
        let pool = Arc::clone(&self.rows.pool);
        let attempts = pin!(async {
            loop {
                if let Some(result) = retries.attempt(self.attempt(changes, is_in_doubt)).await {
                    self.failure = match &result {
                        Ok(()) | Err(DatabaseError::Rejected(_)) => None,
                        Err(error) => Some(pool.health.report(error)),
                    };
                    return result;
                }
            }
        });
        pool.report_while_waiting(attempts).await
    }

    /// Sets `is_in_doubt` if the write gets no answer, also if this future is dropped.
    async fn attempt(
        &mut self,
        changes: &[RowChange],
        is_in_doubt: &mut bool,
    ) -> Result<(), DatabaseError> {
        if !self.is_settled {
            self.rows.open().await?;
            self.shapes.send_replace(self.rows.shapes().await?);
            self.is_settled = true;
        }
        if changes.is_empty() {
            return Ok(());
        }
        self.shapes.send_modify(|shapes| {
            for record in changes.iter().filter_map(|it| it.record.as_ref()) {
                shapes.add_record(record);
            }
        });
        let was_in_doubt = std::mem::replace(is_in_doubt, true);
        self.is_settled = false;
        let result = self.rows.write(changes).await;
        *is_in_doubt = was_in_doubt || matches!(result, Err(DatabaseError::Interrupted(_)));
        self.is_settled = matches!(result, Ok(()) | Err(DatabaseError::Rejected(_)));
        result
    }
}

/// Returns a job with those that wait behind it, up to the bounds of a batch.
fn batch(first: WriterJob, queue: &mut mpsc::Receiver<WriterJob>) -> Vec<WriterJob> {
    let (mut jobs, mut bytes) = (Vec::new(), 0);
    for job in std::iter::once(first).chain(std::iter::from_fn(|| queue.try_recv().ok())) {
        if let WriterTask::Save(changes) = &job.task {
            for change in changes {
                bytes += change.size() + change.view.as_ref().map_or(0, String::len);
            }
        }
        jobs.push(job);
        if jobs.len() == BATCH_JOBS_MAX || bytes >= BATCH_BYTES {
            break;
        }
    }
    jobs
}
