//! [`LeaseHold`]: saves the hold of a restore in the state of a lease, so that it moves with that
//! lease (B14).
//!
//! The [`LeaseStore`] adds the hold to each state that it saves, and takes it out of each that it
//! loads. So neither the actor nor the records of a shard ever see it.

use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Mutex, RestoreHold};
use quorate::{SaveError, StoredState};
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedRwLockReadGuard, RwLock, RwLockReadGuard};
use tokio::time::timeout;

use super::problems::LeaseProblems;
use super::store::LeaseStore;
use crate::cluster_time::ClusterTime;
use crate::mutations::Mutation;
use crate::report::ActorProblem;

/// The longest time for which a change of the hold waits for saves, and lets later ones wait.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The restore that holds a shard or a singleton. Its postcard is stored, so fields must stay.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedHold {
    /// The number of the command.
    pub(crate) run: u64,
    /// Whether the command replaces and prunes all keys.
    pub(crate) is_total: bool,
    /// Whether an earlier command has left the data half restored.
    pub(crate) is_inherited: bool,
}

/// The place of the hold in one kind of state. Earlier releases read such a state, and ignore it.
pub(crate) struct HoldForm {
    pub(crate) join: fn(Option<StoredState>, Vec<u8>) -> Result<StoredState, SaveError>,
    pub(crate) split: fn(&StoredState) -> Option<SplitState>,
}

/// A state without its hold, and the bytes of that hold.
pub(crate) type SplitState = (Option<StoredState>, Vec<u8>);

/// The hold of one lease.
pub(crate) struct LeaseHold {
    /// The side that the actors, the couriers and the agendas see.
    pub(crate) actors: RestoreHold,
    form: &'static HoldForm,
    saved: Mutex<Option<SavedHold>>,
    /// Shared by the loads and saves of the state, and exclusive while the hold changes.
    state_lock: Arc<RwLock<()>>,
    /// The same for the writes of a restore, so that none of them outlasts its hold (B16).
    restore_lock: RwLock<()>,
    clock: ClusterTime,
    problems: Arc<LeaseProblems>,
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

    /// Keeps the hold as it is during a load or a save.
    pub(super) async fn lock_state(&self) -> OwnedRwLockReadGuard<()> {
        match Arc::clone(&self.state_lock).try_read_owned() {
            Ok(guard) => guard,
            Err(_) => Box::pin(Arc::clone(&self.state_lock).read_owned()).await,
        }
    }

    /// Adopts the hold in a loaded state, and returns the state without it.
    pub(super) fn note_load(&self, state: Option<StoredState>) -> Option<StoredState> {
        let Some((own, hold)) = state.as_ref().and_then(self.form.split) else {
            self.set(None);
            return state;
        };
        // A later release may have written more. Its restore is unfinished all the same.
        self.set(Some(postcard::from_bytes(&hold).unwrap_or_default()));
        own
    }

    /// Returns a state as it must be saved.
    pub(super) fn add_to(
        &self,
        state: Option<StoredState>,
    ) -> Result<Option<StoredState>, SaveError> {
        let hold = *self.saved.lock();
        self.join(state, hold)
    }

    fn join(
        &self,
        state: Option<StoredState>,
        hold: Option<SavedHold>,
    ) -> Result<Option<StoredState>, SaveError> {
        let Some(hold) = hold.filter(|_| !Mutation::SavesNoHold.is_planted()) else {
            return Ok(state);
        };
        let bytes = postcard::to_stdvec(&hold).map_err(|it| SaveError::Failed(it.to_string()))?;
        (self.form.join)(state, bytes).map(Some)
    }

    fn set(&self, hold: Option<SavedHold>) {
        let last = std::mem::replace(&mut *self.saved.lock(), hold);
        match (last, hold) {
            (None, Some(_)) if !Mutation::HoldsNothing.is_planted() => self.actors.begin(),
            (Some(_), None) => self.actors.end(self.clock.guess().into()),
            _ => return,
        }
        let detail = hold.map(|_| String::new());
        self.problems
            .table()
            .set(ActorProblem::RestoreHold, "", detail);
    }
}

impl LeaseStore {
    /// Keeps the hold of this command until the result is dropped. `None` if it has no hold.
    pub(crate) async fn keep_hold(
        &self,
        run: u64,
    ) -> Result<Option<RwLockReadGuard<'_, ()>>, SaveError> {
        let is_own = || self.hold.saved.lock().is_some_and(|it| it.run == run);
        if !is_own() {
            // A new holder may not have loaded its state yet.
            self.change_hold(|it| it).await?;
        }
        let guard = self.hold.restore_lock.read().await;
        Ok((is_own() || Mutation::RestoresWithoutHold.is_planted()).then_some(guard))
    }

    /// Saves the hold that `decide` makes of the present one, while the actors go on. Returns the
    /// holds before and after.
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
        // The load settles a change that an earlier request has left in doubt (L31).
        let state = hold.note_load(self.load_whole().await?);
        let before = *hold.saved.lock();
        let after = decide(before);
        if after != before {
            self.save_whole(hold.join(state, after)?).await?;
            hold.set(after);
        }
        Ok([before, after])
    }
}
