//! Indexes, their queries and their rows. The tests of the stored data run such queries.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::ops::RangeBounds;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::pin::Pin;

use quorate::message::Storable;
use quorate::{Actor, Name, Stateful, TableKey};
use quorate_regions::{
    ClusterBuilder, Index, IndexError, IndexQuery, IndexRow, KeyedActors, ReadError,
};
use released::{any, implements};

const _: Index<u64> = Index::<u64, ()>::new("by-number").version(2_u32);

fn index<K, V>() {
    implements!(Index<K, V>: Clone + Copy + Debug);
    implements!(Index<K, V>: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
}

fn index_error() {
    implements!(IndexError: Clone + Debug + Display + Eq + Error);
    implements!(IndexError: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    let _: &[IndexError] = &[
        IndexError::Incomplete,
        IndexError::TooManyRows,
        IndexError::Unavailable(any::<ReadError>()),
    ];
}

fn index_query<A: Actor, K: TableKey, V: Storable, R: RangeBounds<K>>(actors: &KeyedActors<A>) {
    implements!(IndexQuery<K, V>: Debug + Send + Sync + Unpin);
    let query: IndexQuery<K, V> = actors.index::<K, V>(any::<Index<K, V>>());
    let query: IndexQuery<K, V> = query
        .after(any::<&K>(), any::<&str>())
        .even_if_incomplete()
        .get(any::<&K>())
        .limit(any::<usize>())
        .range(any::<R>())
        .rev();
    let _: Pin<Box<dyn Future<Output = Result<Vec<IndexRow<K, V>>, IndexError>> + Send>> =
        query.into_future();
}

fn index_query_with_borrowed_keys(query: IndexQuery<String, ()>) {
    let _: IndexQuery<String, ()> = query.get::<str>("ann").after::<str>("ann", "7");
}

fn index_row<K, V>(row: IndexRow<K, V>) {
    implements!(IndexRow<u64, String>: Clone + Debug + Eq);
    implements!(IndexRow<u64, String>: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    let _: (String, K, V) = (row.actor, row.key, row.value);
}

fn register<A: Stateful<S>, S: Storable, K: TableKey, V: Storable, Rows, F>(index: Index<K, V>)
where
    Rows: IntoIterator<Item = (K, V)> + 'static,
    F: Fn(&S) -> Rows + Send + Sync + 'static,
{
    let (node, name) = (any::<ClusterBuilder>(), any::<Name<A>>());
    let _: ClusterBuilder = node.index::<A, S, K, V, Rows>(name, index, any::<F>());
}
