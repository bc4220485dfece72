//! Runs the read of a step outside of the workflow's function, and keeps it from changing an actor.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate::System;
use quorate::host::{AnyAnswer, AnyValue, unthrottled, with_change_check};

use super::driver::words_for;

/// The time limit of one attempt. It outlasts a fail-over.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The actor and the method of a call that could change a state.
struct RefusedChange(&'static str, &'static str);

/// Returns the future that gives a read its answer. Each failure is a refusal, so that the workflow
/// stalls and reads again.
pub(super) fn guarded(
    system: System,
    read: BoxFuture<'static, Result<AnyValue, String>>,
) -> BoxFuture<'static, AnyAnswer> {
    Box::pin(async move {
        let refuse = |actor, method| resume_unwind(Box::new(RefusedChange(actor, method)));
        let checked = with_change_check(&system, refuse, unthrottled(read));
        let caught = tokio::time::timeout(READ_TIMEOUT, AssertUnwindSafe(checked).catch_unwind());
        AnyAnswer::Refusal(match caught.await {
            Ok(Ok(Ok(value))) => return AnyAnswer::Value(value),
            Ok(Ok(Err(why))) => why,
            Ok(Err(panic)) => match panic.downcast_ref() {
                Some(RefusedChange(actor, method)) => {
                    format!("`{actor}::{method}` may change its actor, so it needs `w.call`")
                }
                None => words_for(&*panic),
            },
            Err(_) => format!("it has not ended within {READ_TIMEOUT:?}"),
        })
    })
}
