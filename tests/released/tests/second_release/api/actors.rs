//! Reminders, idempotency keys and errors of handlers.

use std::error;
use std::fmt::{Debug, Display};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::response::IntoResponse;
use quorate::{
    Actor, ActorRef, CallError, ChildSpec, ClockFuture, Context, HandlerError, Lease, Message,
    Method, OnceCall, REMINDERS_MAX, Redirector, Request, SaveError, Saving, StateStore, Stateful,
    WallClock,
};
use released::{Worker, any, implements};

fn call_error() {
    let _: &[CallError] = &[
        CallError::AlreadyHandled,
        CallError::KeyReused,
        CallError::KeyTooLong,
        CallError::TooOld,
        CallError::TooManyKeys,
        CallError::NoStore,
        CallError::NotSaved(any::<SaveError>()),
    ];
    let _: bool = any::<&CallError>().may_have_been_handled();
}

fn child_spec<A: Actor, I: StateStore>() {
    let _: ChildSpec<A> = any::<ChildSpec<A>>().reminder_store(any::<I>());
    let _: ChildSpec<A> = any::<ChildSpec<A>>().forget_after(any::<Duration>());
}

fn child_spec_view<A: Actor + Stateful<S>, S: Message, V: Display, I>()
where
    I: Fn(&S) -> V + Send + Sync + 'static,
{
    let _: ChildSpec<A> = any::<ChildSpec<A>>().view::<S, V>(any::<I>());
}

fn context<A: Actor>() {
    let _: Option<&str> = any::<&Context<A>>().key();
    let _: Saving<'_, A> = any::<&mut Context<A>>().cancel_reminder(any::<&str>());
}

fn context_remind<A: Actor, M: Method<Actor = A>, I: FnOnce(&ActorRef<A>) -> Request<'_, M>>() {
    let _: Saving<'_, A> =
        any::<&mut Context<A>>().remind::<M>(any::<&str>(), any::<I>(), any::<Duration>());
    let _: Saving<'_, A> =
        any::<&mut Context<A>>().remind_at::<M>(any::<&str>(), any::<I>(), any::<SystemTime>());
}

fn context_save_with_reply<A: Actor + Stateful<S>, S: Message>() {
    let _: Saving<'_, A> = any::<&mut Context<A>>().save_with_reply::<S>(any::<&S>());
}

fn handler_error<I: Into<String>, E: error::Error + 'static>() {
    implements!(
        HandlerError:
            Clone + Debug + Display + Eq + IntoResponse + Message + PartialEq + Send +
            Sync + Unpin
    );
    implements!(Box<dyn error::Error>: From<HandlerError>);
    implements!(Box<dyn error::Error + Send + Sync>: From<HandlerError>);
    let _: HandlerError = HandlerError::new(any::<u16>(), any::<I>());
    let _: HandlerError = HandlerError::from(any::<E>());
    let _: u16 = any::<&HandlerError>().status();
}

fn lease() {
    let _: bool = any::<&Lease>().is_running_code();
}

fn once_call<'a, M: Method, I: Into<String>>() {
    let _: OnceCall<'a, M> = any::<Request<'a, M>>().once(any::<I>());
    let _: OnceCall<'a, M> = any::<OnceCall<'a, M>>().timeout(any::<Duration>());
    let _: OnceCall<'a, M> = any::<OnceCall<'a, M>>().first_attempt(any::<SystemTime>());
    let _: Pin<Box<dyn Future<Output = Result<M::Reply, CallError>> + Send + 'a>> =
        any::<OnceCall<'a, M>>().into_future();
}

fn once_call_of_a_method() {
    fn holds(_: impl Debug + Send + Sync + Unpin) {}
    holds(any::<&ActorRef<Worker>>().echo(1).once("key"));
}

fn redirector<A: Actor>() {
    let _: ActorRef<A> = any::<&Redirector<A>>().actor();
    let _: bool = any::<&Redirector<A>>().is_shared();
    let _: bool = any::<&Redirector<A>>().is_located();
}

fn save_error() {
    let _: bool = any::<&SaveError>().may_have_been_saved();
}

fn saving<'c, A: Actor, M: Method<Actor = A>, I: FnOnce(&ActorRef<A>) -> Request<'_, M>>() {
    let _: Saving<'c, A> =
        any::<Saving<'c, A>>().remind::<M>(any::<&str>(), any::<I>(), any::<Duration>());
    let _: Saving<'c, A> =
        any::<Saving<'c, A>>().remind_at::<M>(any::<&str>(), any::<I>(), any::<SystemTime>());
    let _: Saving<'c, A> = any::<Saving<'c, A>>().cancel_reminder(any::<&str>());
    let _: Saving<'c, A> = any::<Saving<'c, A>>().done();
}

fn state_store() {
    let _: Arc<dyn WallClock> = any::<&dyn StateStore>().clock();
}

fn wall_clock<T>() {
    implements!(dyn WallClock: Send + Sync);
    let _: ClockFuture<SystemTime> = any::<&dyn WallClock>().now();
    let _: ClockFuture<()> = any::<&dyn WallClock>().sleep_until(any::<SystemTime>());
    let _: ClockFuture<T> = any::<Pin<Box<dyn Future<Output = T> + Send>>>();
}

fn constants() {
    let _: usize = REMINDERS_MAX;
}
