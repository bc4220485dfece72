//! Brings the rows of some keys up to date with their confirmed states (X3, X4).

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate::durable::{SaveError, StoredState};
use quorate::host::StateIndexes;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::encoding::{IndexId, RowList, RowSteps, decode};
use super::state_of;
use crate::backoff::Backoff;
use crate::mutations::Mutation;
use crate::persistence::rows::RowHost;
use crate::persistence::{ShardRecords, stored};
use crate::records::Record;
use crate::report::{ActorProblem, metrics};

/// The pause after a failed update. It doubles up to the maximum.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(30));
/// The duration of an update after which the status reports its key. The report is renewed each
/// time the duration has doubled.
const LAG_REPORTED: Duration = Duration::from_secs(10);
/// The most records that one update loads at once, if it must load them one by one.
const LOADS_MAX: usize = 16;
/// The most keys that are remembered because an index function fails for them. When none of them
/// fails any more, all keys of the shard are indexed again.
const FAILING_MAX: usize = 64;

/// The indexes of one key. The key's actor updates them, and so does its *courier*, the task that
/// does the key's unfinished work while the actor does not run.
pub(crate) struct KeyIndexes {
    records: Arc<ShardRecords>,
    key: String,
}

impl KeyIndexes {
    pub(crate) fn of(records: &Arc<ShardRecords>, key: &str) -> Option<Box<Self>> {
        records.has_indexes().then(|| {
            let (records, key) = (Arc::clone(records), key.to_owned());
            Box::new(Self { records, key })
        })
    }

    /// Makes one attempt in a task of its own, which the end of the actor does not cut short.
    async fn attempt(&self) -> bool {
        let (records, key) = (Arc::clone(&self.records), self.key.clone());
        let (done, result) = oneshot::channel();
        let _permit = self.records.indexes.updates.acquire().await;
        self.records.spawn(async move {
            drop(done.send(records.update_indexes(vec![key], false).await));
        });
        matches!(result.await, Ok(Ok(())))
    }

    async fn keep_trying(&self) {
        let mut backoff = BACKOFF;
        while !self.attempt().await {
            sleep(backoff.next_pause()).await;
        }
    }
}

impl StateIndexes for KeyIndexes {
    fn differ(&self, old: Option<&StoredState>, new: Option<&StoredState>) -> bool {
        self.records.rows_differ(old, new)
    }

    fn update(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let (began, problems) = (Instant::now(), self.records.backend.problems());
            let (mut trying, mut lag) = (pin!(self.keep_trying()), LAG_REPORTED);
            while timeout_at(began + lag, &mut trying).await.is_err() {
                let seconds = Some(lag.as_secs().to_string());
                problems
                    .table()
                    .set(ActorProblem::IndexLags, &self.key, seconds);
                lag *= 2;
            }
            problems
                .table()
                .set(ActorProblem::IndexLags, &self.key, None);
            metrics::indexed(problems.name(), began.elapsed());
        })
    }
}

impl ShardRecords {
    /// Updates the index rows of `keys`, which must be distinct and sorted because they are locked
    /// in order. Set `is_pass` in a pass over all keys: few of them have changes, so their records
    /// are read in one batch. An index whose function fails for a key gets no rows of that key, and
    /// becomes incomplete. So does an index whose rows differ although no save has changed them.
    pub(super) async fn update_indexes(
        &self,
        keys: Vec<String>,
        is_pass: bool,
    ) -> Result<(), SaveError> {
        let (host, mut guards) = (self as &dyn RowHost, Vec::new());
        for key in keys
            .iter()
            .filter(|_| !Mutation::UpdatesWithoutLock.is_planted())
        {
            guards.push(self.indexes.locks.lock(key).await);
        }
        // Read under the locks, or the rows of an older state could overwrite those of a newer one.
        let records = self.confirmed_records(&keys, is_pass).await?;
        let lists = host.get(keys.iter().map(|it| RowList::key(it)).collect());
        let (mut steps, mut failing, mut result) = (RowSteps::default(), BTreeSet::new(), Ok(()));
        let mut changed = BTreeSet::new();
        for ((key, record), list) in keys.iter().zip(records).zip(lists.await?) {
            let must_match = is_pass && !has_outbox(record.as_ref());
            let state = record.as_ref().and_then(state_of);
            let new = self.rows_of_state(key, state.as_ref(), &mut failing);
            let list: RowList = decode(list)?.unwrap_or_default();
            for index in self.backend.indexes().iter().filter(|_| must_match) {
                if !changed.contains(&index.id)
                    && list.differs_in(&new, index.id)
                    && index.is_stable_for(state.as_ref())
                {
                    changed.insert(index.id);
                }
            }
            if list.is_overfull() {
                // The list has no room for the keys of further rows. So only delete the old rows
                // now, and fail, so that the next attempt adds the new rows.
                result = Err(SaveError::InDoubt);
                list.change_to(&RowList::default(), key, &mut steps)?;
            } else {
                list.change_to(&new, key, &mut steps)?;
            }
        }
        self.note_incomplete(changed, failing).await?;
        for changes in steps {
            host.write(changes).await?;
        }
        result
    }

    /// Returns, for each key, a record with the same index rows as its confirmed record.
    ///
    /// `load_many` may return an unconfirmed record. A save that changes index rows notes that work
    /// in the record's *outbox* (X1). So a record without an outbox has changed no index row, and
    /// can be used. Records with an outbox are loaded one by one.
    async fn confirmed_records(
        &self,
        keys: &[String],
        is_pass: bool,
    ) -> Result<Vec<Option<Record>>, SaveError> {
        let (_gate, layout) = self.enter().await?;
        let mut paged = vec![None; keys.len()];
        if is_pass && layout.source.is_none() {
            let records = layout.store.load_many(keys.to_vec()).await?;
            paged = records
                .into_iter()
                .map(|it| (!has_outbox(it.as_ref())).then_some(it))
                .collect();
        }
        let layout = &layout;
        let loads = stream::iter(paged.into_iter().enumerate()).map(|(index, paged)| async move {
            match paged {
                Some(record) => Ok(record),
                None => layout.peek(&keys[index]).await,
            }
        });
        self.if_valid(loads.buffered(LOADS_MAX).try_collect().await?)
    }

    /// Runs the functions of all indexes, and notes those that fail.
    fn rows_of_state(
        &self,
        key: &str,
        state: Option<&StoredState>,
        failed: &mut BTreeSet<IndexId>,
    ) -> RowList {
        let (mut list, mut problem) = (RowList::default(), None);
        for index in self.backend.indexes() {
            let rows = index.rows_of(state);
            if let Err(why) = rows.and_then(|it| list.add(index.id, it)) {
                failed.insert(index.id);
                problem = Some(format!("`{}` {why}", index.name));
            }
        }
        let mut failing = self.indexes.failing.lock();
        if problem.is_some() && failing.len() < FAILING_MAX {
            failing.insert(key.to_owned());
        } else if problem.is_none() && failing.remove(key) && failing.is_empty() {
            self.indexes.pass_wanted.notify_one();
        }
        let problems = self.backend.problems();
        problems.table().set(ActorProblem::IndexFails, key, problem);
        list
    }
}

fn has_outbox(record: Option<&Record>) -> bool {
    let listed = record.filter(|it| it.remind_at.is_some());
    listed
        .and_then(|it| it.state.clone())
        .is_some_and(|it| stored(it).has_outbox())
}
