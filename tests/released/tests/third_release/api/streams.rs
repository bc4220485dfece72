//! Streams as replies, pipes and subscriptions.

use std::error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::str::FromStr;

use futures_util::stream::{FusedStream, Stream};
use quorate::message::Storable;
use quorate::{
    Actor, ActorRef, CallError, Context, Encodable, Error, Events, ExitReason, HandlerError,
    InvalidPosition, Message, Method, Position, ReadError, ReplyPort, ReplyStream, Request,
    STREAMS_MAX, StreamError, StreamSendError, StreamSender, Subscription, SubscriptionError,
    System, Table, TooManyTasks,
};
use released::{any, implements, sent};
use serde::Serialize;
use serde::de::DeserializeOwned;

const _: usize = STREAMS_MAX;

fn context<A: Actor, T: Send + 'static, I: Stream<Item = T> + Send + 'static>(cx: &mut Context<A>) {
    let _: (StreamSender<T>, ReplyStream<T>) = cx.channel::<T>(any::<usize>());
    let _: ReplyStream<T> = cx.stream::<T>(any::<I>());
}

async fn context_events<A: Actor, V: Storable>(cx: &mut Context<A>, table: Table<u64, V>) {
    let _: Events<V> = sent(cx.events::<V>(table, any::<Position>(), any::<u64>())).await;
}

fn context_pipe<A: Actor, T: Send + 'static, M: Method<Actor = A>, F, I>(cx: &mut Context<A>)
where
    F: Future<Output = T> + Send + 'static,
    I: FnOnce(&ActorRef<A>, T) -> Request<'_, M> + Send + 'static,
{
    let _: Result<(), TooManyTasks> = cx.pipe::<T, M>(any::<F>(), any::<I>());
    let _: Result<(), TooManyTasks> =
        cx.pipe_reply::<T, M>(any::<F>(), any::<ReplyPort<M::Reply>>(), any::<I>());
}

fn events<T, E: Encodable, I: Into<String>>() {
    implements!(Events<u64>: Debug + Send + Sync + Unpin);
    implements!(Events<E>: Encodable + Message);
    let _: Events<T> = Events::refused(any::<I>());
}

fn position() {
    implements!(Position: Clone + Copy + Debug + Display + Eq + Hash + Send + Sync + Unpin);
    implements!(Position: DeserializeOwned + Encodable + Message + Serialize);
    implements!(Position: FromStr<Err = InvalidPosition>);
    implements!(InvalidPosition: Copy + Debug + Display + Eq + Send + Sync + Unpin + error::Error);
    const _: [Position; 3] = [Position::NOW, Position::START, Position::last(50_u64)];
    let _: u64 = any::<Position>().number();
    let _: bool = matches!(any::<Position>(), Position::NOW | Position::START);
}

#[test]
fn a_position_is_a_text() {
    assert_eq!("last-50".parse(), Ok(Position::last(50)));
    assert_eq!(serde_json::to_value(Position::last(50)).unwrap(), "last-50");
}

async fn reply_stream<T: Send, E: Encodable>(stream: &mut ReplyStream<T>) {
    implements!(ReplyStream<T>: Debug + FusedStream + Send + Sync + Unpin);
    implements!(ReplyStream<u64>: Stream<Item = Result<u64, StreamError>>);
    implements!(ReplyStream<E>: Encodable + Message);
    let _: Option<Result<T, StreamError>> = sent(stream.next()).await;
}

fn stream_error() {
    implements!(StreamError: Clone + Debug + Display + Eq + Send + Sync + Unpin + error::Error);
    implements!(StreamError: Into<Error> + Into<HandlerError>);
    let _: Error = Error::Stream(any::<StreamError>());
    let _: &[StreamError] = &[
        StreamError::Abandoned,
        StreamError::Failed(any::<CallError>()),
        StreamError::Interrupted(any::<ExitReason>()),
        StreamError::TooMany,
    ];
}

fn stream_send_error<T>() {
    implements!(StreamSendError<T>: Debug + Display + error::Error);
    implements!(StreamSendError<u64>: Clone + Eq + Send + Sync + Unpin);
    let _: T = match any::<StreamSendError<T>>() {
        StreamSendError::Closed(item) | StreamSendError::Full(item) => item,
    };
}

async fn stream_sender<T: Send + 'static>(sender: &StreamSender<T>) {
    implements!(StreamSender<T>: Debug + Send + Sync + Unpin);
    let _: Result<(), StreamSendError<T>> = sent(sender.send(any::<T>())).await;
    let _: Result<(), StreamSendError<T>> = sender.try_send(any::<T>());
    let _: () = sent(sender.closed()).await;
    let _: bool = sender.is_closed();
    let _: () = any::<StreamSender<T>>().finish();
}

async fn subscription<T: Clone + Send + Sync + 'static>(events: &mut Subscription<T>) {
    implements!(Subscription<T>: Debug + FusedStream + Send + Sync + Unpin);
    implements!(Subscription<u64>: Stream<Item = Result<(Position, u64), SubscriptionError>>);
    let _: Option<Result<(Position, T), SubscriptionError>> = sent(events.next()).await;
    let _: Position = any::<&Subscription<T>>().position();
}

fn subscription_error() {
    implements!(SubscriptionError: Clone + Debug + Display + Eq + Send + Sync + Unpin);
    implements!(SubscriptionError: Into<Error> + Into<HandlerError> + error::Error);
    let _: Error = Error::Subscription(any::<SubscriptionError>());
    let _: &[SubscriptionError] = &[
        SubscriptionError::Failed(any::<CallError>()),
        SubscriptionError::Pruned {
            resume: any::<Position>(),
        },
        SubscriptionError::Read(any::<ReadError>()),
        SubscriptionError::Refused(any::<String>()),
        SubscriptionError::Replaced,
    ];
}

async fn system_subscribe<A: Actor, M, T, I>(system: &System, actor: &ActorRef<A>)
where
    M: Method<Actor = A, Reply = Events<T>>,
    T: Clone + Send + Sync + 'static,
    I: Fn(&ActorRef<A>, Position) -> Request<'_, M> + Send + Sync + 'static,
{
    let _: Result<Subscription<T>, SubscriptionError> =
        sent(system.subscribe::<A, M, T>(actor, any::<Position>(), any::<I>())).await;
}
