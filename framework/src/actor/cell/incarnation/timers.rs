//! The timers of an incarnation: those of `#[tick]` methods, of reminders, and of an idle actor.
//!
//! Ticks run in rounds, in which each due tick runs once. After a round, waiting messages come
//! first for as long as the round took. So slow ticks cannot starve the messages, and a backlog of
//! messages cannot starve the ticks.
//!
//! Due reminders and waiting messages alternate, for the same reason.
//!
//! The idle time begins at the end of the last message or reminder. Ticks do not restart it.

use std::pin::{Pin, pin};
use std::task::Context;
use std::time::Duration;

use tokio::task::coop::{cooperative, unconstrained};
use tokio::time::{Instant, Interval, MissedTickBehavior, Sleep, interval_at, sleep_until};

use crate::actor::Actor;
use crate::actor::cell::IdleTimes;
use crate::actor::request::LONGEST;
use crate::durable::reminders::Alarm;
use crate::header::Header;

/// The least idle time before the first message of an actor with a lease. A caller on another node
/// first has such an actor started, and only then sends its message, which must still find it.
const FIRST_IDLE_MIN: Duration = Duration::from_secs(1);

/// The timers of an actor that ticks, has a reminder, or does something when it is idle.
#[derive(Default)]
pub(crate) struct Timers {
    ticks: Ticks,
    hibernate: Idle,
    stop: Idle,
    alarm: Option<Alarm>,
    /// Whether a reminder has run since the last message.
    has_reminded: bool,
}

/// The work that a timer asks for.
pub(super) enum Due {
    /// Run the `#[tick]` method of this index.
    Tick(usize),
    Reminder,
    Hibernate,
    Stop,
}

impl Timers {
    /// Starts the timers. `None` for an actor that needs none.
    #[inline]
    pub(super) fn new<A: Actor>(idle: IdleTimes, header: &Header) -> Option<Box<Self>> {
        let is_needed = !A::TICKS.is_empty() || idle.hibernate.or(idle.stop).is_some();
        if is_needed {
            return Some(Self::boxed(A::TICKS, idle, header));
        }
        None
    }

    #[allow(clippy::unnecessary_box_returns, reason = "the actor keeps the box")]
    fn boxed(ticks: &[Duration], idle: IdleTimes, header: &Header) -> Box<Self> {
        let mut stop = Idle::new(idle.stop);
        if header.lease().is_some() {
            stop.deadline = stop.after.map(|it| Instant::now() + it.max(FIRST_IDLE_MIN));
        }
        Box::new(Self {
            ticks: Ticks::new(ticks),
            hibernate: Idle::new(idle.hibernate),
            stop,
            ..Self::default()
        })
    }

    /// Replaces the timer of the next reminder.
    pub(super) fn set_alarm(timers: &mut Option<Box<Self>>, alarm: Option<Alarm>) {
        if timers.is_some() || alarm.is_some() {
            timers.get_or_insert_default().alarm = alarm;
        }
    }

    /// Returns the work that comes before the next message.
    ///
    /// With `has_messages`, no timer needs to wake the task: the loop asks again after the message.
    /// `is_evicted` says that the node wants to free the actor's memory, so `Stop` is due without
    /// waiting for the idle time.
    pub(super) fn poll(
        &mut self,
        has_messages: bool,
        is_evicted: bool,
        task: &mut Context<'_>,
    ) -> Option<Due> {
        if has_messages {
            if let Some(index) = self.ticks.poll_before_message(task) {
                return Some(Due::Tick(index));
            }
            return (!self.has_reminded && self.poll_alarm(task)).then_some(Due::Reminder);
        }
        if let Some(index) = self.ticks.poll_round(task) {
            return Some(Due::Tick(index));
        }
        // The other timers are polled between two rounds of ticks, so that ticks which are always
        // late cannot starve them.
        if self.poll_alarm(task) {
            return Some(Due::Reminder);
        }
        if !self.alarm.as_ref().is_some_and(|it| it.keeps_alive)
            && (is_evicted || self.stop.poll(task))
        {
            return Some(Due::Stop);
        }
        if self.hibernate.poll(task) {
            return Some(Due::Hibernate);
        }
        self.ticks.poll_round(task).map(Due::Tick)
    }

    /// Returns true once, when the next reminder is due.
    fn poll_alarm(&mut self, task: &mut Context<'_>) -> bool {
        let Some(alarm) = &mut self.alarm else {
            return false;
        };
        // This uses the task's budget, because a reminder may keep setting a new reminder that is
        // already due, and other tasks must still run.
        let is_due = pin!(cooperative(&mut alarm.sleep)).poll(task).is_ready();
        if is_due {
            self.end_idle();
            (self.alarm, self.has_reminded) = (None, true);
        }
        is_due
    }

    /// Notes that the actor is not idle any more. The loop starts the idle time again.
    pub(crate) fn end_idle(&mut self) {
        self.hibernate.end();
        self.stop.end();
        self.has_reminded = false;
    }

    /// Lets another idle time pass before the next `Stop`. The wait is at least 10 ms, because a
    /// very short idle time would make the loop spin.
    pub(super) fn put_off_stop(&mut self) {
        self.stop.end();
        self.stop.deadline = self
            .stop
            .after
            .map(|it| Instant::now() + it.max(Duration::from_millis(10)));
    }

    /// Makes the next poll return `Stop` again, unless a message comes first.
    pub(super) fn keep_stop_due(&mut self) {
        self.stop.is_over = false;
    }

    /// Starts the idle time again after an inline call, which the loop does not see.
    #[cold]
    pub(crate) fn restart_idle(&mut self) {
        self.hibernate.restart();
        self.stop.restart();
    }
}

/// A timer that fires when an actor has been idle for the time `after`.
///
/// A message only moves `deadline`. The tokio timer is set again when it fires too early, which is
/// cheaper than resetting it for each message.
#[derive(Default)]
struct Idle {
    after: Option<Duration>,
    /// `None` from a message until the actor is idle again.
    deadline: Option<Instant>,
    /// The timer and its deadline. The timer has the waker of the loop.
    sleep: Option<(Pin<Box<Sleep>>, Instant)>,
    is_over: bool,
}

impl Idle {
    fn new(after: Option<Duration>) -> Self {
        Self {
            after: after.map(|it| it.min(LONGEST)),
            ..Self::default()
        }
    }

    fn end(&mut self) {
        (self.deadline, self.is_over) = (None, false);
    }

    /// Moves the deadline. The timer keeps the waker of the loop, or has woken the loop already.
    fn restart(&mut self) {
        self.deadline = self.after.map(|after| Instant::now() + after);
    }

    /// Returns true once, when the actor has been idle for long enough.
    fn poll(&mut self, task: &mut Context<'_>) -> bool {
        let Some(after) = self.after.filter(|_| !self.is_over) else {
            return false;
        };
        let now = Instant::now();
        let deadline = *self.deadline.get_or_insert(now + after);
        if self
            .sleep
            .as_ref()
            .is_some_and(|(_, fires_at)| now < *fires_at)
        {
            return false;
        }
        let mut sleep = Box::pin(sleep_until(deadline));
        // `unconstrained` is needed, because a timer does not register the waker when the task's
        // budget is spent.
        self.is_over = now >= deadline || pin!(unconstrained(&mut sleep)).poll(task).is_ready();
        self.sleep = (!self.is_over).then_some((sleep, deadline));
        self.is_over
    }
}

/// The timers of the `#[tick]` methods. A late tick does not shift the later ones, and a missed one
/// is not made up for.
#[derive(Default)]
struct Ticks {
    intervals: Box<[Interval]>,
    priority: Priority,
}

/// The work that comes first.
#[derive(Clone, Copy, Default)]
enum Priority {
    /// Any due tick, which begins a round.
    #[default]
    Ticks,
    /// The due ticks from the index `next` on.
    Round {
        began: Instant,
        next: usize,
    },
    Messages {
        until: Instant,
    },
}

impl Ticks {
    fn new(periods: &[Duration]) -> Self {
        let interval = |period| {
            let mut interval = interval_at(Instant::now() + period, period);
            interval.set_missed_tick_behavior(MissedTickBehavior::Skip);
            interval
        };
        Self {
            intervals: periods.iter().copied().map(interval).collect(),
            priority: Priority::Ticks,
        }
    }

    /// Returns the index of a tick that comes before a waiting message.
    fn poll_before_message(&mut self, task: &mut Context<'_>) -> Option<usize> {
        if let Priority::Messages { until } = self.priority {
            if Instant::now() < until {
                return None;
            }
            self.priority = Priority::Ticks;
        }
        self.poll_round(task)
    }

    /// Returns the index of the next due tick of this round, or of a new one. `None` ends a round.
    fn poll_round(&mut self, task: &mut Context<'_>) -> Option<usize> {
        let (began, first) = match self.priority {
            Priority::Round { began, next } => (Some(began), next),
            Priority::Ticks | Priority::Messages { .. } => (None, 0),
        };
        let due = (first..self.intervals.len())
            .find(|index| self.intervals[*index].poll_tick(task).is_ready());
        if let Some(index) = due {
            let (began, next) = (began.unwrap_or_else(Instant::now), index + 1);
            self.priority = Priority::Round { began, next };
        } else if let Some(began) = began {
            let until = Instant::now() + began.elapsed();
            self.priority = Priority::Messages { until };
        }
        due
    }
}
