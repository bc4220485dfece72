//! Which replicas may have lost entries that they had confirmed (L26).
//!
//! A replica that starts from a disk which may have gone back in time has a [`StartId`] until a
//! leader proves that the group needs nothing that it may have lost, or until the region has begun
//! a recovery. Its answers carry this id. A leader that was elected or confirmed by such an answer
//! begins a recovery before it grants anything.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::watch;

use crate::id::StartId;
use crate::mutations::Mutation;

/// How many elections a disk that went back in time may have missed.
const LOST_TERMS_MAX: u64 = 1 << 20;
/// The terms of one millisecond. Doubted starts, which each take two election timeouts, do not
/// outrun them.
const TERMS_PER_MILLISECOND: u128 = 1 << 14;
/// The terms that belong to times: half of those that other replicas accept, until the year 3084.
const TIMED_TERMS: u64 = 1 << 59;

/// The doubts that one replica knows of.
pub(super) struct Doubts {
    own: Option<StartId>,
    known: watch::Sender<KnownDoubts>,
}

/// News about lost entries that a replica has heard.
#[derive(Debug, Default)]
pub(crate) struct KnownDoubts {
    /// The starts in the answers of other replicas.
    heard: BTreeSet<StartId>,
    /// The starts for which the region has begun a recovery.
    covered: BTreeSet<StartId>,
    /// Whether the group's leader lacks an entry that this replica has applied.
    is_contradicted: bool,
}

impl Doubts {
    /// Creates the doubts of a replica with this start; `None` if its disk is proved.
    pub(super) fn new(own: Option<StartId>) -> Self {
        let known = watch::Sender::default();
        Self { own, known }
    }

    /// Returns the id that the answers of this replica carry.
    pub(super) fn own(&self) -> Option<StartId> {
        self.own
            .filter(|own| !self.known.borrow().covered.contains(own))
    }

    /// Returns the starts for which a leader must begin a recovery.
    pub(super) fn open(&self) -> BTreeSet<StartId> {
        let known = self.known.borrow();
        let starts = known.heard.iter().chain(&self.own);
        starts
            .filter(|start| !known.covered.contains(start))
            .copied()
            .collect()
    }

    /// Records the id in an answer of another replica. Call it before the answer counts.
    pub(super) fn hear(&self, start: StartId) {
        self.known
            .send_if_modified(|known| known.heard.insert(start));
    }

    /// Records that the region has begun a recovery for these starts.
    pub(super) fn cover(&self, starts: &BTreeSet<StartId>) {
        self.known.send_modify(|known| known.covered.extend(starts));
    }

    /// Records that the group's leader lacks an entry that this replica has applied.
    pub(super) fn contradict(&self) {
        self.known.send_modify(|known| known.is_contradicted = true);
    }

    pub(super) fn is_contradicted(&self) -> bool {
        self.known.borrow().is_contradicted
    }

    /// Returns a receiver that is notified of each change.
    pub(super) fn watch(&self) -> watch::Receiver<KnownDoubts> {
        self.known.subscribe()
    }
}

/// Returns the term at which a doubted replica starts. It is above the terms of the lost time,
/// whose entries would otherwise pass for the same or for newer ones.
///
/// The lost time may have had doubted starts from the same `stored` term. Only `wall_time`, which
/// counts from 1970, is not on the disk and so gets above those too.
pub(super) fn term_after_doubt(stored: u64, wall_time: Duration) -> u64 {
    let timed = u64::try_from(wall_time.as_millis() * TERMS_PER_MILLISECOND).ok();
    let timed = timed.filter(|it| *it < TIMED_TERMS && !Mutation::TermIgnoresTime.is_planted());
    timed.unwrap_or(0).max(stored + LOST_TERMS_MAX)
}
