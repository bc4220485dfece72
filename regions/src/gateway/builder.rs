//! [`Gateway`]: collects the routes, checks them, and makes the router and the document.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{FromRequestParts, Request, State};
use axum::routing::{MethodFilter, on};
use quorate::host::JsonStyle;
use serde_json::Value;
use tokio::time::Instant;

use super::memory::MemoryBudget;
use super::metrics::RouteMetrics;
use super::openapi;
use super::operation::Operation;
use super::problem::LoggedRoute;
use super::route::Route;
use super::routes::Routes;
use super::target::{Identify, MakeTarget, identify};
use super::upgrade::NodeFormat;
use crate::Cluster;

/// The time limit of a call. It is longer than a fail-over. A planned stop of the node waits for
/// running requests for the same time.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20);

/// The routes by which clients call actors with JSON. The [module](super) has an example.
///
/// `S` is the state of the router, which your extractors may need.
#[must_use = "a gateway does nothing until its router is served"]
pub struct Gateway<S = ()> {
    operations: Vec<(Operation, Identify<S>)>,
    timeout: Duration,
    style: JsonStyle,
}

/// A mistake in the routes of a [`Gateway`]. Its text names the route, and says what to change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the route {} cannot be served: {}", .path, .why)]
pub struct GatewayError {
    path: String,
    why: String,
}

impl<S: Clone + Send + Sync + 'static> Gateway<S> {
    /// Creates a gateway without routes.
    pub fn new() -> Self {
        Self {
            operations: Vec::new(),
            timeout: DEFAULT_TIMEOUT,
            style: JsonStyle {
                hides_private: true,
                quotes_wide_integers: false,
            },
        }
    }

    /// Adds the routes of one name.
    pub fn routes<N, X: FromRequestParts<S> + Send + 'static>(self, routes: Routes<N, X>) -> Self {
        self.operations(routes.operations, routes.target)
    }

    /// Lets the route that was added last also take a request without an `Idempotency-Key`. A
    /// function of [`write_once`](Self::write_once) then gets a new key each time.
    ///
    /// # Panics
    ///
    /// If the gateway has no route yet.
    #[track_caller]
    pub fn allow_missing_key(mut self) -> Self {
        let operation = self.operations.last_mut();
        operation
            .expect("`allow_missing_key` follows its route")
            .0
            .allow_missing_key();
        self
    }

    /// Sets the time limit of each call and each function. The default is 20 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Prints integers of 64 and 128 bits as strings, because JavaScript rounds numbers above 2^53.
    /// Requests may always have either form.
    pub fn integers_as_strings(mut self) -> Self {
        self.style.quotes_wide_integers = true;
        self
    }

    /// Returns the OpenAPI 3.1 document for all routes. This needs no cluster, so a test can
    /// compare the document with a committed file. You can add your own `servers` and `security`.
    ///
    /// # Errors
    ///
    /// A route has a mistake, such as a type that has no JSON.
    pub fn openapi(&self, title: &str, version: &str) -> Result<Value, GatewayError> {
        let served = self.served();
        let operations: Vec<_> = served.iter().map(|it| &it.0).collect();
        openapi::document(&operations, self.style, title, version)
    }

    /// Returns the router, which calls the actors from this node. Merge it with your own routes,
    /// and [serve](Cluster::serve) it.
    ///
    /// # Errors
    ///
    /// The same errors as for [`openapi`](Self::openapi), or a route uses a name that this node has
    /// not registered.
    pub fn router(self, cluster: &Cluster) -> Result<Router<S>, GatewayError> {
        self.openapi("", "")?;
        let (mut router, memory) = (Router::new(), MemoryBudget::new());
        for (operation, identify) in self.served() {
            let route = route(operation, cluster, memory.clone(), self.timeout, self.style)?;
            let filter = if route.operation.kind.is_get() {
                MethodFilter::GET
            } else {
                MethodFilter::POST
            };
            let path = route.operation.path.clone();
            let handler = move |State(state): State<S>, request: Request| async move {
                let (began, (mut head, body)) = (Instant::now(), request.into_parts());
                let user = identify(&mut head, &state).await;
                route
                    .answer(user, Request::from_parts(head, body), began)
                    .await
            };
            router = router.route(&path, on(filter, handler));
        }
        Ok(router)
    }

    /// Returns the listed operations, and a second one for each renamed method. If another route
    /// has the method's new path, its clients keep that route.
    fn served(&self) -> Vec<(Operation, Identify<S>)> {
        let is_free = |path: &String| self.operations.iter().all(|it| it.0.path != *path);
        let renamed = self.operations.iter().filter_map(|(operation, identify)| {
            let renamed = Operation {
                path: operation.renamed_path.clone().filter(is_free)?,
                ..operation.clone()
            };
            Some((renamed, Arc::clone(identify)))
        });
        self.operations.iter().cloned().chain(renamed).collect()
    }

    pub(super) fn operations<X: FromRequestParts<S> + Send + 'static>(
        mut self,
        operations: impl IntoIterator<Item = Operation>,
        target: MakeTarget<X>,
    ) -> Self {
        let identify = identify::<X, S>(target);
        let operations = operations.into_iter();
        (self.operations).extend(operations.map(|it| (it, Arc::clone(&identify))));
        self
    }
}

fn route(
    operation: Operation,
    cluster: &Cluster,
    memory: MemoryBudget,
    timeout: Duration,
    style: JsonStyle,
) -> Result<Arc<Route>, GatewayError> {
    let check = operation.check_name.as_ref();
    let is_confined = check.map_or(Ok(false), |check| check(cluster.system()));
    let is_confined = is_confined.map_err(|why| GatewayError::new(&operation, why))?;
    Ok(Arc::new(Route {
        logged: LoggedRoute::new(operation.path.clone(), is_confined),
        metrics: RouteMetrics::new(&operation),
        memory,
        arguments: &operation.arguments.own().layout,
        operation,
        system: cluster.system().clone(),
        format: NodeFormat::of(cluster),
        stopping: cluster.stopping(),
        timeout,
        style,
    }))
}

impl<S: Clone + Send + Sync + 'static> Default for Gateway<S> {
    fn default() -> Self {
        Self::new()
    }
}

impl<S> fmt::Debug for Gateway<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paths = self.operations.iter().map(|it| &it.0.path);
        f.debug_list().entries(paths).finish()
    }
}

impl GatewayError {
    pub(super) fn new(operation: &Operation, why: String) -> Self {
        let path = operation.path.clone();
        Self { path, why }
    }
}
