//! Fills the indexes of a shard from its records, and knows which of them are complete (X5).
//!
//! A *pass* updates the index rows of all keys. The *fill record* stores which indexes are complete
//! (*filled*), and is *final* when no further pass is needed.
//!
//! ```text
//! incomplete -- a pass --> filled -- a pass while all regions are up to date --> final
//! ```
//!
//! One pass can take both steps. A new holder keeps the progress in the fill record only if the
//! holder just before it wrote that record, and if this program adds no conversion from an earlier
//! type of the state. Otherwise all indexes begin as incomplete, as a new index does. An index
//! whose function fails for some state is incomplete until a pass ends without such a failure.
//!
//! A deploy may change a function. So each holder compares the rows of a few keys before readers
//! get an answer, and the first holder with a new executable makes a pass while they get answers.
//! The first difference makes the index incomplete until that pass ends.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::SaveError;
use tokio::time::{sleep, timeout};

use super::encoding::{FILL_KEY, FillRecord, IndexId, LISTS, LISTS_END, decode, encode};
use crate::backoff::Backoff;
use crate::id::Epoch;
use crate::mutations::Mutation;
use crate::os::executable;
use crate::persistence::ShardRecords;
use crate::persistence::rows::RowHost;
use crate::records::{KeyRange, PAGE_KEYS_MAX, WallTime};
use crate::report::ActorProblem;

/// The pause after a failed request, and that between two passes. Both double up to their maximum.
const RETRIES: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));
const PASSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_mins(10));
const PASS_PAUSE_MIN: Duration = Duration::from_secs(5);
/// The time that a holder without indexes waits before it deletes index rows. During an upgrade,
/// the next holder may need them again.
const REMOVAL_DELAY: Duration = Duration::from_mins(10);
/// How often to check before a pass whether all regions are up to date, and the pause between
/// checks. One check is not enough, because a new holder may still be comparing the regions.
const LOOKS: usize = 4;
const LOOK_PAUSE: Duration = Duration::from_millis(200);
/// The number of keys whose rows each new holder compares with their states.
const SAMPLE_KEYS: u16 = 16;
/// The duration of a pass after which the status reports an unfilled index.
const REPORTED_AFTER: Duration = Duration::from_secs(10);

/// The fill record of this holder, and the indexes that have failed since the last pass began.
pub(super) struct Fill {
    record: FillRecord,
    failed: BTreeSet<IndexId>,
}

impl ShardRecords {
    /// Completes the indexes of this program, and deletes the rows of all other indexes. `previous`
    /// is the epoch of the holder before this one.
    pub(crate) async fn fill_indexes(self: Arc<Self>, epoch: Epoch, previous: Option<Epoch>) {
        let indexes = self.backend.indexes().iter();
        let conversions: BTreeSet<_> = indexes
            .clone()
            .flat_map(|it| it.conversions.clone())
            .collect();
        let mut wanted = conversions.clone();
        for index in indexes {
            wanted.extend([
                index.id,
                IndexId::of_code(executable::id().await, index.code),
            ]);
        }
        if wanted.is_empty() {
            self.indexes.filled.send_replace(Some(BTreeSet::new()));
            sleep(REMOVAL_DELAY).await;
            if !self
                .enter()
                .await
                .is_ok_and(|(_, layout)| layout.rows.is_some())
            {
                return;
            }
        }
        let stored = persistently(|| self.read_fill()).await;
        if stored.is_none() && wanted.is_empty() {
            return;
        }
        let is_trusted =
            |it: &FillRecord| Some(it.epoch) == previous || Mutation::TrustsAnyFill.is_planted();
        // A new conversion from an earlier type of the state can change the rows of a state without
        // any save, so it needs a pass.
        let last = stored.filter(|it| is_trusted(it) && it.filled.is_superset(&conversions));
        let record = FillRecord {
            epoch,
            is_final: last
                .as_ref()
                .is_some_and(|it| it.is_final && it.filled == wanted),
            filled: last.map_or_else(BTreeSet::new, |it| &it.filled & &wanted),
        };
        self.begin_fill(record).await;
        loop {
            let mut pauses = PASSES;
            while !self.advance_fill(&wanted).await {
                sleep(PASS_PAUSE_MIN).await;
                let _ = timeout(pauses.next_pause(), self.indexes.pass_wanted.notified()).await;
            }
            self.indexes.pass_wanted.notified().await;
        }
    }

    /// Publishes the first fill record of this holder, without the indexes that fail the sample.
    async fn begin_fill(&self, record: FillRecord) {
        let needs_sample = !record.filled.is_empty() && !Mutation::TrustsAnyFill.is_planted();
        let failed = BTreeSet::new();
        *self.indexes.fill.lock().await = Some(Fill { record, failed });
        if needs_sample {
            persistently(|| self.update_sample()).await;
        }
        if let Some(fill) = &*self.indexes.fill.lock().await {
            self.publish_fill(&fill.record).await;
        }
    }

    async fn update_sample(&self) -> Result<(), SaveError> {
        let keys = self.keys("", SAMPLE_KEYS).await?.keys;
        if keys.is_empty() {
            return Ok(());
        }
        self.update_indexes(keys, true).await
    }

    /// Makes a pass if that can complete an index or make the fill record final. Returns whether
    /// the fill record is final.
    async fn advance_fill(&self, wanted: &BTreeSet<IndexId>) -> bool {
        let mut fill = self.indexes.fill.lock().await;
        let Some(Fill { record, failed }) = fill.as_mut().filter(|it| !it.record.is_final) else {
            return true;
        };
        failed.clear();
        let is_filled = record.filled == *wanted;
        drop(fill);
        let has_all_copies = self.awaits_all_copies().await;
        if is_filled && !has_all_copies {
            return false;
        }
        let mut pass = Box::pin(self.pass());
        if timeout(REPORTED_AFTER, &mut pass).await.is_err() {
            self.report_fill();
            pass.await;
        }
        let mut fill = self.indexes.fill.lock().await;
        let Some(Fill { record, failed }) = &mut *fill else {
            return false;
        };
        record.filled.extend(wanted - &*failed);
        record.is_final = has_all_copies && record.filled == *wanted;
        self.publish_fill(record).await;
        self.report_fill();
        record.is_final
    }

    /// Marks indexes as incomplete, for readers and later holders. Those whose functions have
    /// `changed` come back with the end of a pass, and the `failing` ones need a pass without a
    /// failure. Call this before changing their rows, or a reader could take a partial index for
    /// complete.
    pub(super) async fn note_incomplete(
        &self,
        changed: BTreeSet<IndexId>,
        failing: BTreeSet<IndexId>,
    ) -> Result<(), SaveError> {
        let indexes = &changed | &failing;
        if indexes.is_empty() {
            return Ok(());
        }
        let mut fill = self.indexes.fill.lock().await;
        let Fill { record, failed } = fill.as_mut().ok_or(SaveError::InDoubt)?;
        if !record.filled.is_disjoint(&indexes) {
            (record.filled, record.is_final) = (&record.filled - &indexes, false);
            self.publish_fill(record).await;
            self.indexes.pass_wanted.notify_one();
        }
        failed.extend(failing);
        Ok(())
    }

    async fn read_fill(&self) -> Result<Option<FillRecord>, SaveError> {
        let stored = (self as &dyn RowHost).get(vec![FILL_KEY.to_owned()]);
        decode(stored.await?.pop().flatten())
    }

    /// Tells the readers which indexes are filled, then stores the fill record for the next holder.
    async fn publish_fill(&self, fill: &FillRecord) {
        self.indexes.filled.send_replace(Some(fill.filled.clone()));
        let (host, is_empty): (&dyn RowHost, _) = (self, fill.is_final && fill.filled.is_empty());
        persistently(|| async {
            let record = (!is_empty).then(|| encode(fill)).transpose()?;
            host.write(vec![(FILL_KEY.to_owned(), record)]).await
        })
        .await;
    }

    /// Waits briefly until all copies of the store are up to date, and returns whether they are. If
    /// so, no save of an earlier holder can still appear.
    async fn awaits_all_copies(&self) -> bool {
        for _ in 0..LOOKS {
            if self.has_all_copies().await {
                return true;
            }
            sleep(LOOK_PAUSE).await;
        }
        false
    }

    /// Reports an index that is not filled, unless the status already names a failing function.
    fn report_fill(&self) {
        let filled = self.indexes.filled.borrow().clone().unwrap_or_default();
        let mut indexes = self.backend.indexes().iter();
        let unfilled = indexes.find(|it| !filled.contains(&it.id));
        let name = unfilled
            .filter(|_| self.indexes.failing.lock().is_empty())
            .map(|it| it.name.to_owned());
        self.backend
            .problems()
            .table()
            .set(ActorProblem::IndexFills, "", name);
    }

    /// Updates each key that has a record or rows.
    async fn pass(&self) {
        let mut next = Some(String::new());
        while let Some(from) = next {
            next = persistently(|| self.update_page(&from))
                .await
                .map(|it| it + "\0");
        }
    }

    /// Updates the keys of one page. Returns the last key covered; `None` if no page follows.
    async fn update_page(&self, from: &str) -> Result<Option<String>, SaveError> {
        let _permit = self.backend.rows().page_permit().await;
        let host: &dyn RowHost = self;
        let records = self.page(from.to_owned(), WallTime(0)).await?;
        let lists = host.range(KeyRange {
            from: format!("{LISTS}{from}"),
            to: (records.last.as_ref()).map_or(LISTS_END.to_owned(), |it| format!("{LISTS}{it}\0")),
            is_reversed: false,
            limit: PAGE_KEYS_MAX as u16,
        });
        let lists = lists.await?;
        let actor = |list: String| list.get(LISTS.len()..).unwrap_or_default().to_owned();
        let last = lists.last.map(actor).or(records.last);
        let mut keys: BTreeSet<_> = records.records.into_iter().map(|(key, _)| key).collect();
        keys.extend(lists.records.into_iter().map(|(key, _)| actor(key)));
        keys.retain(|key| last.as_ref().is_none_or(|last| key <= last));
        self.update_indexes(keys.into_iter().collect(), true)
            .await?;
        Ok(last)
    }
}

/// Repeats a request until it succeeds. The status names a store that keeps failing.
async fn persistently<T, F>(request: impl Fn() -> F) -> T
where
    F: Future<Output = Result<T, SaveError>>,
{
    let mut backoff = RETRIES;
    loop {
        match request().await {
            Ok(result) => return result,
            Err(_) => sleep(backoff.next_pause()).await,
        }
    }
}
