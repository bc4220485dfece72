//! [`RefusedCasts`]: counts refused casts, so that one refusal stands for many.
//!
//! A refusal is longer than a short cast. If each cast got its own refusal, the answers to a flood
//! of casts would fill the send buffer, and end the session. Pure.

use std::collections::BTreeMap;

use crate::remote::wire::frame::{Outcome, Refused};

/// The limit on the refusals that wait to be sent. Casts with the same target, message id and
/// reason share one refusal, and one read of the socket contains fewer different casts than this.
const REFUSALS_MAX: usize = 1_024;

/// The number of refused casts for each target, id and code.
#[derive(Default)]
pub(crate) struct RefusedCasts(BTreeMap<(u64, u64, u32), u64>);

impl RefusedCasts {
    /// Returns the number of casts that a refusal stands for.
    pub(in crate::remote) fn count_of(refused: &Refused) -> u64 {
        refused.value.saturating_add(1)
    }

    pub(in crate::remote) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts the refusal of one cast. False when too many others wait.
    pub(in crate::remote) fn add(&mut self, refused: &Refused) -> bool {
        let key = (refused.target, refused.id, refused.outcome.code);
        let has_room = self.0.len() < REFUSALS_MAX || self.0.contains_key(&key);
        if has_room {
            *self.0.entry(key).or_default() += 1;
        }
        has_room
    }

    /// Takes the refusals for all casts that were counted.
    pub(in crate::remote) fn take(&mut self) -> impl Iterator<Item = Refused> + use<> {
        let counted = std::mem::take(&mut self.0).into_iter();
        counted.map(|((target, id, code), count)| Refused {
            request: 0,
            target,
            id,
            value: count - 1,
            outcome: Outcome {
                code,
                detail: String::new(),
            },
        })
    }
}
