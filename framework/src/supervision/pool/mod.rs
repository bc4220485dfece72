//! [`Pool`]: a fixed number of workers, each lent to one caller at a time.
//!
//! The module `queue` decides which caller gets which worker, and `shared` carries that out.

mod queue;
mod shared;

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use self::shared::{Checkout, PoolShared};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::request::DEFAULT_CALL_TIMEOUT;
use crate::actor::start::spec::ChildSpec;
use crate::actor::start::start_error::{SpecProblem, StartError};
use crate::header::policy::Restart;
use crate::supervision::SupervisorSpec;
use crate::supervision::builtin::builtin_supervisor;

/// The number of callers that may wait for a worker, by default.
pub const POOL_WAITING_MAX: usize = 1024;

/// A supervisor of a fixed number of `A`s, each lent to one caller at a time (Erlang: poolboy).
///
/// - Callers are served in order of arrival, and workers are lent in the order of their return.
/// - Free workers are preferred. A worker is not free while it handles a message of an earlier
///   borrower, or waits for its restart. Such a worker is lent in two cases only: when no worker is
///   on loan, so that no better one can be returned, and when the caller cannot wait any longer.
/// - A [`PooledWorker`] is given back when it is dropped, also when its owner crashes.
/// - A worker that ends while it is lent is restarted, and the caller's ref stays valid.
/// - Workers are permanent, whatever their own policy says. The strategy is one_for_one.
/// - A pool that is told to stop lends no more workers.
/// - More than 3 failures of workers in 5 s restart the whole pool.
///   [`intensity`](SupervisorSpec::intensity) sets another limit.
/// - A spawned pool is never given up. After too many restarts it lends no workers for 5 s, and
///   then serves again. If the pool is the child of a supervisor instead, that supervisor's restart
///   limit applies.
///
/// ```
/// use quorate::prelude::*;
///
/// /// A connection for one caller at a time.
/// #[actor]
/// #[derive(Default)]
/// pub struct Connection {
///     queries: u64,
/// }
///
/// #[actor]
/// impl Connection {
///     /// Counts the queries, instead of sending them.
///     pub fn query(&mut self) -> u64 {
///         self.queries += 1;
///         self.queries
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let system = System::new("demo");
/// let pool = system.spawn(Pool::spec(2, Connection::spec())).await?;
///
/// let answer = pool.with_worker(|connection| async move { connection.query().await }).await??;
/// assert_eq!(answer, 1);
///
/// let connection = pool.checkout().await?; // waits for 5 s at most
/// connection.query().await?;
/// drop(connection); // gives the worker back
/// assert_eq!(pool.status().idle, 2);
/// # system.shutdown().await?;
/// # Ok(())
/// # }
/// ```
pub struct Pool<A>(PhantomData<fn() -> A>);

impl<A: Actor> Pool<A> {
    /// Creates the spec of a pool of `size` workers, for which up to [`POOL_WAITING_MAX`] callers
    /// may wait. The start fails with [`SpecProblem::NoWorkers`] if `size` is 0.
    pub fn spec(size: usize, worker: ChildSpec<A>) -> SupervisorSpec<Self> {
        Self::spec_with_queue(size, POOL_WAITING_MAX, worker)
    }

    /// Creates the spec of a pool for which up to `waiting_max` callers may wait.
    pub fn spec_with_queue(
        size: usize,
        waiting_max: usize,
        worker: ChildSpec<A>,
    ) -> SupervisorSpec<Self> {
        SupervisorSpec::new(move |children| {
            if size == 0 {
                return Err(StartError::Spec {
                    child: Self::NAME.into(),
                    problem: SpecProblem::NoWorkers,
                });
            }
            let worker = worker.restart(Restart::Permanent);
            let workers = (0..size)
                .map(|number| children.add(&number.to_string(), worker.clone()))
                .collect::<Result<_, _>>()?;
            Ok(Arc::new(PoolShared::new(workers, waiting_max)))
        })
        .pausing()
    }
}

/// An error of [`PoolHandle::checkout`]. No worker was lent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PoolError {
    /// All workers are lent, and the queue for them is full. Try again later, or make the pool
    /// larger.
    #[error(
        "all workers of the pool are lent and its queue is full: try again later, or make the \
         pool larger"
    )]
    Busy,
    /// No worker was given back within the timeout.
    #[error("no worker of the pool was given back within the timeout")]
    Timeout,
    /// The pool is stopping or has ended. Its supervisor may restart it.
    #[error("the pool is stopping or has ended")]
    Gone,
}

/// The load of a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PoolStatus {
    /// The number of workers that are not lent, and could begin a message at once. A worker whose
    /// handler blocks its thread still counts as idle for 100 ms after it was given back.
    pub idle: usize,
    /// The number of workers that are lent, still work for an earlier borrower, or are being
    /// restarted.
    pub busy: usize,
    /// The number of callers that wait for a worker.
    pub waiting: usize,
}

/// The methods of an `ActorRef<Pool<A>>`.
pub struct PoolHandle<A: Actor> {
    raw: RawRef<Pool<A>>,
    shared: Arc<PoolShared<A>>,
}

impl<A: Actor> PoolHandle<A> {
    /// Borrows a worker. When none is free, waits in order of arrival for 5 s at most.
    ///
    /// # Errors
    /// [`PoolError`].
    ///
    /// # Cancel safety
    /// If this future is dropped, the caller leaves the queue. A worker that was already assigned
    /// to the caller goes to the next one.
    pub async fn checkout(&self) -> Result<PooledWorker<A>, PoolError> {
        self.checkout_within(DEFAULT_CALL_TIMEOUT).await
    }

    /// Borrows a worker like [`checkout`](Self::checkout), with another timeout.
    ///
    /// With [`Duration::ZERO`] the caller does not wait: the error is [`PoolError::Busy`] when all
    /// workers are lent.
    ///
    /// # Errors
    /// [`PoolError`].
    ///
    /// # Cancel safety
    /// If this future is dropped, the caller leaves the queue, as with
    /// [`checkout`](Self::checkout).
    pub async fn checkout_within(&self, timeout: Duration) -> Result<PooledWorker<A>, PoolError> {
        let Some(pool) = self.raw.header() else {
            return Err(PoolError::Gone);
        };
        // The workers stop one by one, so some still run while the pool stops. They must not be
        // lent once the pool has been told to stop.
        let is_stopping = || pool.is_gone() || pool.signals.signal().is_some();
        if is_stopping() {
            return Err(PoolError::Gone);
        }
        let mut waiting = match self.shared.checkout(!timeout.is_zero())? {
            Checkout::Worker(worker) => return Ok(worker),
            Checkout::Waiting(waiting) => waiting,
        };
        let worker = tokio::select! {
            biased;
            worker = waiting.worker() => worker?,
            () = pool.gone() => return Err(PoolError::Gone),
            () = tokio::time::sleep(timeout) => {
                self.shared.checkout_any().ok_or(PoolError::Timeout)?
            }
        };
        if is_stopping() {
            return Err(PoolError::Gone);
        }
        Ok(worker)
    }

    /// Borrows a worker for as long as `work` runs.
    ///
    /// # Errors
    /// [`PoolError`]. `work` was not called.
    ///
    /// # Cancel safety
    /// If this future is dropped, `work` is dropped too, and the worker is given back.
    pub async fn with_worker<R, F>(
        &self,
        work: impl FnOnce(ActorRef<A>) -> F,
    ) -> Result<R, PoolError>
    where
        F: Future<Output = R>,
    {
        let worker = self.checkout().await?;
        Ok(work(worker.actor().clone()).await)
    }

    /// Returns the present load of the pool. Only workers that run or are being restarted count.
    pub fn status(&self) -> PoolStatus {
        self.shared.status()
    }
}

/// A borrowed worker. When this value is dropped, the worker goes to the next waiting caller, or
/// back to the pool.
#[must_use = "a worker that is not kept is given back at once"]
pub struct PooledWorker<A: Actor> {
    shared: Arc<PoolShared<A>>,
    worker: usize,
}

impl<A: Actor> PooledWorker<A> {
    /// Returns the ref of the worker. If you keep a clone of the ref after this value is dropped,
    /// you share the worker with the next borrower.
    pub fn actor(&self) -> &ActorRef<A> {
        &self.shared.workers[self.worker]
    }

    /// Gives the worker back, as dropping it does.
    pub fn checkin(self) {
        drop(self);
    }
}

impl<A: Actor> Deref for PooledWorker<A> {
    type Target = ActorRef<A>;

    fn deref(&self) -> &ActorRef<A> {
        self.actor()
    }
}

impl<A: Actor> Drop for PooledWorker<A> {
    fn drop(&mut self) {
        self.shared.checkin(self.worker);
    }
}

builtin_supervisor!(
    [A: Actor] Pool<A>,
    "quorate::pools::Pool",
    PoolHandle<A> { raw, shared }
);

impl<A: Actor> fmt::Debug for PooledWorker<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PooledWorker").field(self.actor()).finish()
    }
}
