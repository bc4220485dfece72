//! Chooses the messages of an actor whose handling is measured.
//!
//! The times go to the program's [metrics](crate::metrics), and decide where the actor may run
//! ([`HandlerTime`]). Two reads of the clock take as long as a whole inline call. So every message
//! is measured only if the actor is seldom called. For an actor that is called all the time, one
//! message in [`PERIOD_MAX`] is measured. A handler that waits for [`SLOW`] or longer is always
//! measured.

use std::time::{Duration, Instant};

use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::envelope::Stamp;
use crate::metrics;
#[cfg(doc)]
use crate::runtime::inline::HandlerTime;
use crate::runtime::memory::pool_box::PoolBox;
use crate::runtime::stopwatch::RoughStart;
use crate::trace::{self, TraceParent};

/// At least one message in this many is measured.
const PERIOD_MAX: u64 = 64;
/// If two measured messages are closer together than this, fewer messages are measured from then
/// on. The time is this long so that it also applies when a thousand actors share a busy thread,
/// and each of them gets a message only now and then.
const BUSY: Duration = Duration::from_millis(1);
/// If two measured messages are further apart than this, every message is measured from then on.
const QUIET: Duration = Duration::from_millis(10);

/// A handler that waits for so long is measured, even if its message is not chosen.
const SLOW: Duration = Duration::from_millis(20);

/// Counts the messages of one incarnation.
pub(crate) struct Sampler {
    count: u64,
    /// The number of the next message to measure.
    next: u64,
    /// The last measured message: its number, and the time when its handler began.
    last: Option<(u64, Instant)>,
}

/// The measurement of one message.
pub(crate) struct Sample(Instant);

/// The measurement of a message whose handler waits.
pub(crate) enum WaitingSample {
    Chosen(Sample),
    /// The message was not chosen for measuring, and its handler began to wait at this time.
    Since(RoughStart),
}

impl Sampler {
    /// Without `is_measured`, no message is measured, so that runs are repeatable.
    #[inline]
    pub(crate) fn new(is_measured: bool) -> Self {
        Self {
            count: 0,
            next: if is_measured { 1 } else { u64::MAX },
            last: None,
        }
    }

    /// Returns the number of messages whose handlers have begun.
    pub(crate) fn begun(&self) -> u64 {
        self.count
    }

    /// Counts a message whose handler begins now. `None` when it is not measured.
    #[inline]
    pub(crate) fn begin<A: Actor>(&mut self) -> Option<Sample> {
        self.count += 1;
        (self.count >= self.next).then(|| self.begin_sample::<A>())
    }

    #[cold]
    fn begin_sample<A: Actor>(&mut self) -> Sample {
        let now = Instant::now();
        metrics::count(A::NAME, self.choose(now));
        Sample(now)
    }

    /// Counts the last messages, when the incarnation ends.
    pub(crate) fn end<A: Actor>(&mut self) {
        let counted = self.last.map_or(0, |(last, _)| last);
        if self.count > counted && self.next < u64::MAX {
            metrics::count(A::NAME, self.count - counted);
            self.count = counted;
        }
    }

    /// Records this message as measured, and chooses the next message to measure. Returns the
    /// number of messages since the last measured one.
    fn choose(&mut self, now: Instant) -> u64 {
        let (last, period) = match self.last {
            None => (0, 1),
            Some((last, at)) => {
                let period = self.count - last;
                let period = match now.saturating_duration_since(at) {
                    since if since < BUSY => (period * 2).min(PERIOD_MAX),
                    since if since > QUIET => 1,
                    _ => period,
                };
                (last, period)
            }
        };
        self.last = Some((self.count, now));
        self.next = self.count + period;
        self.count - last
    }
}

impl<A: Actor> ActorCell<A> {
    /// Ends the measurement of a message, whose handler has returned.
    #[inline]
    pub(crate) fn end_sample(&self, sample: Option<Sample>) {
        if let Some(sample) = sample {
            self.note_handler_time(&sample);
            self.report(&sample);
        }
    }

    /// Returns the measurement to keep for a message whose handler begins to wait.
    #[inline]
    pub(crate) fn suspend_sample(&self, sample: Option<Sample>) -> Option<WaitingSample> {
        if let Some(sample) = sample {
            self.note_handler_time(&sample);
            return Some(WaitingSample::Chosen(sample));
        }
        let is_measured = self.handler_time().is_measured();
        is_measured.then(|| WaitingSample::Since(RoughStart::now()))
    }

    /// Ends the measurement of a message whose handler has waited, and has returned.
    #[inline]
    pub(crate) fn end_waiting(&self, sample: Option<WaitingSample>) {
        let waited = match sample {
            None => return,
            Some(WaitingSample::Chosen(sample)) => self.report(&sample),
            Some(WaitingSample::Since(start)) => start.elapsed(),
        };
        if waited >= SLOW {
            metrics::handled_slowly(A::NAME, self.header.handling(), waited);
        }
    }

    /// Notes how long a handler has run until it returned or began to wait.
    fn note_handler_time(&self, sample: &Sample) {
        self.handler_time().note(sample.0.elapsed());
    }

    /// Reports the time from the start of a handler to its end, waits included, and returns it.
    /// Then asks the next sender to note the time, so that the wait of its message is measured.
    #[cold]
    fn report(&self, sample: &Sample) -> Duration {
        let took = sample.0.elapsed();
        metrics::handled(A::NAME, self.header.handling(), took);
        self.handler_time().ask_for_time();
        took
    }

    /// Returns the stamp (the time of sending and the trace) for a message that is sent now, if the
    /// message needs one.
    #[inline]
    pub(crate) fn stamp(&self) -> Option<PoolBox<Stamp>> {
        if !self.handler_time().wants_stamp() {
            return None;
        }
        self.make_stamp(trace::current(), None)
    }

    /// Returns the stamp of a message that was sent within this trace, if it needs one. `body` is
    /// given only for a message from another node.
    #[cold]
    pub(crate) fn make_stamp(
        &self,
        trace: Option<TraceParent>,
        body: Option<&[u8]>,
    ) -> Option<PoolBox<Stamp>> {
        let is_timed = self.handler_time().takes_time();
        if is_timed {
            metrics::found_waiting(A::NAME, self.mailbox().filled().0);
        }
        stamp_of(is_timed, trace, body)
    }
}

fn stamp_of(
    is_timed: bool,
    trace: Option<TraceParent>,
    body: Option<&[u8]>,
) -> Option<PoolBox<Stamp>> {
    let trace_state = trace.and_then(|parent| match body {
        Some(body) => trace::state::read(parent, body),
        None => trace::current_state(),
    });
    (is_timed || trace.is_some()).then(|| {
        PoolBox::new(Stamp {
            sent: is_timed.then(Instant::now),
            trace,
            trace_state,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends `count` messages, one in each `gap`. Returns how many messages each measured message
    /// stands for.
    fn measured(sampler: &mut Sampler, now: &mut Instant, gap: Duration, count: u64) -> Vec<u64> {
        let mut measured = Vec::new();
        for _ in 0..count {
            *now += gap;
            sampler.count += 1;
            if sampler.count >= sampler.next {
                measured.push(sampler.choose(*now));
            }
        }
        measured
    }

    #[test]
    fn a_busy_actor_has_few_messages_measured_and_a_quiet_one_each() {
        let (mut sampler, mut now) = (Sampler::new(true), Instant::now());
        let busy = measured(&mut sampler, &mut now, Duration::from_nanos(50), 1_000);
        assert_eq!(busy[..8], [1, 1, 2, 4, 8, 16, 32, 64]);
        assert!(busy[8..].iter().all(|messages| *messages == 64), "{busy:?}");
        let quiet = measured(&mut sampler, &mut now, Duration::from_millis(20), 200);
        assert!(quiet[0] <= 64, "{quiet:?}");
        assert!(
            quiet[1..].iter().all(|messages| *messages == 1),
            "{quiet:?}"
        );
        let total: u64 = busy.iter().chain(&quiet).sum();
        assert_eq!(total, 1_200, "each message is counted once");
    }

    #[test]
    fn one_of_a_thousand_actors_on_a_busy_thread_has_few_messages_measured() {
        let (mut sampler, mut now) = (Sampler::new(true), Instant::now());
        let measured = measured(&mut sampler, &mut now, Duration::from_micros(150), 1_000);
        assert!(measured.len() < 200, "{}", measured.len());
    }

    #[test]
    fn nothing_is_measured_in_a_repeatable_run() {
        let mut sampler = Sampler::new(false);
        let now = &mut Instant::now();
        assert_eq!(measured(&mut sampler, now, QUIET, 1_000), [0; 0]);
    }
}
