//! [`NodeJournal`]: the journal of a node. It stamps recent saves with the current *tick*, a
//! logical time, and serves them to its *followers*, the runs of `quorate archive run` and of
//! `quorate backup`. Without an archive, it takes notes only while a backup follows it (B4).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::host::{Mutex, SharedTick, erased};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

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
/// A request for this tick or a later one does not raise the node's tick, so ticks cannot overflow.
const TICK_MAX: Tick = 1 << 60;
/// The longest time for which a request waits for the end of its tick.
const WAIT_MAX: Duration = Duration::from_millis(1_100);
/// How long a command counts as a follower after its last request.
const FOLLOWS_FOR: Duration = Duration::from_secs(5);
/// The longest time for which a node that stops waits for its followers.
const STOP_WAIT: Duration = Duration::from_secs(4);
/// The most followers that a node waits for.
const FOLLOWERS_MAX: usize = 16;
/// The time without a request after which a backup counts as dead.
const BACKUP_SILENCE: Duration = Duration::from_secs(30);
/// The size of a journal that only backups use, in MiB.
const BACKUP_MIB: u16 = 64;

/// The journal of a node.
pub(crate) struct NodeJournal {
    pub(crate) has_archive: bool,
    /// Whether saves are noted. It changes only under the lock of `log`.
    is_on: AtomicBool,
    /// The time of the last request of each backup that has not ended.
    backups: Mutex<BTreeMap<u64, Instant>>,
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
    pub(crate) fn new(config: &Config, tick: SharedTick, clock: ClusterTime) -> Arc<Self> {
        let mib = config.archives().map(|it| it.1.journal_mib).max();
        let urls = config
            .archives()
            .map(|(place, it)| (place.map(ToString::to_string), &*it.url));
        if mib.is_some() {
            // The first use of the clock begins to ask the voters.
            clock.passed();
        }
        Arc::new(Self {
            has_archive: mib.is_some(),
            is_on: AtomicBool::new(mib.is_some()),
            backups: Mutex::default(),
            tick,
            clock,
            log: Mutex::new(JournalLog::new(
                usize::from(mib.unwrap_or(BACKUP_MIB)) << 20,
            )),
            cells: Mutex::default(),
            followers: watch::Sender::default(),
            ages: Mutex::new(ArchiveAges::new(urls)),
            started: Instant::now(),
        })
    }

    /// Takes notes from now on, until this backup ends or falls silent.
    pub(crate) async fn serve_backup(self: &Arc<Self>, run: u64) {
        // The ticks need the cluster's time.
        self.clock.now().await;
        let (mut backups, second) = (self.backups.lock(), self.next_second());
        if backups.insert(run, Instant::now()).is_none() {
            tokio::spawn(erased(end_when_silent(Arc::downgrade(self), run)));
        }
        let mut log = self.log.lock();
        if !self.is_on.swap(true, Ordering::SeqCst) {
            self.tick.raise(log.resume(self.tick.raise(second)));
        }
    }

    pub(crate) fn end_backup(&self, run: u64) {
        let mut backups = self.backups.lock();
        if backups.remove(&run).is_none() {
            return;
        }
        self.followers
            .send_if_modified(|all| all.remove(&run).is_some());
        if backups.is_empty() && !self.has_archive {
            let mut log = self.log.lock();
            self.is_on.store(false, Ordering::SeqCst);
            log.clear(self.tick.raise(0));
        }
    }

    /// Returns whether saves are noted. A save counts itself as missed before this load, and
    /// `serve_backup` stores before a copy reads that count. Both use `SeqCst`, so no save is both
    /// unnoted and unknown to the copy.
    pub(super) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::SeqCst)
    }

    /// Begins the notes of a lease, before its first load.
    pub(crate) fn begin_lease(
        self: &Arc<Self>,
        lease: LeaseId,
        cell: Arc<ValidityCell>,
    ) -> Arc<LeaseJournal> {
        // A lease that begins unnoted gets the tick 0, so that it continues no earlier lease.
        self.change(|log, tick| log.begin(tick.unwrap_or(0), lease.clone()));
        self.cells.lock().insert(lease.clone(), cell);
        Arc::new(LeaseJournal {
            node: Arc::clone(self),
            lease,
            saves: Mutex::default(),
            missed: 0.into(),
        })
    }

    pub(super) fn end_lease(&self, lease: &LeaseId) {
        self.cells.lock().remove(lease);
        self.change(|log, tick| match tick {
            Some(tick) => log.end(tick, lease),
            None => log.forget(lease),
        });
    }

    /// Runs `change` on the log with the current tick, or with `None` while no notes are taken. The
    /// tick is read under the lock, so no note can be added to a tick that a page has already
    /// reported as complete.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut JournalLog, Option<Tick>) -> T) -> T {
        let mut log = self.log.lock();
        let tick = self.is_on().then(|| self.tick.raise(self.next_second()));
        change(&mut log, tick)
    }

    /// Waits for the end of the requested tick, and returns the notes from that tick on.
    pub(crate) async fn page(&self, run: u64, request: JournalRequest) -> JournalPage {
        // Raise this node's tick to the requested one, because ticks must never go back. If wrong
        // clocks had pushed the ticks ahead of the real time, and all nodes have restarted since,
        // only the archive still knows the highest tick.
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
            // If this tick comes from clocks that were far ahead, the real time will not reach it
            // soon. End the tick by adding 1 instead (H1).
            if from > self.clock.guess().0.saturating_add(2 * SECOND) {
                self.tick.raise(from + 1);
            }
        }
        let (from, time) = (Some(from), self.clock.guess());
        let cells = self.cells.lock();
        self.change(|log, tick| {
            // Only a backup that counts as dead can find the journal off, and gets an empty page.
            let tick = tick.unwrap_or(0);
            for (lease, _) in cells.iter().filter(|(_, cell)| cell.is_valid()) {
                log.confirm(tick, lease);
            }
            log.page(tick, time, JournalRequest { from, ..request })
        })
    }

    /// Waits a little until the followers have all notes, so that a planned stop opens no gap.
    pub(crate) async fn hand_in(&self) {
        let Some(last) = self.change(|_, tick| tick) else {
            return;
        };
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

    /// Returns the age of the newest restorable moment in the archive of each confined place.
    pub(crate) fn place_ages(&self) -> BTreeMap<String, Option<Duration>> {
        self.ages.lock().place_ages(self.now())
    }

    /// Returns the age for the alert metric. While no moment is known, that is the node's uptime.
    pub(crate) fn alert_age(&self) -> Duration {
        self.age().unwrap_or_else(|| self.started.elapsed())
    }

    /// Returns a sentence for each archive that is behind. Logs the first sentence if there was no
    /// problem at the last call.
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

async fn end_when_silent(journal: Weak<NodeJournal>, run: u64) {
    let last_request = || journal.upgrade()?.backups.lock().get(&run).copied();
    while let Some(last) = last_request().filter(|it| it.elapsed() < BACKUP_SILENCE) {
        sleep_until(last + BACKUP_SILENCE).await;
    }
    if let Some(journal) = journal.upgrade() {
        journal.end_backup(run);
    }
}
