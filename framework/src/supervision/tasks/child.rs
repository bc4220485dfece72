//! A task as a child of its supervisor.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;

use tokio::sync::oneshot;
use tracing::{Instrument, Span};

use super::TaskResult;
use crate::actor::start::child::{Child, Report, begin_when_vacant, span};
use crate::header::current::Current;
use crate::header::exit::ExitReason;
use crate::header::policy::{ChildPolicy, DEFAULT_SHUTDOWN, Restart, SharedPolicy, Shutdown};
use crate::header::signals::Signal;
use crate::header::{Header, HeaderRef, panics};
use crate::runtime::lock::Mutex;
use crate::runtime::log_limiter::log_limited;

/// The task's future. It sends its own result, and returns the exit reason.
type Work = Pin<Box<dyn Future<Output = ExitReason> + Send>>;

/// The policy of all tasks: a task is a temporary child with 5 s to stop (rule R30 in
/// `docs/internals/supervision-rules.md`).
static POLICY: ChildPolicy = ChildPolicy {
    restart: Restart::Temporary,
    shutdown: Shutdown::After(DEFAULT_SHUTDOWN),
    backoff: None,
    is_significant: false,
    pauses: false,
};

pub(super) struct TaskChild {
    header: HeaderRef,
    /// The future, until the task starts or is closed.
    work: Mutex<Option<Work>>,
}

impl TaskChild {
    pub(super) fn new<T, F>(
        header: HeaderRef,
        future: F,
        result: oneshot::Sender<TaskResult<T>>,
    ) -> Arc<Self>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let task = header.clone();
        let work = async move {
            let output = run_until_signal(&task, future).await;
            let reason = match &output {
                Ok(_) => ExitReason::Normal,
                Err(reason) => reason.clone(),
            };
            // An error means that the `Task` has been dropped.
            let _ = result.send(output);
            reason
        };
        Arc::new(Self {
            header,
            work: Mutex::new(Some(Box::pin(work))),
        })
    }

    fn take_work(&self) -> Option<Work> {
        self.work.lock().take()
    }
}

impl Child for TaskChild {
    fn policy(&self) -> SharedPolicy {
        SharedPolicy::Type(&POLICY)
    }

    fn header(&self) -> &Header {
        &self.header
    }

    fn header_ref(&self) -> HeaderRef {
        self.header.clone()
    }

    fn start(self: Arc<Self>, report: Report) {
        let (header, work) = (self.header.clone(), self.take_work());
        let span = span(&header, &report).unwrap_or_else(Span::none);
        let to = report.clone();
        let incarnation = async move {
            report.started(&header).await;
            let reason = match work {
                Some(work) => Current::of(&header).scope(work).await,
                None => ExitReason::Gone,
            };
            if !reason.is_expected() {
                log_limited!(
                    target: "quorate::exit", ERROR, "a task failed",
                    path = header.path(), actor = header.type_name(), reason = reason.to_string()
                );
            }
            header.end(&reason);
            report.exited(reason).await;
        };
        let incarnation = incarnation.instrument(span);
        begin_when_vacant(&self.header, to, |_, report| report.spawn(incarnation));
    }

    fn close(&self) {
        self.header.close();
        // If the task has never started, this drops its future, and the `Task` gets its answer.
        drop(self.take_work());
    }

    fn remove(&self) {}
}

/// Runs a future until it completes or panics, its task is signalled, or its lease expires.
async fn run_until_signal<F: Future>(header: &Header, future: F) -> Result<F::Output, ExitReason> {
    let mut future = pin!(future);
    let mut signalled = pin!(header.signals.wait(Signal::Stop));
    std::future::poll_fn(|cx| {
        if let Poll::Ready(signal) = signalled.as_mut().poll(cx) {
            return Poll::Ready(Err(signal.reason()));
        }
        if header.has_lease_expired() {
            return Poll::Ready(Err(ExitReason::LeaseExpired));
        }
        panics::poll_caught(future.as_mut(), cx)
    })
    .await
}
