//! [`Table`]: typed and ordered entries that an actor saves beside its state.
//!
//! ```text
//! writing   puts and removals
//! reading   reads by key and by range
//! entries   the saved entries together with the changes of the running turn
//! clearing  the removal of a range, and of the entries that have expired
//! ```
//! The code that encodes and stores the entries is in `storage/tables/`.

mod clearing;
mod entries;
mod reading;
mod writing;

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

pub(super) use self::clearing::sweep;
pub use self::reading::{ReadError, TableCursor};
use crate::actor::system::System;
use crate::message::schema::Schema;
use crate::message::{Body, DecodeError, Storable};
use crate::storage::{StoredTable, StoredTypes, TableKey};

/// The longest name of a table.
const NAME_BYTES_MAX: usize = 64;
/// The most older value types that [`Table::from`] can add to one table.
const OLDER_MAX: usize = 4;

/// The name and the types of a table. Each actor that uses it has entries of its own.
///
/// A table holds data that grows. A save writes only the entries that it changes, atomically with
/// the state, and an actor starts without reading its tables. Entries are ordered by their keys.
///
/// - A key has up to 256 bytes, and a value 128 KiB. One save changes up to 256 KiB.
/// - Only the disk bounds the entries of an actor. With a
///   [`StateStore`](crate::durable::StateStore) of your own, they stay in the stored state, and are
///   bounded by 512 KiB.
/// - The type of the values may change as that of a state may.
/// - [`forget`](crate::Context::forget) deletes all tables of an actor, as does the end of its
///   `forget_after` time.
///
/// # Examples
///
/// ```
/// use quorate::durable::{MemoryStore, ReadError, Table};
/// use quorate::prelude::*;
///
/// static LINES: Table<u64, String> = Table::new("lines");
///
/// #[actor]
/// pub struct Room(#[autosaved] u64);
///
/// #[actor]
/// impl Room {
///     pub fn say(&mut self, line: String, cx: &mut Context<Self>) {
///         self.0 += 1;
///         cx.put(LINES, &self.0, &line).stage();
///     }
///
///     pub async fn last(&self, cx: &mut Context<Self>) -> Result<Vec<(u64, String)>, ReadError> {
///         cx.range(LINES, ..).rev().limit(50).collect().await
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let system = System::new("chat");
/// let room = system.spawn(Room::spec().store(MemoryStore::default())).await?;
/// room.say("hello".to_owned()).await?;
/// assert_eq!(room.last().await??, [(1, "hello".to_owned())]);
/// # Ok(())
/// # }
/// ```
pub struct Table<K, V> {
    name: &'static str,
    older: [Option<ValueReader<V>>; OLDER_MAX],
    kept: Option<Duration>,
    key: PhantomData<fn(K) -> K>,
}

/// A type of stored values, and the function that reads one as a `V`.
type ValueReader<V> = (&'static Schema, fn(&Body) -> Result<V, DecodeError>);

impl<K: TableKey, V: Storable> Table<K, V> {
    /// Names a table. Its entries are stored under this name, so another name is another table.
    ///
    /// # Panics
    /// If the name is empty, is longer than 64 bytes, or has a control character. For a `static` or
    /// a `const`, the build fails instead.
    pub const fn new(name: &'static str) -> Self {
        assert!(
            !name.is_empty() && name.len() <= NAME_BYTES_MAX,
            "the name of a table has 1 to 64 bytes"
        );
        let mut rest = name.as_bytes();
        while let [first, after @ ..] = rest {
            assert!(
                !first.is_ascii_control(),
                "the name of a table has no control character"
            );
            rest = after;
        }
        Self {
            name,
            older: [None; OLDER_MAX],
            kept: None,
            key: PhantomData,
        }
    }

    /// Reads values that were saved as an `Old`, like `#[autosaved(from = Old)]` for a state. A
    /// value stays as it is stored until it is put again.
    ///
    /// # Panics
    /// If this is called a fifth time for one table.
    #[must_use]
    pub const fn from<Old: Storable + Into<V>>(mut self) -> Self {
        let mut free = 0;
        while self.older[free].is_some() {
            free += 1;
            assert!(free < OLDER_MAX, "a table reads at most four older types");
        }
        self.older[free] = Some((Old::STORED_SCHEMA, |body| {
            Old::decode_stored(body).map(Into::into)
        }));
        self
    }

    /// Makes each entry expire this long after it was last put. Reads no longer return it from then
    /// on. A reminder of the actor removes it within a quarter of that time or a minute, whichever
    /// is longer.
    ///
    /// An entry's expiry is fixed when it is put, so a change of this setting affects no older
    /// entry. Like any other reminder, the one that removes entries keeps `forget_after` from
    /// deleting the actor's data until it has run.
    #[must_use]
    pub const fn keep_for(mut self, time: Duration) -> Self {
        self.kept = Some(time);
        self
    }

    /// Returns the types into which an actor of this name can decode the values.
    pub(crate) fn types(&self, actor: &str) -> StoredTypes {
        let schemas: Vec<_> = self.readers().iter().map(|it| it.0).collect();
        StoredTypes::of_table(actor, self.name, &schemas)
    }

    fn note_use(&self, system: &System, actor: &'static str) -> Result<(), String> {
        let table = (actor, self.name, V::STORED_SCHEMA.own().layout.shape);
        system.used_tables().note(table, &|| self.types(actor))
    }

    /// Returns the present type, and then those of `from`.
    fn readers(&self) -> Vec<ValueReader<V>> {
        let own: ValueReader<V> = (V::STORED_SCHEMA, V::decode_stored);
        [own]
            .into_iter()
            .chain(self.older.into_iter().flatten())
            .collect()
    }

    pub(super) fn stored(&self) -> StoredTable<'static> {
        StoredTable(self.name)
    }
}

impl<K, V> Clone for Table<K, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V> Copy for Table<K, V> {}

impl<K, V> fmt::Debug for Table<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Table({:?})", self.name)
    }
}
