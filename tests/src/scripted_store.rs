//! A store whose saves fail, take time or wait as a test says.
//!
//! Like the store of a user, it has no rows by default. Its clock is tokio's, so a test moves the
//! clock by letting virtual time pass.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use quorate::durable::{MemoryStore, SaveError, StateStore, StoredState, Storing};
use quorate::host::{RowStore, WallClock};
use tokio::sync::oneshot;

type Saved = Result<(), SaveError>;

/// Saves at once until a test says otherwise. Clones share the state and the script.
#[derive(Clone, Default)]
pub struct ScriptedStore {
    /// The same state in a store that has rows and follows no script.
    pub memory: MemoryStore,
    /// The time that a save takes, unless it is held.
    pub delay: Duration,
    /// The size that the store reports as its limit.
    pub bytes_max: Option<usize>,
    /// Whether the store claims that its owner starts the actor for a reminder.
    pub wakes_actor: bool,
    /// Whether the store has rows, whose writes follow no script.
    pub has_rows: bool,
    script: Arc<Mutex<Script>>,
}

#[derive(Default)]
struct Script {
    saves: usize,
    /// The errors of the next saves, and whether each of these saves takes effect.
    next: VecDeque<(SaveError, bool)>,
    failure: Option<SaveError>,
    is_full: bool,
    held: Option<VecDeque<(Option<StoredState>, oneshot::Sender<Saved>)>>,
}

impl ScriptedStore {
    /// Returns a store that acts like `memory`, but which the actors of a cluster accept.
    pub fn with_rows(memory: MemoryStore) -> Self {
        Self {
            memory,
            has_rows: true,
            ..Self::default()
        }
    }

    /// Fails one more save, which has no effect.
    pub fn fail_next(&self, error: SaveError) {
        self.script().next.push_back((error, false));
    }

    /// Fails one more save with `InDoubt`, which takes effect if `is_applied` says so.
    pub fn doubt_next(&self, is_applied: bool) {
        let doubt = (SaveError::InDoubt, is_applied);
        self.script().next.push_back(doubt);
    }

    /// Fails all saves from now on. `None` ends the failure.
    pub fn fail_all(&self, error: Option<SaveError>) {
        self.script().failure = error;
    }

    /// Fails all saves with `Full` from now on, except for those that delete the state.
    pub fn run_out_of_space(&self) {
        self.script().is_full = true;
    }

    /// Makes each save from now on wait for [`end_oldest`](Self::end_oldest).
    pub fn hold(&self) {
        self.script().held.get_or_insert_default();
    }

    /// Ends the oldest held save. With `Ok` the save takes effect, even if its future was dropped.
    pub async fn end_oldest(&self, result: Saved) {
        let oldest = self.script().held.as_mut().and_then(VecDeque::pop_front);
        let (state, done) = oldest.expect("a held save");
        if result.is_ok() {
            self.memory.save(state).await.expect("memory never fails");
        }
        drop(done.send(result));
    }

    /// Returns the number of saves that are held now.
    pub fn held(&self) -> usize {
        self.script().held.as_ref().map_or(0, VecDeque::len)
    }

    /// Returns the number of saves that have begun so far.
    pub fn saves(&self) -> usize {
        self.script().saves
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().expect("no panic")
    }
}

impl StateStore for ScriptedStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.memory.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let mut script = self.script();
        script.saves += 1;
        if let Some(held) = &mut script.held {
            let (done, result) = oneshot::channel();
            held.push_back((state, done));
            return Box::pin(async { result.await.expect("the store outlives its saves") });
        }
        let full = (script.is_full && state.is_some()).then_some(SaveError::Full);
        let (error, is_applied) = match (script.next.pop_front(), script.failure.clone().or(full)) {
            (Some((error, is_applied)), _) => (Some(error), is_applied),
            (None, Some(error)) => (Some(error), false),
            (None, None) => (None, true),
        };
        let (memory, delay) = (self.memory.clone(), self.delay);
        Box::pin(async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            if is_applied {
                memory.save(state).await?;
            }
            error.map_or(Ok(()), Err)
        })
    }

    fn bytes_max(&self) -> usize {
        self.bytes_max.unwrap_or(usize::MAX)
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        self.memory.clock()
    }

    fn wakes_actor(&self) -> bool {
        self.wakes_actor
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        self.memory.rows().filter(|_| self.has_rows)
    }
}
