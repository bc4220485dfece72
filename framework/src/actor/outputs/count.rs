//! Counts what the method of a call with an idempotency key (`once`) sends. If the method returns
//! an error that asks for a retry, it may run again only if it has sent nothing.
//!
//! Each request is counted before it leaves, and is subtracted again if it has certainly not been
//! handled. Outside of such a method, the only cost for a request is one check of the thread's
//! current actor, which the request has to look up anyway. The same check serves code that must
//! send nothing, and code whose plain changes are [checked](with_change_check).

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

use crate::actor::system::System;
use crate::header::current::{self, Current};
use crate::runtime::sync::set;

/// The value of `COUNT` while code runs that must send nothing.
const FORBIDDEN: i64 = i64::MIN;
/// The value of `COUNT` while code runs whose plain changes are shown to `CHANGE_CHECK`.
const CHECKED: i64 = i64::MIN + 1;

/// The names of an actor and of its method.
pub(super) type MethodName = (&'static str, &'static str);

/// Gets the actor and the method of a plain call or cast that may change a saved state, before the
/// request is sent. It refuses the request by a panic.
pub type ChangeCheck = fn(&'static str, &'static str);

thread_local! {
    /// The number of sends of the innermost counted method on this thread. Other actors may run
    /// inline within that method, so the value is valid only while [`current::is_counted`] is true.
    static COUNT: Cell<i64> = const { Cell::new(0) };
    /// Valid only while `COUNT` is `CHECKED`.
    static CHANGE_CHECK: Cell<ChangeCheck> = const { Cell::new(|_, _| {}) };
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

/// Runs code outside of any actor, and shows each of its plain changes to `check`.
///
/// The code runs on behalf of the system's root supervisor, because only the requests of an actor
/// are watched. That way, no other request pays for a further check.
pub async fn with_change_check<F: Future>(
    system: &System,
    check: ChangeCheck,
    code: F,
) -> F::Output {
    let root = Current::of(system.root().header());
    let mut code = pin!(code);
    let checked = poll_fn(|task| {
        let _outer = Restore(COUNT.replace(CHECKED));
        CHANGE_CHECK.set(check);
        current::counted(|| code.as_mut().poll(task))
    });
    root.scope_beside(checked).await
}

/// Returns whether the caller runs within [`with_change_check`].
pub(crate) fn has_change_check() -> bool {
    current::is_counted() && COUNT.get() == CHECKED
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

/// As [`note`], for a plain call or cast. `change` names a method that may change a saved state.
#[inline]
pub(super) fn note_request(change: Option<&'static MethodName>) {
    if current::is_counted() {
        add_request(change);
    }
}

#[cold]
fn add_request(change: Option<&'static MethodName>) {
    match change {
        // A second panic, in a `Drop` during the first, would abort.
        Some((actor, method)) if COUNT.get() == CHECKED && !std::thread::panicking() => {
            CHANGE_CHECK.get()(actor, method);
        }
        _ => add(1),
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
    if !matches!(COUNT.get(), FORBIDDEN | CHECKED) {
        COUNT.set(COUNT.get() + change);
    }
}
