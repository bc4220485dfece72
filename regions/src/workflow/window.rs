//! [`StartWindow`]: how many workflows of a kind may run on a node before a start must wait (Y15).
//! Pure code; times count from any origin.
//!
//! A workflow *runs* while a call or an effect of it is under way. The window grows with each
//! timely answer. When the answers of a method are late, it shrinks to the size at which they would
//! have been timely.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

const SIZE_MIN: usize = 4;
const FIRST_SIZE: usize = 128;
const SIZE_MAX: usize = 65_536;
/// The allowance for receivers in other regions. An answer is late if it takes longer than this
/// allowance plus 1.5 times the fastest answer of the same method.
const SLACK: Duration = Duration::from_millis(250);
/// The late answers in a row that prove a queue. Fewer may have waited for a fail-over.
const LATE_ANSWERS_MIN: u32 = 4;
/// The time after which a workflow without an answer no longer counts. Its receiver may be down.
const COUNTS_FOR: Duration = Duration::from_secs(2);
/// The time in which the window at most doubles, or grows by a quarter soon after a congestion. A
/// queue shows only in later answers, so faster growth would overshoot.
const GROWTH_PERIOD: Duration = Duration::from_millis(250);
/// The time after which the fastest answer is measured anew, because a receiver may have moved.
const FASTEST_LASTS: Duration = Duration::from_mins(5);

/// A place in the window: the time until which its workflow counts, and a unique number.
pub(super) type WindowPlace = (Duration, u64);

pub(super) struct StartWindow {
    size: usize,
    running: BTreeSet<WindowPlace>,
    last_number: u64,
    answered_at: Duration,
    /// The time until which the last late answers in a row have an effect.
    wary_until: Duration,
    /// The end of the present period of growth, and the greatest size within it.
    growth: (Duration, usize),
    methods: HashMap<String, MethodPace>,
}

/// The time that a call has taken.
#[derive(Clone, Copy)]
pub(super) struct CallTime<'a> {
    /// The name of the receiver with the method, without the key.
    pub(super) method: &'a str,
    pub(super) time: Duration,
    /// The number of workflows that ran when the call began.
    pub(super) ahead: usize,
    /// Whether a long time would be due to a queue.
    pub(super) may_be_late: bool,
}

struct MethodPace {
    /// The fastest answers of the last period and of the present one.
    fastest: [Duration; 2],
    period_end: Duration,
    late_answers: u32,
}

impl Default for StartWindow {
    fn default() -> Self {
        Self {
            size: FIRST_SIZE,
            running: BTreeSet::new(),
            last_number: 0,
            answered_at: Duration::ZERO,
            wary_until: Duration::ZERO,
            growth: (Duration::ZERO, FIRST_SIZE),
            methods: HashMap::new(),
        }
    }
}

impl StartWindow {
    /// Returns the time at which a start that must wait asks again, or `None` if it may begin.
    pub(super) fn full_until(&mut self, now: Duration) -> Option<Duration> {
        // Late answers show that the old workflows wait in a queue, so those still count.
        let expired = (!self.is_congested(now)).then_some(now);
        while let Some(&(until, _)) = self.running.first().filter(|it| Some(it.0) <= expired) {
            // Without any answer, the receivers are down and not busy. Workflows outlast that.
            if self.answered_at + COUNTS_FOR <= until {
                self.grow(now);
            }
            self.running.pop_first();
        }
        (self.running.len() >= self.size).then_some(now + GROWTH_PERIOD)
    }

    pub(super) fn running(&self) -> usize {
        self.running.len()
    }

    pub(super) fn enter(&mut self, now: Duration) -> WindowPlace {
        self.last_number += 1;
        let place = (now + COUNTS_FOR, self.last_number);
        self.running.insert(place);
        place
    }

    pub(super) fn leave(&mut self, place: WindowPlace) {
        self.running.remove(&place);
    }

    /// Notes an answer. `call` is `None` for that of an effect.
    pub(super) fn note_answer(&mut self, now: Duration, call: Option<CallTime<'_>>) {
        self.answered_at = now;
        let Some(CallTime {
            method,
            time,
            ahead,
            may_be_late,
        }) = call
        else {
            return self.grow(now);
        };
        if !self.methods.contains_key(method) {
            self.methods.insert(method.to_owned(), MethodPace::new(now));
        }
        let Some(pace) = self.methods.get_mut(method) else {
            return;
        };
        let timely = pace.fastest_with(now, time) * 3 / 2 + SLACK;
        if time <= timely || !may_be_late {
            pace.late_answers = 0;
            return self.grow(now);
        }
        pace.late_answers += 1;
        if pace.late_answers >= LATE_ANSWERS_MIN {
            let fitting = ahead as u128 * timely.as_nanos() / time.as_nanos();
            self.size = self.size.min(SIZE_MIN.max(fitting as usize));
            (self.wary_until, self.growth.0) = (now + COUNTS_FOR, now);
        }
    }

    fn is_congested(&self, now: Duration) -> bool {
        let mut paces = self.methods.values();
        now < self.wary_until && paces.any(|it| it.late_answers >= LATE_ANSWERS_MIN)
    }

    fn grow(&mut self, now: Duration) {
        // A window that grew while it is not in use would be open for any flood after a quiet hour.
        let is_used = self.size < FIRST_SIZE || 2 * self.running.len() >= self.size;
        if !is_used || self.is_congested(now) {
            return;
        }
        if now >= self.growth.0 {
            let divisor = if now < self.wary_until { 4 } else { 1 };
            self.growth = (now + GROWTH_PERIOD, self.size + self.size / divisor);
        }
        self.size = (self.size + 1).min(self.growth.1).min(SIZE_MAX);
    }
}

impl MethodPace {
    fn new(now: Duration) -> Self {
        Self {
            fastest: [Duration::MAX; 2],
            period_end: now + FASTEST_LASTS,
            late_answers: 0,
        }
    }

    fn fastest_with(&mut self, now: Duration, time: Duration) -> Duration {
        if now >= self.period_end {
            (self.fastest, self.period_end) = ([self.fastest[1], time], now + FASTEST_LASTS);
        }
        self.fastest[1] = self.fastest[1].min(time);
        self.fastest[0].min(self.fastest[1])
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Offers a receiver ten times its `capacity` for 12 s, in steps of a millisecond. Each
    /// workflow runs an effect of 10 ms, and then a call whose answer takes `distance` beside the
    /// queue. Returns the longest wait in the last 4 s, and the share of the capacity that is used.
    fn flood(capacity: u64, distance: u64) -> (u64, f64) {
        let (mut window, ms) = (StartWindow::default(), Duration::from_millis);
        let (mut effects, mut queue, mut answers) =
            (VecDeque::new(), VecDeque::new(), VecDeque::new());
        let (mut waiting, mut longest, mut served) = (0, 0, 0);
        for now in 1..=12_000 {
            let due = |rate: u64| now * rate / 1_000 - (now - 1) * rate / 1_000;
            waiting = (waiting + due(10 * capacity)).min(20 * capacity);
            while waiting > 0 && window.full_until(ms(now)).is_none() {
                effects.push_back((now + 10, window.enter(ms(now))));
                waiting -= 1;
            }
            while let Some((_, place)) = effects.pop_front_if(|it| it.0 <= now) {
                window.note_answer(ms(now), None);
                queue.push_back((now, window.running(), window.enter(ms(now))));
                window.leave(place);
            }
            for call in queue.drain(..queue.len().min(due(capacity) as usize)) {
                answers.push_back((now + distance, call));
                served += 1;
            }
            while let Some((_, (began, ahead, place))) = answers.pop_front_if(|it| it.0 <= now) {
                let call = CallTime {
                    method: "book",
                    time: ms(now - began),
                    ahead,
                    may_be_late: true,
                };
                window.note_answer(ms(now), Some(call));
                window.leave(place);
            }
            if now > 8_000 {
                longest = longest.max(queue.len() as u64 * 1_000 / capacity);
            }
        }
        (longest, f64::from(served) / (12 * capacity) as f64)
    }

    #[test]
    fn a_flood_leaves_a_short_queue_and_uses_the_capacity() {
        for capacity in [20, 200, 5_000] {
            for distance in [2, 60, 300] {
                let (wait, used) = flood(capacity, distance);
                assert!(
                    wait < 700 + 5 * distance && used > 0.9,
                    "{capacity} at {distance} ms: {wait} ms, {used}"
                );
            }
        }
    }
}
