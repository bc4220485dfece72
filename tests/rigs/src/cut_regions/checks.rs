//! The checks of the scenarios. Each describes what was not as promised. Pure.

use std::collections::BTreeSet;

use quorate::{CallError, ExitReason};

use super::observed_calls::{ObservedCalls, Reasons};
use crate::testbed::clock::ms_between;
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::record::InstanceRecord;
use crate::three_regions::report::End;
use crate::three_regions::timeline::Millis;

/// A second, in nanoseconds.
pub(super) const SECOND_NS: u64 = 1_000_000_000;
/// How long after a cut an answer may arrive that was sent before it.
const ON_THE_WAY_NS: u64 = SECOND_NS / 2;

/// The duration of a cut, on CLOCK_MONOTONIC.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    /// The time just before the first packet could be dropped.
    pub(super) cut_ns: u64,
    /// The time just before the first packet could pass again.
    pub(super) healed_ns: u64,
}

/// The checks of one scenario.
#[derive(Debug)]
pub(super) struct Checks {
    promise: &'static str,
    span: Span,
    lease_ns: u64,
    /// The reasons of failed calls during the cut, over all callers that were checked.
    pub(super) failures: Reasons,
    /// The promises that were broken.
    pub(super) broken: Vec<BrokenPromise>,
}

impl Checks {
    /// Starts the checks of the scenario with this name, for leases of this length.
    pub(super) fn new(promise: &'static str, span: Span, lease_secs: u64) -> Self {
        Self {
            promise,
            span,
            lease_ns: lease_secs * SECOND_NS,
            failures: Reasons::new(),
            broken: Vec::new(),
        }
    }

    /// Adds a broken promise with the text of `otherwise`, unless `is_so`.
    pub(super) fn must(&mut self, is_so: bool, otherwise: impl FnOnce() -> String) {
        if !is_so {
            self.broken
                .push(BrokenPromise::new(self.promise, otherwise()));
        }
    }

    /// Checks that an old instance stopped before its lease could end. Its last renewal was sent
    /// before the cut.
    pub(super) fn stopped_before_lease_end(&mut self, old: &InstanceRecord) {
        let after = self.since_cut(old.to_ns);
        let in_time = (self.span.cut_ns..self.lease_end()).contains(&old.to_ns);
        self.must(in_time, || {
            format!("the old instance had its last effect {after} after the cut, which is not within a lease")
        });
        let expired = old.end == Some(End::LeaseExpired);
        self.must(expired, || {
            format!(
                "the old instance should have ended because its lease expired, but it ended as {:?}",
                old.end
            )
        });
    }

    /// Checks that the next instance started after the last effect of the old one.
    pub(super) fn follows(&mut self, old: &InstanceRecord, new: &InstanceRecord) {
        let ms = ms_between(new.from_ns, old.to_ns);
        self.must(new.from_ns > old.to_ns && new.epoch > old.epoch, || {
            format!(
                "epoch {} began {ms} ms before epoch {} had its last effect",
                new.epoch, old.epoch
            )
        });
    }

    /// Checks a caller that still reaches the old instance: it is served until shortly before the
    /// lease ends, and no longer.
    pub(super) fn served_until_the_lease_ends(
        &mut self,
        name: &str,
        calls: ObservedCalls<'_>,
        epoch: u64,
    ) {
        let last = calls.last_answer(epoch).unwrap_or_default();
        // A lease of 4 s is renewed every second and given up 400 ms early. So at least 2.6 s of it
        // were left.
        let soonest = self.span.cut_ns + self.lease_ns / 2;
        let after = self.since_cut(last);
        self.must((soonest..self.lease_end()).contains(&last), || {
            format!("{name} reaches the old instance; its last answer came {after} after the cut")
        });
    }

    /// Checks that a caller gets no answer between the end of the old lease and the end of the cut.
    pub(super) fn unserved_after_the_lease(&mut self, name: &str, calls: ObservedCalls<'_>) {
        let epochs = calls.epochs(self.lease_end(), self.span.healed_ns);
        self.none_of(name, &epochs);
    }

    /// Checks that a caller gets no answer during the cut.
    pub(super) fn unserved(&mut self, name: &str, calls: ObservedCalls<'_>) {
        let epochs = calls.epochs(self.span.cut_ns + ON_THE_WAY_NS, self.span.healed_ns);
        self.none_of(name, &epochs);
    }

    fn none_of(&mut self, name: &str, epochs: &BTreeSet<u64>) {
        self.must(epochs.is_empty(), || {
            format!("{name} is cut off and was answered under {epochs:?}")
        });
    }

    /// Checks that a caller which reaches the new instance is served by it during the cut.
    pub(super) fn served_before_the_heal(
        &mut self,
        name: &str,
        calls: ObservedCalls<'_>,
        epoch: u64,
    ) {
        let first = calls.first_answer(epoch);
        self.must(
            first.is_some_and(|first| first < self.span.healed_ns),
            || format!("{name} reaches the new instance and was not answered by it"),
        );
    }

    /// Checks that answers after the cut have a higher epoch than those before it.
    pub(super) fn epoch_rose(&mut self, name: &str, calls: ObservedCalls<'_>) {
        let before = calls.epochs(0, self.span.cut_ns).last().copied();
        let after = calls.epochs(self.span.healed_ns, u64::MAX).first().copied();
        self.must(before < after, || {
            format!(
                "{name} was answered under {after:?} after the cut and under {before:?} before it"
            )
        });
    }

    /// Checks that every call that ended during the cut was answered under this epoch.
    pub(super) fn always_served(&mut self, name: &str, calls: ObservedCalls<'_>, epoch: u64) {
        self.never_failed(name, calls);
        let epochs = calls.epochs(self.span.cut_ns, self.span.healed_ns);
        self.must(epochs == BTreeSet::from([epoch]), || {
            format!("{name} was answered under {epochs:?} and not under {epoch} alone")
        });
    }

    /// Checks that every call that ended during the cut was answered by one instance.
    pub(super) fn always_served_by_one(&mut self, name: &str, calls: ObservedCalls<'_>) {
        self.never_failed(name, calls);
        let epochs = calls.epochs(self.span.cut_ns, self.span.healed_ns);
        self.must(epochs.len() == 1, || {
            format!("{name} was answered under {epochs:?} and not by one instance")
        });
    }

    fn never_failed(&mut self, name: &str, calls: ObservedCalls<'_>) {
        let failures = calls.failures(self.span.cut_ns, self.span.healed_ns);
        self.must(failures.is_empty(), || {
            format!("{name} is not cut off and had failed calls: {failures:?}")
        });
    }

    /// Checks that calls during the cut failed for these reasons only.
    pub(super) fn failed_only(&mut self, name: &str, calls: ObservedCalls<'_>, may: &[CallError]) {
        let failures = calls.failures(self.span.cut_ns, self.span.healed_ns);
        let may: Vec<String> = may.iter().map(ToString::to_string).collect();
        let other = failures.keys().find(|why| !may.contains(why));
        self.must(other.is_none(), || {
            format!("{name} had calls that failed with {other:?}, not one of {may:?}")
        });
        for (why, count) in failures {
            *self.failures.entry(why).or_default() += count;
        }
    }

    /// The time from the cut to `at_ns`.
    pub(super) fn since_cut(&self, at_ns: u64) -> Millis {
        Millis(ms_between(self.span.cut_ns, at_ns))
    }

    /// The time from the end of the cut to `at_ns`.
    pub(super) fn since_healed(&self, at_ns: u64) -> Millis {
        Millis(ms_between(self.span.healed_ns, at_ns))
    }

    /// The latest end of a lease that was renewed before the cut.
    fn lease_end(&self) -> u64 {
        self.span.cut_ns + self.lease_ns
    }
}

/// Checks that only nodes of the caller's own region answered for its region-scoped singleton, at
/// any time.
pub(super) fn answered_by_its_own_region(
    name: &str,
    region: &[&str],
    seen: ObservedCalls<'_>,
) -> Option<BrokenPromise> {
    let strangers: Vec<_> = seen
        .answerers()
        .into_iter()
        .filter(|node| !region.contains(node))
        .collect();
    let sentence = || format!("{name} was answered by {strangers:?}, which are in another region");
    (!strangers.is_empty()).then(|| BrokenPromise::new("region-scoped", sentence()))
}

/// The errors that a caller may get when it no longer reaches the instance: in doubt, or waiting.
pub(super) const OUT_OF_REACH: &[CallError] = &[CallError::Timeout, CallError::NodeDown];
/// The errors that a caller may get when the lease of the instance expires: cut short in the
/// handler, too late with the reply, or waiting.
pub(super) const LEASE_EXPIRING: &[CallError] = &[
    CallError::Timeout,
    CallError::Exited(ExitReason::LeaseExpired),
    CallError::LeaseExpired,
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::three_regions::calls::{Call, Outcome};

    const LEASE_SECS: u64 = 4;

    fn checks() -> Checks {
        let span = Span {
            cut_ns: 10 * SECOND_NS,
            healed_ns: 19 * SECOND_NS,
        };
        Checks::new("a-scene", span, LEASE_SECS)
    }

    fn call(done_ns: u64, outcome: Outcome) -> Call {
        Call {
            seq: 0,
            sent_ns: done_ns - 1,
            done_ns,
            outcome,
        }
    }

    fn answered(done_tenths: u64, epoch: u64) -> Call {
        let node = "a".to_owned();
        call(
            done_tenths * SECOND_NS / 10,
            Outcome::Answered { epoch, node },
        )
    }

    fn failed(done_tenths: u64, why: &CallError) -> Call {
        call(
            done_tenths * SECOND_NS / 10,
            Outcome::Failed(why.to_string()),
        )
    }

    fn instance(epoch: u64, from_tenths: u64, to_tenths: u64, end: End) -> InstanceRecord {
        InstanceRecord {
            epoch,
            from_ns: from_tenths * SECOND_NS / 10,
            to_ns: to_tenths * SECOND_NS / 10,
            effects: 1,
            end: Some(end),
        }
    }

    /// Runs a check, and counts the broken promises.
    fn sentences(check: impl FnOnce(&mut Checks)) -> usize {
        let mut checks = checks();
        check(&mut checks);
        checks.broken.len()
    }

    #[test]
    fn an_instance_stops_within_its_lease() {
        for (old, expected) in [
            (instance(1, 0, 135, End::LeaseExpired), 0),
            (instance(1, 0, 140, End::LeaseExpired), 1),
            (instance(1, 0, 99, End::LeaseExpired), 1),
            (instance(1, 0, 135, End::HandedOff), 1),
        ] {
            assert_eq!(
                sentences(|it| it.stopped_before_lease_end(&old)),
                expected,
                "{old:?}"
            );
        }
    }

    #[test]
    fn the_next_instance_comes_after_the_old_one_and_under_a_higher_epoch() {
        let old = instance(5, 0, 135, End::LeaseExpired);
        for (epoch, from, expected) in [(6, 136, 0), (6, 135, 1), (5, 136, 1), (4, 136, 1)] {
            let new = instance(epoch, from, 200, End::Stopped);
            assert_eq!(sentences(|it| it.follows(&old, &new)), expected, "{new:?}");
        }
    }

    #[test]
    fn a_caller_of_the_old_instance_is_served_until_its_lease_ends() {
        for (last, expected) in [(119, 1), (121, 0), (139, 0), (140, 1)] {
            let calls = [answered(50, 5), answered(last, 5)];
            let check =
                |it: &mut Checks| it.served_until_the_lease_ends("b", ObservedCalls(&calls), 5);
            assert_eq!(sentences(check), expected, "{last}");
        }
        let late = [answered(141, 5)];
        assert_eq!(
            sentences(|it| it.unserved_after_the_lease("b", ObservedCalls(&late))),
            1
        );
        let after = [answered(139, 5), answered(191, 6)];
        assert_eq!(
            sentences(|it| it.unserved_after_the_lease("b", ObservedCalls(&after))),
            0
        );
    }

    #[test]
    fn a_region_is_served_by_its_own_nodes() {
        let calls = [answered(50, 5), failed(60, &CallError::Timeout)];
        let check =
            |region: &[&str]| answered_by_its_own_region("b", region, ObservedCalls(&calls));
        assert_eq!(check(&["a", "b"]), None);
        assert!(
            check(&["b"])
                .unwrap()
                .sentence
                .contains("b was answered by [\"a\"]")
        );
    }

    #[test]
    fn a_caller_that_is_cut_off_gets_no_answer() {
        let on_the_way = [answered(101, 5), answered(191, 5)];
        assert_eq!(
            sentences(|it| it.unserved("b", ObservedCalls(&on_the_way))),
            0
        );
        let relayed = [answered(150, 5)];
        assert_eq!(sentences(|it| it.unserved("b", ObservedCalls(&relayed))), 1);
        assert_eq!(
            sentences(|it| it.served_before_the_heal("b", ObservedCalls(&relayed), 5)),
            0
        );
        assert_eq!(
            sentences(|it| it.served_before_the_heal("b", ObservedCalls(&relayed), 6)),
            1
        );
    }

    #[test]
    fn a_caller_that_is_not_cut_off_is_always_served_by_one_instance() {
        let well = [
            answered(110, 5),
            answered(180, 5),
            failed(195, &CallError::Timeout),
        ];
        assert_eq!(
            sentences(|it| it.always_served("b", ObservedCalls(&well), 5)),
            0
        );
        assert_eq!(
            sentences(|it| it.always_served_by_one("b", ObservedCalls(&well))),
            0
        );
        let moved = [answered(110, 5), answered(180, 6)];
        assert_eq!(
            sentences(|it| it.always_served("b", ObservedCalls(&moved), 5)),
            1
        );
        assert_eq!(
            sentences(|it| it.always_served_by_one("b", ObservedCalls(&moved))),
            1
        );
        let anew = [answered(90, 5), answered(195, 6)];
        assert_eq!(sentences(|it| it.epoch_rose("b", ObservedCalls(&anew))), 0);
        let went_on = [answered(90, 5), answered(195, 5)];
        assert_eq!(
            sentences(|it| it.epoch_rose("b", ObservedCalls(&went_on))),
            1
        );
        let gap = [answered(110, 5), failed(150, &CallError::Timeout)];
        assert_eq!(
            sentences(|it| it.always_served("b", ObservedCalls(&gap), 5)),
            1
        );
        assert_eq!(
            sentences(|it| it.always_served("b", ObservedCalls(&[]), 5)),
            1
        );
    }

    #[test]
    fn calls_fail_as_the_table_says() {
        let calls = [
            failed(120, &CallError::Timeout),
            failed(150, &CallError::NodeDown),
        ];
        assert_eq!(
            sentences(|it| it.failed_only("b", ObservedCalls(&calls), OUT_OF_REACH)),
            0
        );
        assert_eq!(
            sentences(|it| it.failed_only("b", ObservedCalls(&calls), LEASE_EXPIRING)),
            1
        );
    }
}
