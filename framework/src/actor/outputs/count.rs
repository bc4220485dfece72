//! Counts what the method of a call with an idempotency key (`once`) sends. If the method returns
//! an error that asks for a retry, it may run again only if it has sent nothing.
//!
//! Each request is counted before it leaves, and is subtracted again if it has certainly not been
//! handled. Outside of such a method, the only cost for a request is one check of the thread's
//! current actor, which the request has to look up anyway.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

use crate::header::current;
use crate::runtime::sync::set;

/// The value of `COUNT` while code runs that must send nothing.
const FORBIDDEN: i64 = i64::MIN;

thread_local! {
    /// The number of sends of the innermost counted method on this thread. Other actors may run
    /// inline within that method, so the value is valid only while [`current::is_counted`] is true.
    static COUNT: Cell<i64> = const { Cell::new(0) };
}

/// Restores a count, after a panic too.
struct Restore(i64);

impl Drop for Restore {
    fn drop(&mut self) {
        set(&COUNT, self.0);
    }
}

/// Runs a method of the present actor. Returns whether it has sent anything that may have been
/// handled.
pub(crate) async fn has_sent(method: impl Future<Output = ()>) -> bool {
    let (mut method, mut count) = (pin!(method), 0);
    poll_fn(|task| {
        let _outer = Restore(COUNT.replace(count));
        let polled = current::counted(|| method.as_mut().poll(task));
        count = COUNT.get();
        polled
    })
    .await;
    count != 0
}

/// Runs code of the present actor in which a request panics before it leaves.
pub(crate) fn forbidden<R>(code: impl FnOnce() -> R) -> R {
    let _outer = Restore(COUNT.replace(FORBIDDEN));
    current::counted(code)
}

/// Panics within [`forbidden`], except in a `Drop` during a panic, where that would abort.
pub(crate) fn check_allowed() {
    assert!(
        !current::is_counted() || COUNT.get() != FORBIDDEN || std::thread::panicking(),
        "a plain call or cast would be repeated by each replay; make it a step with `call` or `send`"
    );
}

/// Counts one send: a message, a spawned task or the start of an actor.
#[inline]
pub(super) fn note() {
    if current::is_counted() {
        add(1);
    }
}

/// Takes back the count of a request that has not been handled.
#[cold]
pub(crate) fn take_back() {
    if current::is_counted() {
        add(-1);
    }
}

/// Counts no request until the result is dropped. This is for requests that do no harm when they
/// are repeated, such as the search for an actor.
#[inline]
pub(crate) fn pause() -> Option<impl Drop> {
    current::is_counted().then(|| Restore(COUNT.get()))
}

#[cold]
fn add(change: i64) {
    check_allowed();
    if COUNT.get() != FORBIDDEN {
        COUNT.set(COUNT.get() + change);
    }
}
