//! Routes that run a function of the program, for requests that are more than one call.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use futures_util::future::BoxFuture;
use quorate::host::{
    Body, EncodeError, Schema, archive_value, read_value, schema_of, with_change_check,
    with_kept_errors, with_short_wait,
};
use quorate::message::Encodable;
use quorate::{CallError, HandlerError, System};

use super::builder::Gateway;
use super::operation::{Operation, OperationKind, RouteAnswer, RouteHandler};
use super::problem::{Handled, HttpProblem};
use super::route::{Route, RouteCall};
use super::target::{MakeTarget, Target};
use crate::json_reply::REFUSED_ARGUMENTS;
use crate::os::random;

type Work = BoxFuture<'static, Result<Result<Body, EncodeError>, HandlerError>>;

impl<S: Clone + Send + Sync + 'static> Gateway<S> {
    /// Adds a GET that runs your function with the value of your extractor `X`. Use it to read an
    /// [index](crate::keyed::Index), or several actors. The query is left to your extractor.
    pub fn read<X, R, F>(
        self,
        path: &str,
        function: impl Fn(System, X) -> F + Send + Sync + 'static,
    ) -> Self
    where
        X: FromRequestParts<S> + Send + 'static,
        R: Encodable,
        F: Future<Output = Result<R, HandlerError>> + Send + 'static,
    {
        let body = const { &Schema::Arguments(&[], &[]) };
        let begin = move |system, extracted, _, _: &Body| Some(function(system, extracted));
        self.function((path, OperationKind::Get, body), anonymous(), begin)
    }

    /// Adds a POST that runs your function with the value of your extractor `X`, and the body `B`.
    /// The function goes on if the client disconnects, until the [time limit](Self::timeout).
    pub fn write<X, B, R, F>(
        self,
        path: &str,
        function: impl Fn(System, X, B) -> F + Send + Sync + 'static,
    ) -> Self
    where
        X: FromRequestParts<S> + Send + 'static,
        B: Encodable,
        R: Encodable,
        F: Future<Output = Result<R, HandlerError>> + Send + 'static,
    {
        let begin = move |system, extracted, _, body: &Body| {
            Some(function(system, extracted, read_value(body)?))
        };
        self.function(
            (path, OperationKind::Post, schema_of::<B>()),
            anonymous(),
            begin,
        )
    }

    /// Like [`write`](Self::write), but the request needs an `Idempotency-Key`. The function also
    /// gets a key that is unique to that header and to the `user`.
    ///
    /// The function runs for each repetition, so it passes the key to
    /// [`once`](quorate::Request::once) in each call that changes something. A plain call or cast
    /// of a `&mut self` method of an autosaved actor panics before it is sent, except for the start
    /// and the cancellation of a workflow. The tasks that the function spawns are not checked.
    pub fn write_once<X, B, R, F>(
        self,
        path: &str,
        user: impl Fn(&X) -> String + Send + Sync + 'static,
        function: impl Fn(System, X, String, B) -> F + Send + Sync + 'static,
    ) -> Self
    where
        X: FromRequestParts<S> + Send + 'static,
        B: Encodable,
        R: Encodable,
        F: Future<Output = Result<R, HandlerError>> + Send + 'static,
    {
        let target = Arc::new(move |it: &X| Target::without_key(user(it)));
        let begin = move |system, extracted, key: Option<String>, body: &Body| {
            let key =
                key.unwrap_or_else(|| format!("http:{:016x}{:016x}", random::u64(), random::u64()));
            Some(function(system, extracted, key, read_value(body)?))
        };
        self.function(
            (path, OperationKind::PostOnce, schema_of::<B>()),
            target,
            begin,
        )
    }

    /// Adds the route of a function. `begin` returns `None` if the body is not a valid value of its
    /// type.
    fn function<X, R, F>(
        self,
        (path, kind, body): (&str, OperationKind, &'static Schema),
        target: MakeTarget<X>,
        begin: impl Fn(System, X, Option<String>, &Body) -> Option<F> + Send + Sync + 'static,
    ) -> Self
    where
        X: FromRequestParts<S> + Send + 'static,
        R: Encodable,
        F: Future<Output = Result<R, HandlerError>> + Send + 'static,
    {
        let begin = move |call: RouteCall| -> Result<Work, HttpProblem> {
            let (system, body) = (call.route.system.clone(), call.route.read(&call.input)?);
            let extracted = call.user.extracted.downcast();
            let extracted = *extracted.expect("a route has one extractor");
            let work = begin(system, extracted, call.idempotency_key, &body);
            let work = work.ok_or_else(|| HttpProblem::invalid_input(REFUSED_ARGUMENTS))?;
            Ok(Box::pin(async { work.await.map(|it| archive_value(&it)) }))
        };
        let is_once = matches!(kind, OperationKind::PostOnce);
        let handler: RouteHandler =
            Arc::new(move |call| Box::pin(run(Arc::clone(&call.route), is_once, begin(call))));
        let operation = Operation {
            is_function: true,
            ..Operation::new(path.to_owned(), kind, ("", body, schema_of::<R>()), handler)
        };
        self.operations([operation], target)
    }
}

fn anonymous<X>() -> MakeTarget<X> {
    Arc::new(|_| Target::without_key(""))
}

/// Runs a function in a task, which neither a disconnection nor a planned stop cuts short.
async fn run(route: Arc<Route>, is_once: bool, work: Result<Work, HttpProblem>) -> RouteAnswer {
    let (mut work, guard, timeout) = (work?, route.stopping.guard(), route.timeout);
    if is_once {
        let system = route.system.clone();
        work = Box::pin(async move { with_change_check(&system, refuse_change, work).await });
    }
    let task = tokio::spawn(quorate::host::erased(async move {
        let _guard = guard;
        tokio::time::timeout(timeout, with_kept_errors(with_short_wait(work))).await
    }));
    let ended = task.await;
    let ended = ended.map_err(|it| HttpProblem::internal(Handled::Maybe, it.to_string()))?;
    match ended.map_err(|_| CallError::Timeout)? {
        (Ok(archive), _) => route.reply(archive),
        // Each repetition would get the same error, so the client must not repeat the request.
        (Err(error), kept) if kept.contains(&error) => {
            Err(HttpProblem::returned(&error, Handled::Yes))
        }
        (Err(error), _) => Err(HttpProblem::returned(&error, Handled::Maybe)),
    }
}

/// Refuses a change without a key, which each repetition of the request would make again. This is a
/// panic, because the function could ignore an error, and a cast has no error for it.
fn refuse_change(actor: &'static str, method: &'static str) {
    #[cfg(feature = "workflows")]
    if crate::workflow::WorkflowActor::is_safe_to_repeat(actor, method) {
        return;
    }
    panic!(
        "`{actor}::{method}` was not sent, because each repetition of the request would run it \
         again; a function of `write_once` must call it with `.once(key)`; if the method only \
         reads, give it `&self`"
    );
}
