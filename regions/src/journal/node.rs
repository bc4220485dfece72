//! [`NodeJournal`]: drives the log of a node with its tick, and serves the commands that follow it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Mutex, SharedTick};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::age::{ArchiveAges, ArchiveReport};
use super::lease::LeaseJournal;
use super::log::{JournalLog, JournalPage, JournalRequest};
use super::ticks::{LeaseId, Tick};
use crate::cluster_time::ClusterTime;
use crate::config::Config;
use crate::os::clock::ValidityCell;
use crate::records::WallTime;

/// The distance between two ticks.
const SECOND: Tick = 1_000;
/// No request raises the tick to this one, so ticks never reach the end of their numbers.
const TICK_MAX: Tick = 1 << 60;
/// The longest time for which a request waits for the end of its tick.
const WAIT_MAX: Duration = Duration::from_millis(1_100);
/// A command counts as following for so long after its last request.
const FOLLOWS_FOR: Duration = Duration::from_secs(5);
/// The longest time for which a node that stops waits for its followers.
const STOP_WAIT: Duration = Duration::from_secs(4);
/// The most followers that a node waits for.
const FOLLOWERS_MAX: usize = 16;

/// The journal of a node whose file has an archive.
pub(crate) struct NodeJournal {
    tick: SharedTick,
    clock: ClusterTime,
    log: Mutex<JournalLog>,
    cells: Mutex<BTreeMap<LeaseId, Arc<ValidityCell>>>,
    /// For each run of a command, the time of its last request and the first tick that it lacks.
    followers: watch::Sender<BTreeMap<u64, (Instant, Tick)>>,
    ages: Mutex<ArchiveAges>,
    started: Instant,
}

impl NodeJournal {
    /// Returns `None` if the file has no archive.
    pub(crate) fn new(config: &Config, tick: SharedTick, clock: ClusterTime) -> Option<Arc<Self>> {
        let mib = config.archives().map(|it| it.1.journal_mib).max()?;
        let urls = config
            .archives()
            .map(|(place, it)| (place.map(ToString::to_string), &*it.url));
        // The first use of the clock begins to ask the voters.
        clock.passed();
        Some(Arc::new(Self {
            tick,
            clock,
            log: Mutex::new(JournalLog::new(usize::from(mib) << 20)),
            cells: Mutex::default(),
            followers: watch::Sender::default(),
            ages: Mutex::new(ArchiveAges::new(urls)),
            started: Instant::now(),
        }))
    }

    /// Begins the notes of a lease, before its first load.
    pub(crate) fn begin_lease(
        self: &Arc<Self>,
        lease: LeaseId,
        cell: Arc<ValidityCell>,
    ) -> Arc<LeaseJournal> {
        self.change(|log, tick| log.begin(tick, lease.clone()));
        self.cells.lock().insert(lease.clone(), cell);
        Arc::new(LeaseJournal {
            node: Arc::clone(self),
            lease,
            saves: Mutex::default(),
        })
    }

    pub(super) fn end_lease(&self, lease: &LeaseId) {
        self.cells.lock().remove(lease);
        self.change(|log, tick| log.end(tick, lease));
    }

    /// Uses the log with the present tick. The tick is read under the lock, so no note gets a tick
    /// that a page has called complete.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut JournalLog, Tick) -> T) -> T {
        let second = self.next_second();
        let mut log = self.log.lock();
        change(&mut log, self.tick.raise(second))
    }

    /// Waits for the end of the requested tick, and returns the notes from that tick on.
    pub(crate) async fn page(&self, run: u64, request: JournalRequest) -> JournalPage {
        // After a restart of all nodes, only the archive knows a tick that is ahead of the time.
        let known = request.from.filter(|it| *it < TICK_MAX).unwrap_or(0);
        let tick = self.tick.raise(self.next_second().max(known));
        let from = request.from.unwrap_or(tick);
        self.followers.send_modify(|all| {
            all.retain(|_, (asked, _)| asked.elapsed() < FOLLOWS_FOR);
            if all.len() < FOLLOWERS_MAX || all.contains_key(&run) {
                all.insert(run, (Instant::now(), from));
            }
        });
        if tick == from {
            let left = from
                .next_multiple_of(SECOND)
                .saturating_sub(self.clock.passed().0);
            sleep(WAIT_MAX.min(Duration::from_millis(left + 1))).await;
            // Clocks that were far ahead have left this tick, and the time would not end it (H1).
            if from > self.clock.guess().0.saturating_add(2 * SECOND) {
                self.tick.raise(from + 1);
            }
        }
        let (from, time) = (Some(from), self.clock.guess());
        let cells = self.cells.lock();
        self.change(|log, tick| {
            for (lease, _) in cells.iter().filter(|(_, cell)| cell.is_valid()) {
                log.confirm(tick, lease);
            }
            log.page(tick, time, JournalRequest { from, ..request })
        })
    }

    /// Waits a little until the followers have all notes, so that a planned stop opens no gap.
    pub(crate) async fn hand_in(&self) {
        let last = self.change(|_, tick| tick);
        let mut followers = self.followers.subscribe();
        let are_done = followers.wait_for(|all| {
            (all.values()).all(|(asked, from)| *from > last || asked.elapsed() >= FOLLOWS_FOR)
        });
        drop(timeout(STOP_WAIT, are_done).await);
    }

    pub(crate) fn note_report(&self, report: ArchiveReport) {
        self.ages
            .lock()
            .handle_report(self.started.elapsed(), report);
    }

    /// Returns the age of the newest moment that all archives can restore, as far as it is known.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.ages.lock().age(self.now())
    }

    /// Returns the same for the archive of each confined place alone.
    pub(crate) fn place_ages(&self) -> BTreeMap<String, Option<Duration>> {
        self.ages.lock().place_ages(self.now())
    }

    /// Returns the age that an alert should use. Without a moment, it is the age of this node.
    pub(crate) fn alert_age(&self) -> Duration {
        self.age().unwrap_or_else(|| self.started.elapsed())
    }

    /// Returns a sentence for each archive that is behind, and logs the first one once.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut ages = self.ages.lock();
        let problems = ages.problems(self.started.elapsed(), self.now());
        if ages.is_news(!problems.is_empty()) {
            tracing::warn!("{}", problems[0]);
        }
        problems
    }

    fn now(&self) -> WallTime {
        self.clock.earliest_guess()
    }

    /// Returns the whole second after the time that has surely passed (H1).
    fn next_second(&self) -> Tick {
        (self.clock.passed().0 / SECOND + 1).saturating_mul(SECOND)
    }
}
