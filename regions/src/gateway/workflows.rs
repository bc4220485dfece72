//! The routes of a kind of workflows (feature `workflows`).

use std::sync::Arc;

use quorate::message::Storable;

use super::operation::{Operation, OperationKind, RouteHandler};
use super::problem::{Handled, HttpProblem};
use super::route::respond;
use super::routes::{Routes, check_name};
use super::target::Target;
use crate::json_reply::CallEnd;
use crate::workflow::{Signal, Workflow, WorkflowCall, WorkflowMethod};

impl<I: Storable, O: Storable, E: Storable, X: 'static> Routes<Workflow<I, O, E>, X> {
    /// Begins the routes of a kind of workflows. The key of the [`Target`] is the workflow's id.
    /// Make the user a part of it, as in `Target::new(user, [user, id])`.
    pub fn workflows(
        kind: Workflow<I, O, E>,
        prefix: &str,
        target: impl Fn(&X) -> Target + Send + Sync + 'static,
    ) -> Self {
        Self::new(kind, prefix, true, target)
    }

    /// Lists the POST `start`, with the argument `input`. It is safe to repeat without a key.
    pub fn start(self) -> Self {
        self.list_request(OperationKind::PostRepeatable, WorkflowMethod::start::<I>())
    }

    /// Lists the POST `signal/NAME`, with the argument `value`. It needs an `Idempotency-Key`.
    ///
    /// # Panics
    ///
    /// If the kind of workflows does not [take](Workflow::signals) this signal.
    #[track_caller]
    pub fn signal<T: Storable>(self, signal: Signal<T>) -> Self {
        let method = WorkflowMethod::signal(&signal).filter(|_| self.name.takes(signal));
        let method = method.expect("the workflow must take this signal; add it by `.signals(..)`");
        self.list_request(OperationKind::PostOnce, method)
    }

    /// Lists the POST `cancel`. It is safe to repeat without a key.
    pub fn cancel(self) -> Self {
        self.list_request(OperationKind::PostRepeatable, WorkflowMethod::cancel())
    }

    /// Lists the GET `status`, which returns the stage. Its list of open steps is always empty.
    pub fn status(self) -> Self {
        self.list_request(OperationKind::Get, WorkflowMethod::stage())
    }

    /// As [`status`](Self::status), with the names of the open steps. Use it only if no such name
    /// has anything that the user must not see, such as the id of another person.
    pub fn status_with_steps(self) -> Self {
        self.list_request(OperationKind::Get, WorkflowMethod::status())
    }

    /// Lists the GET `outcome`, which returns `null` until the workflow has ended.
    pub fn outcome(self) -> Self {
        let method = WorkflowMethod::outcome(self.name);
        self.list_request(OperationKind::Get, method)
    }

    fn list_request(mut self, kind: OperationKind, method: WorkflowMethod) -> Self {
        let path = format!("{}/{}", self.prefix, method.name);
        (self.operations).push(operation(path, kind, self.name.name(), method));
        self
    }
}

fn operation(
    path: String,
    kind: OperationKind,
    name: quorate::Name<crate::workflow::WorkflowActor>,
    method: WorkflowMethod,
) -> Operation {
    let (signature, method) = (
        (method.comment, method.arguments, method.reply),
        Arc::new(method),
    );
    let handler: RouteHandler = Arc::new(move |call| {
        let method = Arc::clone(&method);
        Box::pin(async move {
            let (route, target) = (&call.route, &call.user.target);
            let has_supplied_input = !route.operation.supplied.is_empty();
            let request = WorkflowCall {
                system: &route.system,
                actors: &target.keyed(&route.system, name)?,
                id: &target.key()?,
                arguments: route.read(&call.input)?,
                idempotency_key: call.idempotency_key.as_deref(),
                supplied: call.supplied,
                timeout: route.timeout,
                style: route.style,
            };
            match method.call(request).await {
                // A workflow keeps neither of these answers, so a repetition can succeed.
                CallEnd::Handler(error) if matches!(error.status(), 404 | 503) => {
                    Err(HttpProblem::returned(&error, Handled::No))
                }
                // The input differs from that of the first start only by the program's choice.
                CallEnd::Handler(error)
                    if error.status() == 409 && method.is_start() && has_supplied_input =>
                {
                    respond(CallEnd::Value(false.to_string()))
                }
                end => respond(end),
            }
        })
    });
    Operation {
        check_name: Some(check_name(name, true)),
        ..Operation::new(path, kind, signature, handler)
    }
}
