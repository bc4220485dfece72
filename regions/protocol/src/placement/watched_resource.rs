//! One resource that this node does not hold: its state in each region, and when to try to win it.

use std::time::Duration;

use crate::id::{Epoch, ProcessId, RegionName};
use crate::lease::{ProbeResult, Time, Timing};

use super::pace::Pace;
use super::rank::AttemptSlot;

/// How long after the predicted expiry of a grant its region is probed again. The margin is needed
/// because the clocks of two hosts differ slightly.
pub(super) const EXPIRY_MARGIN: Duration = Duration::from_millis(3);
/// Shortest time between two probes, even for an urgent resource.
const PROBE_EVERY_MIN: Duration = Duration::from_millis(25);
/// The minimum time between two probes of a shard, in round trips. It keeps probes from using more
/// than a fixed fraction of a slow machine's time.
const ROUND_TRIPS_PER_PROBE: u32 = 8;
/// The maximum number of lease terms for which this node leaves a free shard to better-ranked nodes
/// that are still busy winning other shards.
const DEFERRED_TERMS_MAX: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct WatchedResource {
    /// The name that the resource belongs to, if it is a shard. Attempts for singletons take
    /// priority over attempts for shards.
    pub(super) shard_of: Option<String>,
    /// The holder that a quorum of regions named for this shard. It is cleared when there is a
    /// reason to expect a change.
    pub(super) settled: Option<(ProcessId, Epoch)>,
    /// Last result of each region, with the time when it arrived.
    pub(super) results: Vec<(RegionName, Time, ProbeResult)>,
    /// When the last probe was sent. Results from before that time are used only to find the
    /// holder, and not to decide that the resource is free. `None` if a holder has announced itself
    /// since that probe.
    pub(super) probed_at: Option<Time>,
    pub(super) probe_at: Time,
    /// From this time on, the resource is included in any probe that is sent for other resources.
    pub(super) joins_at: Time,
    /// The last holder that a region has named.
    pub(super) last_holder: Option<ProcessId>,
    /// Until this time, this node lets another node try first.
    pub(super) yields_until: Time,
    /// Until this time, this node goes first and ignores the delay of its rank.
    pub(super) preferred_until: Time,
    /// Since when a quorum is known to have no live grant.
    pub(super) free_since: Option<Time>,
    /// When this node tries, if the resource stays free.
    pub(super) try_at: Option<Time>,
    /// The epoch of a lease that is being released. The next attempt can then skip the Probe and
    /// the Prepare (L43).
    pub(super) follows: Option<Epoch>,
    /// The number of better-ranked nodes, which try before this node.
    pub(super) better: u32,
    /// Whether this node holds the resource or is trying to win it. Then it is not probed.
    pub(super) busy: bool,
    /// When the current attempt began.
    pub(super) tried_at: Option<Time>,
    /// Whether this node's ref to the singleton currently reaches no actor. The resource is then
    /// probed more often.
    pub(super) urgent: bool,
    /// When this node learned that the resource is being released. The Release reaches the regions
    /// one after another, so the resource is probed often for a short time.
    pub(super) closely_since: Option<Time>,
}

impl WatchedResource {
    /// Returns the longest time between two probes. A resource that is held is probed only often
    /// enough to know its holder. That is sufficient, because a release is reported to this node,
    /// and a probe is planned for the time when the grants would expire.
    pub(super) fn probe_interval(
        &self,
        now: Time,
        (timing, pace): (&Timing, &Pace),
        is_held: bool,
    ) -> Duration {
        let longest = 3 * timing.renew_interval();
        let interval = match self.closely_since {
            Some(since) => {
                return (now.since(since) / 2)
                    .max(PROBE_EVERY_MIN)
                    .max(pace.round_trip());
            }
            _ if self.urgent => timing.retry_interval(),
            _ if is_held => return longest,
            _ => timing.renew_interval(),
        };
        if self.shard_of.is_none() {
            return interval;
        }
        let slowed = ROUND_TRIPS_PER_PROBE * pace.round_trip();
        interval.max(slowed).min(longest)
    }

    /// Records that a probe was sent, and schedules the next probe in case no answers arrive. If
    /// answers do arrive, they set a new time.
    pub(super) fn probe_sent(&mut self, now: Time, (timing, pace): (&Timing, &Pace)) {
        self.closely_since
            .take_if(|since| now.since(*since) >= 2 * timing.retry_interval());
        let wait = self.probe_interval(now, (timing, pace), false);
        let answered = (4 * pace.round_trip()).min(timing.answer_timeout());
        self.probe_after(now, wait.max(answered));
        self.probed_at = Some(now);
    }

    /// Plans the next probe.
    pub(super) fn probe_after(&mut self, now: Time, wait: Duration) {
        (self.joins_at, self.probe_at) = (now.after(wait * 2 / 3), now.after(wait));
    }

    /// Schedules a probe in a moment, and frequent probes for a short time after that. While this
    /// node lets another node go first, it waits for that node's announcement instead.
    pub(super) fn watch_closely(&mut self, now: Time) {
        self.closely_since = Some(now);
        let wait = self.yields_until.since(now).max(PROBE_EVERY_MIN);
        if now.after(wait) < self.probe_at {
            self.probe_after(now, wait);
        }
    }

    /// Records the answer of a region.
    pub(super) fn record(&mut self, now: Time, region: &RegionName, result: ProbeResult) {
        if let Some(live) = result.live {
            self.last_holder = Some(live.process);
        }
        match self.results.iter_mut().find(|(of, ..)| of == region) {
            Some((_, at, known)) => (*at, *known) = (now, result),
            None => self.results.push((region.clone(), now, result)),
        }
    }

    /// Returns the holder that a quorum of regions has named after `since`.
    pub(super) fn holder(&self, since: Time, quorum: usize) -> Option<(ProcessId, Epoch)> {
        let named = self
            .results
            .iter()
            .filter_map(|(_, at, result)| match result.live {
                Some(live) if *at >= since => Some((live.process, live.epoch)),
                _ => None,
            });
        let is_agreed = |holder: &_| named.clone().filter(|it| it == holder).count() >= quorum;
        named.clone().find(is_agreed)
    }

    /// Returns the holder of a shard, if a quorum has named it since the last probe and this node
    /// has no reason to expect a change.
    pub(super) fn steady_holder(&self, quorum: usize) -> Option<(ProcessId, Epoch)> {
        if self.shard_of.is_none() || self.urgent || self.closely_since.is_some() {
            return None;
        }
        self.holder(self.probed_at?, quorum)
    }

    /// Decides whether the resource is free and when to probe again, from the results since the
    /// last probe. `voters` regions decide, of which `quorum` must agree. Returns false if too few
    /// have answered.
    pub(super) fn evaluate(
        &mut self,
        now: Time,
        (voters, quorum): (usize, usize),
        (timing, pace): (&Timing, &Pace),
    ) -> bool {
        let Some(probed_at) = self.probed_at else {
            return false;
        };
        let mut waits = Vec::with_capacity(voters);
        for (_, at, result) in &self.results {
            if *at >= probed_at {
                let live = result.live.map_or(Duration::ZERO, |live| live.remaining);
                waits.push(live.saturating_sub(now.since(*at)));
            }
        }
        if waits.len() < quorum {
            return false;
        }
        waits.sort_unstable();
        let wait = waits[quorum - 1];
        if wait.is_zero() {
            self.free_since.get_or_insert(now);
            self.closely_since = None;
            self.probe_after(now, self.probe_interval(now, (timing, pace), false));
            return true;
        }
        // The resource may be free in the regions that have not answered yet. It counts as held
        // only if it could not be free in a quorum even then. Otherwise an incomplete set of
        // answers would cancel this node's planned attempt.
        let is_held = waits.iter().filter(|wait| !wait.is_zero()).count() + quorum > voters;
        if is_held {
            (self.free_since, self.try_at, self.follows) = (None, None, None);
        }
        let expiry = (wait + EXPIRY_MARGIN).max(PROBE_EVERY_MIN);
        let interval = self.probe_interval(now, (timing, pace), is_held);
        self.probe_after(now, expiry.min(interval));
        true
    }

    /// Plans the attempt for a free resource, after the delay that `slot` returns for this node's
    /// rank.
    pub(super) fn plan_attempt(
        &mut self,
        now: Time,
        (timing, pace): (&Timing, &Pace),
        slot: impl FnOnce(Option<ProcessId>) -> Option<AttemptSlot>,
    ) {
        let Some(free_since) = self.free_since.filter(|_| !self.busy) else {
            return;
        };
        if now < self.preferred_until {
            self.try_at.get_or_insert(now);
            return;
        }
        // When an attempt is planned again, its delay still counts from the original start.
        // Otherwise frequent changes of the ranks would put the attempt off for ever.
        let start = if self.try_at.is_some() {
            free_since
        } else {
            now
        };
        self.free_since = Some(start);
        self.try_at = slot(self.last_holder).map(|slot| {
            self.better = slot.better;
            // Each node with a better rank needs the time of an attempt to win.
            let attempts = (pace.attempt_time() * slot.better).min(timing.term);
            start.max(self.yields_until).after(slot.delay + attempts)
        });
    }

    /// Returns until when this node leaves a free shard to better-ranked nodes. `won_at` is when
    /// another node last won a lease, which suggests that those nodes are still at work. On slow
    /// machines they need many seconds to win all their shards.
    pub(super) fn deferred_until(&self, won_at: Time, (timing, pace): (&Timing, &Pace)) -> Time {
        match self.free_since {
            Some(since) if self.shard_of.is_some() && self.better > 0 => {
                let quiet = (pace.attempt_time() * (self.better + 1)).min(timing.term);
                let latest = since.after(DEFERRED_TERMS_MAX * timing.term);
                won_at.after(quiet).min(latest)
            }
            _ => Time::default(),
        }
    }
}
