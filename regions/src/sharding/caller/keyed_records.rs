//! Reads, lists and deletes the saved states of keyed actors, without starting an actor.

use std::time::SystemTime;

use quorate::Actor;
use quorate::host::{Stateful, read_state};
use quorate::message::Storable;

use crate::persistence::stored;
use crate::records::Record;
use crate::sharding::caller::cursor::KeyCursor;
use crate::sharding::caller::error::{ForgetError, ReadError};

use super::keyed::{KeyedActors, KeyedName};

/// A state from the nearest copy. [`KeyedActors::saved_nearby`] returns it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Nearby<S> {
    /// The state.
    pub state: S,
    /// The time of the save, by the clocks of the regions. Data in format 1 has no such time. It
    /// shows the year 1970 until it is imported into a record, and then the time of that import.
    pub saved_at: SystemTime,
}

impl<A: Actor> KeyedActors<A> {
    /// Returns the newest confirmed state of a key; `None` if the key has none. Starts no actor.
    ///
    /// A state whose [lifetime](quorate::ChildSpec::forget_after) has ended is `None`, unless its
    /// actor runs or a reminder waits.
    ///
    /// The node that holds the key's shard answers. While the shard moves, this waits up to 30 s.
    /// An older type is converted as for a start, by `from` in the attribute of the state.
    ///
    /// # Errors
    ///
    /// [`ReadError`]. A state of an unknown type is an error, never `None`.
    ///
    /// # Cancel safety
    ///
    /// May be dropped at any time.
    pub async fn saved<S: Storable>(&self, key: &str) -> Result<Option<S>, ReadError>
    where
        A: Stateful<S>,
    {
        let name = self.registered().map_err(ReadError::Store)?;
        name.decode::<A, S>(name.records.record(key).await?.unwrap_or_default())
    }

    /// Returns the state of a key as this node's region has it, also while the region is cut off.
    ///
    /// The state may lack newer saves and deletes, or come from a save that was never confirmed.
    /// Records in a database are read from that database.
    ///
    /// In some cases this asks the shard's holder, as [`saved`](Self::saved) does. It does so while
    /// records move to another store. It also does so when the lifetime of the nearby state has
    /// ended, because only the holder knows whether the actor still runs. A client always asks the
    /// holder, and so does a node that reads the regional name of another region.
    ///
    /// # Errors
    ///
    /// As for [`saved`](Self::saved).
    ///
    /// # Cancel safety
    ///
    /// May be dropped at any time.
    pub async fn saved_nearby<S: Storable>(&self, key: &str) -> Result<Option<Nearby<S>>, ReadError>
    where
        A: Stateful<S>,
    {
        let name = self.registered().map_err(ReadError::Store)?;
        let record = name.records.record_nearby(key).await?.unwrap_or_default();
        let saved_at = record.saved_at.into();
        Ok(name
            .decode::<A, S>(record)?
            .map(|state| Nearby { state, saved_at }))
    }

    /// Stops the actor of a key by its shutdown policy, and deletes its state, its reminders and
    /// its [idempotency keys](quorate::Request::once) in one write. It is not an error if the key
    /// has none of these.
    ///
    /// After `Ok`, the old state never comes back, and the key is as if it had never been used.
    /// While the key's shard moves, this tries again for up to 30 s. If the spec has its own
    /// [`store`](quorate::ChildSpec::store), the state in that store is not deleted.
    ///
    /// The actor's tables are deleted too. Its [durable messages](quorate::durable::Saving::send)
    /// are still delivered, and a [`KeyCursor`] lists the key until then.
    ///
    /// # Errors
    ///
    /// [`ForgetError`].
    ///
    /// # Cancel safety
    ///
    /// When this future is dropped, the key may be deleted nevertheless.
    pub async fn forget(&self, key: &str) -> Result<(), ForgetError> {
        let name = self.registered().map_err(ForgetError::Store)?;
        if name.names.of(key).is_current() {
            return Err(ForgetError::OwnKey);
        }
        if !quorate::host::admit_request(true) {
            return Err(ForgetError::UnsavedTurn);
        }
        // An earlier cast must not start the actor after the delete.
        name.find::<A>(key).flush_casts().await;
        name.records.forget(key).await
    }

    /// Returns a cursor over the saved keys that come after `key` in byte order.
    pub fn keys_after(&self, key: &str) -> KeyCursor {
        self.keys("", Some(key))
    }

    /// Returns a cursor over the saved keys that begin with `prefix`. `""` lists all keys.
    pub fn keys_with_prefix(&self, prefix: &str) -> KeyCursor {
        self.keys(prefix, None)
    }

    fn keys(&self, prefix: &str, after: Option<&str>) -> KeyCursor {
        let records = self.registered().map(|name| name.records.clone());
        KeyCursor::new(records.map_err(ReadError::Store), prefix, after)
    }
}

impl KeyedName {
    fn decode<A, S: Storable>(&self, record: Record) -> Result<Option<S>, ReadError>
    where
        A: Stateful<S>,
    {
        let Some(state) = record.state.and_then(|it| stored(it).into_parts().0) else {
            return Ok(None);
        };
        let state = read_state::<A, S>(&self.system, &state).map_err(|_| ReadError::UnknownType)?;
        state
            .map(Some)
            .map_err(|error| ReadError::Damaged(error.to_string()))
    }
}
