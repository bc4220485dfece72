//! Runs a node beside a server of the program, and ends both in the right order.

use std::pin::pin;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use futures_util::future::maybe_done;

use super::Cluster;
use super::run::Signals;
use super::stopping::Stopping;

/// The longest wait for a server's open requests and for work that has a `WorkGuard`. It leaves
/// time to leave the cluster, because Kubernetes kills a process 30 s after its signal.
const DRAIN_MAX: Duration = Duration::from_secs(20);

impl Cluster {
    /// Runs a server until the process receives SIGTERM or SIGINT (Ctrl-C), and then stops in this
    /// order:
    ///
    /// 1. [`is_ready`](Self::is_ready) and `/ready` report that the node is not ready.
    /// 2. [`Stopping`] completes. The server should take no more requests, and end when it has
    ///    answered the present ones. All actors still work. This step lasts until the server has
    ///    ended and all [guards](Stopping::guard) are dropped. After 20 s, or at a second signal,
    ///    the server is dropped, and the guards are ignored.
    /// 3. The node [leaves](Self::leave). A further signal ends the wait for that.
    ///
    /// The node takes the same steps when the server ends by itself.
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
    /// A load balancer needs some time to notice step 1. To keep accepting its requests meanwhile,
    /// give the server `async { stopping.await; sleep(delay).await }` as its shutdown signal.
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
        let served = {
            let mut server = pin!(maybe_done(
                server(self.stopping()).into_future().map_ok(drop)
            ));
            let cause = tokio::select! {
                () = &mut server => "the server has ended".to_owned(),
                name = signals.next() => format!("received {name}"),
                removed = self.node.until_removed() => removed.to_string(),
            };
            tracing::info!("{cause}: this node drains its server, and leaves its cluster");
            self.begin_to_stop();
            self.drain_server(&mut server, &mut signals).await;
            server.take_output().unwrap_or(Ok(()))
        };
        let left = self.leave_unless_signalled(signals).await;
        served.map_err(ServeError::Server)?;
        left.map_err(ServeError::Leave)
    }

    /// Returns the same [`Stopping`] that [`serve`](Self::serve) passes to the server. Use it for
    /// routes that are built before the server.
    pub fn stopping(&self) -> Stopping {
        self.stop_notice.subscribe()
    }

    async fn drain_server(&self, server: impl Future<Output = ()>, signals: &mut Signals) {
        // Wait for the server first, because a request that is still open may yet take a guard.
        let drained = async {
            server.await;
            self.stop_notice.until_unguarded().await;
        };
        let cause = tokio::select! {
            () = drained => return,
            () = tokio::time::sleep(DRAIN_MAX) => format!("{DRAIN_MAX:?}"),
            name = signals.again() => format!("a second signal, {name}"),
        };
        tracing::warn!(
            guards = self.stop_notice.guards(),
            "the server has not ended after {cause}: its open requests may fail; end streams, sockets and long requests when `Cluster::stopping` completes"
        );
    }
}

/// Reasons why [`Cluster::serve`] has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError<E> {
    /// The server has ended with this error.
    #[error("the server has failed: {0}")]
    Server(E),
    /// The error of [`Cluster::leave`].
    #[error("{0}")]
    Leave(quorate::Error),
}
