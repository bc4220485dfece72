//! Fills the indexes of a shard from its records, and knows which of them are complete (X5).
//!
//! ```text
//!   the last holder has written the fill record --> its indexes are filled --> final
//!   any other holder, or another index ---------> a pass --^     ^               ^
//!                                                                '-- a pass with all regions
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate::SaveError;
use tokio::time::{sleep, timeout};

use super::encoding::{FILL_KEY, FillRecord, IndexId, LISTS, LISTS_END, decode, encode};
use crate::backoff::Backoff;
use crate::id::Epoch;
use crate::mutations::Mutation;
use crate::persistence::ShardRecords;
use crate::persistence::rows::RowHost;
use crate::records::{KeyRange, PAGE_KEYS_MAX, WallTime};
use crate::report::ActorProblem;

/// The pause after a failed request, and that between two passes. Both double up to their maximum.
const RETRIES: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));
const PASSES: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_mins(10));
/// The time for which a holder without indexes leaves their rows, as during an upgrade.
const REMOVAL_DELAY: Duration = Duration::from_mins(10);
/// The looks at the regions before a pass, while a new holder still compares them, and their pause.
const LOOKS: usize = 4;
const LOOK_PAUSE: Duration = Duration::from_millis(200);
/// The time from which the status names a fill.
const REPORTED_AFTER: Duration = Duration::from_secs(10);

impl ShardRecords {
    /// Makes the indexes of this program complete, and deletes the rows of all others. `previous`
    /// is the epoch of the holder before this one.
    pub(crate) async fn fill_indexes(self: Arc<Self>, epoch: Epoch, previous: Option<Epoch>) {
        let wanted: BTreeSet<_> = self.backend.indexes().iter().map(|it| it.id).collect();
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
        let last = stored.filter(is_trusted);
        let mut fill = FillRecord {
            epoch,
            is_final: last
                .as_ref()
                .is_some_and(|it| it.is_final && it.filled == wanted),
            filled: last.map_or_else(BTreeSet::new, |it| &it.filled & &wanted),
        };
        self.publish_fill(&fill).await;
        let mut pauses = PASSES;
        while !fill.is_final {
            let has_all_copies = self.awaits_all_copies().await;
            if has_all_copies || fill.filled != wanted {
                let failing = self.reported_pass(&fill).await;
                fill.filled.extend(&wanted - &failing);
                fill.is_final = has_all_copies && fill.filled == wanted;
                self.publish_fill(&fill).await;
            }
            if !fill.is_final {
                sleep(pauses.next_pause()).await;
            }
        }
    }

    async fn read_fill(&self) -> Result<Option<FillRecord>, SaveError> {
        let host: &dyn RowHost = self;
        decode(host.get(vec![FILL_KEY.to_owned()]).await?.pop().flatten())
    }

    /// Tells the readers, and then the next holder.
    async fn publish_fill(&self, fill: &FillRecord) {
        self.indexes.filled.send_replace(Some(fill.filled.clone()));
        let (host, is_empty): (&dyn RowHost, _) = (self, fill.is_final && fill.filled.is_empty());
        persistently(|| async {
            let record = (!is_empty).then(|| encode(fill)).transpose()?;
            host.write(vec![(FILL_KEY.to_owned(), record)]).await
        })
        .await;
    }

    /// Returns whether no save of an earlier holder can still appear.
    async fn awaits_all_copies(&self) -> bool {
        for _ in 0..LOOKS {
            if self.has_all_copies().await {
                return true;
            }
            sleep(LOOK_PAUSE).await;
        }
        false
    }

    /// Makes a pass, and has the status name an index that waits long for it.
    async fn reported_pass(&self, fill: &FillRecord) -> BTreeSet<IndexId> {
        let (mut pass, problems) = (Box::pin(self.pass()), self.backend.problems());
        if let Ok(failing) = timeout(REPORTED_AFTER, &mut pass).await {
            return failing;
        }
        let mut indexes = self.backend.indexes().iter();
        let unfilled = indexes.find(|it| !fill.filled.contains(&it.id));
        let name = unfilled.map(|it| it.name.to_owned());
        problems.table().set(ActorProblem::IndexFills, "", name);
        let failing = pass.await;
        problems.table().set(ActorProblem::IndexFills, "", None);
        failing
    }

    /// Updates each key that has a record or rows. Returns the indexes whose function has failed.
    async fn pass(&self) -> BTreeSet<IndexId> {
        let (mut next, mut failing) = (Some(String::new()), BTreeSet::new());
        while let Some(from) = next {
            let (failed, last) = persistently(|| self.update_page(&from)).await;
            failing.extend(failed);
            next = last.map(|it| it + "\0");
        }
        failing
    }

    /// Updates the keys of one page. Also returns the last key that it covers, unless it has all.
    async fn update_page(
        &self,
        from: &str,
    ) -> Result<(BTreeSet<IndexId>, Option<String>), SaveError> {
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
        Ok((
            self.update_indexes(keys.into_iter().collect(), true)
                .await?,
            last,
        ))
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
