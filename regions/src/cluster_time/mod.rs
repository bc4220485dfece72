//! [`ClusterTime`]: the time for reminders and lifetimes. Drives a [`ClockTable`].
//!
//! From its first use on, it asks all voters twice a minute. In between, and while they are silent,
//! this node's monotonic clock counts on from their last answers.

mod table;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use quorate::{ClockFuture, WallClock};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::config::HostPort;
use crate::discovery::Contacts;
use crate::id::{RegionName, ResourceId};
use crate::os::wall_clock;
use crate::records::WallTime;
use crate::rpc::{KnownRegions, RemoteActors, Voter};

use self::table::{ClockSample, ClockTable};

/// The time between two rounds of requests to a region.
const ROUND_INTERVAL: Duration = Duration::from_secs(30);
/// The same while this node does not know the time.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Time limit for the connection to a node, and for its answer.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// The most nodes of a region that are asked at once.
const ASKED_MAX: usize = 5;
/// How long after the first use [`ClusterTime::now`] still waits for answers.
const FIRST_ANSWERS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long [`ClusterTime::has_passed`] waits for the first answers of a majority.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a majority of the regions has passed. Clones share their knowledge.
#[derive(Clone)]
pub(crate) struct ClusterTime {
    shared: Arc<Shared>,
    /// The only region whose clocks count.
    scope: Option<RegionName>,
}

struct Shared {
    table: Mutex<ClockTable>,
    /// The origin of the table's instants.
    first_use: OnceLock<Instant>,
    used: Notify,
    /// Changes when sleepers must look at the table again.
    news: watch::Sender<()>,
    /// The time that a test has skipped.
    skipped: watch::Sender<Duration>,
}

impl ClusterTime {
    /// Creates a clock that knows no time until it [runs](Self::run).
    pub(crate) fn new(
        regions: impl IntoIterator<Item = RegionName>,
        skipped: watch::Sender<Duration>,
    ) -> Self {
        let shared = Arc::new(Shared {
            table: Mutex::new(ClockTable::new(regions)),
            first_use: OnceLock::new(),
            used: Notify::new(),
            news: watch::Sender::default(),
            skipped,
        });
        Self {
            shared,
            scope: None,
        }
    }

    /// Returns the clock of the regions that vote about this resource.
    pub(crate) fn of(&self, resource: &ResourceId) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            scope: resource.scope.region().cloned(),
        }
    }

    /// Returns the time from which a delay counts. It may be a round trip ahead, so only
    /// [`passed`](Self::passed) says what is due.
    ///
    /// Only the first calls wait. Until a majority has answered, this is the node's own time.
    pub(crate) async fn now(&self) -> WallTime {
        let (origin, scope) = (self.origin(), self.scope.as_ref());
        let deadline = origin + FIRST_ANSWERS_TIMEOUT;
        if Instant::now() < deadline {
            let mut news = self.shared.news.subscribe();
            let settled = news.wait_for(|()| self.table().is_settled(origin.elapsed(), scope));
            drop(timeout_at(deadline, settled).await);
        }
        self.guess()
    }

    /// As [`now`](Self::now), without waiting for answers, and without beginning to ask.
    pub(crate) fn guess(&self) -> WallTime {
        let now = self.shared.first_use.get().map(Instant::elapsed);
        let (own, scope) = (wall_clock::now().into(), self.scope.as_ref());
        let latest = self.table().latest(now.unwrap_or_default(), scope, own);
        self.with_skipped(latest)
    }

    /// Returns the time that has surely passed. It is near 0 until a majority has answered.
    pub(crate) fn passed(&self) -> WallTime {
        let now = self.origin().elapsed();
        let passed = self.table().passed(now, self.scope.as_ref());
        self.with_skipped(passed)
    }

    /// Returns whether this time has [passed](Self::passed). While no majority has answered, a time
    /// that the node's own clock has passed waits for the answers, and gives `None` without them.
    pub(crate) async fn has_passed(&self, time: WallTime) -> Option<bool> {
        if self.now().await < time {
            return Some(false);
        }
        let (origin, scope) = (self.origin(), self.scope.as_ref());
        let mut news = self.shared.news.subscribe();
        let known = news.wait_for(|()| self.table().passed(origin.elapsed(), scope).0 > 0);
        let is_known = timeout(MAJORITY_TIMEOUT, known).await.is_ok();
        is_known.then(|| time <= self.passed())
    }

    /// Completes when this time has [passed](Self::passed).
    pub(crate) async fn sleep_until(&self, time: WallTime) {
        let mut news = self.shared.news.subscribe();
        let mut skipped = self.shared.skipped.subscribe();
        while let left @ 1.. = time.0.saturating_sub(self.passed().0) {
            // Half of a long wait at a time, or this node's drift would add up.
            let left = Duration::from_millis(left);
            tokio::select! {
                () = sleep(left.min(ROUND_INTERVAL + left / 2)) => {}
                _ = news.changed() => {}
                _ = skipped.changed() => {}
            }
        }
    }

    /// Asks the voters for their time, from the first use of the clock on.
    pub(crate) async fn run(self, mut regions: KnownRegions, actors: Arc<RemoteActors<Voter>>) {
        self.shared.used.notified().await;
        loop {
            let list = regions.borrow_and_update().clone();
            // A region that this node cannot find counts as silent.
            match &list.set {
                Some(set) => self.table().set_regions(set.regions.keys().cloned()),
                None => self.table().set_regions(list.all().map(|it| it.0.clone())),
            }
            let voting = list.voting();
            let asking = voting.map(|(name, it)| self.follow(name, &it.contacts, &actors));
            tokio::select! {
                Some(()) = async { join_all(asking).await.pop() } => {}
                changed = regions.changed() => if changed.is_err() {
                    return;
                }
            }
        }
    }

    async fn follow(
        &self,
        region: &RegionName,
        contacts: &watch::Receiver<Contacts>,
        actors: &RemoteActors<Voter>,
    ) {
        let is_settled = |scope| self.table().is_settled(self.origin().elapsed(), scope);
        let mut voters: Vec<HostPort> = Vec::new();
        loop {
            let mut asked = BTreeSet::new();
            loop {
                // Any node can name the voters, and a voter may have another address by now.
                let others = (!is_settled(Some(region))).then(|| contacts.borrow().targets());
                let nodes = voters.iter().cloned().chain(others.into_iter().flatten());
                let nodes = nodes.filter(|it| asked.insert(it.clone())).take(ASKED_MAX);
                let requests: Vec<_> = nodes.map(|it| self.ask(region, it, actors)).collect();
                if requests.is_empty() {
                    break;
                }
                let answers = join_all(requests).await;
                voters = answers.into_iter().flatten().next().unwrap_or(voters);
            }
            let is_known = is_settled(Some(region));
            sleep(if is_known {
                ROUND_INTERVAL
            } else {
                RETRY_INTERVAL
            })
            .await;
        }
    }

    /// Notes the time of one node. Returns the addresses of its region's voters.
    async fn ask(
        &self,
        region: &RegionName,
        node: HostPort,
        actors: &RemoteActors<Voter>,
    ) -> Option<Vec<HostPort>> {
        let voter = actors.get_in(region, &node, ASK_TIMEOUT).await.ok()?;
        let asked = self.origin().elapsed();
        let reply = voter.time().timeout(ASK_TIMEOUT).await.ok()??;
        let sample = ClockSample {
            time: WallTime(reply.millis),
            asked,
            answered: self.origin().elapsed(),
        };
        let (names, addresses): (Vec<_>, Vec<_>) = reply.voters.into_iter().unzip();
        let is_news = self
            .table()
            .handle_answer(region, &reply.node, names, sample);
        if is_news {
            self.shared.news.send_replace(());
        }
        Some(
            addresses
                .iter()
                .filter_map(|it| HostPort::parse(it))
                .collect(),
        )
    }

    fn origin(&self) -> Instant {
        *self.shared.first_use.get_or_init(|| {
            self.shared.used.notify_one();
            Instant::now()
        })
    }

    fn with_skipped(&self, time: WallTime) -> WallTime {
        let skipped = u64::try_from(self.shared.skipped.borrow().as_millis());
        WallTime(time.0.saturating_add(skipped.unwrap_or(u64::MAX)))
    }

    fn table(&self) -> MutexGuard<'_, ClockTable> {
        let table = self.shared.table.lock();
        table.unwrap_or_else(PoisonError::into_inner)
    }
}

impl WallClock for ClusterTime {
    fn now(&self) -> ClockFuture<SystemTime> {
        let clock = self.clone();
        Box::pin(async move { clock.now().await.into() })
    }

    fn now_at_once(&self) -> SystemTime {
        // The first use begins to ask the voters.
        self.origin();
        self.guess().into()
    }

    fn sleep_until(&self, time: SystemTime) -> ClockFuture<()> {
        let clock = self.clone();
        Box::pin(async move { clock.sleep_until(time.into()).await })
    }
}
