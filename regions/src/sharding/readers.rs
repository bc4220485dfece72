//! Keeps shards on nodes that can *read* (decode) their saved data, while the nodes run several
//! versions of a program.
//!
//! - A shard spreads only to a *reader*: a node that can read all *shapes* (saved types) that the
//!   holder saves or has read. A node that drains prefers to hand its shards to readers.
//! - After a fail-over, any node may have the shard. When that node cannot read the data of a key,
//!   it hands the shard to a node that can, and calls wait meanwhile.
//! - A node hands a shard on at once if its configuration conflicts with the shard's *marker*,
//!   which names the store of the records.
//! - If all starts in a shard have failed, the shard tells the singleton manager, which may move it
//!   back.
//!
//! The new node must also be able to read all data of the shard that the present holder can read.
//! Otherwise two programs that cannot read each other's data would pass a shard back and forth.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use quorate::durable::{Lease, SaveError};
use quorate::host::erased;
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;

use crate::hosting::{LeaseStore, RecordTypes, Shapes};
use crate::persistence::ShardRecords;
use crate::report::ActorProblem;

use super::shard::Refused;
use super::start_filter::StartFilter;

/// The time for which a shard reuses the result of a search for a reader, so that failing calls
/// stay cheap.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);
/// The pause between the searches of a shard that may not run here and gets no calls.
const LEAVE_PAUSE: Duration = Duration::from_secs(5);
/// The number of failed starts, without a success, after which a shard asks for another node.
const FAILED_STARTS_MIN: u64 = 4;

/// The saved data of a shard under one lease, with the shapes that this node can decode, and the
/// shard's start filter.
pub(crate) struct ShardData {
    pub(super) records: Arc<ShardRecords>,
    pub(super) readable: Shapes,
    pub(super) types: RecordTypes,
    pub(super) store: Arc<LeaseStore>,
    pub(super) lease: Lease,
    pub(super) start_filter: StartFilter,
    /// Notified when the lease must end without any further save.
    pub(super) end_of_lease: Notify,
    last_search: Mutex<Option<Search>>,
    has_any_started: AtomicBool,
    failed_starts: AtomicU64,
    arguments: quorate::host::Mutex<ArgumentCounts>,
}

/// Counts the shapes of the present children's arguments. The store's own list may still include
/// the shape of a stopped child. That would keep the shard from moving to the node that is to start
/// the child with new arguments.
#[derive(Default)]
pub(super) struct ArgumentCounts {
    /// The number of children with each shape.
    children: BTreeMap<u64, usize>,
    /// Whether all children of the saved list are counted.
    pub(super) is_complete: bool,
}

impl ArgumentCounts {
    pub(super) fn add(&mut self, shape: u64) {
        *self.children.entry(shape).or_default() += 1;
    }

    pub(super) fn remove(&mut self, shape: u64) {
        self.children.entry(shape).and_modify(|count| *count -= 1);
        self.children.retain(|_, count| *count > 0);
    }
}

struct Search {
    wanted: Shapes,
    is_found: bool,
    ended: Instant,
}

impl ShardData {
    pub(super) fn new(
        records: Arc<ShardRecords>,
        store: Arc<LeaseStore>,
        readable: Shapes,
        types: RecordTypes,
        lease: Lease,
    ) -> Self {
        Self {
            lease,
            records,
            readable,
            types,
            store,
            start_filter: StartFilter::default(),
            end_of_lease: Notify::new(),
            last_search: Mutex::default(),
            has_any_started: AtomicBool::new(false),
            failed_starts: AtomicU64::new(0),
            arguments: quorate::host::Mutex::default(),
        }
    }

    pub(super) fn arguments(&self) -> MutexGuard<'_, ArgumentCounts> {
        self.arguments.lock()
    }

    /// Returns the shapes that a node needs to run this shard. It never waits.
    pub(super) fn shapes(&self) -> Shapes {
        let (mut shapes, counts) = (self.records.shapes(), self.arguments());
        if counts.is_complete {
            shapes.arguments = counts.children.keys().copied().collect();
        }
        shapes
    }

    /// Refuses a request if this node's configuration conflicts with the marker, and tries to move
    /// the shard.
    pub(super) async fn check_store(&self) -> Result<(), Refused> {
        let Some((marker, why)) = self.records.refusal().await else {
            return Ok(());
        };
        if self
            .move_to_reader(marker.add_needs(Shapes::default()))
            .await
        {
            return Err(Refused::Moving);
        }
        Err(Refused::NotSaved(SaveError::Failed(why).into()))
    }

    /// Looks for another node for as long as this node may not run the shard. This runs in the
    /// background, because children and reminders must not depend on a call to trigger the move.
    pub(super) async fn leave_if_refused(self: Arc<Self>) {
        while self.check_store().await.is_err() {
            tokio::time::sleep(LEAVE_PAUSE).await;
        }
    }

    /// Moves the shard if this node cannot read the data of `key`, or `arguments` of this shape,
    /// and another node can. Returns whether the shard moves.
    pub(super) async fn move_if_unreadable(&self, key: &str, arguments: Option<u64>) -> bool {
        let record = self.records.load(key).await.ok().and_then(|it| it.record);
        let is_unknown = record.as_ref().is_some_and(|it| !self.types.reads(it));
        let mut wanted = record.as_ref().map(Shapes::of_record).unwrap_or_default();
        wanted.arguments.extend(arguments);
        let needs_reader = (is_unknown || arguments.is_some()) && !self.readable.contains(&wanted);
        let moves = needs_reader && self.move_to_reader(wanted).await;
        if is_unknown && !moves {
            let problems = &mut self.store.problems.table();
            problems.set(ActorProblem::UnknownState, key, Some(String::new()));
        }
        moves
    }

    /// Counts the start of an actor. While all starts fail, reports that to the singleton manager
    /// each time that the number of failures has doubled.
    pub(super) fn count_start(&self, has_started: bool) {
        // Relaxed: these counts are hints, and guard no other memory.
        if has_started {
            self.has_any_started.store(true, Ordering::Relaxed);
        } else if !self.has_any_started.load(Ordering::Relaxed) {
            let failed = self.failed_starts.fetch_add(1, Ordering::Relaxed) + 1;
            if failed >= FAILED_STARTS_MIN && failed.is_power_of_two() {
                tokio::spawn(erased(self.store.report_failing_starts()));
            }
        }
    }

    async fn move_to_reader(&self, wanted: Shapes) -> bool {
        let mut last = self.last_search.lock().await;
        let is_fresh = |it: &&Search| it.wanted == wanted && it.ended.elapsed() < SEARCH_PAUSE;
        if let Some(search) = last.as_ref().filter(is_fresh) {
            return search.is_found;
        }
        let saved = self.shapes();
        let needed = wanted.clone().with_common(&saved, &self.readable);
        let is_found = self.store.move_to_reader(needed).await;
        let ended = Instant::now();
        *last = Some(Search {
            wanted,
            is_found,
            ended,
        });
        is_found
    }
}
