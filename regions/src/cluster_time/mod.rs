//! [`ClusterTime`]: the time by which reminders become due and lifetimes end. It comes from the
//! wall clocks of a majority of the voters, so one wrong clock does no harm. This file drives a
//! [`ClockTable`], which does the arithmetic.
//!
//! From the first use of the clock on, the node asks all voters for their time twice a minute. In
//! between, and while they are silent, it advances their last answers by its own monotonic clock.
//! If the answers disagree, the node also asks for *hearsay*: what another node has heard from the
//! voters that this node cannot reach.
//!
//! - `table`: the last answers of the voters, and the time that follows from them.
//! - `review`: the warnings about clocks that disagree or jump.

mod review;
mod table;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use quorate::ActorRef;
use quorate::host::{ClockFuture, Mutex, WallClock};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use self::review::{ClockReview, ERROR_MAX};
use self::table::{ClockSample, ClockTable, Interval};
use crate::discovery::Contacts;
use crate::id::{HostPort, RegionName, ResourceId};
use crate::mutations::Mutation;
use crate::os::wall_clock;
use crate::records::WallTime;
use crate::rpc::{HeardClocks, KnownRegions, RemoteActors, Voter};

/// The time between two rounds of requests to a region.
const ROUND_INTERVAL: Duration = Duration::from_secs(30);
/// The time between two rounds while this node does not know the time precisely.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Time limit for the connection to a node, and for its answer.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// The most nodes of a region that are asked at once.
const ASKED_MAX: usize = 5;
/// How long after the start of a lease [`ClusterTime::now`] still waits for answers.
const FIRST_ANSWERS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long [`ClusterTime::has_passed`] waits for the first answers of a majority.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(10);

/// A clock that shows the time which a majority of the regions has reached. Clones share the
/// voters' answers.
#[derive(Clone)]
pub(crate) struct ClusterTime {
    shared: Arc<Shared>,
    /// The only region whose clocks count, for a regional name. `None` stands for all regions.
    scope: Option<RegionName>,
    /// The instant from which [`now`](Self::now) does not wait for answers any more.
    waits_until: Instant,
}

struct Shared {
    table: Mutex<ClockTable>,
    review: Mutex<ClockReview>,
    /// The instant of the clock's first use. The table measures all instants from here.
    first_use: OnceLock<Instant>,
    used: Notify,
    /// Signals each change of the table to the tasks that wait for a time or for answers.
    news: watch::Sender<()>,
    /// Wakes the tasks that poll the voters, so that they begin their next round at once.
    wanted: watch::Sender<()>,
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
            review: Mutex::default(),
            first_use: OnceLock::new(),
            used: Notify::new(),
            news: watch::Sender::default(),
            wanted: watch::Sender::default(),
            skipped,
        });
        Self {
            shared,
            scope: None,
            waits_until: Instant::now(),
        }
    }

    /// Returns the clock for a new lease on this resource. Only the regions that vote on the
    /// resource count for it.
    pub(crate) fn of(&self, resource: &ResourceId) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            scope: resource.scope.region().cloned(),
            waits_until: Instant::now() + FIRST_ANSWERS_TIMEOUT,
        }
    }

    /// Returns the time from which a delay should count. This is an upper bound on the current
    /// time, so use [`passed`](Self::passed) to decide what is due or has expired.
    ///
    /// The first calls under a lease wait until enough clocks have answered. A lifetime that was
    /// counted from this node's own clock would end early if that clock were behind.
    pub(crate) async fn now(&self) -> WallTime {
        let (origin, scope) = (self.origin(), self.scope.as_ref());
        let is_decided = || self.shared.table.lock().is_decided(origin.elapsed(), scope);
        let may_wait = Instant::now() < self.waits_until && !Mutation::TakesOwnTime.is_planted();
        if may_wait && !is_decided() {
            let mut news = self.shared.news.subscribe();
            self.shared.wanted.send_replace(());
            drop(timeout_at(self.waits_until, news.wait_for(|()| is_decided())).await);
        }
        self.guess()
    }

    /// Like [`now`](Self::now), but neither waits for answers nor starts asking the voters.
    pub(crate) fn guess(&self) -> WallTime {
        let (own, scope) = (wall_clock::now().into(), self.scope.as_ref());
        let latest = self.shared.table.lock().latest(self.elapsed(), scope, own);
        self.with_skipped(latest)
    }

    /// Returns the time that has [passed](Self::passed), or a [guess](Self::guess) until a majority
    /// has answered.
    pub(crate) fn earliest_guess(&self) -> WallTime {
        let passed = self
            .shared
            .table
            .lock()
            .passed(self.elapsed(), self.scope.as_ref());
        match passed {
            WallTime(0) => self.guess(),
            passed => self.with_skipped(passed),
        }
    }

    /// Returns the time that has surely passed. It is near 0 until a majority has answered.
    pub(crate) fn passed(&self) -> WallTime {
        let now = self.origin().elapsed();
        let passed = self.shared.table.lock().passed(now, self.scope.as_ref());
        self.with_skipped(passed)
    }

    /// Returns whether this time has [passed](Self::passed). If the node's own clock says so, but
    /// no majority has answered yet, this waits for the answers. Returns `None` if they do not
    /// arrive.
    pub(crate) async fn has_passed(&self, time: WallTime) -> Option<bool> {
        if self.now().await < time {
            return Some(false);
        }
        let (origin, scope) = (self.origin(), self.scope.as_ref());
        let mut news = self.shared.news.subscribe();
        let known =
            news.wait_for(|()| self.shared.table.lock().passed(origin.elapsed(), scope).0 > 0);
        let is_known = timeout(MAJORITY_TIMEOUT, known).await.is_ok();
        is_known.then(|| time <= self.passed())
    }

    /// Completes when this time has [passed](Self::passed).
    pub(crate) async fn sleep_until(&self, time: WallTime) {
        let mut news = self.shared.news.subscribe();
        let mut skipped = self.shared.skipped.subscribe();
        while let left @ 1.. = time.0.saturating_sub(self.passed().0) {
            // Sleep for about half of a long wait, and then check again. Otherwise the drift of
            // this node's clock would add up over the whole wait.
            let left = Duration::from_millis(left);
            tokio::select! {
                () = sleep(left.min(ROUND_INTERVAL + left / 2)) => {}
                _ = news.changed() => {}
                _ = skipped.changed() => {}
            }
        }
    }

    /// Waits until this node's own clock shows `time` too. Otherwise a handler that computes the
    /// next midnight from that clock would choose the same midnight again. A clock that is so far
    /// behind that the status names it delays nothing.
    async fn await_own_clock(&self, time: WallTime) {
        let own = self.with_skipped(wall_clock::now().into());
        if let lag @ 1..=ERROR_MAX = time.0.saturating_sub(own.0) {
            sleep(Duration::from_millis(lag)).await;
        }
    }

    /// Returns a sentence for each problem of the clocks, and logs those that are new.
    pub(crate) fn problems(&self) -> Vec<String> {
        let (now, own) = (self.origin().elapsed(), wall_clock::now().into());
        let mut review = self.shared.review.lock();
        review.update(&self.shared.table.lock(), now, own)
    }

    /// Returns a function that lists the clocks which this node has heard, as hearsay for other
    /// nodes.
    pub(crate) fn heard_clocks(&self) -> HeardClocks {
        let clock = self.clone();
        Arc::new(move || clock.shared.table.lock().clocks(clock.elapsed(), None))
    }

    /// Asks the voters for their time, from the first use of the clock on.
    pub(crate) async fn run(self, mut regions: KnownRegions, actors: Arc<RemoteActors<Voter>>) {
        self.shared.used.notified().await;
        loop {
            let list = regions.borrow_and_update().clone();
            // A region that this node cannot find counts as silent.
            match &list.set {
                Some(set) => self
                    .shared
                    .table
                    .lock()
                    .set_regions(set.regions.keys().cloned()),
                None => self
                    .shared
                    .table
                    .lock()
                    .set_regions(list.all().map(|it| it.0.clone())),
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
        let is_settled = || {
            self.shared
                .table
                .lock()
                .is_settled(self.elapsed(), Some(region))
        };
        let mut voters: Vec<HostPort> = Vec::new();
        loop {
            let mut wanted = self.shared.wanted.subscribe();
            let (mut asked, mut has_answer) = (BTreeSet::new(), false);
            loop {
                // Fall back on the addresses from discovery if no known voter answers. A voter's
                // address may have changed, and any node can name the current voters.
                let lacks_voters = !has_answer
                    && voters.iter().all(|it| asked.contains(it))
                    && !Mutation::AsksNoContacts.is_planted();
                let others = (lacks_voters || !is_settled()).then(|| contacts.borrow().targets());
                let nodes = voters.iter().cloned().chain(others.into_iter().flatten());
                let nodes = nodes.filter(|it| asked.insert(it.clone())).take(ASKED_MAX);
                let requests: Vec<_> = nodes.map(|it| self.ask(region, it, actors)).collect();
                if requests.is_empty() {
                    break;
                }
                if let Some(named) = join_all(requests).await.into_iter().flatten().next() {
                    (voters, has_answer) = (named, true);
                }
            }
            let pause = if is_settled() && !self.needs_hearsay(region) {
                ROUND_INTERVAL
            } else {
                RETRY_INTERVAL
            };
            drop(timeout(pause, wanted.changed()).await);
        }
    }

    /// Asks one node for its time, and records it. Returns the addresses of its region's voters.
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
            shown: Interval::at(WallTime(reply.millis)),
            asked,
            answered: self.origin().elapsed(),
        };
        let (names, addresses): (Vec<_>, Vec<_>) = reply.voters.into_iter().unzip();
        let is_news = self
            .shared
            .table
            .lock()
            .handle_answer(region, &reply.node, names, sample);
        if is_news {
            self.shared.news.send_replace(());
        }
        if self.needs_hearsay(region) {
            if is_news {
                // Start another round, because the voters that answered earlier were not asked for
                // hearsay.
                self.shared.wanted.send_replace(());
            }
            self.ask_for_hearsay(&voter).await;
        }
        Some(
            addresses
                .iter()
                .filter_map(|it| HostPort::parse(it))
                .collect(),
        )
    }

    /// Returns whether the clocks that this node has heard disagree, and others are missing.
    /// Hearsay is used only then, to decide between those clocks, so one node cannot dictate the
    /// time of the cluster.
    fn needs_hearsay(&self, region: &RegionName) -> bool {
        let (table, now) = (self.shared.table.lock(), self.elapsed());
        (table.is_disputed(now, None) || table.is_disputed(now, Some(region)))
            && !Mutation::AsksNoHearsay.is_planted()
    }

    /// Asks a node for the clocks that it has heard, and records them.
    async fn ask_for_hearsay(&self, voter: &ActorRef<Voter>) {
        let asked = self.elapsed();
        if let Ok(clocks) = voter.heard_clocks().timeout(ASK_TIMEOUT).await
            && self
                .shared
                .table
                .lock()
                .handle_hearsay(clocks, (asked, self.elapsed()))
        {
            self.shared.news.send_replace(());
        }
    }

    /// Returns the time since the clock's first use. Unlike `origin`, this does not count as a use.
    fn elapsed(&self) -> Duration {
        let origin = self.shared.first_use.get();
        origin.map(Instant::elapsed).unwrap_or_default()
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

    fn passed(&self, now: SystemTime) -> SystemTime {
        self.passed().min(now.into()).into()
    }

    fn sleep_until(&self, time: SystemTime) -> ClockFuture<()> {
        let clock = self.clone();
        Box::pin(async move {
            clock.sleep_until(time.into()).await;
            clock.await_own_clock(time.into()).await;
        })
    }
}
