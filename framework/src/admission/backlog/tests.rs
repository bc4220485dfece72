//! Floods and bursts against a server of a known capacity.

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
    kind: CallKind,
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
            kind: CallKind::New,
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
                    .admit(self.now, (length, length, 0), (timeout, self.kind))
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
fn a_flood_of_calls_with_a_short_wait_never_has_a_long_queue() {
    for percent in [110, 300, 1_000, 5_000] {
        let mut server = Server::new();
        server.kind = CallKind::ShortWait;
        for _ in 0..100 {
            assert_eq!(server.run(100, percent, 20 * SECOND).answered, 100);
            assert!(server.deadlines.len() <= 751, "{percent} %");
        }
    }
}

#[test]
fn a_flood_that_holds_its_server_up_is_refused_before_a_pace_is_known() {
    let mut server = Server::new();
    server.kind = CallKind::ShortWait;
    server.run(3, 1_000, 20 * SECOND);
    server.speed = 0;
    server.run(1_000, 1_000, 20 * SECOND);
    assert!(server.deadlines.len() <= 300, "{}", server.deadlines.len());
}

#[test]
fn a_few_callers_of_a_slow_handler_are_admitted_despite_their_short_wait() {
    let (mut backlog, mut now) = (Backlog::default(), Instant::now());
    for _ in 0..50 {
        assert!(backlog.admit(now, (32, 32, 0), (60 * SECOND, CallKind::ShortWait)));
        now += SECOND;
        backlog.note_departures(now, 1);
    }
    assert!(!backlog.admit(now, (33, 33, 0), (60 * SECOND, CallKind::ShortWait)));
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
