//! Recipients, and the new constants and settings of a system.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use quorate::remote::CLOSE_TIMEOUT;
use quorate::remote::code::refusal::{NOT_SAVED, STATE_TOO_LARGE, STORE_FULL};
use quorate::{
    Actor, ActorId, ActorRef, CallError, CastError, DEFAULT_ONCE_TIMEOUT, ExitReason, Method,
    Recipient, Request, SystemBuilder, TreeNode,
};
use released::{any, implements, sent};

const _: [Duration; 2] = [CLOSE_TIMEOUT, DEFAULT_ONCE_TIMEOUT];
const _: () = assert!(NOT_SAVED == 26_u32 && STORE_FULL == 27_u32 && STATE_TOO_LARGE == 28_u32);

async fn recipient<T, R>() {
    implements!(Recipient<T, R>: Clone + Debug + Eq + Hash + Send + Sync + Unpin);
    let _: Recipient<T, ()> = any::<Recipient<T>>();
    let it = any::<&Recipient<T, R>>();
    let _: Result<R, CallError> = sent(it.call(any::<T>())).await;
    let _: Result<(), CastError<()>> = it.cast(any::<T>());
    let _: Result<(), CastError<()>> = sent(it.cast_when_room(any::<T>())).await;
    let _: ExitReason = sent(it.exited()).await;
    let _: ActorId = it.id();
    let _: bool = it.is_closed();
    let _: Recipient<T, R> = any::<Recipient<T, R>>().with_timeout(any::<Duration>());
}

fn recipient_new<A: Actor, M: Method<Actor = A>, T, I>()
where
    I: Fn(&ActorRef<A>, T) -> Request<'_, M> + Send + Sync + 'static,
{
    let _: Recipient<T, M::Reply> = Recipient::new::<A, M>(any::<&ActorRef<A>>(), any::<I>());
}

fn recipient_map_reply<T: 'static, R: 'static, U, I: Fn(R) -> U + Send + Sync + 'static>() {
    let _: Recipient<T, U> = any::<Recipient<T, R>>().map_reply::<U>(any::<I>());
}

fn system(schemas: &str) {
    let _: SystemBuilder = any::<SystemBuilder>().schemas(schemas);
    let _: Option<Arc<str>> = any::<TreeNode>().key;
}
