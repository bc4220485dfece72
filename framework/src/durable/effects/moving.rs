//! [`MovingEffects`]: lets a planned move wait for the attempts that run, and save their results.
//!
//! ```text
//!   begin --> attempts_ended --> the node stops the actors --> attempts_ended --> finish
//! ```
//! The node that gives the actors up makes these calls. Each `attempts_ended` waits for the
//! attempts that are running. During the first wait, the actors still serve their callers, but no
//! further attempt begins. The exception is an actor whose caller waits at a reply port, because
//! that reply may depend on an effect. The second wait is for those attempts (F10).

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
    /// The results so far, by actor key. They are copied here because the node keeps only its most
    /// recent results, and a move may take long.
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

    /// Waits for the attempts that run now. Each attempt gets the `shutdown` time of its actor's
    /// key, counted from the start of the move or of the attempt, whichever is later.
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

    /// Calls `visit` for each job under the lease, with its kind, the key of its actor, and the
    /// outbox id and number of its first effect.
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
