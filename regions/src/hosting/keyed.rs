//! Keyed actors on this node: a request for the key starts the actor.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use quorate::__private::SharedLog;
use quorate::prelude::*;
use quorate::{StartError, System};

use super::actors::ShardActors;
use super::lease::ShardLease;
use super::readers::ShardData;
use super::shapes::Shapes;
use super::shard::{HeldShard, KEY_BYTES_MAX, Opened, ShardFactory};
use super::store::Task;

/// How long an actor lives without a message, if its spec does not say otherwise.
const IDLE_DEFAULT: Duration = Duration::from_mins(10);

/// Makes the spec of a key's actor.
pub(crate) type MakeSpec<A> = Arc<dyn Fn(&str) -> ChildSpec<A> + Send + Sync>;

/// Makes the keyed actors of the shards that this node wins.
pub(crate) struct KeyedFactory<A: Actor> {
    pub(crate) log: Arc<SharedLog>,
    pub(crate) spec: MakeSpec<A>,
    pub(crate) system: System,
}

impl<A: Actor> ShardFactory for KeyedFactory<A> {
    fn log(&self) -> Arc<SharedLog> {
        Arc::clone(&self.log)
    }

    fn readable_shapes(&self) -> Shapes {
        Shapes::read_by::<A>(Vec::new())
    }

    fn create(&self, lease: ShardLease, data: ShardData) -> Arc<dyn HeldShard> {
        // The manager needs the saved shapes before any key is called. A start reports errors.
        if !A::SAVED_SHAPES.is_empty() {
            let states = Arc::clone(&data.states);
            tokio::spawn(async move { states.read(|_| ()).await });
        }
        Arc::new(KeyedShard {
            spec: Arc::clone(&self.spec),
            actors: ShardActors::new(self.system.clone(), lease, data),
        })
    }
}

/// The keyed actors of one shard.
struct KeyedShard<A: Actor> {
    spec: MakeSpec<A>,
    actors: Arc<ShardActors<A>>,
}

impl<A: Actor> KeyedShard<A> {
    fn spec(&self, key: &str) -> Result<ChildSpec<A>, String> {
        if key.len() > KEY_BYTES_MAX {
            return Err(too_long(key));
        }
        let spec = caught(|| (self.spec)(key))?.restart(Restart::Transient);
        Ok(match spec.policy().stop_after_idle {
            Some(_) => spec,
            None => spec.stop_after_idle(IDLE_DEFAULT),
        })
    }
}

impl<A: Actor> HeldShard for KeyedShard<A> {
    fn open(self: Arc<Self>, key: String) -> Task<Opened> {
        Box::pin(async move {
            let running: Result<_, StartError> = match self.actors.find(&key).await {
                Some(running) => Ok(running),
                None => match self.spec(&key) {
                    Ok(spec) => self.actors.start(&key, spec),
                    Err(why) => return Opened::Failed(why),
                },
            };
            self.actors.opened(running).await
        })
    }

    fn data(&self) -> &ShardData {
        &self.actors.data
    }

    fn expire_lease(&self) {
        self.actors.expire_lease();
    }

    fn shut_down(self: Arc<Self>) -> Task<()> {
        Box::pin(async move { self.actors.shut_down().await })
    }
}

/// Describes a key that is longer than [`KEY_BYTES_MAX`].
pub(crate) fn too_long(key: &str) -> String {
    let length = key.len();
    format!("its key has {length} bytes; the longest key has {KEY_BYTES_MAX}")
}

/// Runs the user's function that makes a spec. A panic there is an error of the start.
pub(super) fn caught<T>(make: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(make))
        .map_err(|_| "the function that makes its spec has panicked; the log has the place".into())
}
