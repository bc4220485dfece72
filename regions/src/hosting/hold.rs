//! [`LeaseHold`]: the *hold* with which a restore blocks the durable messages and reminders of a
//! shard or a singleton. The hold is saved in the state of the lease, so that it is still in force
//! after the lease has moved to another node (B14).
//!
//! The [`LeaseStore`] adds the hold to each state that it saves, and removes it from each state
//! that it loads. So neither the actor nor the records of a shard ever see the hold.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, StoredState};
use quorate::host::{Mutex, RestoreHold};
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedRwLockReadGuard, RwLock, RwLockReadGuard};
use tokio::time::timeout;

use super::problems::LeaseProblems;
use super::store::LeaseStore;
use crate::cluster_time::ClusterTime;
use crate::id::hash;
use crate::mutations::Mutation;
use crate::report::ActorProblem;

/// The longest time for which a change of the hold waits for each lock. Saves that begin meanwhile
/// wait behind the change.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The restore that has a hold on a shard or a singleton. This struct is stored in the postcard
/// encoding, so its fields must not change.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedHold {
    /// The number that identifies this run of the restore command.
    pub(crate) run: u64,
    /// Whether the command replaces and prunes all keys.
    pub(crate) is_total: bool,
    /// Whether this hold took over from that of an earlier restore, which may have left the data
    /// half restored.
    pub(crate) is_inherited: bool,
    /// The actors that the restore overwrites, if any. They are stored after the other fields.
    #[serde(skip)]
    pub(crate) replaced: Option<ReplacedKeys>,
}

/// The keys that calls cannot change during a hold; all keys if the set is empty. It has only short
/// digests, because a hold is stored in all regions, and the keys may be confined.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplacedKeys(BTreeSet<u16>);

/// The functions that add a hold to one kind of state, and remove it again. Earlier releases can
/// read a state with a hold, and ignore the hold.
pub(crate) struct HoldForm {
    pub(crate) join: fn(Option<StoredState>, Vec<u8>) -> Result<StoredState, SaveError>,
    pub(crate) split: fn(&StoredState) -> Option<SplitState>,
}

/// A state without its hold, and the bytes of that hold.
pub(crate) type SplitState = (Option<StoredState>, Vec<u8>);

/// The hold of one lease.
pub(crate) struct LeaseHold {
    /// The part of the hold that is checked by the actors, and by the tasks that deliver durable
    /// messages and reminders.
    pub(crate) actors: RestoreHold,
    form: &'static HoldForm,
    saved: Mutex<Option<SavedHold>>,
    /// Loads and saves of the state take this lock for reading. A change of the hold takes it for
    /// writing.
    state_lock: Arc<RwLock<()>>,
    /// The writes of a restore take this lock for reading, and a change of the hold takes it for
    /// writing. So no such write can outlast the hold of its restore (B16).
    restore_lock: RwLock<()>,
    clock: ClusterTime,
    problems: Arc<LeaseProblems>,
}

impl SavedHold {
    fn encode(&self) -> postcard::Result<Vec<u8>> {
        let bytes = postcard::to_stdvec(self)?;
        match &self.replaced {
            Some(keys) => postcard::to_extend(keys, bytes),
            None => Ok(bytes),
        }
    }

    fn decode(bytes: &[u8]) -> postcard::Result<Self> {
        let (hold, rest) = postcard::take_from_bytes(bytes)?;
        let replaced = postcard::from_bytes(rest).ok();
        Ok(Self { replaced, ..hold })
    }
}

impl ReplacedKeys {
    #[cfg(feature = "admin")]
    pub(crate) fn new(keys: &[String]) -> Self {
        Self(keys.iter().map(|it| Self::digest(it)).collect())
    }

    fn contains(&self, key: &str) -> bool {
        self.0.is_empty() || self.0.contains(&Self::digest(key))
    }

    /// Takes the high bits of the hash, because the keys of one shard share the low ones.
    fn digest(key: &str) -> u16 {
        (hash(&[key]) >> 48) as u16
    }
}

impl HoldForm {
    pub(crate) const OF_SINGLETON: Self = Self {
        join: |state, hold| {
            RestoreHold::join(state, hold)
                .ok_or_else(|| SaveError::Failed("its saved state is damaged".to_owned()))
        },
        split: RestoreHold::split,
    };
}

impl LeaseHold {
    pub(crate) fn new(
        form: &'static HoldForm,
        clock: ClusterTime,
        problems: Arc<LeaseProblems>,
    ) -> Self {
        Self {
            actors: RestoreHold::default(),
            form,
            saved: Mutex::default(),
            state_lock: Arc::default(),
            restore_lock: RwLock::default(),
            clock,
            problems,
        }
    }

    /// Returns whether the restore that has the hold overwrites this key.
    pub(crate) fn replaces(&self, key: &str) -> bool {
        let saved = self.saved.lock();
        let replaced = saved.as_ref().and_then(|it| it.replaced.as_ref());
        replaced.is_some_and(|it| it.contains(key))
    }

    /// Returns a guard that keeps the hold from changing during a load or a save.
    pub(super) async fn lock_state(&self) -> OwnedRwLockReadGuard<()> {
        match Arc::clone(&self.state_lock).try_read_owned() {
            Ok(guard) => guard,
            Err(_) => Box::pin(Arc::clone(&self.state_lock).read_owned()).await,
        }
    }

    /// Makes the hold in a loaded state the present hold, and returns the state without the hold.
    pub(super) fn note_load(&self, state: Option<StoredState>) -> Option<StoredState> {
        let Some((own, hold)) = state.as_ref().and_then(self.form.split) else {
            self.set(None);
            return state;
        };
        // A later release may have written a hold that this release cannot decode. Its restore is
        // unfinished all the same, so a default hold takes its place.
        self.set(Some(SavedHold::decode(&hold).unwrap_or_default()));
        own
    }

    /// Adds the present hold, if there is one, to a state that is about to be saved.
    pub(super) fn add_to(
        &self,
        state: Option<StoredState>,
    ) -> Result<Option<StoredState>, SaveError> {
        self.join(state, self.saved.lock().as_ref())
    }

    fn join(
        &self,
        state: Option<StoredState>,
        hold: Option<&SavedHold>,
    ) -> Result<Option<StoredState>, SaveError> {
        let Some(hold) = hold.filter(|_| !Mutation::SavesNoHold.is_planted()) else {
            return Ok(state);
        };
        let bytes = hold
            .encode()
            .map_err(|it| SaveError::Failed(it.to_string()))?;
        (self.form.join)(state, bytes).map(Some)
    }

    fn set(&self, hold: Option<SavedHold>) {
        let is_held = hold.is_some();
        let was_held = std::mem::replace(&mut *self.saved.lock(), hold).is_some();
        match (was_held, is_held) {
            (false, true) if !Mutation::HoldsNothing.is_planted() => self.actors.begin(),
            (true, false) => self.actors.end(self.clock.guess().into()),
            _ => return,
        }
        let detail = is_held.then(String::new);
        self.problems
            .table()
            .set(ActorProblem::RestoreHold, "", detail);
    }
}

impl LeaseStore {
    /// Keeps the hold of the restore `run` from changing until the returned guard is dropped.
    /// Returns `None` if that restore does not have the hold.
    pub(crate) async fn keep_hold(
        &self,
        run: u64,
    ) -> Result<Option<RwLockReadGuard<'_, ()>>, SaveError> {
        let is_own = || {
            self.hold
                .saved
                .lock()
                .as_ref()
                .is_some_and(|it| it.run == run)
        };
        if !is_own() {
            // A new holder of the lease may not have loaded its state yet. This call loads the
            // state and its hold, and changes nothing.
            self.change_hold(|it| it).await?;
        }
        let guard = self.hold.restore_lock.read().await;
        Ok((is_own() || Mutation::RestoresWithoutHold.is_planted()).then_some(guard))
    }

    /// Passes the present hold to `decide`, and saves the hold that `decide` returns. The actors
    /// keep running meanwhile. Returns the old hold and the new hold.
    pub(crate) async fn change_hold(
        &self,
        decide: impl FnOnce(Option<SavedHold>) -> Option<SavedHold>,
    ) -> Result<[Option<SavedHold>; 2], SaveError> {
        let hold = &self.hold;
        let busy = |_| SaveError::Failed("its earlier saves do not end".to_owned());
        let restore_lock = timeout(LOCK_TIMEOUT, hold.restore_lock.write()).await;
        let _restore_lock = restore_lock.map_err(busy)?;
        let state_lock = timeout(LOCK_TIMEOUT, hold.state_lock.write()).await;
        let _state_lock = state_lock.map_err(busy)?;
        // Load first. If the outcome of an earlier change's save is unknown, the load decides
        // whether that change has happened (L31).
        let state = hold.note_load(self.load_whole().await?);
        let before = hold.saved.lock().clone();
        let after = decide(before.clone());
        if after != before {
            self.save_whole(hold.join(state, after.as_ref())?).await?;
            hold.set(after.clone());
        }
        Ok([before, after])
    }
}

#[cfg(all(test, feature = "admin"))]
mod tests {
    use super::*;

    #[test]
    fn a_hold_with_replaced_keys_begins_with_the_bytes_of_one_without() {
        let plain = SavedHold {
            run: 7,
            is_total: true,
            ..SavedHold::default()
        };
        let replacing = SavedHold {
            replaced: Some(ReplacedKeys::new(&["ann".to_owned()])),
            ..plain.clone()
        };
        for hold in [plain, replacing] {
            let bytes = hold.encode().expect("it is encoded");
            assert_eq!(bytes[..3], [7, 1, 0]);
            assert!(SavedHold::decode(&bytes) == Ok(hold));
        }
    }
}
