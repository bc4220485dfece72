//! [`TaskStream`]: one task for each of many items, with bounded concurrency.

use std::collections::VecDeque;
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::{LinkedTask, Task, TaskSupervisor, start};
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::start::start_error::StartError;
use crate::header::exit::ExitReason;

/// An error that a [`TaskStream`] returns instead of the result of one item.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TaskError {
    /// The item's task was not started.
    #[error("{0}")]
    NotStarted(StartError),
    /// The item's task ended without a result.
    #[error("the task {0}")]
    Exited(ExitReason),
}

/// The results of a function that runs in one task for each item, from
/// [`TaskSupervisorHandle::stream`](super::TaskSupervisorHandle::stream).
///
/// The concurrency limits the number of running tasks plus the results that wait for
/// [`next`](Self::next), so neither tasks nor results pile up. If a task crashes, the stream
/// returns an error for its item, and no other task is affected. When the stream is dropped, its
/// tasks end at their next await.
#[must_use = "a stream starts no task before `next` is called"]
pub struct TaskStream<I, F, T> {
    jobs: RawRef<TaskSupervisor>,
    items: std::iter::Fuse<I>,
    f: F,
    concurrency: usize,
    is_ordered: bool,
    /// The tasks whose results have not been returned, in the order of the items.
    in_progress: VecDeque<ItemState<T>>,
}

enum ItemState<T> {
    Starting(Pin<Box<dyn Future<Output = Result<Task<T>, StartError>> + Send>>),
    Running(LinkedTask<T>),
    Done(Result<T, TaskError>),
}

impl<I, F, R, T> TaskStream<I, F, T>
where
    I: Iterator,
    F: FnMut(I::Item) -> R,
    R: Future<Output = T> + Send + 'static,
    T: Send + 'static,
{
    pub(super) fn new(jobs: RawRef<TaskSupervisor>, items: I, concurrency: usize, f: F) -> Self {
        Self {
            jobs,
            items: items.fuse(),
            f,
            concurrency: concurrency.max(1),
            is_ordered: true,
            in_progress: VecDeque::new(),
        }
    }

    /// Returns each result as soon as it is there, whatever the order of the items.
    pub fn unordered(mut self) -> Self {
        self.is_ordered = false;
        self
    }

    /// Returns the next result, or `None` after the last.
    ///
    /// # Cancel safety
    /// If this future is dropped, no item and no result is lost.
    pub async fn next(&mut self) -> Option<Result<T, TaskError>> {
        std::future::poll_fn(|cx| self.poll_next(cx)).await
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<T, TaskError>>> {
        while self.in_progress.len() < self.concurrency
            && let Some(item) = self.items.next()
        {
            let (jobs, future) = (self.jobs.clone(), (self.f)(item));
            let starting = async move { start(jobs.supervisor_client(), future).await };
            self.in_progress
                .push_back(ItemState::Starting(Box::pin(starting)));
        }
        for item in &mut self.in_progress {
            item.poll(cx);
        }
        let is_done = |item: &ItemState<T>| matches!(item, ItemState::Done(_));
        let at = if self.is_ordered {
            self.in_progress.front().is_some_and(is_done).then_some(0)
        } else {
            self.in_progress.iter().position(is_done)
        };
        match at.and_then(|at| self.in_progress.remove(at)) {
            Some(ItemState::Done(result)) => Poll::Ready(Some(result)),
            _ if self.in_progress.is_empty() => Poll::Ready(None),
            _ => Poll::Pending,
        }
    }
}

impl<T> ItemState<T> {
    fn poll(&mut self, cx: &mut Context<'_>) {
        if let Self::Starting(starting) = self {
            match starting.as_mut().poll(cx) {
                Poll::Pending => {}
                Poll::Ready(Ok(task)) => *self = Self::Running(LinkedTask::new(task)),
                Poll::Ready(Err(error)) => *self = Self::Done(Err(TaskError::NotStarted(error))),
            }
        }
        if let Self::Running(task) = self
            && let Poll::Ready(ended) = task.poll_result(cx)
        {
            *self = Self::Done(ended.map_err(TaskError::Exited));
        }
    }
}

impl<I, F, T> fmt::Debug for TaskStream<I, F, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TaskStream")
            .field("concurrency", &self.concurrency)
            .field("is_ordered", &self.is_ordered)
            .field("in_progress", &self.in_progress.len())
            .finish_non_exhaustive()
    }
}
