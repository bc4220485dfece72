//! One resource that this node does not hold: its state in each region, and when to try to win it.

use std::time::Duration;

use crate::id::{Epoch, ProcessId, RegionName};
use crate::lease::{ProbeResult, Time, Timing};

use super::pace::Pace;
use super::rank::AttemptSlot;

/// How long after the predicted expiry a region is asked again. The clocks of two hosts differ
/// slightly.
pub(super) const EXPIRY_MARGIN: Duration = Duration::from_millis(3);
/// Shortest time between two probes, even for an urgent resource.
const PROBE_EVERY_MIN: Duration = Duration::from_millis(25);
/// The round trips between two probes of a shard. So probes take a fixed part of a slow machine's
/// time.
const ROUND_TRIPS_PER_PROBE: u32 = 8;
/// The most lease terms for which a free shard is left to better nodes that are busy with others.
const DEFERRED_TERMS_MAX: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct WatchedResource {
    /// The name of which this is a shard. Shards come after the singletons.
    pub(super) shard_of: Option<String>,
    /// The holder that a quorum of regions named for a shard, until something puts that in doubt.
    pub(super) settled: Option<(ProcessId, Epoch)>,
    /// Last result of each region, with the time when it arrived.
    pub(super) results: Vec<(RegionName, Time, ProbeResult)>,
    /// When the last probe was sent. Earlier results serve only to find the holder. `None` when a
    /// holder has announced itself since.
    pub(super) probed_at: Option<Time>,
    pub(super) probe_at: Time,
    /// From then on, the resource joins a probe that is sent for others.
    pub(super) joins_at: Time,
    /// The last holder that a region has named.
    pub(super) last_holder: Option<ProcessId>,
    /// Until then, another node goes first.
    pub(super) yields_until: Time,
    /// Until then, this node goes first and ignores the delay of its rank.
    pub(super) preferred_until: Time,
    /// Since when a quorum is known to have no live grant.
    pub(super) free_since: Option<Time>,
    /// When this node tries, if the resource stays free.
    pub(super) try_at: Option<Time>,
    /// The lease that the next attempt follows directly, because it is being released (L43).
    pub(super) follows: Option<Epoch>,
    /// The number of nodes that go first.
    pub(super) better: u32,
    /// Whether this node holds the resource or is trying to win it. Then it is not probed.
    pub(super) busy: bool,
    /// When the attempt began that is under way.
    pub(super) tried_at: Option<Time>,
    /// Whether this node has lost the way to the singleton. Then it probes more often.
    pub(super) urgent: bool,
    /// Since when the regions are expected to release the resource, one after another.
    pub(super) closely_since: Option<Time>,
}

impl WatchedResource {
    /// Returns the longest time between two probes. A resource that is held cannot become free
    /// unnoticed before its grants expire, so it is probed only often enough to know its holder.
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

    /// Records a probe. Its answers plan the next one; the time set here counts when none come.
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

    /// Probes in a moment, and then often for a short time. While another node goes first, this
    /// node waits for its announcement instead.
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
        // Regions that have not answered yet may be free. Only if that is not enough, another node
        // holds the resource. Otherwise a part of the answers would take this node's slot away.
        let is_held = waits.iter().filter(|wait| !wait.is_zero()).count() + quorum > voters;
        if is_held {
            (self.free_since, self.try_at, self.follows) = (None, None, None);
        }
        let expiry = (wait + EXPIRY_MARGIN).max(PROBE_EVERY_MIN);
        let interval = self.probe_interval(now, (timing, pace), is_held);
        self.probe_after(now, expiry.min(interval));
        true
    }

    /// Plans the attempt for a free resource by this node's `slot`.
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
        // A slot that is planned again keeps its start. Otherwise ranks that change often would
        // put the attempt off for ever.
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

    /// Returns until when a shard is left to better nodes, because another node won a lease at
    /// `won_at`. On slow machines they take many seconds for all their shards.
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
