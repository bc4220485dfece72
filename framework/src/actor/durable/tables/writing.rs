//! Puts and removals of entries, alone or as a part of another write.

use std::borrow::Borrow;

use super::Table;
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::durable::Saving;
use crate::message::Storable;
use crate::storage::sealed::Encode;
use crate::storage::{EntryChange, TableKey, millis};

impl<A: Actor> Context<A> {
    /// Saves an entry of a [`Table`], in place of one with the same key. The state stays as it is;
    /// [`Saving::put`] saves both in one write.
    ///
    /// # Errors
    /// As for [`save`](Self::save). Nothing is written beyond the bounds of a [`Table`].
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    pub fn put<K, Q, V>(&mut self, table: Table<K, V>, key: &Q, value: &V) -> Saving<'_, A>
    where
        K: TableKey + Borrow<Q>,
        Q: Encode + ?Sized,
        V: Storable,
    {
        Saving::new(self, Vec::new()).put(table, key, value)
    }

    /// Removes the entry with this key, if there is one. Otherwise like [`put`](Self::put).
    pub fn remove<K, Q, V>(&mut self, table: Table<K, V>, key: &Q) -> Saving<'_, A>
    where
        K: TableKey + Borrow<Q>,
        Q: Encode + ?Sized,
        V: Storable,
    {
        Saving::new(self, Vec::new()).remove(table, key)
    }
}

impl<A: Actor> Saving<'_, A> {
    /// Saves an entry in this write, as [`Context::put`] does.
    pub fn put<K, Q, V>(self, table: Table<K, V>, key: &Q, value: &V) -> Self
    where
        K: TableKey + Borrow<Q>,
        Q: Encode + ?Sized,
        V: Storable,
    {
        table.note_use(self.cx.system(), A::NAME);
        let entry = table.stored().encode(key, value, table.kept.map(millis));
        self.with_entry(entry.map(EntryChange::Put))
    }

    /// Removes an entry in this write, as [`Context::remove`] does.
    pub fn remove<K, Q, V>(self, table: Table<K, V>, key: &Q) -> Self
    where
        K: TableKey + Borrow<Q>,
        Q: Encode + ?Sized,
        V: Storable,
    {
        self.with_entry(Ok(EntryChange::Remove(table.stored().key(key))))
    }
}
