//! Tests the two ends of the flow control against each other, without a connection.

use std::time::{Duration, Instant};

use super::*;

const MIB: usize = 1 << 20;

fn cast_to(target: u64) -> RequestHead {
    let Frame::Request { head, .. } = (Credit::Lifted { target }).to_frame() else {
        unreachable!("a credit is a cast");
    };
    head
}

/// A sender, and a receiver whose mailboxes are all full.
struct Ends {
    credits: Credits,
    backlogs: Backlogs,
    now: Instant,
}

impl Ends {
    fn new() -> Self {
        Self {
            credits: Credits::default(),
            backlogs: Backlogs::new(),
            now: Instant::now(),
        }
    }

    /// Casts until the credit is used up, receiving no new credit meanwhile. Returns the number of
    /// casts.
    fn flood(&mut self, target: u64, length: usize) -> usize {
        let (archive, mut casts) = (vec![0; length], 0);
        while self.credits.check(target).is_ok() {
            self.credits.spend(target, length);
            self.backlogs.count_cast(length);
            let parked = self.backlogs.park(self.now, &cast_to(target), &archive);
            assert_ne!(parked, Parked::No);
            casts += 1;
        }
        casts
    }

    fn send_credits(&mut self) {
        for credit in self.backlogs.take_credits() {
            let Frame::Request { head, archive } = credit.to_frame() else {
                unreachable!("a credit is a cast");
            };
            assert_eq!(Credit::parse(&head, &archive), Some(credit));
            self.credits.handle_credit(credit);
        }
    }

    fn deliver(&mut self, target: u64, messages: usize) {
        (0..messages).for_each(|_| self.backlogs.pop(self.now, target));
        if self.backlogs.first(self.now, target).is_none() {
            self.backlogs.end(target);
        }
        self.send_credits();
    }
}

#[test]
fn stuck_actors_use_up_the_credit_of_the_session_before_a_cast_is_refused() {
    let mut ends = Ends::new();
    for target in 1..=4 {
        assert_eq!(ends.flood(target, MIB), 32);
        ends.send_credits();
        assert_eq!(ends.credits.check(target), Err(NoCredit::Actor));
    }
    assert_eq!(ends.credits.check(5), Err(NoCredit::Session));

    (1..=4).for_each(|target| ends.deliver(target, 32));
    assert_eq!(
        (ends.backlogs.bytes(), ends.backlogs.targets()),
        (0, vec![])
    );
    assert_eq!(ends.flood(1, MIB), 32);
}

#[test]
fn the_casts_of_a_sender_that_ignores_its_credit_wait_within_a_bound() {
    let (mut ends, archive) = (Ends::new(), vec![0; 4 * MIB]);
    let mut park = || ends.backlogs.park(ends.now, &cast_to(1), &archive);
    assert!((0..32).all(|_| park() != Parked::No));
    assert_eq!(park(), Parked::No);
}

#[test]
fn a_long_backlog_shrinks_while_its_sender_goes_on() {
    let mut ends = Ends::new();
    ends.flood(1, 10_000);
    for _ in 0..800 {
        ends.deliver(1, 10);
        assert!(ends.flood(1, 10_000) > 0);
    }
    assert!((1..MIB / 2).contains(&ends.backlogs.bytes()));
}

#[test]
fn calls_have_a_bound_of_their_own_and_leave_after_their_deadlines() {
    let Ends {
        mut backlogs, now, ..
    } = Ends::new();
    let (timeout, archive) = (Duration::from_secs(5), vec![0; MIB]);
    let call = |target, request| RequestHead {
        request,
        timeout: Some(timeout),
        ..cast_to(target)
    };
    let parked = (1..).take_while(|it| backlogs.park(now, &call(1, *it), &archive) != Parked::No);
    assert_eq!(parked.count(), 32);
    assert_eq!(backlogs.park(now, &cast_to(1), b"cast"), Parked::Behind);
    assert_eq!(backlogs.park(now, &call(2, 40), b""), Parked::First);

    assert!(backlogs.expire(now + timeout / 2).is_empty());
    assert_eq!(backlogs.expire(now + timeout).len(), 33);
    let (_, first) = backlogs.first(now, 1).expect("the cast is left");
    assert_eq!((&first[..], backlogs.bytes()), (&b"cast"[..], 68));
}

#[test]
fn a_credit_of_another_length_or_beyond_its_range_is_not_valid() {
    for (target, archive) in [(1, &[0; 7][..]), (1, &[0xfe; 8]), (0, &[0xff; 8])] {
        assert_eq!(Credit::parse(&cast_to(target), archive), None);
    }
}
