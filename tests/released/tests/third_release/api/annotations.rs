//! Generic actors, `#[pipelined]`, `#[ignorable]`, and the keys `message` and `handle`.
//!
//! Only one actor here is started, because each started type takes seconds to compile.

use std::collections::BTreeMap;
use std::time::SystemTime;

use quorate::prelude::*;
use quorate::{
    Encodable, Events, MemoryStore, Position, ReadError, Recipient, ReplyStream, StateStore,
    StoredState, Table, testing,
};
use released::any;

static LINES: Table<u64, String> = Table::new("lines");

/// The state of a room.
#[message]
#[derive(Default)]
pub struct RoomState {
    count: u64,
    topic: Option<String>,
    #[ignorable]
    views: u64,
}

/// The state in another version of the program. Each version has fields that the other lacks.
#[message]
pub struct OtherState {
    owner: Option<String>,
    #[ignorable]
    likes: u32,
    count: u64,
}

/// An actor with a const parameter, and with its own names for the generated items.
#[actor]
pub struct Room<const PAGE: usize>(RoomState);

#[actor(message = RoomCall, handle = RoomApi)]
impl<const PAGE: usize> Room<PAGE> {
    #[init]
    fn open(#[saved] state: Option<RoomState>) -> Self {
        Self(state.unwrap_or_default())
    }

    #[pipelined]
    pub async fn say(&mut self, line: String, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0.count += 1;
        cx.save(&self.0).put(LINES, &self.0.count, &line).await
    }

    pub fn greet(&mut self, reply: ReplyPort<Result<(), SaveError>>, cx: &mut Context<Self>) {
        let _ = cx.pipe_reply(async { "hello" }, reply, |me, line| me.say(line.into()));
    }

    pub async fn newest(
        &mut self,
        cx: &mut Context<Self>,
    ) -> Result<ReplyStream<(u64, String)>, ReadError> {
        let lines = cx.range(LINES, ..).rev().limit(PAGE).collect().await?;
        Ok(cx.stream(futures_util::stream::iter(lines)))
    }

    #[pipelined]
    pub async fn lines(&mut self, after: Position, cx: &mut Context<Self>) -> Events<String> {
        cx.events(LINES, after, self.0.count).await
    }
}

// The default names are free for the program.
struct RoomMessage;
struct RoomHandle;

#[test]
fn saved_lines_reach_a_subscription_and_a_stream() {
    testing::run(async {
        let system = System::new("chat");
        let spec = Room::<1>::spec().store(MemoryStore::default());
        let room = system.spawn(spec).await.unwrap();
        assert_eq!(room.greet().await, Ok(Ok(())));
        let lines = system.subscribe(&room, Position::START, |room, after| room.lines(after));
        let mut lines = lines.await.unwrap();
        let say = Recipient::new(&room, |room, line| room.say(line));
        assert_eq!(say.call("bye".into()).await, Ok(Ok(())));
        for expected in [(1, "hello"), (2, "bye")] {
            let (position, line) = lines.next().await.unwrap().unwrap();
            assert_eq!((position.number(), &*line), expected);
        }

        let mut newest = room.newest().await.unwrap().unwrap();
        assert_eq!(newest.next().await, Some(Ok((2, "bye".into()))));
        assert_eq!(newest.next().await, None);
    });
}

#[test]
fn a_state_of_another_version_is_converted_unless_data_would_be_lost() {
    testing::run(async {
        let system = System::new("chat");
        let start = async |owner| {
            let (store, likes, count) = (MemoryStore::default(), 3, 7);
            let state = StoredState::of(&OtherState {
                owner,
                likes,
                count,
            });
            store.save(Some(state)).await.unwrap();
            system.spawn(Room::<1>::spec().store(store)).await
        };
        let room = start(None).await.unwrap();
        assert_eq!(room.greet().await, Ok(Ok(())));
        let mut newest = room.newest().await.unwrap().unwrap();
        assert_eq!(newest.next().await, Some(Ok((8, "hello".into()))));
        assert!(start(Some("ann".into())).await.is_err());
    });
}

/// An actor with type parameters, whose state and arguments are not `Message`.
#[actor(mailbox = 10)]
pub struct Cache<K, V>(BTreeMap<K, V>);

#[actor]
impl<K: Encodable + Ord, V> Cache<K, V>
where
    V: Encodable + Clone,
{
    #[init]
    fn open(#[saved] entries: Option<BTreeMap<K, V>>) -> Self {
        Self(entries.unwrap_or_default())
    }

    pub fn fill(&mut self, entries: BTreeMap<K, V>, at: SystemTime) -> SystemTime {
        self.0 = entries;
        at
    }

    #[pipelined]
    pub fn get(&self, key: K) -> Option<V> {
        self.0.get(&key).cloned()
    }
}

/// An actor with the bound `Message`, and with a parameter that is in no message.
#[actor]
#[derive(Default)]
pub struct Stack<T, D>(Vec<T>, D);

#[actor]
impl<T: Message, D: Send + 'static> Stack<T, D> {
    pub fn push(&mut self, item: T) {
        self.0.push(item);
    }
}

/// A local actor, whose parameter need not be encodable.
#[actor]
pub struct Topic<T>(Vec<Recipient<T>>);

#[actor(local)]
impl<T: Send + 'static> Topic<T> {
    #[init]
    fn open() -> Self {
        Self(Vec::new())
    }

    pub fn subscribe(&mut self, subscriber: Recipient<T>) {
        self.0.push(subscriber);
    }
}

/// A generic type of which only one instance is an actor.
#[actor]
#[derive(Default)]
pub struct Single<T>(T);

#[actor(local)]
impl Single<String> {}

async fn generated_items<
    K: Encodable + Ord,
    V: Encodable + Clone,
    M: Message,
    T: Send + 'static,
>() {
    let _: &RoomApi<1> = any::<&ActorRef<Room<1>>>();
    let _: RoomCall<1> = RoomCall::Say { line: any() };

    let _: ChildSpec<Cache<K, V>> = Cache::spec().store(any::<MemoryStore>());
    let cache: &CacheHandle<K, V> = any::<&ActorRef<Cache<K, V>>>();
    let _: Result<Option<V>, CallError> = cache.get(any::<K>()).await;
    match any::<&CacheMessage<K, V>>() {
        CacheMessage::Fill { entries, at } => {
            let _: (&BTreeMap<K, V>, &SystemTime) = (entries, at);
        }
        CacheMessage::Get { key } => {
            let _: &K = key;
        }
    }

    let _: ChildSpec<Stack<String, ()>> = Stack::spec();
    let _: ChildSpec<Stack<M, T>> = Stack::spec_with(any::<Stack<M, T>>);
    let StackMessage::Push { item } = any::<StackMessage<M, T>>();
    let _: M = item;

    let _: ChildSpec<Topic<T>> = Topic::spec();
    let _: ChildSpec<Single<String>> = Single::spec();
}
