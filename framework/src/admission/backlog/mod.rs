//! [`Backlog`]: predicts how long a new call would wait in a queue, and decides whether to admit
//! the call. Pure code.
//!
//! A *departure* is a call that leaves the queue to be handled, and the *pace* is the time between
//! two departures. A *miss* is a call that is refused or expires. A queue *stands* while it never
//! becomes empty.
//!
//! ```text
//!          the queue has stood               calls miss their deadlines
//!   Quiet -------------------> Measured ----------------------------> Overloaded
//!     ^    for two periods        |  ^                                    |
//!     +---------------------------+  +------------------------------------+
//!           the queue is empty            few misses for a while
//! ```
//! - `Quiet` admits all calls, because only a standing queue shows how fast calls can be handled.
//! - `Measured` refuses the calls that would miss their deadlines. A queue that keeps growing
//!   counts as overloaded even before any call misses its deadline. Otherwise hundreds of thousands
//!   of calls with long timeouts would pile up.
//! - `Overloaded` also shortens the wait to [`TARGET`], as CoDel does (RFC 8289). If calls waited
//!   until just before their deadlines, they would have no time to spare, and throughput would be
//!   no higher.
//!
//! In each of these states, a call with a short wait may also be refused by [`SHORT_WAIT`].

use std::time::{Duration, Instant};

use super::CallKind;

/// The shortest time over which the pace of a queue, or the share of its misses, is measured.
const PERIOD: Duration = Duration::from_millis(125);
/// The fewest departures in a period, so that one long handler does not decide alone.
const DEPARTURES_MIN: u32 = 2;
/// A period is extended until it has one departure for every `SAMPLE_DIVISOR` queued calls, but not
/// beyond [`TARGET`]. A store answers in batches, so the pace of a short period says little about
/// the wait in a long queue.
const SAMPLE_DIVISOR: usize = 16;
/// The wait to which an overloaded queue is shortened. That much queued work keeps the server busy
/// through a short pause of the arrivals.
const TARGET: Duration = Duration::from_millis(500);
/// The longest wait to which a call of the kind `ShortWait` is admitted. It is longer than
/// [`TARGET`], so that such calls do not find a shortened queue too long.
pub(crate) const SHORT_WAIT: Duration = Duration::from_millis(750);
/// The longest queue that [`SHORT_WAIT`] does not limit, so that a slow handler can have several
/// callers.
const FEW_CALLS: usize = 32;
/// The fewest departures by which the time of an unfinished first period is divided, so that one
/// slow handler does not set the pace.
const EARLY_DEPARTURES: u32 = 8;
/// A queue is overloaded when more than one in this many calls is refused or expires.
const CALLS_A_MISS: u32 = 32;
/// An overload ends when no period has been overloaded for this long, plus the time of a few
/// departures.
const CALM: Duration = Duration::from_secs(1);
/// A queue counts as growing while its wait rises by [`GROWTH_MIN`] in each step of this length.
/// Pauses of up to `GROWTH_PAUSE_MAX` do not interrupt the growth.
const GROWTH_STEP: Duration = Duration::from_secs(1);
const GROWTH_MIN: Duration = Duration::from_millis(250);
const GROWTH_PAUSE_MAX: Duration = Duration::from_secs(2);
/// A queue that has grown for this long is overloaded. Calls with long timeouts let it grow for
/// longer: for the remaining time of the arriving call, divided by `BURST_DIVISOR`.
const BURST_TIME: Duration = Duration::from_secs(5);
const BURST_DIVISOR: u32 = 6;

/// The waiting time of one queue. The owner of the queue counts its length.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// The time of the departure that began this period, and the number of departures since then.
    period: Option<(Instant, u32)>,
    /// The average time between two departures, for each of the last two periods.
    paces: [Option<Duration>; 2],
    tally: Option<Tally>,
    growth: Option<Growth>,
    overload: Option<Overload>,
}

/// Records that the queue has grown in each step from `since` to `seen_at`, and had `length` at
/// `seen_at`.
#[derive(Clone, Copy, Debug)]
struct Growth {
    since: Instant,
    seen_at: Instant,
    length: usize,
}

/// The calls of one period.
#[derive(Clone, Copy, Debug)]
struct Tally {
    since: Instant,
    /// The length of the queue at that time.
    length: usize,
    offered: u32,
    missed: u32,
    has_expiry: bool,
    departed: usize,
}

#[derive(Clone, Copy, Debug)]
struct Overload {
    /// Twice the greatest queue length that is admitted, so that the limit can shrink in half
    /// steps. The length is limited because a limit on the waiting time would vary with each error
    /// of the measured pace.
    halves: usize,
    /// The end of the last period with too many misses.
    seen_at: Instant,
}

impl Backlog {
    /// Returns whether a call may join the queue, which has `length` entries. `ahead` of them would
    /// leave before the call, and `left` is the time until the call's deadline. In an overload,
    /// work that has begun may wait longer than a new call, so that a flood of new calls leaves
    /// room for it. The limit of an overload ignores `excused` of the entries ahead.
    pub(super) fn admit(
        &mut self,
        now: Instant,
        (length, ahead, excused): (usize, usize, usize),
        (left, kind): (Duration, CallKind),
    ) -> bool {
        self.review(now, length, left);
        let wait = self.wait(ahead);
        let bonus = TARGET * u32::from(kind == CallKind::Begun);
        let is_short = kind != CallKind::ShortWait || self.is_short(now, ahead);
        let has_room = self.overload.is_none_or(|it| {
            let (counted, limit) = (ahead.saturating_sub(excused), it.halves / 2);
            counted <= limit || self.wait(counted) <= self.wait(limit).max(TARGET) + bonus
        });
        let is_admitted = ahead == 0 || (has_room && is_short && wait + self.pace() <= left);
        self.count(1, u32::from(!is_admitted));
        is_admitted
    }

    /// Notes that `count` calls have left the queue to be handled.
    pub(super) fn note_departures(&mut self, now: Instant, count: u32) {
        let mut sample = 0;
        if let Some(tally) = &mut self.tally {
            tally.departed = tally.departed.saturating_add(count as usize);
            sample = tally.length / SAMPLE_DIVISOR;
        }
        let Some((since, departures)) = &mut self.period else {
            self.period = Some((now, 0));
            return;
        };
        *departures = departures.saturating_add(count);
        let took = now.saturating_duration_since(*since);
        let is_enough = *departures as usize >= sample || took >= TARGET;
        if took >= PERIOD && *departures >= DEPARTURES_MIN && is_enough {
            self.paces = [self.paces[1], Some(took / *departures)];
            self.period = Some((now, 0));
        }
    }

    /// Notes a call whose deadline has passed in the queue.
    pub(super) fn note_expiry(&mut self) {
        self.count(0, 1);
        if let Some(tally) = &mut self.tally {
            tally.has_expiry = true;
        }
    }

    /// Notes that the queue has been empty. During an overload the measured pace is kept, because
    /// without a pace the next flood would be admitted.
    pub(super) fn note_empty(&mut self) {
        self.period = None;
        if self.overload.is_none() {
            *self = Self::default();
        }
    }

    pub(super) fn is_overloaded(&self) -> bool {
        self.overload.is_some()
    }

    /// Returns the faster of the last two paces, because one stall says nothing about the pace
    /// after it.
    fn pace(&self) -> Duration {
        self.paces[0].min(self.paces[1]).unwrap_or_default()
    }

    /// Returns whether the wait is at most [`SHORT_WAIT`]. Until two periods have ended, the pace
    /// so far counts, because a flood could otherwise queue many seconds of work meanwhile.
    fn is_short(&self, now: Instant, ahead: usize) -> bool {
        let pace = match (self.paces, self.period) {
            ([Some(_), _], _) => self.pace(),
            ([None, Some(pace)], _) => pace,
            (_, Some((since, departures))) => {
                now.saturating_duration_since(since) / departures.max(EARLY_DEPARTURES)
            }
            (_, None) => Duration::ZERO,
        };
        ahead <= FEW_CALLS || pace * u32::try_from(ahead).unwrap_or(u32::MAX) <= SHORT_WAIT
    }

    fn wait(&self, ahead: usize) -> Duration {
        self.pace() * u32::try_from(ahead).unwrap_or(u32::MAX)
    }

    fn count(&mut self, offered: u32, missed: u32) {
        if let Some(tally) = &mut self.tally {
            tally.offered = tally.offered.saturating_add(offered);
            tally.missed = tally.missed.saturating_add(missed);
        }
    }

    /// Returns the time for which the queue has kept growing.
    fn note_length(&mut self, now: Instant, length: usize) -> Duration {
        let since = match self.growth {
            Some(last) if now < last.seen_at + GROWTH_STEP => return last.seen_at - last.since,
            Some(last) if self.wait(length.saturating_sub(last.length)) >= GROWTH_MIN => last.since,
            Some(last) if now < last.seen_at + GROWTH_STEP + GROWTH_PAUSE_MAX => {
                return last.seen_at - last.since;
            }
            _ => now,
        };
        self.growth = Some(Growth {
            since,
            seen_at: now,
            length,
        });
        now - since
    }

    /// Begins, tightens or ends an overload, at the end of a period.
    fn review(&mut self, now: Instant, length: usize, left: Duration) {
        let fresh = Tally {
            since: now,
            length,
            offered: 0,
            missed: 0,
            has_expiry: false,
            departed: 0,
        };
        let tally = *self.tally.get_or_insert(fresh);
        let took = now.saturating_duration_since(tally.since);
        if took < PERIOD {
            return;
        }
        self.tally = Some(fresh);
        let calm = CALM + self.wait(4);
        let has_grown_for = self.note_length(now, length);
        let is_flooded =
            length > tally.length && has_grown_for >= BURST_TIME.max(left / BURST_DIVISOR);
        if (is_flooded || tally.missed > tally.offered / CALLS_A_MISS) && took < calm && length > 0
        {
            let halves = self.overload.map_or(2 * length, |it| it.halves);
            self.overload = Some(Overload {
                // The limit falls by one for every two departures, so that half of the server's
                // capacity stays open to new calls.
                halves: halves.saturating_sub(tally.departed),
                seen_at: now,
            });
        } else if self
            .overload
            .take_if(|it| now >= it.seen_at + calm)
            .is_some()
            && length == 0
        {
            self.note_empty();
        }
        // Expired calls leave no room for others. Otherwise the queue would fill again without any
        // refusal, and that would end the overload in the middle of a flood.
        if let Some(overload) = self.overload.as_mut().filter(|_| tally.has_expiry) {
            overload.halves = overload.halves.min(2 * length);
        }
    }
}

#[cfg(test)]
mod tests;
