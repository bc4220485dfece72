//! The ways to write the parameters of an actor, and the names of its generated items.

use std::marker::{PhantomData, PhantomPinned};

use quorate::prelude::*;

use super::{Cache, CacheMessage};

trait Database: Send + 'static {
    type Row: Message;

    fn read(&self) -> Self::Row;
}

/// A database that is no message.
#[derive(Default)]
struct Fixed;

impl Database for Fixed {
    type Row = u32;

    fn read(&self) -> u32 {
        7
    }
}

#[actor]
#[derive(Default)]
struct Service<D: Database>(D);

#[actor]
impl<D: Database> Service<D> {
    pub fn read(&self) -> D::Row {
        self.0.read()
    }

    #[cfg(false)]
    pub fn write(&self, row: D::Row) {}
}

#[actor]
#[derive(Default)]
struct Rows<D>(D);

#[actor]
impl<D: Database<Row = R>, R: Message> Rows<D>
where
    Self: Default,
{
    pub fn echo(&self, row: D::Row, _raw: &Archived<R>, _text: &str) -> Result<R, String> {
        Ok(row)
    }
}

#[actor]
struct Fold<F, S>(F, S);

#[actor(local)]
impl<F: for<'a> FnMut(&'a mut S, S) + Send, S: Clone + Send> Fold<F, S> {
    pub async fn add(&mut self, value: S) -> S {
        tokio::task::yield_now().await;
        (self.0)(&mut self.1, value);
        self.1.clone()
    }
}

#[actor(mailbox = N)]
#[derive(Default)]
struct Block<const N: usize = 2>;

#[actor]
impl<const N: usize> Block<N> {
    pub fn sum(&self, bytes: [u8; N]) -> u8 {
        bytes.iter().sum()
    }
}

#[actor]
struct Silent<T: ?Sized>(PhantomData<fn(&T)>);

#[actor]
impl<T: ?Sized> Silent<T> {}

#[message]
struct ChatMessage {
    text: String,
}

#[actor]
#[derive(Default)]
struct Chat<T>(T);

#[actor(message = ChatCall, handle = ChatApi)]
impl Chat<String> {
    const LENGTH: usize = 1;

    pub fn post(&mut self, messages: [ChatMessage; Self::LENGTH]) -> String {
        self.0.push_str(&messages[0].text);
        self.0.clone()
    }

    #[undelivered]
    fn lost(_: ChatCall) {}
}

#[supervisor(strategy = one_for_one)]
struct App {
    #[child(default)]
    numbers: Cache<String>,
    #[child]
    texts: Cache<u8, String>,
}

#[tokio::test]
async fn two_instances_are_children_of_one_supervisor() {
    let system = System::new("test");
    let app = system.spawn(App::spec(Cache::spec())).await.unwrap();
    app.numbers.put("a".into(), 1).await.unwrap();
    app.texts.put(1, "a".into()).await.unwrap();
    assert_eq!(app.numbers.get("a".into()).await.unwrap(), Some(1));
    assert_eq!(app.texts.get(1).await.unwrap(), Some("a".into()));
}

#[tokio::test]
async fn a_parameter_that_no_message_uses_need_not_be_a_message() {
    let system = System::new("test");
    let service = system.spawn(Service::<Fixed>::spec()).await.unwrap();
    assert_eq!(service.read().await.unwrap(), 7);
    let rows = system.spawn(Rows::<Fixed>::spec()).await.unwrap();
    assert_eq!(rows.echo(1, 2, "three").await.unwrap(), Ok(1));
    let silent = Silent::<str>::spec_with(|| Silent(PhantomData));
    system.spawn(silent).await.unwrap();
}

#[tokio::test]
async fn the_parameters_of_a_local_actor_only_need_to_be_send() {
    type Sum = (usize, PhantomPinned);
    let system = System::new("test");
    let add = |sum: &mut Sum, value: Sum| sum.0 += value.0;
    let spec = Fold::spec_with(move || Fold(add, (1, PhantomPinned)));
    let fold = system.spawn(spec).await.unwrap();
    assert_eq!(fold.add((2, PhantomPinned)).await.unwrap().0, 3);
}

#[tokio::test]
async fn a_constant_parameter_serves_in_messages_and_in_the_policy() {
    let system = System::new("test");
    let block: ActorRef<Block> = system.spawn(Block::spec()).await.unwrap();
    assert_eq!(block.sum([1, 2]).await.unwrap(), 3);
    assert_eq!(<Block<5> as Actor>::POLICY.mailbox, 5);
}

#[tokio::test]
async fn one_instance_can_be_the_actor_and_can_name_its_generated_items() {
    let system = System::new("test");
    let chat = system.spawn(Chat::spec()).await.unwrap();
    let handle: &ChatApi = &chat;
    let message = ChatMessage { text: "hi".into() };
    assert_eq!(handle.post([message]).await.unwrap(), "hi");
}

#[test]
fn a_match_needs_only_the_arms_of_the_messages() {
    let ServiceMessage::Read = ServiceMessage::<Fixed>::Read;
    let key = match &(CacheMessage::<u8, u8>::Get { key: 1 }) {
        CacheMessage::Put { key, .. }
        | CacheMessage::Get { key }
        | CacheMessage::GetFrom { key, .. } => *key,
        CacheMessage::Count => 0,
    };
    assert_eq!(key, 1);
}
