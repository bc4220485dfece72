//! The saved list of children: the records that have arguments.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate::durable::{SaveError, StoredState};
use quorate::host::{MarkQuery, read_mark, release_mark};
use tokio::sync::watch;

use crate::backoff::Backoff;
use crate::persistence::{LoadedRecord, ShapedBytes, record_of, stored};
use crate::records::{Agenda, Record};
use crate::sharding::shard::{HeldShard as _, RELIST_INTERVAL, Refused};

use super::{Origin, ShardChildren};

/// The pause before another attempt to read or save the list. It doubles up to the maximum.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
/// The children that a shard loads at once.
const PAGE_KEYS: u16 = 32;

/// The result of the attempts to read the list; `None` before the first answer of the store.
pub(super) type ListResult = Option<Result<(), SaveError>>;

/// The fate of a child's saved state when the child leaves the list.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    WithState,
    /// The next child with this id starts from the state.
    KeepState,
}

impl ShardChildren {
    /// Starts the children of the saved list, and those that appear in it later.
    pub(super) async fn follow_list(self: Arc<Self>, listed: watch::Sender<ListResult>) {
        if self.data().records.refusal().await.is_some() {
            return;
        }
        if let Err(why) = self.actors.name.check_not_paused() {
            listed.send_replace(Some(Err(SaveError::Failed(why))));
            return;
        }
        let mut backoff = BACKOFF;
        while let Err(error) = self.adopt_all().await {
            if self.actors.is_closed().await {
                return;
            }
            let pause = backoff.next_pause();
            let message = "the list of children could not be read; trying again after the pause";
            self.warn(message, None, &error, pause);
            listed.send_replace(Some(Err(error)));
            tokio::time::sleep(pause).await;
        }
        self.data().arguments().is_complete = true;
        listed.send_replace(Some(Ok(())));
        // Children that have ended, or cannot start, may have left unsent messages.
        self.actors.find_outboxes();
        loop {
            tokio::time::sleep(RELIST_INTERVAL).await;
            // An error is ignored, because the next iteration tries again.
            let _ = self.adopt_all().await;
        }
    }

    /// Waits until the saved list is known.
    pub(super) async fn listed(&self) -> Result<(), Refused> {
        let mut listed = self.listed.clone();
        let listed = listed.wait_for(Option::is_some).await.map(|it| it.clone());
        listed
            .ok()
            .flatten()
            .ok_or(Refused::Moving)?
            .map_err(Refused::unread)
    }

    async fn adopt_all(self: &Arc<Self>) -> Result<(), SaveError> {
        let adopt = |(_, id): (_, String)| async move {
            let _lock = self.actors.locks.lock(&id).await;
            self.adopt(&id).await.map(drop)
        };
        let mut after = None;
        loop {
            let page = self
                .data()
                .records
                .due(Agenda::Children, after, PAGE_KEYS)
                .await?;
            after = page.entries.last().filter(|_| page.has_more).cloned();
            try_join_all(page.entries.into_iter().map(adopt)).await?;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Starts running a child that is in the saved list but not yet in memory. Returns the loaded
    /// record if the id has no child, and `None` otherwise. The caller has the id's lock.
    pub(super) async fn adopt(
        self: &Arc<Self>,
        id: &str,
    ) -> Result<Option<LoadedRecord>, SaveError> {
        if self.children.lock().contains_key(id) {
            return Ok(None);
        }
        let mut loaded = self.data().records.load(id).await?;
        let Some(arguments) = loaded.record.as_mut().and_then(|it| it.arguments.take()) else {
            return Ok(Some(loaded));
        };
        self.keep(id, stored(arguments).into(), loaded.pin, Origin::Listed);
        Ok(None)
    }

    /// Saves a new child, keeping any state or outbox that an earlier child with this id has left.
    pub(super) async fn add(
        &self,
        id: &str,
        arguments: ShapedBytes,
        has_record: bool,
    ) -> Result<(), SaveError> {
        let _lock = self.actors.locks.lock(id).await;
        // Load again: the task that delivers the outbox may have changed the record since the
        // caller loaded it.
        let kept = if has_record {
            self.data().records.load(id).await?.record
        } else {
            None
        };
        let state = kept.and_then(|it| it.state).map(stored);
        let record = record_of(state, Some(arguments.into()));
        self.data().records.save(id, record, None).await.map(drop)
    }

    /// As [`remove`](Self::remove), but takes the id's lock first. This waits for any action of an
    /// operator, which could otherwise write the record back.
    pub(super) async fn lock_and_remove(&self, id: &str, removal: Removal) -> bool {
        let _lock = self.actors.locks.lock(id).await;
        self.remove(id, removal).await
    }

    /// Removes a child that does not run any more, and retries until the removal is saved. Returns
    /// false if the shard is closed first.
    pub(super) async fn remove(&self, id: &str, removal: Removal) -> bool {
        let mut backoff = BACKOFF;
        while let Err(error) = self.save_removal(id, removal).await {
            if self.actors.is_closed().await {
                return false;
            }
            let pause = backoff.next_pause();
            let message = "the end of a child was not saved; trying again after the pause";
            self.warn(message, Some(id), &error, pause);
            tokio::time::sleep(pause).await;
        }
        self.forget_child(id);
        true
    }

    /// Takes a child without a task out of the list in memory.
    pub(super) fn forget_child(&self, id: &str) {
        self.data().store.problems.table().note_deletion(id);
        if let Some(child) = self.children.lock().remove(id) {
            self.data().arguments().remove(child.shape);
        }
    }

    /// Answers a sender of durable messages on behalf of a child that has ended (D8). Reads or
    /// releases the *mark* that the child has left: the highest message number that it has handled
    /// from that sender.
    pub(super) async fn answer_for_ended(
        &self,
        id: &str,
        query: MarkQuery,
    ) -> Result<Option<u64>, Refused> {
        let store = async || {
            let record = self.data().record(id).await?;
            if record.arguments.is_some() {
                return Err(Refused::AlreadyStarted);
            }
            if self.data().store.hold.actors.is_held() {
                let why = "a restore holds its messages back";
                return Err(Refused::NotStarted(why.to_owned()));
            }
            Ok(self.actors.outbox_store(id, &record))
        };
        // Try without the lock first. Asking for the lock interrupts the courier that delivers this
        // id's outbox, and that courier may be the sender of this query.
        if let Some(done) = read_mark(store().await?, query).await? {
            return Ok(Some(done));
        }
        let _lock = self.actors.locks.lock(id).await;
        Ok(release_mark(store().await?, query, false).await?)
    }

    pub(super) async fn save_removal(&self, id: &str, removal: Removal) -> Result<(), SaveError> {
        match removal {
            Removal::WithState => self.actors.delete(id, StoredState::only_sends).await,
            Removal::KeepState => self.actors.delete_arguments(id).await,
        }
    }
}

/// Returns whether the record of an id without a child has a kept state, rather than only an outbox
/// or the marks of handled durable messages.
pub(super) fn has_kept_state(record: &Record) -> bool {
    record
        .state
        .clone()
        .map(stored)
        .is_some_and(|it| it.has_own_data() || !it.has_entries())
}
