//! [`HarmlessEffects`]: the effects of which this process knows that no attempt has carried them
//! out. A courier forgets that when its actor starts or ends, and must doubt all that it loads
//! (F4).

use std::collections::BTreeMap;

use crate::lease::Lease;
use crate::lease::fencing::FencingToken;
use crate::runtime::lock::Mutex;
use crate::storage::Mark;

/// The most effects that are remembered. A forgotten one is in doubt.
const EFFECTS_MAX: usize = 65_536;

/// The effects between two attempts, each with the lease under which all its attempts have run.
#[derive(Default)]
pub(super) struct HarmlessEffects(Mutex<BTreeMap<(u128, u64), Option<FencingToken>>>);

impl HarmlessEffects {
    pub(super) fn insert(&self, effect: Mark, lease: Option<&Lease>) {
        let mut effects = self.0.lock();
        if effects.len() >= EFFECTS_MAX {
            effects.clear();
        }
        effects.insert((effect.life, effect.number), lease.map(|it| it.token));
    }

    /// Forgets an effect, and returns whether it was harmless. Under another lease, another node
    /// may have attempted it in between.
    pub(super) fn take(&self, effect: Mark, lease: Option<&Lease>) -> bool {
        self.0.lock().remove(&(effect.life, effect.number)) == Some(lease.map(|it| it.token))
    }
}
