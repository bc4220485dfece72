//! Rules of a holder (L7, L11 to L18), with three regions and perfect clocks.

use std::time::Duration;

use quorate_protocol::id::{Ballot, Epoch, ProcessId};
use quorate_protocol::lease::{
    BeginError, ClockReadings, ClockRole, Drift, Fence, Fenced, HolderCommand, LeaseClock, Outcome,
    Reply, RequestKind, Time, ValidityPeriod, valid_until,
};

use super::super::scenario::{Link, Scenario, ScriptedProcess, TERM, global};

use Link::{Cut, HeldBack, Open};

pub(super) fn sends(process: &mut ScriptedProcess, kind: fn(&RequestKind) -> bool) -> usize {
    let count = process
        .sent
        .iter()
        .filter(|(_, request)| kind(&request.kind))
        .count();
    process.sent.clear();
    count
}

fn is_renewal(kind: &RequestKind) -> bool {
    matches!(kind, RequestKind::Renew)
}

pub(super) fn is_release(kind: &RequestKind) -> bool {
    matches!(kind, RequestKind::Release { .. })
}

#[test]
fn l07_a_new_store_generation_ends_all_grants_of_the_region() {
    let mut scenario = Scenario::new(None);
    let (billing, audit) = (global("billing"), global("audit"));
    let mut holder = scenario.process(1, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut holder, &billing) && scenario.attempt(&mut holder, &audit));
    let (epoch, before) = (
        holder.holder.validity(&billing).unwrap().epoch,
        scenario.now,
    );
    scenario.restore(1, 99);
    holder.links = [Open, HeldBack, Cut];
    scenario.pass(12, &mut [&mut holder]);
    let (at, renewal) = holder.last_held_back(is_renewal);
    let mismatch = scenario.exchange(at, &renewal);
    holder
        .holder
        .handle_answer(scenario.now, &scenario.name(at), mismatch);
    // The region's grants are lost, and with them the quorum. The leases end before their term has
    // passed.
    assert_eq!(holder.holder.validity(&billing), None);
    assert!(scenario.now.since(before) < TERM / 2);

    let resources = [&billing, &audit];
    for resource in resources {
        holder.holder.release(scenario.now, resource, epoch);
    }
    holder.links = [Open; 3];
    scenario.pass(2, &mut [&mut holder]);
    assert!(scenario.attempt(&mut holder, &billing));
    scenario.pass(60, &mut [&mut holder]);
    assert!(
        holder
            .holder
            .validity(&billing)
            .is_some_and(|it| it.is_valid(scenario.now))
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn l07_one_renewal_extends_a_thousand_grants_but_not_a_missing_one() {
    let mut scenario = Scenario::new(None);
    let many: Vec<_> = (0..1_000).map(|at| global(&format!("s{at}"))).collect();
    let mut holder = scenario.process(1, [Open; 3]);
    for resource in &many {
        assert!(scenario.attempt(&mut holder, resource));
    }
    scenario.pass(20, &mut [&mut holder]);
    sends(&mut holder, is_renewal);
    // Region c clears one grant for a process that reaches only this region.
    holder.links = [Open, Open, Cut];
    scenario.pass(45, &mut [&mut holder]);
    let mut rival = scenario.process(2, [Open; 3]);
    let ballot = scenario.acceptor(2).promised(&many[7]).next();
    let prepare = rival.holder.request(
        &scenario.name(2),
        RequestKind::Prepare {
            resource: many[7].clone(),
            ballot,
        },
    );
    scenario.exchange(2, &prepare.unwrap());
    holder.links = [Open, Cut, Open];
    holder.loses_accepts = true;
    sends(&mut holder, is_renewal);
    scenario.pass(40, &mut [&mut holder]);
    let messages = sends(&mut holder, |kind| {
        matches!(kind, RequestKind::Renew | RequestKind::List)
    });
    assert!(messages < 30, "{messages} messages for a thousand grants");
    let held = many
        .iter()
        .filter(|resource| holder.holder.validity(resource).is_some());
    assert_eq!(held.count(), 999);
    assert_eq!(holder.holder.validity(&many[7]), None);
}

#[test]
fn l07_a_renewal_takes_one_round_trip_while_other_leases_are_being_won() {
    let mut scenario = Scenario::new(None);
    let (billing, shard) = (global("billing"), global("shard"));
    let mut holder = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut holder, &billing));
    let before = holder.holder.validity(&billing).unwrap().until;
    // The regions have granted the shard, and their answers are still on their way.
    let mut rehearsal = Scenario::new(None);
    let mut candidate = rehearsal.process(1, [Open; 3]);
    let terms = rehearsal.win(&mut candidate, &shard).unwrap().terms;
    holder.holder.begin_attempt(scenario.now, &shard).unwrap();
    for at in 0..3 {
        let resource = shard.clone();
        let accept = RequestKind::Accept { resource, terms };
        let accept = holder.holder.request(&scenario.name(at), accept).unwrap();
        let reply = scenario.exchange(at, &accept).reply;
        assert!(matches!(reply, Reply::Outcome(Outcome::Accepted { .. })));
    }
    holder.links = [HeldBack; 3];
    scenario.pass(11, &mut [&mut holder]);
    for (at, request) in std::mem::take(&mut holder.held_back) {
        let answer = scenario.exchange(at, &request);
        (holder.holder).handle_answer(scenario.now, &scenario.name(at), answer);
    }
    assert!(holder.holder.validity(&billing).unwrap().until > before);
}

#[test]
fn l11_validity_counts_from_the_first_byte_of_the_qth_newest_message() {
    let sent = [Time(10), Time(30), Time(20)].map(|time| Time(time.0 * 1_000_000_000));
    let term = Duration::from_secs(4);
    let stop_budget = Duration::from_secs(1);
    let until = |quorum| {
        valid_until(sent.into_iter(), quorum, term, stop_budget)
            .map(|until| until.0 / 1_000_000_000)
    };
    assert_eq!(
        [1, 2, 3, 4].map(until),
        [Some(33), Some(23), Some(13), None]
    );
}

#[test]
fn l11_the_arrival_of_an_answer_never_counts() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut holder, &billing));
    let before = holder.holder.validity(&billing).unwrap().until;
    holder.links = [HeldBack, HeldBack, Cut];
    scenario.pass(10, &mut [&mut holder]);
    let held_back: Vec<_> = holder
        .held_back
        .drain(..)
        .filter(|(_, it)| is_renewal(&it.kind))
        .collect();
    let sent = scenario.now;
    scenario.now = scenario.now.after(Duration::from_secs(2));
    for (at, renewal) in held_back {
        let answer = scenario.exchange(at, &renewal);
        holder
            .holder
            .handle_answer(scenario.now, &scenario.name(at), answer);
    }
    let until = holder.holder.validity(&billing).unwrap().until;
    assert!(until > before && until <= sent.after(TERM));
}

#[test]
fn l12_a_region_is_renewed_every_quarter_and_a_silent_one_every_sixteenth() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut holder, &billing));
    scenario.pass(10, &mut [&mut holder]);
    sends(&mut holder, is_renewal);
    scenario.pass(100, &mut [&mut holder]);
    assert_eq!(
        sends(&mut holder, is_renewal),
        30,
        "three regions, ten seconds, once a second"
    );
    holder.links[2] = Cut;
    scenario.pass(10, &mut [&mut holder]);
    holder.sent.retain(|(at, _)| *at == 2);
    assert_eq!(sends(&mut holder, is_renewal), 1);
    scenario.pass(25, &mut [&mut holder]);
    holder.sent.retain(|(at, _)| *at == 2);
    assert!(
        sends(&mut holder, is_renewal) >= 5,
        "after half a term without an answer it hurries"
    );
}

#[test]
fn l12_a_missing_grant_is_added_again_under_the_same_epoch_in_a_higher_ballot() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut holder, &billing));
    let epoch = holder.holder.validity(&billing).unwrap().epoch;
    let mut rival = scenario.process(2, [Open; 3]);
    let ballot = Ballot(epoch.0 + 7);
    let kind = RequestKind::Prepare {
        resource: billing.clone(),
        ballot,
    };
    let prepare = rival.holder.request(&scenario.name(2), kind).unwrap();
    scenario.exchange(2, &prepare);
    holder.links = [Open; 3];
    scenario.pass(20, &mut [&mut holder]);
    let grant = scenario
        .acceptor(2)
        .grant(&billing)
        .expect("the holder asked for it");
    assert_eq!((grant.process, grant.epoch), (ProcessId(1), epoch));
    assert_eq!(scenario.acceptor(2).promised(&billing), ballot.next());
    assert_eq!(holder.holder.validity(&billing).unwrap().epoch, epoch);
}

#[test]
fn l13_an_expired_lease_ends_its_epoch_and_is_released_after_the_actor_stopped() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut holder, &billing));
    let epoch = holder.holder.validity(&billing).unwrap().epoch;
    holder.links = [Cut; 3];
    scenario.pass(36, &mut [&mut holder]);
    let expired = HolderCommand::Expired {
        resource: billing.clone(),
        epoch,
    };
    assert_eq!(
        holder
            .events
            .iter()
            .filter(|event| **event == expired)
            .count(),
        1
    );
    assert_eq!(holder.holder.validity(&billing), None);
    assert_eq!(
        holder.holder.begin_attempt(scenario.now, &billing),
        Err(BeginError::Held)
    );

    holder.links = [Open; 3];
    scenario.pass(10, &mut [&mut holder]);
    assert_eq!(
        sends(&mut holder, is_release),
        0,
        "its actor may still be stopping"
    );
    holder.holder.release(scenario.now, &billing, epoch);
    scenario.settle(&mut holder);
    assert_eq!(sends(&mut holder, is_release), 3);
    assert!(scenario.attempt(&mut holder, &billing));
    assert!(holder.holder.validity(&billing).unwrap().epoch > epoch);
}

#[test]
fn l13_an_answer_after_the_expiry_does_not_extend_the_lease() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut holder, &billing));
    holder.links = [HeldBack, HeldBack, Cut];
    scenario.pass(30, &mut [&mut holder]);
    let held_back = std::mem::take(&mut holder.held_back);
    scenario.now = scenario.now.after(Duration::from_secs(1));
    for (at, request) in held_back {
        let answer = scenario.exchange(at, &request);
        holder
            .holder
            .handle_answer(scenario.now, &scenario.name(at), answer);
    }
    assert_eq!(holder.holder.validity(&billing), None);
}

#[test]
fn l14_validity_ends_before_the_stop_budget_and_an_overrun_after_it() {
    let validity = ValidityPeriod {
        epoch: Epoch(1),
        until: Time(1_000),
        stop_budget: Duration::from_nanos(100),
    };
    assert!(validity.is_valid(Time(999)) && !validity.is_valid(Time(1_000)));
    assert!(!validity.is_overrun(Time(1_099)) && validity.is_overrun(Time(1_100)));
}

#[test]
fn l15_a_hand_off_renews_until_the_actor_stopped_and_frees_the_lease_in_a_majority() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut holder, &billing));
    let epoch = holder.holder.validity(&billing).unwrap().epoch;
    // Stopping the actor takes longer than the term. The lease stays valid in that time.
    scenario.pass(60, &mut [&mut holder]);
    assert!(
        holder
            .holder
            .validity(&billing)
            .unwrap()
            .is_valid(scenario.now)
    );
    holder.links = [Open, Cut, Cut];
    holder.holder.release(scenario.now, &billing, epoch);
    scenario.settle(&mut holder);
    let released = HolderCommand::Released {
        resource: billing.clone(),
        epoch,
    };
    assert!(
        !holder.events.contains(&released),
        "one region is no majority"
    );
    holder.links = [Open, Open, Cut];
    scenario.pass(10, &mut [&mut holder]);
    assert!(holder.events.contains(&released));
    let mut next = scenario.process(2, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut next, &billing));
    // The third region gets the Release until it answers. The late Release does not affect the new
    // holder.
    assert!(!holder.holder.has_released_all());
    holder.links = [Open; 3];
    scenario.pass(50, &mut [&mut holder, &mut next]);
    assert!(holder.holder.has_released_all() && next.holder.validity(&billing).is_some());
}

#[test]
fn l16_a_holder_uses_the_faster_clock_and_a_region_the_slower_one() {
    let at = |boottime, monotonic, monotonic_raw| ClockReadings {
        boottime,
        monotonic,
        monotonic_raw,
    };
    let (start, second) = (at(0, 0, 0), 1_000_000_000);
    let mut holder = LeaseClock::new(ClockRole::Holder, Drift::DEFAULT, start);
    let mut region = LeaseClock::new(ClockRole::Region, Drift::DEFAULT, start);
    // In the first second one clock is ahead, in the next second the other. Each second is counted
    // separately.
    let first = at(second, second, second + 500);
    let then = at(2 * second + 1_000, 2 * second + 1_000, 2 * second + 500);
    assert_eq!(holder.read(first), (Time(second + 500), None));
    assert_eq!(region.read(first), (Time(second), None));
    assert_eq!(holder.read(then), (Time(2 * second + 1_500), None));
    assert_eq!(region.read(then), (Time(2 * second), None));
}

#[test]
fn l16_a_suspension_counts_for_the_holder_and_raises_an_alarm() {
    let at = |boottime, monotonic, monotonic_raw| ClockReadings {
        boottime,
        monotonic,
        monotonic_raw,
    };
    let hour = 3_600_000_000_000;
    let mut holder = LeaseClock::new(ClockRole::Holder, Drift::DEFAULT, at(0, 0, 0));
    let mut region = LeaseClock::new(ClockRole::Region, Drift::DEFAULT, at(0, 0, 0));
    let woken = at(hour, 1_000, 1_000);
    let (now, alarm) = holder.read(woken);
    assert_eq!(
        (now, alarm.map(|it| it.fastest)),
        (Time(hour), Some(Duration::from_hours(1)))
    );
    assert_eq!(region.read(woken), (Time(1_000), None));
}

#[test]
fn l17_a_fence_never_lets_a_lower_epoch_through_after_a_higher_one() {
    let mut fence = Fence::default();
    assert_eq!(fence.admit(Epoch(4)), Ok(()));
    assert_eq!(fence.admit(Epoch(6)), Ok(()));
    assert_eq!(fence.admit(Epoch(6)), Ok(()));
    assert_eq!(
        fence.admit(Epoch(5)),
        Err(Fenced {
            offered: Epoch(5),
            highest: Epoch(6)
        })
    );
    assert_eq!(fence.highest(), Some(Epoch(6)));
}

#[test]
fn l17_a_lock_delay_follows_an_expiry_but_not_a_release() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open; 3]);
    holder.lock_delay = Duration::from_secs(5);
    assert!(scenario.attempt(&mut holder, &billing));
    scenario.pass(5, &mut [&mut holder]);
    let mut next = scenario.process(2, [Open; 3]);
    holder.links = [Cut; 3];
    scenario.pass(80, &mut [&mut holder]);
    assert!(!scenario.attempt(&mut next, &billing));
    scenario.pass(10, &mut [&mut holder]);
    assert!(scenario.attempt(&mut next, &billing));

    let epoch = next.holder.validity(&billing).unwrap().epoch;
    next.holder.release(scenario.now, &billing, epoch);
    scenario.settle(&mut next);
    scenario.now = scenario.now.after(Duration::from_millis(20));
    let mut third = scenario.process(3, [Open; 3]);
    assert!(scenario.attempt(&mut third, &billing));
}

#[test]
fn l18_a_node_that_cannot_run_the_actor_releases_the_lease_and_cools_down() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut home = scenario.process(1, [Open; 3]);
    for seconds in [1, 2, 4] {
        assert!(scenario.attempt(&mut home, &billing));
        let epoch = home.holder.validity(&billing).unwrap().epoch;
        home.holder.give_up(scenario.now, &billing, epoch);
        let until = scenario.now.after(Duration::from_secs(seconds));
        scenario.settle(&mut home);
        assert_eq!(
            home.holder.begin_attempt(scenario.now, &billing),
            Err(BeginError::CoolingDown(until))
        );
        let mut other = scenario.process(seconds.into(), [Open; 3]);
        scenario.now = scenario.now.after(Duration::from_millis(100));
        assert!(
            scenario.attempt(&mut other, &billing),
            "somebody else gets its turn"
        );
        let epoch = other.holder.validity(&billing).unwrap().epoch;
        other.holder.release(scenario.now, &billing, epoch);
        scenario.settle(&mut other);
        scenario.now = until;
    }
}
