//! Replays a workflow. One *run* polls the workflow's function from its beginning, and then its
//! compensations, until they need an answer that the history does not have yet. The result is the
//! [`WritePlan`] for one write, or the reason for a *stall*, in which the workflow cannot go on
//! until a problem is fixed (Y1, Y8, Y10). A *compensation* is the code that undoes a step.
//!
//! A run is synchronous and never waits. All its futures are dropped when it ends.

use std::any::Any;
use std::cell::RefCell;
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{self, Poll, Wake, Waker};

use futures_util::FutureExt as _;
use quorate::System;
use quorate::host::without_requests;

use super::history::{Entry, HistoryEvent, start_of};
use super::plan::{FunctionState, WritePlan};
use super::replay::{ALL_STEPS_MAX, Replay};
use super::rules::ReplayRules;
use super::step::{LocalTask, Run};
use super::{Steps, WorkflowCode};
use crate::mutations::Mutation;

/// The most polls of one run. Only a future that keeps waking itself needs more.
const POLLS_MAX: usize = 100 * ALL_STEPS_MAX;
/// The longest history for which the function runs twice before new work is saved. The cost of the
/// second run grows with the history. Tests always get it.
const CHECKED_ENTRIES_MAX: usize = 64;
const NO_STEP: &str = "its function awaits something that is no step";
const NO_TOKIO: &str = "its function uses a timer, a socket, a file or a task of tokio, or a \
    subscription such as `outcome()`; use `w.sleep`, an effect or a signal";

/// The facts about a workflow that a run needs beside its history.
pub(super) struct RunInput<'a> {
    pub(super) code: &'a WorkflowCode,
    pub(super) system: &'a System,
    pub(super) id: &'a str,
    pub(super) place: Option<&'a str>,
    pub(super) rules: ReplayRules<'a>,
}

/// The futures of one run.
#[derive(Default)]
struct Futures {
    function: Option<LocalTask<Result<HistoryEvent, String>>>,
    /// The last event, once the function has returned or is cancelled.
    end: Option<HistoryEvent>,
    compensations: Vec<LocalTask>,
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        // `Relaxed` is enough, because only the thread of the run uses this waker.
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Replays `history`, and appends the new entries to it. After an error, the caller must discard
/// those new entries.
pub(super) fn plan(input: &RunInput<'_>, history: &mut Vec<Entry>) -> Result<WritePlan, String> {
    let plan = run(input, input.rules, history)?;
    let entries = history.len();
    if input.rules.is_upgraded
        && !plan.work.is_empty()
        && (entries <= CHECKED_ENTRIES_MAX || cfg!(feature = "test-util"))
        && !Mutation::RunsOnlyOnce.is_planted()
    {
        let again = run(input, input.rules.for_second_run(), history);
        history.truncate(entries);
        again.map_err(|why| {
            format!("two runs of its function differ, so it needs `w.value`, `w.now` or a `BTreeMap`: {why}")
        })?;
    }
    Ok(plan)
}

fn run(
    input: &RunInput<'_>,
    rules: ReplayRules<'_>,
    history: &mut Vec<Entry>,
) -> Result<WritePlan, String> {
    let run = Rc::new(Run {
        system: input.system.clone(),
        workflow: input.code.settings.name,
        signals: input.code.settings.signal_names(),
        id: input.id.to_owned(),
        place: input.place.map(str::to_owned),
        replay: RefCell::new(Replay::new(take(history), rules)),
        tasks: RefCell::default(),
    });
    let mut futures = Futures::default();
    let end = isolated(|| futures.drive(&run, input.code));
    let function = futures.function_state();
    // Take the tasks out of `run`. They hold an `Rc` of the run, and this cycle would otherwise
    // never be freed.
    let tasks = take(&mut *run.tasks.borrow_mut());
    run.tasks.borrow_mut().is_over = true;
    // Dropping the futures runs the user's code too, such as the `Drop` of a guard in the function.
    // That happens after each event, so it must be isolated as well.
    let dropped = isolated(|| {
        drop((futures, tasks));
        Ok(())
    });
    let mut replay = run.replay.take();
    let plan = (end.and_then(|end| dropped.map(|()| end)))
        .and_then(|end| WritePlan::of(&mut replay, (end, function), rules));
    *history = replay.history;
    plan
}

/// Runs the user's code without access to other actors or to the node's runtime. The history does
/// not record what they would answer, so a replay could not repeat it.
fn isolated<T>(code: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    // This runtime has neither timers nor sockets, so using them panics. It never runs a spawned
    // task.
    let runtime = tokio::runtime::Builder::new_current_thread()
        // Makes `spawn_blocking` panic: tokio calls this closure before it starts a thread for the
        // blocking work.
        .thread_name_fn(|| resume_unwind(Box::new(NO_TOKIO)))
        .build();
    let runtime = runtime.map_err(|error| error.to_string())?;
    let result = catch_unwind(AssertUnwindSafe(|| {
        let _entered = runtime.enter();
        // Turn tokio's cooperative budget off. Otherwise `tokio::select!` would poll no branch once
        // the actor's task has used its budget up.
        let code = pin!(tokio::task::unconstrained(async { without_requests(code) }));
        code.now_or_never().expect("the code awaits nothing")
    }));
    let has_spawned = runtime.metrics().num_alive_tasks() > 0;
    runtime.shutdown_background();
    match result {
        _ if has_spawned => Err(NO_TOKIO.to_owned()),
        Ok(result) => result,
        Err(panic) => Err(words_for(&*panic)),
    }
}

pub(super) fn words_for(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    match text.or_else(|| panic.downcast_ref::<&str>().copied()) {
        Some(text) if text == NO_TOKIO || text.starts_with("A Tokio 1.x context") => {
            NO_TOKIO.to_owned()
        }
        text => format!("its function panics: {}", text.unwrap_or("without a text")),
    }
}

impl Futures {
    fn function_state(&self) -> FunctionState {
        match self.end {
            None => FunctionState::Running,
            Some(HistoryEvent::Done { .. }) => FunctionState::Succeeded,
            Some(_) => FunctionState::Undoing,
        }
    }

    /// Polls the function and the compensations until they can make no more progress. Returns the
    /// last event of the history if the workflow has ended.
    fn drive(
        &mut self,
        run: &Rc<Run>,
        code: &WorkflowCode,
    ) -> Result<Option<HistoryEvent>, String> {
        let input = start_of(&run.replay.borrow().history).map(|it| it.0.clone());
        let input = input.ok_or("its history has no start")?;
        self.function = Some((code.begin)(Steps(Rc::clone(run)), &input)?);
        let (woken, mut probed) = (Arc::new(Woken::default()), None);
        let waker = Waker::from(Arc::clone(&woken));
        for _ in 0..POLLS_MAX {
            self.poll(run, &mut task::Context::from_waker(&waker))?;
            if woken.0.swap(false, Ordering::Relaxed) || !run.tasks.borrow().dropped.is_empty() {
                continue;
            }
            run.replay.borrow_mut().ready = None;
            if self.function.is_none() && self.compensations.is_empty() {
                let is_done = matches!(self.end, Some(HistoryEvent::Done { .. }));
                match next_compensation(run).filter(|_| !is_done) {
                    Some(_) if run.replay.borrow_mut().pause() => return Ok(None),
                    Some(undo) => self.compensations.push(undo),
                    None => return Ok(self.end.clone()),
                }
            } else if !self.advance(run, &mut probed)? {
                return Ok(None);
            }
            woken.0.store(false, Ordering::Relaxed);
        }
        Err(NO_STEP.to_owned())
    }

    fn poll(&mut self, run: &Run, task: &mut task::Context<'_>) -> Result<(), String> {
        run.replay.borrow_mut().undoing = None;
        let polled = self.function.as_mut().map(|it| it.as_mut().poll(task));
        if let Some(Poll::Ready(end)) = polled {
            let mut replay = run.replay.borrow_mut();
            let end = match end {
                // A cancellation that is already saved wins over a success or a stall of the
                // function, because no write has recorded that result yet (Y9).
                Ok(HistoryEvent::Done { .. }) | Err(_) if replay.cancel.is_some() => {
                    HistoryEvent::Cancelled
                }
                Ok(HistoryEvent::Failed { .. })
                    if replay.cancel.is_some()
                        && (0..replay.steps.len()).any(|it| replay.is_recalled_child(it)) =>
                {
                    HistoryEvent::Cancelled
                }
                end => end?,
            };
            replay.is_committed |= matches!(end, HistoryEvent::Done { .. });
            (self.function, self.end) = (None, Some(end));
        }
        self.compensations
            .append(&mut run.tasks.borrow_mut().dropped);
        self.compensations
            .retain_mut(|it| it.as_mut().poll(task).is_pending());
        run.tasks.borrow_mut().problem.take().map_or(Ok(()), Err)
    }

    /// Lets the next thing happen: a step becomes ready, a timer ends, or the function is
    /// cancelled. Returns false if nothing can happen before the next event.
    fn advance(&mut self, run: &Run, probed: &mut Option<usize>) -> Result<bool, String> {
        let mut replay = run.replay.borrow_mut();
        let (next, cancel) = (replay.first_ended(), replay.cancel);
        let is_cancelled = cancel.is_some_and(|at| next.is_none_or(|(end, _)| at < end));
        if is_cancelled && self.function.is_some() {
            drop(replay);
            (self.function, self.end) = (None, Some(HistoryEvent::Cancelled));
            return Ok(true);
        }
        if let Some((_, step)) = next {
            if replay.awaits_cancel && replay.is_recalled_child(step) {
                return Ok(false);
            }
            replay.check_cancelled_child(step)?;
        }
        let rival = next.map(|(end, _)| end);
        let woken = if let Some((index, answer)) = replay.first_due(rival) {
            // The first time that a step is due, only wake it. End it the second time, which comes
            // only if the function has polled it again. The function may keep a wait that it no
            // longer polls, and such a wait must not consume a signal.
            if probed.replace(index) == Some(index) {
                replay.end_before(index, answer, rival);
                return Ok(true);
            }
            replay.release(index)
        } else if let Some((_, index)) = next {
            (replay.ready, *probed) = (Some(index), None);
            replay.release(index)
        } else if replay.steps.iter().any(|it| it.waker.is_some()) {
            return Ok(false);
        } else {
            return Err(NO_STEP.to_owned());
        };
        drop(replay);
        woken.into_iter().for_each(Waker::wake);
        Ok(true)
    }
}

fn next_compensation(run: &Run) -> Option<LocalTask> {
    let undo = &mut run.tasks.borrow_mut().undo;
    if Mutation::UndoesForwards.is_planted() && !undo.is_empty() {
        return Some(undo.remove(0).1);
    }
    undo.pop().map(|it| it.1)
}
