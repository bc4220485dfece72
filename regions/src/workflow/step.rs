//! [`Step`]: one step of a workflow as a future, and its compensation (Y7, Y8).

use std::cell::RefCell;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{self, Poll};

use quorate::durable::{EffectRun, StoredState};
use quorate::host::{Autosaved, EncodedMessage, Schema, UnsavedEffect, read_any};
use quorate::message::Storable;
use quorate::sending::Method;
use quorate::{Request, System};

use super::history::{SavedUndo, StepAnswer, StepKind};
use super::replay::{KnownStep, Replay, StepWork};
use super::{Steps, WorkflowActor};
use crate::mutations::Mutation;

pub(super) type LocalTask<T = ()> = Pin<Box<dyn Future<Output = T>>>;

/// The state that all steps share during one run, which is one replay of the workflow's function.
pub(super) struct Run {
    pub(super) system: System,
    pub(super) workflow: &'static str,
    pub(super) signals: Vec<&'static str>,
    pub(super) id: String,
    pub(super) place: Option<String>,
    pub(super) replay: RefCell<Replay>,
    pub(super) tasks: RefCell<RunTasks>,
}

#[derive(Default)]
pub(super) struct RunTasks {
    /// The compensations of the steps whose answers the function has taken, in the order of those
    /// answers.
    pub(super) undo: Vec<LocalTask>,
    /// A task for each step that the function has dropped. It awaits the step's answer, and then
    /// runs the step's compensation.
    pub(super) dropped: Vec<LocalTask>,
    /// The first reason for a stall.
    pub(super) problem: Option<String>,
    /// Whether the run has ended. The end of a run drops all steps, and that must not be mistaken
    /// for the function dropping a step, as it does with the loser of a `select!`.
    pub(super) is_over: bool,
}

/// One step of a workflow, with the answer `T`. It begins when it is first awaited.
///
/// A step that has begun cannot be aborted. If the function drops a call or an effect, such as the
/// loser of a `select!`, the workflow still awaits the step's answer, and then runs its
/// compensation.
#[must_use = "a step begins when it is awaited"]
pub struct Step<T: 'static> {
    progress: StepProgress,
    read: fn(&Run, usize) -> Result<T, String>,
    /// Returns whether a step with this error may have changed something.
    is_in_doubt: fn(&T) -> bool,
    undo: Option<Box<dyn FnOnce(Steps, T) -> LocalTask>>,
}

/// A [`Step`] without its type.
struct StepProgress {
    run: Rc<Run>,
    name: String,
    /// The kind and the work of the step, until the step is first polled. An `Err` is the reason
    /// why the step cannot begin, which stalls the workflow.
    start: Option<StepStart>,
    /// The compensation to save with the beginning of the step.
    undo: Option<SavedUndo>,
    /// The step's index in the replay, from when the step is reached until the function has taken
    /// its answer.
    open: Option<usize>,
}

pub(super) type StepStart = Result<(StepKind, StepWork), String>;

/// Work that takes a step back: a request for an `#[autosaved]` actor, or an effect.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot undo a step",
    note = "pass a request such as `wallet.refund(cents)`, or `EFFECT.with(input)`; `undo_with` takes a closure"
)]
pub trait Compensation {
    #[doc(hidden)]
    fn into_work(self) -> CompensationWork;
}

#[doc(hidden)]
pub struct CompensationWork(StepStart);

impl<M: Method> Compensation for Request<'_, M>
where
    M::Actor: Autosaved,
{
    fn into_work(self) -> CompensationWork {
        CompensationWork(call(EncodedMessage::of(self), true))
    }
}

impl<O> Compensation for EffectRun<WorkflowActor, O> {
    fn into_work(self) -> CompensationWork {
        CompensationWork(Ok(effect(self.into_unsaved(), true)))
    }
}

impl<T> Step<T> {
    pub(super) fn new(
        run: &Rc<Run>,
        name: String,
        start: StepStart,
        read: fn(&Run, usize) -> Result<T, String>,
    ) -> Self {
        Self {
            progress: StepProgress {
                run: Rc::clone(run),
                name,
                start: Some(start),
                undo: None,
                open: None,
            },
            read,
            is_in_doubt: |_| false,
            undo: None,
        }
    }

    pub(super) fn in_doubt_if(mut self, is_in_doubt: fn(&T) -> bool) -> Self {
        self.is_in_doubt = is_in_doubt;
        self
    }

    /// Sets the compensation of this step: a call or an effect, as in
    /// `.undo(wallet.refund(cents))`. It is the step `undo NAME`.
    ///
    /// The compensation runs if the function returns `Err`, is cancelled, or drops this step before
    /// its answer. It does not run if this step has certainly changed nothing. That is the case if
    /// the reply of a call or the output of an effect is an `Err`, or if a
    /// [`GaveUp`](quorate::durable::GaveUp) says that the effect has not happened.
    ///
    /// The arguments of the compensation are saved with this step, so that a later version of the
    /// function undoes what was really done. A compensation must succeed. If it returns an `Err`,
    /// the workflow stalls and tries it again.
    ///
    /// An answer that is a `bool` or an `Option`, even within an `Ok`, does not tell the workflow
    /// whether the step has changed anything. So this does not compile:
    ///
    /// ```compile_fail,E0080
    /// use quorate::durable::Effect;
    /// use quorate_regions::workflows::Steps;
    ///
    /// static HOLD: Effect<u32, bool> = Effect::new("hold");
    /// static RELEASE: Effect<u32> = Effect::new("release");
    ///
    /// fn hold(w: &Steps, seat: u32) -> impl Future {
    ///     w.run("hold", HOLD.with(seat)).undo(RELEASE.with(seat))
    /// }
    /// # std::hint::black_box(hold as fn(_, _) -> _);
    /// ```
    pub fn undo(mut self, compensation: impl Compensation) -> Self
    where
        T: Storable,
    {
        const {
            assert!(
                !may_hide_refusal(T::STORED_SCHEMA),
                "`undo` would also take back a step that answers `false` or `None`; return a refusal as an `Err`, or decide in `undo_with`"
            );
        }
        let (step, mut start) = (self.progress.name.clone(), compensation.into_work().0);
        self.progress.undo = start.as_mut().ok().and_then(|(kind, work)| {
            let StoredState { shape, bytes } = work.arguments_mut()?.clone();
            let target = kind.words().1.to_owned();
            Some(SavedUndo {
                target,
                shape,
                bytes,
            })
        });
        self.undo_with(async move |w, _| {
            if let Ok((kind, work)) = &mut start
                && let Some(saved) = w.0.replay.borrow().saved_undo(&step)
                && let Some(arguments) = work.arguments_mut()
                && saved.target == kind.words().1
            {
                (arguments.shape, arguments.bytes) = (saved.shape, saved.bytes.clone());
            }
            Step::new(&w.0, format!("undo {step}"), start, |_, _| Ok(())).await;
        })
    }

    /// Works like [`undo`](Self::undo), for a compensation that needs the answer of this step, or
    /// that has several steps of its own. The closure must handle the errors of those steps itself.
    pub fn undo_with(mut self, compensation: impl AsyncFnOnce(Steps, T) + 'static) -> Self {
        self.undo = Some(Box::new(|w, answer| Box::pin(compensation(w, answer))));
        self
    }

    /// Takes the compensation of this step, whose index is `index`, and returns it as a task. The
    /// task must not be polled before the step has ended.
    fn take_undo(&mut self, index: usize) -> Option<LocalTask> {
        let (name, run) = (&self.progress.name, Rc::clone(&self.progress.run));
        let Some(undo) = self.undo.take() else {
            if run.replay.borrow().saved_undo(name).is_some() {
                run.stall(format!(
                    "the step {name:?} has lost its `undo`; guard the change with `w.changed`"
                ));
            }
            return None;
        };
        let (read, is_in_doubt) = (self.read, self.is_in_doubt);
        Some(Box::pin(async move {
            let is_error = match run.replay.borrow().answer(index) {
                Some(StepAnswer::Abandoned) => return,
                answer => matches!(answer, Some(StepAnswer::Error(_))),
            };
            match read(&run, index) {
                Ok(answer) if !is_error || is_in_doubt(&answer) => undo(Steps(run), answer).await,
                Ok(_) => {}
                Err(why) => run.stall(why),
            }
        }))
    }
}

impl StepProgress {
    /// Begins the step on the first poll. Returns the step's index once the replay has made it
    /// ready.
    fn poll(&mut self, task: &task::Context<'_>) -> Poll<usize> {
        if self.run.tasks.borrow().is_over {
            return Poll::Pending;
        }
        let mut replay = self.run.replay.borrow_mut();
        if self.start.is_some() && replay.defers(&self.name) {
            return Poll::Pending;
        }
        if let Some(start) = self.start.take() {
            let start =
                start.map_err(|why| format!("the step {:?} cannot begin: {why}", self.name));
            match start
                .and_then(|(kind, work)| replay.reach(&self.name, kind, work, self.undo.take()))
            {
                Ok(index) => self.open = Some(index),
                Err(why) => self.run.stall(why),
            }
        }
        let ready = self.open.take_if(|it| replay.poll(*it, task.waker()));
        ready.map_or(Poll::Pending, Poll::Ready)
    }

    /// Hands a step that the function has dropped to a separate task, which awaits the step's
    /// answer and then runs `undo` (Y7). A dropped sleep or wait needs no such task.
    fn hand_over(&self, index: usize, undo: Option<LocalTask>) {
        let mut replay = self.run.replay.borrow_mut();
        replay.release(index);
        if replay.steps[index].kind.until().is_some() {
            return;
        }
        replay.abandon_if_refused(index);
        let (run, name) = (Rc::clone(&self.run), String::new());
        let mut rest = Self {
            run,
            name,
            start: None,
            undo: None,
            open: Some(index),
        };
        self.run
            .tasks
            .borrow_mut()
            .dropped
            .push(Box::pin(async move {
                poll_fn(|task| rest.poll(task)).await;
                if let Some(undo) = undo.filter(|_| !Mutation::KeepsDroppedSteps.is_planted()) {
                    undo.await;
                }
            }));
    }
}

impl Run {
    pub(super) fn stall(&self, why: String) {
        self.tasks.borrow_mut().problem.get_or_insert(why);
    }

    /// Returns the value in the answer of a step, if it has one.
    pub(super) fn value<T: Storable>(&self, index: usize) -> Result<Option<T>, String> {
        let replay = self.replay.borrow();
        let Some(value) = replay
            .answer(index)
            .and_then(|it| it.value(&replay.history))
        else {
            return Ok(None);
        };
        let KnownStep { name, kind, .. } = &replay.steps[index];
        let part = match kind {
            StepKind::Wait { signal, .. } => signal_part(self.workflow, signal),
            _ => String::new(),
        };
        let value = read_any(&self.system, value, &part).map(Some);
        value
            .map_err(|why| format!("the saved answer of the step {name:?} has another type: {why}"))
    }

    /// Works like [`value`](Self::value), but a missing value is an error.
    pub(super) fn required<T: Storable>(&self, index: usize) -> Result<T, String> {
        let name = || self.replay.borrow().steps[index].name.clone();
        let missing = || {
            format!(
                "the step {:?} was dropped by an earlier run of the function",
                name()
            )
        };
        self.value(index)?.ok_or_else(missing)
    }
}

/// Returns whether an answer of this type could express a refusal without an `Err`, as `false` or
/// `None` can.
const fn may_hide_refusal(answer: &Schema) -> bool {
    match answer {
        Schema::Word(word) => matches!(word.as_bytes(), b"bool"),
        Schema::Of(word, [value, ..]) => match word.as_bytes() {
            b"result" => may_hide_refusal(value),
            word => matches!(word, b"option"),
        },
        _ => false,
    }
}

/// Returns the name of a signal in the schema file.
pub(super) fn signal_part(workflow: &str, signal: &str) -> String {
    format!("{workflow}.signal.{signal}")
}

pub(super) fn call(message: EncodedMessage, must_succeed: bool) -> StepStart {
    let target = target_of(&message)?;
    Ok((
        StepKind::Call {
            target,
            must_succeed,
        },
        StepWork::Call(message),
    ))
}

pub(super) fn send(message: EncodedMessage) -> StepStart {
    let target = target_of(&message)?;
    Ok((StepKind::Send { target }, StepWork::Send(message)))
}

pub(super) fn effect(effect: UnsavedEffect, must_succeed: bool) -> (StepKind, StepWork) {
    let target = effect.kind().to_owned();
    (
        StepKind::Effect {
            target,
            must_succeed,
        },
        StepWork::Effect(Box::new(effect)),
    )
}

/// Returns the name of an actor without its cluster, which a restore may change.
pub(super) fn without_cluster(name: &str) -> &str {
    name.split_once('/').map_or(name, |it| it.1)
}

/// Formats the receiver and the method of a message as the target of a step. Replays compare this
/// text with the saved history, so its format must never change.
fn target_of(message: &EncodedMessage) -> Result<String, String> {
    let [name, key, method] = message.target()?;
    Ok(match key {
        "" => format!("{}.{method}", without_cluster(name)),
        key => format!("{}[{key}].{method}", without_cluster(name)),
    })
}

impl<T> Future for Step<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<T> {
        let this = self.get_mut();
        let index = task::ready!(this.progress.poll(task));
        let (undo, run) = (this.take_undo(index), &this.progress.run);
        run.tasks.borrow_mut().undo.extend(undo);
        let answer = (this.read)(run, index).map_err(|why| run.stall(why));
        answer.map_or(Poll::Pending, Poll::Ready)
    }
}

impl<T> Drop for Step<T> {
    fn drop(&mut self) {
        if let Some(index) = self.progress.open
            && !std::thread::panicking()
            && !self.progress.run.tasks.borrow().is_over
        {
            let undo = self.take_undo(index);
            self.progress.hand_over(index, undo);
        }
    }
}

impl<T> fmt::Debug for Step<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Step({:?})", self.progress.name)
    }
}

impl fmt::Debug for CompensationWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CompensationWork")
    }
}
