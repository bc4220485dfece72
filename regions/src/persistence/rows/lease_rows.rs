//! The state that the actors, the cleaner and the mover of one lease share about their rows.
//! `mod.rs` explains the terms space, owner and review.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, MutexGuard, Weak};
use std::time::Duration;

use quorate::durable::SaveError;
use quorate::host::{Mutex, SpaceId};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;

use crate::cluster_time::ClusterTime;
use crate::hosting::{BackupSnapshot, BackupSnapshots, LeaseProblems};
use crate::id::ResourceId;
use crate::journal::LeaseJournal;
use crate::persistence::Stores;
use crate::records::WallTime;
use crate::report::ActorProblem;

use super::cache::LeaseCache;

/// The most owners that wait for a review. Further owners are reviewed when their space rows are
/// due, within a day.
const REVIEWS_MAX: usize = 16_384;
/// The time for which all reads, or all writes, must fail before the status reports a problem.
const FAILING_MIN: Duration = Duration::from_secs(10);

/// The rows of one shard or singleton under one lease. Their stores are opened only when needed.
pub(crate) struct LeaseRows {
    /// Weak, because an `ActorRef` may keep this value alive after the node has stopped.
    pub(super) stores: Weak<Stores>,
    pub(super) resource: ResourceId,
    pub(super) clock: ClusterTime,
    pub(super) cache: LeaseCache,
    pub(in crate::persistence) snapshots: BackupSnapshots,
    pub(in crate::persistence) journal: Option<Arc<LeaseJournal>>,
    problems: Arc<LeaseProblems>,
    is_wanted: watch::Sender<bool>,
    work: Mutex<RowWork>,
    /// Wakes the cleaner.
    pub(super) changed: Notify,
}

/// The work that waits, or is under way.
#[derive(Default)]
pub(super) struct RowWork {
    /// The owners that may have dropped a space.
    pub(super) reviews: BTreeSet<String>,
    /// The time at which the cleaner next lists the spaces that are due for a review.
    pub(super) list_at: WallTime,
    /// The owner and the spaces of each write under way, by the number of its `WriteGuard`.
    pub(super) writes: BTreeMap<u64, (Arc<str>, BTreeSet<SpaceId>)>,
    /// For each kind of request, the time of the first failure since the last success.
    failing_since: [Option<Instant>; 2],
}

/// The kinds of requests. A full store fails only writes.
#[derive(Clone, Copy)]
pub(super) enum RowRequest {
    Read,
    Write,
}

impl LeaseRows {
    pub(crate) fn new(
        stores: Weak<Stores>,
        resource: ResourceId,
        clock: ClusterTime,
        problems: Arc<LeaseProblems>,
        journal: Option<Arc<LeaseJournal>>,
    ) -> Self {
        let entries = stores.upgrade().map(|it| Arc::clone(&it.entries));
        Self {
            cache: LeaseCache::new(entries.unwrap_or_default()),
            stores,
            resource,
            clock,
            journal,
            problems,
            snapshots: BackupSnapshots::default(),
            is_wanted: watch::Sender::default(),
            work: Mutex::default(),
            changed: Notify::new(),
        }
    }

    pub(super) fn mark_snapshot(&self, room: Arc<Semaphore>) -> Arc<BackupSnapshot> {
        self.snapshots.mark(self.clock.passed(), room)
    }

    /// Notes that there are rows, or will be, so that their stores must be opened.
    pub(in crate::persistence) fn want(&self) {
        self.is_wanted
            .send_if_modified(|it| !std::mem::replace(it, true));
    }

    pub(in crate::persistence) async fn wanted(&self) {
        drop(self.is_wanted.subscribe().wait_for(|it| *it).await);
    }

    /// Asks the cleaner to compare the spaces of an owner with its record. This is always safe.
    pub(in crate::persistence) fn review(&self, owner: &str) {
        if *self.is_wanted.borrow() {
            let reviews = &mut self.work().reviews;
            if reviews.len() < REVIEWS_MAX && reviews.insert(owner.to_owned()) {
                self.changed.notify_one();
            }
        }
    }

    /// Returns a time that has surely passed in the cluster, or a guess while that is not known.
    pub(in crate::persistence) fn earliest_time(&self) -> WallTime {
        self.clock.earliest_guess()
    }

    /// Makes the cleaner list the spaces that are due no later than at `time`.
    pub(super) fn list_by(&self, time: WallTime) {
        let mut work = self.work();
        if time < work.list_at {
            work.list_at = time;
            self.changed.notify_one();
        }
    }

    /// Returns the spaces to which an actor is writing.
    pub(super) fn written_spaces(&self, owner: &str) -> BTreeSet<SpaceId> {
        let work = self.work();
        let own = work.writes.values().filter(|it| *it.0 == *owner);
        own.flat_map(|it| &it.1).copied().collect()
    }

    /// Waits until the node may copy or delete one more page.
    pub(in crate::persistence) async fn page_permit(&self) -> Option<OwnedSemaphorePermit> {
        let permits = Arc::clone(&self.stores.upgrade()?.page_permits);
        permits.acquire_owned().await.ok()
    }

    /// Notes the result of a request, and reports a problem in the status if requests keep failing.
    pub(super) fn note_result(&self, kind: RowRequest, error: Option<&SaveError>) {
        let since = {
            let since = &mut self.work().failing_since[kind as usize];
            *since = error.map(|_| since.unwrap_or_else(Instant::now));
            *since
        };
        if let Some((error, since)) = error.zip(since)
            && since.elapsed() >= FAILING_MIN
        {
            self.problems
                .note_failure(ActorProblem::EntriesFail, "", error.to_string());
        }
    }

    pub(super) fn work(&self) -> MutexGuard<'_, RowWork> {
        self.work.lock()
    }
}
