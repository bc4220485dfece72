//! Counts the attempts of reminders that may crash their process, as by a stack overflow.
//!
//! Such an attempt cannot save its failure, so it must be counted before it begins. That costs a
//! write, so only *risky* attempts are counted. An attempt is risky if its reminder was already due
//! when this process took the actor over.
//!
//! ```text
//!   ordinary --- the process dies ---> risky --- count saved ---> running ---> outcome saved
//!                                        ^                           |
//!                                        +-- the process dies again -+
//! ```
//! After each further crash, the next attempt waits longer. A harmless attempt that was running
//! when another one crashed the process is counted too. It is retried at a different time than the
//! fatal attempt, and saving its outcome clears its count.

use std::future::poll_fn;
use std::pin::pin;

use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::start::spec::{Start, StartFuture};
use crate::durable::Durable;
use crate::header::exit::{ExitReason, log_failure};
use crate::header::panics;
use crate::storage::{Change, Reminder, Risk, millis_of, pause_after_death};

/// Counts an attempt in the store before it begins, if the attempt is risky.
///
/// # Errors
/// The store can neither save nor load.
pub(super) async fn count(cx: &mut AnyContext<'_>, next: &Reminder) -> Result<(), ExitReason> {
    if next.risk != Risk::Risky {
        return Ok(());
    }
    let (number, unfinished) = (next.number, next.unfinished_attempts());
    if unfinished > 0 {
        let (reminder, method) = (&next.name, &next.message.method);
        log_failure!(
            cx.header(),
            WARN,
            "a reminder runs again after an attempt that never ended; if this repeats, its \
             handler or the actor's `#[init]` takes the process down",
            reminder,
            method,
            unfinished
        );
    }
    let pause = pause_after_death(unfinished);
    match cx.durable() {
        Some(durable) => {
            durable
                .try_write(Change::CountAttempt { number, pause })
                .await
        }
        None => Ok(()),
    }
}

/// Returns whether the actor is being started for a reminder whose attempt is risky. Its `#[init]`
/// then counts as a part of that attempt.
pub(crate) fn is_woken_at_risk(durable: Option<&Durable>) -> bool {
    let record = durable.map(Durable::record);
    let Some(record) = record.filter(|it| it.store().wakes_actor() && !it.is_held()) else {
        return false;
    };
    let now = || millis_of(record.store().clock().now_at_once());
    let next = record.next_reminder();
    next.is_some_and(|it| it.risk == Risk::Risky && it.next_attempt() <= now())
}

/// Counts the attempt of the next reminder, and then starts the actor.
pub(crate) async fn count_and_start<A: Actor>(
    cx: &mut Context<A>,
    start: impl for<'c> FnOnce(&'c mut Context<A>) -> StartFuture<'c, A>,
) -> Result<Start<A>, ExitReason> {
    let Some(next) = cx
        .durable()
        .and_then(|it| it.record().next_reminder().cloned())
    else {
        return start(cx).await;
    };
    count(&mut cx.any(), &next).await?;
    let started = {
        let mut starting = pin!(async { start(cx).await });
        poll_fn(|task| panics::poll_caught(starting.as_mut(), task)).await
    };
    let has_started = matches!(started, Ok(Ok(Start::Ready(_)))) && !cx.must_reinitialise();
    // A start that has merely failed must not count as a crash, so save that the process has
    // survived. Load first, because the start may have left a save in doubt.
    if !has_started
        && let Some(durable) = cx.durable()
        && durable.load().await.is_ok()
    {
        drop(durable.try_write(Change::Survived(next.number)).await);
    }
    started.unwrap_or_else(|panic| panics::pass_on(panic))
}
