//! Checks the relations between the keys of `[timings]`.

use super::super::key::Key;
use super::super::problem_kind::ProblemKind;
use super::super::read::{Field, Section};
use super::super::schema::{TimingKeys, Timings};

/// Minimum number of heartbeats in the shortest election timeout. One heartbeat may be late and one
/// lost.
const HEARTBEATS_PER_ELECTION: u32 = 3;

pub(super) fn check(section: &Section) -> Option<Timings> {
    let mut keys = TimingKeys::of(section);
    let timings = keys.timings()?;
    for (field, kind) in violations(&keys, &timings) {
        field.report(kind);
    }
    Some(timings)
}

/// Returns the relations between timings that are violated. Each violation is reported at the first
/// of its keys that the user has set. There always is such a key, because the defaults satisfy all
/// relations.
fn violations(keys: &TimingKeys, timings: &Timings) -> Vec<(Field, ProblemKind)> {
    let &Timings {
        lease,
        lease_max,
        stop_budget,
        call_timeout,
        heartbeat,
        election_min,
        election_max,
        ..
    } = timings;
    let mut found = Vec::new();
    let mut report = |keys: &[&Key<_>], kind| {
        let field = keys.iter().find_map(|key| key.written.clone());
        found.extend(field.map(|field| (field, kind)));
    };
    let min = timings.lease_min();
    if lease < min {
        let kind = ProblemKind::LeaseTooShort {
            lease,
            min,
            election_max,
            heartbeat,
            stop_budget,
        };
        let terms = [
            &keys.lease,
            &keys.election_max,
            &keys.heartbeat,
            &keys.stop_budget,
        ];
        report(&terms, kind);
    }
    if lease > lease_max {
        let kind = ProblemKind::LeaseAboveMax { lease, lease_max };
        report(&[&keys.lease, &keys.lease_max], kind);
    }
    // If the lease is too short, the problem above suggests the longer lease `min`. Report the stop
    // budget as well only if it would still be too long with that lease.
    let max = lease.max(min) / 4;
    if stop_budget > max {
        let kind = ProblemKind::StopBudgetTooLong { stop_budget, max };
        report(&[&keys.stop_budget, &keys.lease], kind);
    }
    let max = lease / 2;
    if call_timeout > max {
        let kind = ProblemKind::CallTimeout { call_timeout, max };
        report(&[&keys.call_timeout, &keys.lease], kind);
    }
    if election_min < heartbeat.saturating_mul(HEARTBEATS_PER_ELECTION) {
        let kind = ProblemKind::ElectionTooHasty {
            election_min,
            heartbeat,
        };
        report(&[&keys.election_min, &keys.heartbeat], kind);
    }
    if election_max < election_min.saturating_mul(3) / 2 {
        let kind = ProblemKind::ElectionTooNarrow {
            election_min,
            election_max,
        };
        report(&[&keys.election_max, &keys.election_min], kind);
    }
    found
}
