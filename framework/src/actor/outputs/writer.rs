//! [`GateWriter`]: the task that writes an actor's saves to the store. It also sends
//! the replies and casts, which the actor's gate releases once the saves are confirmed.

use std::collections::{HashMap, VecDeque};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tracing::{Instrument, Span};

use super::Pipeline;
use super::gate::CastTarget;
use super::held::{GatedOutput, Sending};
use crate::actor::request::CallError;
use crate::header::current::Current;
use crate::header::exit::{ExitReason, log_failure};
use crate::header::{Header, HeaderRef, panics};
use crate::runtime::erased::erased;
use crate::storage::{SaveError, StateStore, Storing, UnconfirmedSave, UnwrittenRecord};

/// The casts to an actor are given up when it has accepted none for this long. Otherwise an actor
/// that is stuck would block its senders for ever.
const STALL_MAX: Duration = Duration::from_mins(1);

/// The owner of a pipeline and of its task. Dropping it aborts both.
pub(crate) struct GateWriter {
    pipeline: Arc<Pipeline>,
    store: Arc<dyn StateStore>,
}

/// The task of a writer. It runs only while the gate has work, so an idle actor has none.
pub(super) struct WriterTask {
    writing: Arc<Writing>,
    running: Option<JoinHandle<()>>,
}

impl GateWriter {
    /// Makes the writer of a state that was just loaded. `wake` wakes the actor's message loop.
    pub(crate) fn start(
        header: HeaderRef,
        store: Arc<dyn StateStore>,
        wake: Box<dyn Fn() + Send + Sync>,
    ) -> Self {
        let pipeline = Arc::new(Pipeline::new());
        let writing = Arc::new(Writing {
            pipeline: Arc::clone(&pipeline),
            store: Arc::clone(&store),
            current: Current::of(&header),
            header,
            wake,
            runtime: Handle::current(),
            span: Span::current(),
            origin: Instant::now(),
        });
        *pipeline.task.lock() = Some(WriterTask {
            writing,
            running: None,
        });
        Self { pipeline, store }
    }

    /// Makes a freeze of the actor wait until its gate is empty.
    pub(crate) fn show_to_freezes(&self, header: &Header) {
        if let Some(freeze) = header.freeze_state() {
            let own = Arc::downgrade(&self.pipeline);
            let is_empty = move || own.upgrade().is_none_or(|it| it.gate.lock().is_empty());
            freeze.set_gate(header.id, Some(Box::new(is_empty)));
        }
    }

    pub(crate) fn pipeline(&self) -> &Arc<Pipeline> {
        &self.pipeline
    }

    /// Ends the task. Calls whose replies still wait in the gate fail with `reason` (G9).
    pub(crate) async fn end(self, reason: ExitReason) {
        if let Some(task) = self.abort_task() {
            drop(task.await);
        }
        self.abort(match reason {
            ExitReason::LeaseExpired => CallError::LeaseExpired,
            reason => CallError::Exited(reason),
        });
    }

    /// Aborts the task, and prevents a new task from being started.
    fn abort_task(&self) -> Option<JoinHandle<()>> {
        let task = self.pipeline.task.lock().take();
        task?.running.inspect(JoinHandle::abort)
    }

    fn abort(&self, error: CallError) {
        if self.pipeline.gate.lock().is_writing() {
            self.store.abandon();
        }
        // An empty gate stays open, so that reply ports which outlive their actor can still answer.
        if !self.pipeline.is_open() {
            self.pipeline.fail(|gate| gate.abort(error));
        }
    }
}

impl Drop for GateWriter {
    fn drop(&mut self) {
        self.abort(CallError::Exited(ExitReason::Killed));
        drop(self.abort_task());
    }
}

impl Pipeline {
    /// Makes the writer check the gate for work. The caller must not hold the gate's lock.
    pub(super) fn wake_writer(&self) {
        let mut task = self.task.lock();
        let Some(WriterTask { writing, running }) = &mut *task else {
            return;
        };
        if running.is_some() {
            self.work.notify_one();
        } else if !self.gate.lock().is_empty() {
            let own = Arc::clone(writing);
            // The store counts a save only once the task runs. Until then, a whole queue of other
            // actors could begin their turns, and flood the store.
            let slot = writing.header.admission().map(|it| it.expect_save());
            let work = async move {
                drop(slot);
                own.current.scope_beside(own.run()).await;
            };
            let work = erased(work.instrument(writing.span.clone()));
            *running = Some(writing.runtime.spawn(work));
        }
    }

    /// Returns whether the writer's task must end. Any later work then starts a new task, because
    /// [`wake_writer`](Self::wake_writer) takes the same lock after its change of the gate.
    fn retire_writer(&self) -> bool {
        let mut task = self.task.lock();
        let is_empty = self.gate.lock().is_empty();
        if let Some(task) = task.as_mut().filter(|_| is_empty) {
            task.running = None;
        }
        is_empty
    }
}

/// The data that the writer's task works with.
struct Writing {
    pipeline: Arc<Pipeline>,
    store: Arc<dyn StateStore>,
    header: HeaderRef,
    wake: Box<dyn Fn() + Send + Sync>,
    current: Current,
    /// The actor's runtime. Any thread may answer a reply port, and so have to spawn the task.
    runtime: Handle,
    span: Span,
    /// The instant from which the times passed to the gate are measured.
    origin: Instant,
}

impl Writing {
    async fn run(&self) {
        let (pipeline, origin) = (&*self.pipeline, self.origin);
        // `beginning` is the write that waits for its place in the store's order of writes. Those
        // that have their places are `oldest` and then `later`, so a lone write needs no queue.
        let mut beginning = pin!(None);
        let (mut oldest, mut later) = (None::<BegunWrite>, VecDeque::new());
        let mut lanes = CastLanes::default();
        loop {
            if beginning.is_none() && pipeline.gate.lock().next_write_at().is_some() {
                let record = pipeline.gate.lock().poll_write(origin.elapsed());
                beginning.set(record.map(|it| begin_write(&*self.store, it)));
            }
            poll_fn(|task| {
                self.release(&mut lanes, task);
                Poll::Ready(())
            })
            .await;
            pipeline.progress.notify_waiters();
            if pipeline.retire_writer() {
                return;
            }
            let next_write = pipeline
                .gate
                .lock()
                .next_write_at()
                .filter(|_| beginning.is_none());
            tokio::select! {
                biased;
                written = outcome(oldest.as_mut().map(|it| it.writing.as_mut())) => {
                    let ended = std::mem::replace(&mut oldest, later.pop_front());
                    match written {
                        Ok(()) => {
                            ended.expect("its write has just ended").save.confirm();
                            pipeline.gate.lock().confirm_write();
                        }
                        Err(error) => self.fail(error),
                    }
                }
                ordered = outcome(beginning.as_mut().as_pin_mut()) => {
                    beginning.set(None);
                    match ordered {
                        Ok(write) if oldest.is_none() => oldest = Some(write),
                        Ok(write) => later.push_back(write),
                        Err(error) => self.fail(error),
                    }
                }
                count = poll_fn(|task| lanes.poll(task)) => pipeline.gate.lock().left(count),
                () = pipeline.work.notified() => {}
                () = async { sleep_until(origin + next_write.unwrap_or_default()).await }, if next_write.is_some() => {}
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    fn release(&self, lanes: &mut CastLanes, task: &mut Context<'_>) {
        let gate = &self.pipeline.gate;
        for output in std::iter::from_fn(|| gate.lock().poll_release()) {
            let has_left = match output {
                GatedOutput::Answer(answer) => {
                    // A panic of a hand-written encoder loses only its own reply.
                    drop(panics::caught(|| answer(Ok(()))));
                    true
                }
                GatedOutput::Cast(to, cast) => lanes.send(to, cast, task).is_ready(),
            };
            gate.lock().left(usize::from(has_left));
        }
    }

    fn fail(&self, error: SaveError) {
        if !self.pipeline.has_failed() {
            log_not_saved(&self.header, &error);
        }
        self.pipeline.fail(|gate| gate.fail_write(error));
        (self.wake)();
    }
}

pub(crate) fn log_not_saved(header: &Header, error: &SaveError) {
    log_failure!(
        header,
        WARN,
        "an actor starts again from its last saved state",
        error = error.to_string()
    );
}

/// A write that has its place in the store's order of writes.
struct BegunWrite {
    writing: Storing<()>,
    save: UnconfirmedSave,
}

async fn begin_write(
    store: &dyn StateStore,
    record: UnwrittenRecord,
) -> Result<BegunWrite, SaveError> {
    let (state, save) = record.finish();
    let writing = store.begin_save(state).await?;
    Ok(BegunWrite { writing, save })
}

/// Waits for an operation of the store, or for ever if `step` is `None`. A panic of the store
/// becomes an error.
async fn outcome<T, F>(step: Option<Pin<&mut F>>) -> Result<T, SaveError>
where
    F: Future<Output = Result<T, SaveError>> + ?Sized,
{
    let Some(mut step) = step else {
        return std::future::pending().await;
    };
    let polled = poll_fn(|task| panics::poll_caught(step.as_mut(), task)).await;
    polled.unwrap_or_else(|panic| Err(SaveError::Failed(format!("the store {panic}"))))
}

/// The released casts that wait for room, in one queue for each receiver. They still count towards
/// the limits of the gate.
#[derive(Default)]
struct CastLanes(HashMap<CastTarget, CastLane>);

struct CastLane {
    casts: VecDeque<Sending>,
    stalled: Pin<Box<Sleep>>,
}

impl CastLanes {
    /// Sends a cast, or queues it and returns `Pending` if it has to wait.
    fn send(&mut self, to: CastTarget, mut cast: Sending, task: &mut Context<'_>) -> Poll<()> {
        if !self.0.contains_key(&to) && is_over(&mut cast, task) {
            return Poll::Ready(());
        }
        let lane = self.0.entry(to).or_insert_with(|| CastLane {
            casts: VecDeque::new(),
            stalled: Box::pin(sleep(STALL_MAX)),
        });
        lane.casts.push_back(cast);
        Poll::Pending
    }

    /// Returns the number of casts that were sent or given up, as soon as there are any.
    fn poll(&mut self, task: &mut Context<'_>) -> Poll<usize> {
        let mut count = 0;
        self.0.retain(|_, CastLane { casts, stalled }| {
            let before = casts.len();
            while casts.pop_front_if(|cast| is_over(cast, task)).is_some() {}
            if casts.len() < before {
                stalled.as_mut().reset(Instant::now() + STALL_MAX);
            } else if stalled.as_mut().poll(task).is_ready() {
                drop(panics::caught(|| casts.clear()));
            }
            count += before - casts.len();
            !casts.is_empty()
        });
        if count > 0 {
            Poll::Ready(count)
        } else {
            Poll::Pending
        }
    }
}

fn is_over(cast: &mut Sending, task: &mut Context<'_>) -> bool {
    panics::poll_caught(cast.as_mut(), task).is_ready()
}
