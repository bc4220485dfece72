//! [`OnThread`]: a value that lives on a thread of its own, because it blocks or is not `Send`.
//!
//! The thread ends when its handle is dropped, or else with its incarnation. That incarnation is
//! not over until the thread has dropped the value, so a device is never opened twice.

use std::fmt;
use std::future::pending;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tracing::Span;

use super::Context;
use crate::actor::Actor;
use crate::actor::outputs;
use crate::header::current::Current;
use crate::header::exit::{ExitReason, log_failure};
use crate::header::signals::Signal;
use crate::header::{Header, panics};

/// The most jobs that wait in the queue of a thread. Further callers wait with their jobs.
const JOBS_MAX: usize = 1;

/// The time for which a killed actor still waits for its threads. It is shorter than the time after
/// which the supervisor gives that actor up as stuck.
const AFTER_KILL: Duration = Duration::from_millis(250);

/// The time after which the wait for a thread is logged.
const SLOW_AFTER: Duration = Duration::from_secs(5);

type Job<T> = Box<dyn FnOnce(&mut T) + Send>;

/// The result of code on the thread. The error is a panic, or the expiry of the actor's lease.
type Outcome<R> = Result<R, Box<ExitReason>>;

/// A value on a thread of its own, from [`Context::on_thread`]. The handle is `Send` and `Sync`,
/// whatever the value is. Dropping the handle drops the value, on its thread.
pub struct OnThread<T> {
    jobs: mpsc::Sender<Job<T>>,
    actor: Arc<Current>,
}

impl<A: Actor> Context<A> {
    /// Makes a value on a new thread, for state that blocks or is not `Send`, such as a device or a
    /// connection to SQLite. The actor itself stays an ordinary one.
    ///
    /// The value is made, used and dropped on that thread. It is dropped at the latest when this
    /// incarnation ends or is reinitialised, and the next `#[init]` waits for that drop. This
    /// method likewise first waits for the drop of all earlier values whose handles were dropped.
    /// Only a kill abandons a thread that is blocked, with a warning.
    ///
    /// A thread is not deterministic in a simulation.
    ///
    /// # Errors
    /// The error of `make`. The thread then ends.
    ///
    /// # Panics
    /// If `make` panics, or the operating system starts no further thread.
    ///
    /// # Examples
    /// ```
    /// use std::fs::File;
    /// use std::io::{self, Write};
    ///
    /// use quorate::background::OnThread;
    /// use quorate::prelude::*;
    ///
    /// #[actor]
    /// pub struct Printer(OnThread<File>);
    ///
    /// #[actor(local)]
    /// impl Printer {
    ///     #[init]
    ///     async fn open(path: String, cx: &mut Context<Self>) -> io::Result<Self> {
    ///         Ok(Self(cx.on_thread(move || File::create(path)).await?))
    ///     }
    ///
    ///     pub async fn print(&mut self, page: Vec<u8>) -> io::Result<()> {
    ///         self.0.run(move |device| device.write_all(&page)).await
    ///     }
    /// }
    /// ```
    pub async fn on_thread<T: 'static, E: Send + 'static>(
        &mut self,
        make: impl FnOnce() -> Result<T, E> + Send + 'static,
    ) -> Result<OnThread<T>, E> {
        outputs::immediate();
        let actor = Arc::new(Current::of(&self.cell.header_ref()));
        let threads = &mut self.dependents().threads;
        threads.wait_for_unused().await;
        let (jobs, queue) = mpsc::channel(JOBS_MAX);
        let (reply, answer) = oneshot::channel();
        threads.start(
            &actor,
            Box::new(|actor, stop| serve(make, reply, queue, actor, stop)),
        );
        let handle = OnThread { jobs, actor };
        outcome(answer).await.map(|()| handle)
    }
}

impl<T: 'static> OnThread<T> {
    /// Runs a job on the value's thread, and returns its result. Jobs run one at a time, in order.
    ///
    /// A job does not begin after the actor's lease has expired. Once it has begun, nothing can
    /// interrupt it.
    ///
    /// # Panics
    /// A panic of the job continues here. Also panics after the end of the incarnation that has
    /// made the value, and in a `#[stopped]` that follows a failed reinitialisation.
    ///
    /// # Cancel safety
    /// When this future is dropped, a job that has begun runs to its end. A job that has not begun
    /// is discarded.
    pub async fn run<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut T) -> R + Send + 'static,
    ) -> R {
        outputs::immediate();
        let (reply, answer) = oneshot::channel();
        let (actor, span) = (Current::clone(&self.actor), Span::current());
        let job: Job<T> = Box::new(move |value| {
            if !reply.is_closed() {
                drop(reply.send(span.in_scope(|| run_for(&actor, || job(value)))));
            }
        });
        // If the thread has ended, the job is dropped with its `reply`, which `outcome` notices.
        drop(self.jobs.send(job).await);
        outcome(answer).await
    }
}

impl<T> fmt::Debug for OnThread<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnThread")
    }
}

/// Makes the value, and runs its jobs until its handle or the sender of `stop` is dropped.
fn serve<T, E>(
    make: impl FnOnce() -> Result<T, E>,
    reply: oneshot::Sender<Outcome<Result<(), E>>>,
    mut queue: mpsc::Receiver<Job<T>>,
    actor: &Current,
    mut stop: oneshot::Receiver<()>,
) {
    let mut value = None;
    drop(reply.send(run_for(actor, || make().map(|made| value = Some(made)))));
    let Some(mut value) = value else { return };
    let runtime = Handle::current();
    while let Some(job) = runtime.block_on(async {
        tokio::select! {
            biased;
            _ = &mut stop => None,
            job = queue.recv() => job,
        }
    }) {
        job(&mut value);
    }
}

/// Runs code on behalf of an actor, unless its lease has expired.
fn run_for<R>(actor: &Current, code: impl FnOnce() -> R) -> Outcome<R> {
    let _running = actor.header().begin_leased_code();
    if !actor.is_valid() || actor.header().signals.has_lease_expired() {
        actor.header().signal(Signal::LeaseExpired);
        return Err(Box::new(ExitReason::LeaseExpired));
    }
    actor.run_as_task(|| panics::caught(code))
}

async fn outcome<R>(answer: oneshot::Receiver<Outcome<R>>) -> R {
    let _paused = pause_virtual_time();
    let ended = "the value of an `OnThread` was dropped with the actor that made it";
    let outcome = answer.await.unwrap_or_else(|_| panic!("{ended}"));
    match outcome.map_err(|reason| *reason) {
        Ok(result) => result,
        // `run_for` has signalled the expiry, which interrupts the handler while it waits here.
        Err(ExitReason::LeaseExpired) => pending().await,
        Err(panic) => panics::pass_on(panic),
    }
}

/// Keeps the paused clock of a test from jumping to the next timeout while a thread works, until
/// the result is dropped. tokio holds the clock still only while one of its own blocking tasks
/// runs, so this spawns such a task.
fn pause_virtual_time() -> Option<oneshot::Sender<()>> {
    let may_be_paused = cfg!(feature = "test-util")
        && Handle::current().runtime_flavor() == tokio::runtime::RuntimeFlavor::CurrentThread;
    may_be_paused.then(|| {
        let (paused, resumed) = oneshot::channel();
        tokio::task::spawn_blocking(|| resumed.blocking_recv());
        paused
    })
}

/// The threads of one incarnation.
#[derive(Default)]
pub(super) struct ActorThreads(Vec<ActorThread>);

struct ActorThread {
    /// Dropping this tells the thread to end.
    stop: Option<oneshot::Sender<()>>,
    /// Completes when the thread has dropped its value, after which it drops the sender.
    ended: oneshot::Receiver<()>,
    /// Only the `OnThread` has a strong reference, so this shows whether that handle was dropped.
    handle: Weak<Current>,
}

type Serve = Box<dyn FnOnce(&Current, oneshot::Receiver<()>) + Send>;

impl ActorThreads {
    fn start(&mut self, handle: &Arc<Current>, serve: Serve) {
        let ((stop, stopped), (ending, ended)) = (oneshot::channel(), oneshot::channel());
        let (actor, runtime) = (Current::clone(handle), Handle::current());
        let thread = std::thread::Builder::new().name("quorate-thread".into());
        let started = thread.spawn(move || {
            let (_ending, _in_runtime) = (ending, runtime.enter());
            // `make` and the jobs catch their own panics, so a panic here is from the value's drop.
            if let Err(reason) = actor.run_as_task(|| panics::caught(|| serve(&actor, stopped))) {
                log_failure!(
                    actor.header(),
                    ERROR,
                    "dropping the value of an `OnThread` panicked",
                    reason = reason.to_string()
                );
            }
        });
        if let Err(error) = started {
            panic!("cannot start a thread for the actor: {error}");
        }
        self.0.push(ActorThread {
            stop: Some(stop),
            ended,
            handle: Arc::downgrade(handle),
        });
    }

    /// Waits for the threads whose handles were dropped.
    async fn wait_for_unused(&mut self) {
        while let Some(at) = self.0.iter().position(|it| it.handle.strong_count() == 0) {
            let _paused = pause_virtual_time();
            let _ = (&mut self.0[at].ended).await;
            self.0.swap_remove(at);
        }
    }

    /// Ends all threads, and waits until they have dropped their values or the actor is killed.
    pub(super) async fn end(&mut self, actor: &Header) {
        if self.0.is_empty() {
            return;
        }
        self.0.iter_mut().for_each(|it| it.stop = None);
        let ended = async {
            while let Some(thread) = self.0.last_mut() {
                let _ = (&mut thread.ended).await;
                self.0.pop();
            }
        };
        let killed = async {
            let paused = pause_virtual_time();
            actor.signals.wait(Signal::Kill).await;
            drop(paused);
            sleep(AFTER_KILL).await;
        };
        let slow = async {
            sleep(SLOW_AFTER).await;
            log_failure!(actor, WARN, "the end of an actor waits for its thread, which is blocked in a job or in the drop of its value; a kill abandons the thread", waited = ?SLOW_AFTER);
            pending::<()>().await;
        };
        tokio::select! {
            biased;
            () = ended => return,
            () = killed => {}
            () = slow => {}
        }
        self.0
            .retain_mut(|it| it.ended.try_recv() == Err(TryRecvError::Empty));
        log_failure!(
            actor,
            WARN,
            "a killed actor has abandoned a blocked thread, which still has its value; a successor may open that device or file a second time",
            threads = self.0.len()
        );
        self.0.clear();
    }
}
