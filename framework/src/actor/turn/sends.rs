//! Counts what the method of a `once` call sends, because a method that has sent nothing may run
//! again after an error that asks for a retry.
//!
//! Each request is counted before it leaves, and is taken back if it has surely not been handled.
//! In any other method, a request pays one look at a thread-local value.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

use crate::header::current;
use crate::id::ActorId;
use crate::runtime::sync::set;

thread_local! {
    /// The actor whose method is polled on this thread, and its count so far. Other actors may run
    /// within that method, and their requests do not count.
    static COUNTED: Cell<Option<(ActorId, i64)>> = const { Cell::new(None) };
}

/// Restores the count of the outer code, after a panic too.
struct Restore(Option<(ActorId, i64)>);

impl Drop for Restore {
    #[inline]
    fn drop(&mut self) {
        set(&COUNTED, self.0);
    }
}

/// Runs a method of this actor. Returns whether it has sent anything that may have been handled.
pub(crate) async fn has_sent(actor: ActorId, method: impl Future<Output = ()>) -> bool {
    let (mut method, mut count) = (pin!(method), 0);
    poll_fn(|task| {
        let _outer = Restore(COUNTED.replace(Some((actor, count))));
        let polled = method.as_mut().poll(task);
        count = COUNTED.get().map_or(count, |(_, count)| count);
        polled
    })
    .await;
    count != 0
}

/// Counts a message, a task or a start.
#[inline]
pub(crate) fn note() {
    if is_counted() {
        add(1);
    }
}

/// Takes back the count of a request that has not been handled.
#[cold]
pub(crate) fn take_back() {
    add(-1);
}

/// Runs code whose requests do no harm when they are repeated, such as the search for an actor.
#[inline]
pub(crate) fn uncounted<T>(work: impl FnOnce() -> T) -> T {
    let _outer = is_counted().then(|| Restore(COUNTED.take()));
    work()
}

#[inline]
fn is_counted() -> bool {
    // Each request looks for its actor anyway, so code outside of actors pays nothing.
    current::is_set() && COUNTED.with(|it| it.get().is_some())
}

#[cold]
fn add(change: i64) {
    if let Some((actor, count)) = COUNTED.get().filter(|(actor, _)| current::is(*actor)) {
        COUNTED.set(Some((actor, count + change)));
    }
}
