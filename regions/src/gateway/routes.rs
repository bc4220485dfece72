//! [`Routes`]: the listed methods of one name.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use futures_util::StreamExt as _;
use quorate::host::{
    ArchivedMethod, Body, EncodedCall, FailedCall, HasMethods, JsonStyle, Schema, archive_value,
    schema_of,
};
use quorate::message::{Encodable, Message};
use quorate::streams::{Events, Position};
use quorate::{Actor, ActorRef, CallError, Name, Request, System};
use tokio::time::Instant;

use super::events::{self, StreamReply};
use super::operation::{CheckName, Operation, OperationKind, RouteAnswer, RouteHandler};
use super::problem::{Handled, HttpProblem};
use super::route::{Route, RouteCall, RouteInput, respond};
use super::target::{MakeTarget, Target};
use crate::json_reply::{
    CallEnd, REFUSED_ARGUMENTS, ReplyForm, StorageFault, comment_and_arguments,
};
use crate::node::NodeNames;

/// The methods of one name that clients may call. `N` is the name, and `X` is your extractor.
///
/// A closure such as `|cart| cart.add` names a method, and is never called. The path of its route
/// is the prefix and the name of the method. [`Gateway::routes`](super::Gateway::routes) takes the
/// result, and the gateway reports each mistake before it serves a request.
#[must_use = "routes do nothing until a gateway has them"]
pub struct Routes<N, X> {
    pub(super) name: N,
    pub(super) prefix: String,
    has_keys: bool,
    pub(super) target: MakeTarget<X>,
    pub(super) operations: Vec<Operation>,
}

/// Names the method `M` of the actor `A`.
type MethodName<A, M> = fn(<A as HasMethods>::Methods) -> PhantomData<M>;

/// Finds the actor that a [`Target`] names.
struct Finder<A> {
    name: Name<A>,
    has_keys: bool,
}

impl<N, X: 'static> Routes<N, X> {
    pub(super) fn new(
        name: N,
        prefix: &str,
        has_keys: bool,
        target: impl Fn(&X) -> Target + Send + Sync + 'static,
    ) -> Self {
        Self {
            name,
            prefix: prefix.trim_end_matches('/').to_owned(),
            has_keys,
            target: Arc::new(target),
            operations: Vec::new(),
        }
    }

    /// Supplies an argument of the method that was listed last, from the value of your extractor.
    /// Clients then cannot send it. Use this for the user's id, role or tenant.
    ///
    /// The value may change between the repetitions of a request, as a client's address does. Each
    /// repetition gets the reply to the one that has run.
    ///
    /// # Panics
    ///
    /// If no method is listed yet.
    #[track_caller]
    pub fn set<T: Encodable>(
        mut self,
        argument: &'static str,
        value: impl Fn(&X) -> T + Send + Sync + 'static,
    ) -> Self {
        let operation = self.operations.last_mut();
        let operation = operation.expect("`set` follows the method whose argument it supplies");
        let value = move |extracted: &dyn std::any::Any| {
            let extracted = extracted.downcast_ref();
            archive_value(&value(
                extracted.expect("all routes of a name have one extractor"),
            ))
        };
        operation.supply(argument, schema_of::<T>(), Arc::new(value));
        self
    }

    /// Lets the route that was listed last also take a request without an `Idempotency-Key`. Such a
    /// request runs each time that it arrives. So a [`post`](Self::post) can become a
    /// [`post_once`](Self::post_once) while its older clients keep working.
    ///
    /// # Panics
    ///
    /// If no method is listed yet.
    #[track_caller]
    pub fn allow_missing_key(mut self) -> Self {
        let operation = self.operations.last_mut();
        operation
            .expect("`allow_missing_key` follows its route")
            .allow_missing_key();
        self
    }
}

impl<A: Actor + HasMethods, X: 'static> Routes<Name<A>, X> {
    /// Begins the routes of keyed actors. `target` says which actor a request reaches.
    ///
    /// The prefix may have parameters, as in `/rooms/{room}`. Only your extractor reads them, and
    /// must check that the user may use that room.
    pub fn keyed(
        name: Name<A>,
        prefix: &str,
        target: impl Fn(&X) -> Target + Send + Sync + 'static,
    ) -> Self {
        Self::new(name, prefix, true, target)
    }

    /// Begins the routes of a singleton. `target` returns a [`Target::without_key`].
    pub fn singleton(
        name: Name<A>,
        prefix: &str,
        target: impl Fn(&X) -> Target + Send + Sync + 'static,
    ) -> Self {
        Self::new(name, prefix, false, target)
    }

    /// Lists a method as a GET, with its arguments in the query. The method must take `&self`,
    /// because any other site can make a browser send a GET.
    pub fn get<M: ArchivedMethod<Actor = A>>(self, _: MethodName<A, M>) -> Self {
        self.plain::<M>(OperationKind::Get)
    }

    /// Lists a method as a POST, which runs each time that it arrives. Prefer
    /// [`post_once`](Self::post_once), unless a second run does no harm.
    pub fn post<M: ArchivedMethod<Actor = A>>(self, _: MethodName<A, M>) -> Self {
        self.plain::<M>(OperationKind::Post)
    }

    /// Lists a method as a POST that needs an `Idempotency-Key`. It changes the actor
    /// [once](quorate::Request::once), however often its user repeats the request.
    pub fn post_once<M: ArchivedMethod<Actor = A>>(self, _: MethodName<A, M>) -> Self {
        let (finder, method) = (self.finder(), M::own());
        let handler: RouteHandler = Arc::new(move |call| {
            Box::pin(async move {
                let route = &call.route;
                let (actor, arguments) = (finder.find(&call)?, route.read(&call.input)?);
                let Some(key) = &call.idempotency_key else {
                    let request = request::<M>(route, &actor, &arguments)?;
                    let reply = FailedCall::watch(request.into_future()).await?;
                    return route.reply(M::archive_reply(&reply));
                };
                // Validate the arguments here. If the actor refused them, its error would not tell
                // the client that the method has not run.
                drop(request::<M>(route, &actor, &arguments)?);
                let call = EncodedCall {
                    method,
                    arguments,
                    supplied: call.supplied,
                    timeout: route.timeout,
                };
                call_once(route, &actor, call, key).await
            })
        });
        self.list::<M>(OperationKind::PostOnce, method.reply.schema, None, handler)
    }

    /// Lists a method that returns a [`ReplyStream`](quorate::streams::ReplyStream) as a POST,
    /// whose answer has a server-sent event for each item. Such an answer cannot be resumed.
    pub fn stream<M>(self, _: MethodName<A, M>) -> Self
    where
        M: ArchivedMethod<Actor = A, Reply: StreamReply>,
    {
        let finder = self.finder();
        let handler: RouteHandler = Arc::new(move |call| {
            Box::pin(async move {
                let route = Arc::clone(&call.route);
                let items = match ask::<M>(finder, call).await?.split() {
                    Ok(items) => items.map(|item| item.map(|it| archive_value(&it))),
                    Err(rest) => return route.reply(archive_value(&rest)),
                };
                Ok(events::stream(route, items.boxed()))
            })
        });
        let rest = schema_of::<<M::Reply as StreamReply>::Rest>();
        let item = schema_of::<<M::Reply as StreamReply>::Item>();
        self.list::<M>(OperationKind::Post, rest, Some(item), handler)
    }

    /// Lists a method that returns [`Events`] as a GET for an `EventSource`. Each event comes once
    /// and in order, also when the client connects again to another node.
    pub fn events<M, T>(self, _: MethodName<A, M>) -> Self
    where
        M: ArchivedMethod<Actor = A, Reply = Events<T>>,
        T: Encodable + Clone + Sync,
    {
        let finder = self.finder();
        let handler: RouteHandler = Arc::new(move |call| {
            Box::pin(async move {
                let actor = finder.find(&call)?;
                let RouteCall {
                    route,
                    input,
                    after,
                    ..
                } = call;
                drop(request::<M>(
                    &route,
                    &actor,
                    &at_position(&route, &input, after)?,
                )?);
                let asked = Arc::clone(&route);
                let subscribe = route.system.subscribe(&actor, after, move |actor, after| {
                    let arguments = at_position(&asked, &input, after);
                    let request = arguments.and_then(|it| request::<M>(&asked, actor, &it));
                    (request.ok()).expect("only the position differs from the checked arguments")
                });
                let begin = async {
                    let events = subscribe.await?;
                    let position = events.position();
                    let archived = |(position, event)| (position, archive_value::<T>(&event));
                    Ok((position, events.map(move |it| it.map(archived)).boxed()))
                };
                events::subscription(Arc::clone(&route), Box::pin(begin)).await
            })
        });
        let item = Some(schema_of::<T>());
        self.list::<M>(OperationKind::Events, <()>::SCHEMA, item, handler)
    }

    fn plain<M: ArchivedMethod<Actor = A>>(self, kind: OperationKind) -> Self {
        let finder = self.finder();
        let handler: RouteHandler = Arc::new(move |call| {
            Box::pin(async move {
                let route = Arc::clone(&call.route);
                route.reply(M::archive_reply(&ask::<M>(finder, call).await?))
            })
        });
        self.list::<M>(kind, M::own().reply.schema, None, handler)
    }

    fn list<M: ArchivedMethod>(
        mut self,
        kind: OperationKind,
        reply: &'static Schema,
        item: Option<&'static Schema>,
        handler: RouteHandler,
    ) -> Self {
        let method = M::own();
        let (comment, arguments) = comment_and_arguments(method.arguments.schema);
        let path = format!("{}/{}", self.prefix, method.name);
        let mut operation = Operation::new(path, kind, (comment, arguments, reply), handler);
        operation.renamed_path =
            (M::NAME != method.name).then(|| format!("{}/{}", self.prefix, M::NAME));
        if kind.is_get() && M::IS_MUT {
            operation.refuse("a GET must change nothing, and its method takes `&mut self`; let it take `&self`, or list it by `post`");
        }
        if let Some(item) = item {
            operation.refuse_opaque(item);
            // An `Err` ends a stream, but is an event like any other in a subscription.
            let form = if kind.is_get() {
                ReplyForm::whole
            } else {
                ReplyForm::new
            };
            operation.item = Some(form(item));
        }
        operation.check_name = Some(check_name(self.name, self.has_keys));
        self.operations.push(operation);
        self
    }

    fn finder(&self) -> Finder<A> {
        Finder {
            name: self.name,
            has_keys: self.has_keys,
        }
    }
}

impl<A: Actor> Finder<A> {
    fn find(self, call: &RouteCall) -> Result<ActorRef<A>, HttpProblem> {
        let (system, target) = (&call.route.system, &call.user.target);
        if self.has_keys {
            Ok(target.keyed(system, self.name)?.get(&target.key()?))
        } else {
            target.singleton(system, self.name)
        }
    }
}

pub(super) fn check_name<A: Actor>(name: Name<A>, has_keys: bool) -> CheckName {
    Arc::new(move |system: &System| {
        let names = NodeNames::of(system)?;
        Ok(if has_keys {
            names.keyed(name)?.all_places()?.has_confined()
        } else {
            names.singleton_refs(name)?.has_confined()
        })
    })
}

fn request<'a, M: ArchivedMethod>(
    route: &Route,
    actor: &'a ActorRef<M::Actor>,
    arguments: &Body,
) -> Result<Request<'a, M>, HttpProblem> {
    let request = M::request(&route.system, actor, arguments);
    let request = request.ok_or_else(|| HttpProblem::invalid_input(REFUSED_ARGUMENTS))?;
    Ok(request.timeout(route.timeout))
}

async fn ask<M: ArchivedMethod>(
    finder: Finder<M::Actor>,
    call: RouteCall,
) -> Result<M::Reply, HttpProblem> {
    let actor = finder.find(&call)?;
    let request = request::<M>(&call.route, &actor, &call.route.read(&call.input)?)?;
    Ok(FailedCall::watch(request.into_future()).await?)
}

/// Makes a call with an idempotency key. An actor saves some errors as the final reply for the key,
/// while after others a repeated call runs the method again. So after an error, this asks the actor
/// whether it has saved a reply for the key. The response then says whether the error is final, so
/// that the client neither gives up too early nor repeats the call for ever.
async fn call_once<A: Actor>(
    route: &Route,
    actor: &ActorRef<A>,
    mut call: EncodedCall,
    key: &str,
) -> RouteAnswer {
    let deadline = Instant::now().checked_add(call.timeout);
    let print = |reply: Body| route.operation.reply.print(&reply, route.style);
    let first = print(FailedCall::watch(call.once(actor, key)).await?);
    let is_storage = matches!(first, CallEnd::Storage(_, StorageFault::Transient));
    let problem = match respond(first) {
        Ok(response) => return Ok(response),
        Err(problem) => problem,
    };
    call.timeout = deadline.map_or(call.timeout, |it| it - Instant::now());
    match call.kept_reply(actor, key).await {
        Ok(Some(kept)) => respond(print(kept)).map_err(|it| it.with_handled(Handled::Yes)),
        Err(CallError::AlreadyHandled) => Err(problem.with_handled(Handled::Yes)),
        Ok(None) if !is_storage => Err(problem.with_handled(Handled::No)),
        Ok(None) | Err(_) => Err(problem.with_handled(Handled::Maybe)),
    }
}

/// Returns the arguments of a subscription's method.
fn at_position(route: &Route, input: &RouteInput, after: Position) -> Result<Body, HttpProblem> {
    let (mut input, layout) = (input.clone(), &Position::SCHEMA.own().layout);
    let archive = archive_value(&after).map_err(|it| HttpProblem::mistake(it.to_string()))?;
    let json = layout.json_as(archive.as_bytes(), JsonStyle::default());
    let json = json.map_err(|it| HttpProblem::mistake(it.to_string()))?;
    input
        .supplied
        .extend(route.operation.position().zip(Some(json)));
    route.read(&input)
}

impl<A> Clone for Finder<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A> Copy for Finder<A> {}

impl<N, X> fmt::Debug for Routes<N, X> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paths = self.operations.iter().map(|it| &it.path);
        f.debug_list().entries(paths).finish()
    }
}
