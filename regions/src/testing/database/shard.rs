//! An open shard in a simulated database. One task runs its requests in the order of the calls.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::durable::{SaveError, Storing};
use quorate::host::{Mutex, erased};
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::connection::SimulatedConnection;
use crate::id::{Epoch, ResourceId};
use crate::persistence::{KeyPage, LoadedRecord, ShardStore, WriteCounter};
use crate::records::{Agenda, DuePage, KeyRange, Record, RecordPage, SavedShapes, WallTime};

/// The most requests that wait.
const REQUESTS_MAX: usize = 16_384;
/// The most records of a page. It is small, so that a test with few keys needs several pages.
const PAGE_MAX: u16 = 16;

type Records = BTreeMap<String, Record>;
type Statement = Box<dyn FnOnce(&mut Records) + Send>;
type Confirmation = oneshot::Sender<Result<(), SaveError>>;

pub(super) struct SimulatedShard {
    requests: mpsc::Sender<(Statement, Confirmation)>,
    shapes: Arc<Mutex<SavedShapes>>,
    task: AbortHandle,
    connection: SimulatedConnection,
    shard: ResourceId,
    written: Arc<Mutex<WriteCounter>>,
}

impl SimulatedShard {
    pub(super) fn open(connection: SimulatedConnection, shard: ResourceId, epoch: Epoch) -> Self {
        let (requests, mut waiting) = mpsc::channel::<(Statement, Confirmation)>(REQUESTS_MAX);
        let shapes = Arc::<Mutex<SavedShapes>>::default();
        let written = Arc::new(Mutex::new(connection.claim.written));
        let (found, confirmed) = (Arc::clone(&shapes), Arc::clone(&written));
        let (own_connection, own_shard) = (connection.clone(), shard.clone());
        let part = usize::from(connection.is_for_rows);
        let task = tokio::spawn(erased(async move {
            let mut batch = Vec::new();
            loop {
                let (statements, answers): (Vec<Statement>, Vec<Confirmation>) =
                    batch.drain(..).unzip();
                let deadline = Instant::now() + connection.timeout;
                let running = connection.run(&shard, deadline, |row| {
                    if row.owner != Some(connection.claim.identity) || row.epoch > epoch.0 {
                        return Err("refuses this holder");
                    }
                    if row.written[part] < *confirmed.lock() {
                        return Err("has lost commits; see `quorate accept-loss`");
                    }
                    let before = row.contents[part].clone();
                    row.epoch = epoch.0;
                    row.is_opened |= !connection.is_for_rows;
                    for statement in statements {
                        statement(&mut row.contents[part]);
                    }
                    row.written[part].0 += i64::from(row.contents[part] != before);
                    *confirmed.lock() = row.written[part];
                    *found.lock() = row.shapes();
                    Ok(())
                });
                let result = running.await;
                for answer in answers {
                    drop(answer.send(result.clone()));
                }
                if waiting.recv_many(&mut batch, REQUESTS_MAX).await == 0 {
                    return;
                }
            }
        }));
        Self {
            requests,
            shapes,
            task: task.abort_handle(),
            connection: own_connection,
            shard: own_shard,
            written,
        }
    }

    fn request<T: Send + 'static>(
        &self,
        statement: impl FnOnce(&mut Records) -> T + Send + 'static,
    ) -> Storing<T> {
        let ((sender, result), (confirm, confirmed)) = (oneshot::channel(), oneshot::channel());
        let statement: Statement = Box::new(|records| drop(sender.send(statement(records))));
        drop(self.requests.try_send((statement, confirm)));
        Box::pin(async {
            confirmed.await.map_err(|_| SaveError::InDoubt)??;
            result.await.map_err(|_| SaveError::InDoubt)
        })
    }
}

impl ShardStore for SimulatedShard {
    fn load(&self, key: &str) -> Storing<LoadedRecord> {
        let key = key.to_owned();
        self.request(move |all| LoadedRecord {
            record: all.get(&key).cloned(),
            pin: Box::new(()),
        })
    }

    fn save(&self, key: &str, record: Option<Record>) -> Storing<()> {
        self.save_many(vec![(key.to_owned(), record)])
    }

    fn save_many(&self, records: Vec<(String, Option<Record>)>) -> Storing<()> {
        self.request(|all| {
            for (key, record) in records {
                all.remove(&key);
                all.extend(record.map(|it| (key, it)));
            }
        })
    }

    fn load_many(&self, keys: Vec<String>) -> Storing<Vec<Option<Record>>> {
        self.request(move |all| keys.iter().map(|it| all.get(it).cloned()).collect())
    }

    fn range(&self, range: KeyRange) -> Storing<RecordPage> {
        self.request(move |all| {
            let found = all.range(range.from..).take_while(|it| *it.0 < range.to);
            let mut found: Vec<_> = found.map(|(key, it)| (key.clone(), it.clone())).collect();
            if range.is_reversed {
                found.reverse();
            }
            let (records, next) = page(found, range.limit);
            let last = next.and(records.last()).map(|it| it.0.clone());
            RecordPage {
                records,
                last,
                is_everywhere: true,
            }
        })
    }

    fn keys(&self, from: &str, limit: u16) -> Storing<KeyPage> {
        let from = from.to_owned();
        self.request(move |all| {
            let (keys, next) = page(all.range(from..).map(|it| it.0.clone()), limit);
            KeyPage { keys, next }
        })
    }

    fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Storing<DuePage> {
        self.request(move |all| {
            let due = all
                .iter()
                .filter_map(|(key, it)| Some((it.due(agenda)?, key.clone())));
            let mut due: Vec<_> = due.filter(|it| Some(it) > after.as_ref()).collect();
            due.sort();
            let (entries, next) = page(due, limit);
            DuePage {
                entries,
                has_more: next.is_some(),
            }
        })
    }

    fn shapes(&self) -> SavedShapes {
        self.shapes.lock().clone()
    }

    fn written(&self) -> WriteCounter {
        *self.written.lock()
    }

    fn accept_loss(&self) -> Storing<bool> {
        let (part, written) = (usize::from(self.connection.is_for_rows), self.written());
        let task = self.task.clone();
        self.connection.request(&self.shard, move |row| {
            let has_lost = row.written[part] < written;
            if has_lost {
                task.abort();
                row.written[part] = written;
            }
            Ok(has_lost)
        })
    }

    fn close(&self) {
        self.task.abort();
    }
}

impl Drop for SimulatedShard {
    fn drop(&mut self) {
        self.close();
    }
}

/// Returns one page of at most `limit` items, and the first item after that page.
fn page<T>(all: impl IntoIterator<Item = T>, limit: u16) -> (Vec<T>, Option<T>) {
    let (mut all, limit) = (all.into_iter(), limit.clamp(1, PAGE_MAX));
    (all.by_ref().take(limit.into()).collect(), all.next())
}
