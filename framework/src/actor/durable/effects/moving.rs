//! [`MovingEffects`]: lets a planned move wait for the attempts that run, and save their results.
//!
//! ```text
//!   begin --> attempts_ended --> the host stops the actors --> attempts_ended --> finish
//! ```
//! The actors serve their callers during the first wait, and no further attempt begins. Only an
//! actor with a caller at a reply port goes on with its effects, so a second wait follows (F10).

use std::collections::BTreeMap;

use tokio::time::{Instant, timeout_at};

use super::metrics::EffectMetrics;
use super::runner::JobSlot;
use crate::actor::system::System;
use crate::header::policy::Shutdown;
use crate::lease::Lease;
use crate::mutations::ActorMutation;
use crate::runtime::log_limiter::log_limited;
use crate::storage::EffectResults;

/// The effects of all actors under one lease, during a planned move.
#[derive(Debug)]
pub struct MovingEffects {
    system: System,
    lease: Lease,
    since: Instant,
    /// The results so far. The node keeps only the last ones, and a move may last.
    results: BTreeMap<String, EffectResults>,
}

impl MovingEffects {
    /// Lets no further attempt begin under this lease, until [`resume`](Self::resume).
    pub fn begin(system: System, lease: Lease) -> Self {
        lease.set_moving(!ActorMutation::MovesAmidAttempts.is_planted());
        Self {
            system,
            lease,
            since: Instant::now(),
            results: BTreeMap::new(),
        }
    }

    /// Lets attempts begin again, because the move is given up.
    pub fn resume(self) {
        self.lease.set_moving(false);
    }

    /// Waits for the attempts that run now. Each has the `shutdown` time of its key, from the
    /// beginning of the move or of the attempt.
    pub async fn attempts_ended(&mut self, shutdown: &(dyn Fn(&str) -> Shutdown + Sync)) {
        let mut running = Vec::new();
        self.visit(|_, key, _, slot| {
            let attempt = |since| (key.to_owned(), since, slot.outcome.subscribe());
            running.extend(slot.running_since.map(attempt));
        });
        for (key, since, mut outcome) in running {
            let deadline = self.since.max(since) + shutdown(&key).time_for_work();
            drop(timeout_at(deadline, outcome.wait_for(Option::is_some)).await);
        }
        let mut results = std::mem::take(&mut self.results);
        self.visit(|_, key, first, slot| {
            if matches!(*slot.outcome.borrow(), Some(Ok(_))) {
                let of_key = results.entry(key.to_owned()).or_default();
                of_key.add(slot.lane.clone(), first, slot.outcome.subscribe());
            }
        });
        self.results = results;
    }

    /// Reports the attempts that still run. Returns the results of each key, most of which are
    /// saved already.
    pub fn finish(self) -> BTreeMap<String, EffectResults> {
        let mut cut = Vec::new();
        self.visit(|effect, key, _, slot| {
            cut.extend(slot.running_since.take().map(|_| (effect, key.to_owned())));
        });
        for (effect, key) in cut {
            EffectMetrics::count_cut(effect);
            log_limited!(
                target: "quorate::dead_letter", WARN,
                "an attempt has outlasted the wait of a planned move, so the next node runs its effect again; give the actor a longer `shutdown` time",
                effect, key
            );
        }
        self.results
    }

    /// Shows each job with its kind, the key of its actor, and the mark of its first effect.
    fn visit(&self, mut visit: impl FnMut(&'static str, &str, (u128, u64), &mut JobSlot)) {
        if ActorMutation::MovesAmidAttempts.is_planted() {
            return;
        }
        (self.system.effects()).visit(&self.lease, &mut |kind, (life, number, _), slot| {
            let lease = slot.lease.clone();
            let key = lease.as_ref().and_then(Lease::key).unwrap_or_default();
            visit(kind, key, (life, number), slot);
        });
    }
}
