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

use std::time::{Duration, Instant};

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
    /// work that `has_begun` may wait longer than a new call, so that a flood of new calls leaves
    /// room for it. The limit of an overload ignores `excused` of the entries ahead.
    pub(super) fn admit(
        &mut self,
        now: Instant,
        (length, ahead, excused): (usize, usize, usize),
        (left, has_begun): (Duration, bool),
    ) -> bool {
        self.review(now, length, left);
        let (wait, bonus) = (self.wait(ahead), TARGET * u32::from(has_begun));
        let has_room = self.overload.is_none_or(|it| {
            let (counted, limit) = (ahead.saturating_sub(excused), it.halves / 2);
            counted <= limit || self.wait(counted) <= self.wait(limit).max(TARGET) + bonus
        });
        let is_admitted = ahead == 0 || (has_room && wait + self.pace() <= left);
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
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const SECOND: Duration = Duration::from_secs(1);

    /// A server that takes one call a millisecond, unless a test changes that.
    struct Server {
        now: Instant,
        backlog: Backlog,
        deadlines: VecDeque<Instant>,
        /// The calls that it takes in a millisecond.
        speed: u32,
    }

    #[derive(Debug, Default, PartialEq)]
    struct Counts {
        answered: u32,
        refused: u32,
        expired: u32,
    }

    impl Server {
        fn new() -> Self {
            Self {
                now: Instant::now(),
                backlog: Backlog::default(),
                deadlines: VecDeque::new(),
                speed: 1,
            }
        }

        /// Offers calls for some milliseconds, at a percentage of the server's capacity.
        fn run(&mut self, millis: u32, percent: u32, timeout: Duration) -> Counts {
            let mut counts = Counts::default();
            for tick in 0..millis {
                for _ in tick * percent / 100..(tick + 1) * percent / 100 {
                    let length = self.deadlines.len();
                    if self
                        .backlog
                        .admit(self.now, (length, length, 0), (timeout, false))
                    {
                        self.deadlines.push_back(self.now + timeout);
                    } else {
                        counts.refused += 1;
                    }
                }
                self.now += MS;
                for _ in 0..self.speed {
                    self.serve(&mut counts);
                }
            }
            counts
        }

        fn serve(&mut self, counts: &mut Counts) {
            while self.deadlines.pop_front_if(|it| *it < self.now).is_some() {
                self.backlog.note_expiry();
                counts.expired += 1;
            }
            if self.deadlines.pop_front().is_some() {
                self.backlog.note_departures(self.now, 1);
                counts.answered += 1;
            }
            if self.deadlines.is_empty() {
                self.backlog.note_empty();
            }
        }
    }

    #[test]
    fn a_burst_that_fits_its_deadlines_is_answered() {
        for (millis, percent) in [(1, 490_000), (1_000, 580), (4_000, 220)] {
            let mut server = Server::new();
            let burst = server.run(millis, percent, 5 * SECOND);
            let after = server.run(10_000, 20, 5 * SECOND);
            let missed = [burst.refused, burst.expired, after.refused, after.expired];
            assert_eq!(missed, [0; 4], "{millis} ms");
        }
    }

    #[test]
    fn a_flood_leaves_the_server_busy_and_the_queue_short() {
        for percent in [110, 300, 1_000] {
            let mut server = Server::new();
            assert_eq!(server.run(70_000, percent, 5 * SECOND).expired, 0);
            assert_eq!(server.run(10_000, percent, 5 * SECOND).answered, 10_000);
            assert!(server.deadlines.len() <= 501, "{percent} %");
        }
    }

    #[test]
    fn a_flood_of_patient_calls_is_refused_long_before_their_deadlines() {
        let mut server = Server::new();
        assert_eq!(server.run(5_000, 300, 30 * SECOND).refused, 0);
        assert_eq!(server.run(25_000, 300, 30 * SECOND).answered, 25_000);
        assert!(server.deadlines.len() <= 501, "{}", server.deadlines.len());
    }

    #[test]
    fn a_flood_is_shortened_although_its_server_works_in_spurts() {
        let mut server = Server::new();
        for _ in 0..40 {
            let slow = [(1, 1), (9, 0)].repeat(60);
            for (millis, speed) in [(400, 4)].into_iter().chain(slow) {
                server.speed = speed;
                assert_eq!(server.run(millis, 500, 30 * SECOND).expired, 0);
            }
        }
        assert!(
            server.deadlines.len() <= 2_001,
            "{}",
            server.deadlines.len()
        );
    }

    #[test]
    fn a_flood_that_pauses_is_still_refused_long_before_its_deadlines() {
        let mut server = Server::new();
        for _ in 0..3 {
            server.run(2_000, 300, 30 * SECOND);
            server.run(1_950, 100, 30 * SECOND);
        }
        assert!(server.backlog.is_overloaded());
    }

    #[test]
    fn a_flood_is_measured_however_fast_its_queue_grows() {
        let mut server = Server::new();
        server.run(1_100, 10_000, 5 * SECOND);
        assert_eq!(server.run(100, 10_000, 5 * SECOND).refused, 10_000);
    }

    #[test]
    fn a_queue_stays_short_after_the_onset_of_a_flood_has_expired() {
        let mut server = Server::new();
        server.run(1_500, 4_000, 5 * SECOND);
        // The callers' nodes now throttle the flood.
        assert!(server.run(5_000, 200, 5 * SECOND).expired > 0);
        server.run(2_000, 200, 5 * SECOND);
        assert!(server.deadlines.len() <= 501, "{}", server.deadlines.len());
    }

    #[test]
    fn a_long_queue_that_does_not_grow_is_no_flood() {
        let mut server = Server::new();
        let burst = server.run(1_000, 2_000, 30 * SECOND);
        assert_eq!(
            burst.refused + server.run(60_000, 100, 30 * SECOND).refused,
            0
        );
    }

    #[test]
    fn a_light_load_is_admitted_whenever_a_flood_ends() {
        for millis in (1_000..80_000).step_by(3_700) {
            let mut server = Server::new();
            server.run(millis, 300, 30 * SECOND);
            server.run(200, 20, 30 * SECOND);
            assert_eq!(server.run(5_000, 20, 30 * SECOND).refused, 0, "{millis} ms");
        }
    }

    #[test]
    fn a_burst_after_an_overload_is_answered() {
        let mut server = Server::new();
        server.run(20_000, 300, 5 * SECOND);
        server.run(2_000, 0, 5 * SECOND);
        assert_eq!(server.run(1, 400_000, 5 * SECOND).refused, 0);
    }

    #[test]
    fn a_stall_refuses_no_call_that_is_answered_in_time() {
        let mut server = Server::new();
        server.run(1_000, 150, 5 * SECOND);
        server.speed = 0;
        assert_eq!(server.run(2_000, 50, 5 * SECOND).refused, 0);
        server.speed = 1;
        assert_eq!(server.run(5_000, 50, 5 * SECOND).refused, 0);
    }

    #[test]
    fn a_few_impatient_callers_do_not_shorten_the_queue_of_patient_ones() {
        let mut server = Server::new();
        server.run(1_000, 300, 5 * SECOND);
        for _ in 0..100 {
            assert_eq!(server.run(99, 100, 5 * SECOND).refused, 0);
            assert_eq!(server.run(1, 100, 50 * MS).refused, 1);
        }
    }
}
