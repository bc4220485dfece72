//! [`Index`]: rows that are derived from the saved states of keyed actors, for searches across the
//! actors.
//!
//! `query` has the read of a range, as users write it.
//!
//! The holder of each shard keeps its rows, in `persistence/indexes`.

mod query;

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use quorate::System;
use quorate::durable::{StoredState, TableKey};
use quorate::host::{
    Stateful, StoredTypes, encode_key, encode_value, index_types, read_state, row_schema,
};
use quorate::message::Storable;

pub use self::query::{IndexError, IndexQuery, IndexRow};
use crate::persistence::{IndexFunction, IndexId, push_value};

/// The longest name of an index.
const NAME_BYTES_MAX: usize = 64;

/// The name, the version and the types of an index, whose rows have a key `K` and a value `V`.
///
/// [`ClusterBuilder::index`](crate::ClusterBuilder::index) gives it a function that returns the
/// rows of one saved state, and [`KeyedActors::index`](crate::keyed::KeyedActors::index) reads it.
///
/// - It follows confirmed saves with a delay, and never shows a state that was lost. `forget`, the
///   end of a lifetime and a restore count as saves.
/// - A new or changed index fills itself from the saved states, and starts no actor for that. Until
///   then, reads fail with [`IndexError::Incomplete`].
/// - No save fails or waits because of an index.
///
/// # Examples
///
/// ```
/// use quorate_regions::keyed::{Index, IndexError};
/// use quorate_regions::prelude::*;
///
/// #[message]
/// #[derive(Default)]
/// pub struct Ticket {
///     owner: String,
///     is_open: bool,
/// }
///
/// #[actor]
/// pub struct Case(#[autosaved] Ticket);
///
/// #[actor]
/// impl Case {}
///
/// static CASES: Name<Case> = Name::new("cases");
/// static OPEN: Index<String> = Index::new("open-by-owner");
///
/// fn program(node: ClusterBuilder) -> ClusterBuilder {
///     node.keyed(CASES, |_| Case::spec())
///         .index(CASES, OPEN, |it: &Ticket| it.is_open.then(|| (it.owner.clone(), ())))
/// }
///
/// async fn open_cases(cluster: &Cluster, owner: &str) -> Result<Vec<String>, IndexError> {
///     let rows = cluster.keyed(CASES).index(OPEN).get(owner).limit(50).await?;
///     Ok(rows.into_iter().map(|row| row.actor).collect())
/// }
/// ```
pub struct Index<K, V = ()> {
    name: &'static str,
    version: u32,
    rows: PhantomData<fn(K) -> V>,
}

impl<K: TableKey, V: Storable> Index<K, V> {
    /// Names an index, with the version 1. Its keys have the types that those of a
    /// [`Table`](quorate::durable::Table) may have.
    ///
    /// # Panics
    ///
    /// If the name is empty or longer than 64 bytes. For a `static` or a `const`, the build fails
    /// instead.
    pub const fn new(name: &'static str) -> Self {
        assert!(
            !name.is_empty() && name.len() <= NAME_BYTES_MAX,
            "the name of an index has 1 to 64 bytes"
        );
        Self {
            name,
            version: 1,
            rows: PhantomData,
        }
    }

    /// Sets the version. Raise it to have the index filled anew at once. Without a new version,
    /// that happens when a comparison finds that the function has changed, after a change of the
    /// type of its key or value, and after a new `#[autosaved(from = OldState)]`.
    #[must_use]
    pub const fn version(mut self, version: u32) -> Self {
        self.version = version;
        self
    }

    pub(crate) fn name(self) -> &'static str {
        self.name
    }

    /// Returns the types of this index of a keyed name, for the schema check.
    pub(crate) fn types(self, keyed: &str) -> StoredTypes {
        let Self { name, version, .. } = self;
        index_types(&format!("{keyed}.{name}#{version}"), row_schema::<K, V>())
    }

    /// Wraps the user's function so that it takes an encoded state and returns encoded rows.
    pub(crate) fn function<A: Stateful<S>, S: Storable, Rows>(
        self,
        system: System,
        code: std::any::TypeId,
        rows: Arc<dyn Fn(&S) -> Rows + Send + Sync>,
    ) -> IndexFunction
    where
        Rows: IntoIterator<Item = (K, V)> + 'static,
    {
        let encoded_rows = move |saved: &StoredState| {
            let state = read_state::<A, S>(&system, saved).map_err(|it| unreadable(&it))?;
            let mut encoded = BTreeMap::new();
            for (key, value) in rows(&state.map_err(|it| unreadable(&it))?) {
                let value = encode_value(&value)
                    .map_err(|error| format!("gets a value that cannot be encoded: {error}"))?;
                push_value(encoded.entry(encode_key(&key)).or_default(), &value);
            }
            Ok(encoded)
        };
        let shapes = StoredTypes::of_state::<A>().converted_shapes();
        IndexFunction {
            name: self.name,
            id: self.id(),
            code,
            conversions: shapes.into_iter().map(IndexId::of_conversion).collect(),
            rows: Arc::new(move |saved| {
                let caught = catch_unwind(AssertUnwindSafe(|| encoded_rows(saved)));
                caught.unwrap_or_else(|_| Err("has panicked; the log has the place".to_owned()))
            }),
        }
    }

    fn id(self) -> IndexId {
        IndexId::of(self.name, self.version, &row_schema::<K, V>().own().text)
    }
}

fn unreadable(why: &dyn fmt::Display) -> String {
    format!("cannot read the state: {why}")
}

impl<K, V> Clone for Index<K, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V> Copy for Index<K, V> {}

impl<K, V> fmt::Debug for Index<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Index({:?}, version {})", self.name, self.version)
    }
}
