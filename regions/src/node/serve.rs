//! Runs a node beside a server of the program, and ends both in the right order.

use std::fmt;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::sync::oneshot;

use super::cluster::Cluster;
use super::run::Signals;

/// The longest wait for a server's requests. Kubernetes kills a process 30 s after its signal.
const DRAIN_MAX: Duration = Duration::from_secs(20);

impl Cluster {
    /// Runs a server until the process receives SIGTERM or SIGINT (Ctrl-C), and then stops in this
    /// order:
    ///
    /// 1. [`is_ready`](Self::is_ready) and `/ready` say no.
    /// 2. [`Stopping`] completes. The server should take no more requests, and end when it has
    ///    answered the present ones. All actors still work. After 20 s, or at a second signal, the
    ///    server is dropped.
    /// 3. The node [leaves](Self::leave). A further signal ends the wait for that.
    ///
    /// The node also leaves when the server ends by itself.
    ///
    /// ```no_run
    /// # use quorate_regions::prelude::*;
    /// # async fn run(cluster: Cluster, routes: axum::Router) -> Result<(), MainError> {
    /// let listener = tokio::net::TcpListener::bind("0.0.0.0:8080").await?;
    /// let server = axum::serve(listener, routes);
    /// cluster.serve(|stopping| server.with_graceful_shutdown(stopping)).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// A load balancer needs some time to notice step 1. To take its requests meanwhile, give the
    /// server `async { stopping.await; sleep(delay).await }`.
    ///
    /// # Errors
    ///
    /// [`ServeError`]. The node has left nevertheless.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the node stops as in a crash.
    pub async fn serve<S, T, E>(
        mut self,
        server: impl FnOnce(Stopping) -> S,
    ) -> Result<(), ServeError<E>>
    where
        S: IntoFuture<Output = Result<T, E>>,
    {
        let mut signals = self.signals.take().unwrap_or_else(Signals::new);
        let (stop, stopping) = oneshot::channel();
        let served = {
            let mut server = pin!(server(Stopping(stopping)).into_future());
            let stops = async {
                tokio::select! {
                    name = signals.next() => format!("received {name}"),
                    removed = self.node.until_removed() => removed.to_string(),
                }
            };
            tokio::select! {
                served = &mut server => served.map(drop),
                cause = stops => {
                    tracing::info!("{cause}: this node drains its server, and leaves its cluster");
                    self.joined.readiness.stop();
                    drop(stop);
                    drain(server, &mut signals).await
                }
            }
        };
        let left = self.leave_unless_signalled(signals).await;
        served.map_err(ServeError::Server)?;
        left.map_err(ServeError::Leave)
    }
}

async fn drain<T, E>(
    server: impl Future<Output = Result<T, E>>,
    signals: &mut Signals,
) -> Result<(), E> {
    let cause = tokio::select! {
        served = server => return served.map(drop),
        () = tokio::time::sleep(DRAIN_MAX) => format!("{DRAIN_MAX:?}"),
        name = signals.again() => format!("a second signal, {name}"),
    };
    tracing::warn!(
        "the server has not ended after {cause}: its open requests may fail; end long requests when `Stopping` completes"
    );
    Ok(())
}

/// Completes when the server of [`Cluster::serve`] should stop.
#[derive(Debug)]
#[must_use = "a server that does not wait for this is dropped with its requests"]
pub struct Stopping(oneshot::Receiver<()>);

impl Future for Stopping {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        Pin::new(&mut self.0).poll(cx).map(drop)
    }
}

/// Reasons why [`Cluster::serve`] has failed.
#[derive(Debug)]
#[non_exhaustive]
pub enum ServeError<E> {
    /// The server has ended with this error.
    Server(E),
    /// The error of [`Cluster::leave`].
    Leave(quorate::Error),
}

impl<E: fmt::Display> fmt::Display for ServeError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(error) => write!(f, "the server has failed: {error}"),
            Self::Leave(error) => error.fmt(f),
        }
    }
}

impl<E: fmt::Debug + fmt::Display> std::error::Error for ServeError<E> {}
