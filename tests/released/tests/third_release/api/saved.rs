//! Tables, durable sends, periodic reminders, and the new methods of stores and clocks.

use std::error;
use std::fmt::{Debug, Display};
use std::ops::RangeBounds;
use std::time::{Duration, SystemTime};

use quorate::message::{DecodeError, EncodeError, Storable};
use quorate::{
    Actor, ActorRef, ChildSpec, ClockFuture, Context, Encodable, Error, HandlerError, MemoryStore,
    Message, Method, ReadError, Request, SaveError, Saving, StateStore, Stateful, StoredState,
    Storing, Table, TableCursor, TableKey, WallClock,
};
use released::{any, implements, sent};

fn child_spec<A: Actor>() {
    let _: ChildSpec<A> = any::<ChildSpec<A>>().json_view();
    let _: ChildSpec<A> = any::<ChildSpec<A>>().keep_idempotency_keys(any::<Duration>());
}

async fn context<A: Actor, M: Method>(cx: &mut Context<A>) {
    let _: SystemTime = any::<&Context<A>>().now();
    let _: Result<(), SaveError> = sent(cx.flush()).await;
    let saving: Saving<'_, A> = cx.send::<M>(any::<Request<'_, M>>());
    let _: Saving<'_, A> = saving.send::<M>(any::<Request<'_, M>>());
}

fn context_remind_every<A: Actor, M: Method<Actor = A>, I>(cx: &mut Context<A>, name: &str)
where
    I: FnOnce(&ActorRef<A>) -> Request<'_, M>,
{
    let saving: Saving<'_, A> = cx.remind_every::<M>(name, any::<Duration>(), any::<I>());
    let _: Saving<'_, A> = saving.remind_every::<M>(name, any::<Duration>(), any::<I>());
}

async fn context_read<A: Actor, K: TableKey, V: Storable, I: RangeBounds<K>>(cx: &Context<A>) {
    let table = any::<Table<K, V>>();
    // The future does not borrow the key.
    let value = cx.get::<K, K, V>(table, &any::<K>());
    let _: Result<Option<V>, ReadError> = sent(value).await;
    let _: TableCursor<'_, K, V> = cx.range::<K, V>(table, any::<I>());
}

fn context_write<A: Actor, K: TableKey, V: Storable>(cx: &mut Context<A>, key: &K, value: &V) {
    let table = any::<Table<K, V>>();
    let _: Saving<'_, A> = cx.put::<K, K, V>(table, key, value);
    let _: Saving<'_, A> = cx.remove::<K, K, V>(table, key);
    let _: Saving<'_, A> = any::<Saving<'_, A>>().put::<K, K, V>(table, key, value);
    let _: Saving<'_, A> = any::<Saving<'_, A>>().remove::<K, K, V>(table, key);
}

fn context_with_borrowed_keys<A: Actor>(cx: &mut Context<A>, text: &str, bytes: &[u8]) {
    let (names, blobs) = any::<(Table<String, ()>, Table<Vec<u8>, ()>)>();
    let _ = (cx.get(names, text), cx.get(blobs, bytes));
    let _ = cx.put(names, text, &()).remove(blobs, bytes);
    let _ = cx.remove(names, text).put(blobs, bytes, &());
}

fn read_error() {
    implements!(ReadError: Clone + Debug + Display + Eq + Send + Sync + Unpin + error::Error);
    implements!(ReadError: Encodable + Into<Error> + Into<HandlerError> + Message);
    let _: Error = Error::Read(any::<ReadError>());
    let _: &[ReadError] = &[
        ReadError::Unavailable(any::<String>()),
        ReadError::Unreadable(any::<String>()),
    ];
}

/// A state needs only `Storable`, where earlier releases required `Message`.
fn storable_state<A: Stateful<S>, S: Storable>(cx: &mut Context<A>, state: &S) {
    let _: Saving<'_, A> = cx.save::<S>(state);
    let _: Saving<'_, A> = cx.save_with_reply::<S>(state);
    let _: ChildSpec<A> = any::<ChildSpec<A>>().store::<S>(any::<MemoryStore>());
    let _: ChildSpec<A> = any::<ChildSpec<A>>().view::<S, u8>(|_| 0);
    let _: StoredState = StoredState::of::<S>(state);
    let _: Result<StoredState, EncodeError> = StoredState::try_of::<S>(state);
    let _: Option<Result<S, DecodeError>> = any::<&StoredState>().read::<S>();
    let _: Option<String> = any::<&StoredState>().to_json();
}

fn table<K, V>() {
    implements!(Table<K, V>: Clone + Copy + Debug + Send + Sync + Unpin);
}

const fn table_new<K: TableKey, V: Storable, Old: Storable + Into<V>>() -> Table<K, V> {
    Table::<K, V>::new("lines").from::<Old>()
}

async fn table_cursor<K: TableKey, V: Storable>(cursor: TableCursor<'_, K, V>) {
    implements!(TableCursor<'_, K, V>: Debug + Send + Sync + Unpin);
    let mut cursor: TableCursor<'_, K, V> = cursor.rev().limit(any::<usize>());
    let _: Result<Option<(K, V)>, ReadError> = sent(cursor.next()).await;
    let _: Result<Vec<(K, V)>, ReadError> = sent(cursor.collect()).await;
}

fn table_key<K: TableKey, const N: usize>() {
    implements!((u8, u16, u32, u64): TableKey);
    implements!((i8, i16, i32, i64): TableKey);
    implements!((u128, i128, usize, isize): TableKey);
    implements!((String, Vec<u8>, [u8; N]): TableKey);
    implements!((uuid::Uuid, K): TableKey);
}

/// A store and a clock with only the required methods.
struct Minimal;

impl StateStore for Minimal {
    fn load(&self) -> Storing<Option<StoredState>> {
        any()
    }

    fn save(&self, _state: Option<StoredState>) -> Storing<()> {
        any()
    }
}

impl WallClock for Minimal {
    fn now(&self) -> ClockFuture<SystemTime> {
        any()
    }

    fn sleep_until(&self, _time: SystemTime) -> ClockFuture<()> {
        any()
    }
}

/// A store and a clock that also have the new methods.
struct Forwarding(Box<dyn StateStore>, Box<dyn WallClock>);

impl StateStore for Forwarding {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.0.save(state)
    }

    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        self.0.begin_save(state)
    }

    fn bytes_max(&self) -> usize {
        self.0.bytes_max()
    }
}

impl WallClock for Forwarding {
    fn now(&self) -> ClockFuture<SystemTime> {
        self.1.now()
    }

    fn now_at_once(&self) -> SystemTime {
        self.1.now_at_once()
    }

    fn sleep_until(&self, time: SystemTime) -> ClockFuture<()> {
        self.1.sleep_until(time)
    }
}
