//! Puts and removals of entries, alone or as a part of another write.

use std::borrow::Borrow;
use std::time::Duration;

use super::Table;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::durable::Saving;
use crate::message::Storable;
use crate::storage::sealed::Encode;
use crate::storage::{Change, EntryChange, SaveError, TableKey, millis};

impl<A: Actor> Context<A> {
    /// Saves an entry of a [`Table`], in place of one with the same key.
    ///
    /// `cx.put(LINES, &key, &line).stage()` writes the entry with the `#[autosaved]` field, at the
    /// end of the turn.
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

    /// Saves an entry under the next number of its table, which counts from 1. Removing entries
    /// does not free their numbers, but the count begins anew after [`forget`](Self::forget).
    ///
    /// # Errors
    /// As for [`put`](Self::put). The write also fails if the table gets new keys by `put` too.
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    pub fn append<V: Storable>(&mut self, table: Table<u64, V>, value: &V) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).append(table, value)
    }

    /// Returns the number of the last entry that was [appended](Self::append) to a table, including
    /// the appends of this turn. Returns 0 if there is none.
    pub fn last_number<V>(&self, table: Table<u64, V>) -> u64 {
        self.durable_ref()
            .map_or(0, |it| it.last_number(table.name))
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
        if let Err(why) = table.note_use(self.cx.system(), A::NAME) {
            return self.with(Err(SaveError::Refused(why)));
        }
        if let Some(kept) = table.kept
            && let Err(refusal) = self.cx.any().check_lifetime(table.name, kept)
        {
            return self.with(Err(refusal));
        }
        let entry = table.stored().encode(key, value, table.kept.map(millis));
        self.with_entry(entry.map(EntryChange::Put))
    }

    /// Saves an entry under the next number in this write, as [`Context::append`] does.
    pub fn append<V: Storable>(self, table: Table<u64, V>, value: &V) -> Self {
        let last = Change::last_number(self.changes(), table.name);
        let number = last.unwrap_or_else(|| self.cx.last_number(table)) + 1;
        self.with(Ok(Change::Number(table.name, number)))
            .put(table, &number, value)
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

impl AnyContext<'_> {
    /// Refuses a table that keeps its entries for longer than the actor's `forget_after` time,
    /// because the actor's data would stay until they have expired.
    fn check_lifetime(&mut self, table: &str, kept: Duration) -> Result<(), SaveError> {
        let lifetime = self.durable().and_then(|it| it.record().store().lifetime());
        if lifetime.is_some_and(|it| kept > it) {
            return Err(SaveError::Refused(format!(
                "the `keep_for` of the table `{table}` is longer than the `forget_after` of its \
                 actor; shorten `keep_for`, or leave it out"
            )));
        }
        Ok(())
    }
}
