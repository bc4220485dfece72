//! [`Liveness`]: when an end of a session pings its peer, and when it gives the peer up.
//!
//! ```text
//!            silence, nothing to wait for
//!   listening ---------------------------> idle
//!    ^  |  ^        bytes, or a write       |
//!    |  |  +--------------------------------+
//!    |  | silence                           | the pause is over
//!    |  v                                   |
//!   pinged <--------------------------------+
//!       | silence
//!       v
//!      dead
//! ```
//! An end that has sent nothing and awaits no answer may become *idle* when its peer is silent: it
//! then puts off its ping for a configured pause. Bytes from the peer return a pinged end to
//! listening.
//!
//! These are the rules W34 to W36 and W47 of the wire format. Pure.

use std::time::{Duration, Instant};

use super::session::Heartbeat;

/// The heartbeat of one end of a session.
#[derive(Debug)]
pub(super) struct Liveness {
    heartbeat: Heartbeat,
    state: Listening,
    /// The instant from which the peer's silence is measured.
    heard_at: Instant,
    /// The origin to which this session aligns its pings, if `align_pings` has set one.
    pings_from: Option<Instant>,
    /// Time of the last write to the peer, or of the last sign of life that was handed out.
    written_at: Instant,
    /// Whether this end has written more than a `Pong` since `heard_at`.
    has_sent: bool,
    /// Whether the next write is that of a `Pong`.
    owes_pong: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Listening {
    ForAnything,
    IdleUntil(Instant),
    ForPong,
}

/// The result of [`Liveness::handle_timeout`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Silence {
    Harmless,
    NeedsPing,
    Fatal,
}

impl Liveness {
    pub(super) fn new(now: Instant, heartbeat: Heartbeat) -> Self {
        Self {
            heartbeat,
            state: Listening::ForAnything,
            heard_at: now,
            pings_from: None,
            written_at: now,
            has_sent: false,
            owes_pong: false,
        }
    }

    pub(super) fn heard_at(&self) -> Instant {
        self.heard_at
    }

    pub(super) fn is_idle(&self) -> bool {
        matches!(self.state, Listening::IdleUntil(_))
    }

    /// Sends pings up to half of [`Heartbeat::ping_after`] early, at the same instants as other
    /// sessions with this `origin`. Waking a thread costs more than a ping, so one wake-up should
    /// serve many sessions.
    pub(super) fn align_pings(&mut self, origin: Instant) {
        self.pings_from = Some(origin);
    }

    pub(super) fn handle_bytes(&mut self, now: Instant) {
        if self.state == Listening::ForPong {
            // The bytes answer the ping, so the peer has just heard from this end.
            self.written_at = now;
        }
        (self.state, self.heard_at, self.has_sent) = (Listening::ForAnything, now, false);
    }

    /// Notes that this end answers a ping.
    pub(super) fn handle_ping(&mut self) {
        (self.written_at, self.owes_pong) = (self.heard_at, true);
    }

    /// Returns true if this end has written nothing for so long that the caller must send a `Pong`,
    /// to show the peer that this end is alive.
    pub(super) fn take_sign_of_life(&mut self, now: Instant) -> bool {
        let is_due = now.saturating_duration_since(self.written_at) >= self.heartbeat.ping_after;
        if is_due {
            (self.written_at, self.owes_pong) = (now, true);
        }
        is_due
    }

    /// Notes a write. It ends an idle time, and the silence then counts from `now`.
    pub(super) fn handle_written(&mut self, now: Instant) {
        self.written_at = now;
        self.has_sent |= !std::mem::take(&mut self.owes_pong);
        if self.is_idle() {
            (self.state, self.heard_at) = (Listening::ForAnything, now);
        }
    }

    /// Decides what the peer's silence requires at `now`. With an `idle_pause`, an end that has
    /// sent nothing delays its ping by that pause.
    pub(super) fn handle_timeout(&mut self, now: Instant, idle_pause: Option<Duration>) -> Silence {
        let Heartbeat {
            ping_after,
            dead_after,
        } = self.heartbeat;
        match self.state {
            Listening::IdleUntil(until) if now < until => return Silence::Harmless,
            // The peer gets as much time for its answer as after any other ping.
            Listening::IdleUntil(_) => self.heard_at = now.checked_sub(ping_after).unwrap_or(now),
            _ if now.saturating_duration_since(self.heard_at) >= dead_after => {
                return Silence::Fatal;
            }
            Listening::ForAnything if now >= self.ping_at() => {
                if let Some(pause) = idle_pause.filter(|_| !self.has_sent) {
                    self.state = Listening::IdleUntil(now + pause);
                    return Silence::Harmless;
                }
            }
            Listening::ForAnything | Listening::ForPong => return Silence::Harmless,
        }
        self.state = Listening::ForPong;
        Silence::NeedsPing
    }

    pub(super) fn next_deadline(&self) -> Instant {
        match self.state {
            Listening::ForAnything => self.ping_at(),
            Listening::IdleUntil(until) => until,
            Listening::ForPong => self.heard_at + self.heartbeat.dead_after,
        }
    }

    fn ping_at(&self) -> Instant {
        let after = self.heartbeat.ping_after;
        let early = self.pings_from.and_then(|origin| {
            let elapsed = self.heard_at.saturating_duration_since(origin);
            elapsed.as_nanos().checked_rem((after / 2).as_nanos())
        });
        self.heard_at + after.saturating_sub(Duration::from_nanos(early.unwrap_or(0) as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSE: Duration = Duration::from_mins(1);

    /// Returns the seconds at which an end pings a silent peer, and gives it up.
    fn ping_and_end(start: Instant, mut end: Liveness) -> [u64; 2] {
        [Silence::NeedsPing, Silence::Fatal].map(|expected| {
            loop {
                let now = end.next_deadline();
                match end.handle_timeout(now, Some(PAUSE)) {
                    Silence::Harmless => {}
                    silence => {
                        assert_eq!(silence, expected);
                        return (now - start).as_secs();
                    }
                }
            }
        })
    }

    #[test]
    fn an_idle_end_pings_after_its_pause_and_a_write_ends_the_pause() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let new = || Liveness::new(start, Heartbeat::default());
        assert_eq!(ping_and_end(start, new()), [61, 65]);

        let mut has_answered = new();
        has_answered.handle_ping();
        has_answered.handle_written(start);
        assert_eq!(ping_and_end(start, has_answered), [61, 65]);

        let mut has_sent = new();
        has_sent.handle_written(start);
        assert_eq!(ping_and_end(start, has_sent), [1, 5]);

        let mut sends_later = new();
        assert_eq!(
            sends_later.handle_timeout(at(1), Some(PAUSE)),
            Silence::Harmless
        );
        sends_later.handle_written(at(30));
        assert_eq!(ping_and_end(start, sends_later), [31, 35]);
    }
}
