//! [`Step`]: one step of a workflow as a future, and its compensation (Y7, Y8).

use std::cell::RefCell;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{self, Poll};

use quorate::durable::{EffectRun, StoredState};
use quorate::host::{Autosaved, EncodedMessage, RustName, Schema, read_any};
use quorate::message::Storable;
use quorate::sending::Method;
use quorate::{Request, System};

use super::history::{SavedUndo, StepAnswer, StepKind, UndoPlan};
use super::known_step::KnownStep;
use super::replay::Replay;
use super::rules::StepOptions;
use super::work::{StepStart, call, effect};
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
    /// answers. Each comes with the index of its step.
    pub(super) undo: Vec<(usize, LocalTask)>,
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
/// If the function drops a step that has begun, such as the loser of a `select!`, the workflow
/// still awaits the step's answer, and then runs its compensation. A dropped effect that cannot
/// have happened gets no further attempt, and a dropped child is cancelled.
#[must_use = "a step begins when it is awaited"]
pub struct Step<T: 'static> {
    progress: StepProgress,
    read: fn(&Run, usize) -> Result<T, String>,
    /// Returns whether a step with this error may have changed something.
    is_in_doubt: fn(&T) -> bool,
    /// Whether a reply that is no `Err` always counts as a change, as that of an async method does.
    always_changes: bool,
    undo: Option<Box<dyn FnOnce(Steps, T) -> LocalTask>>,
}

/// A [`Step`] without its type.
struct StepProgress {
    run: Rc<Run>,
    name: String,
    /// The kind and the work of the step, until the step is first polled. An `Err` is the reason
    /// why the step cannot begin, which stalls the workflow.
    start: Option<StepStart>,
    options: StepOptions,
    /// The step's index in the replay, from when the step is reached until the function has taken
    /// its answer.
    open: Option<usize>,
}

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
                options: StepOptions::default(),
                open: None,
            },
            read,
            is_in_doubt: |_| false,
            always_changes: false,
            undo: None,
        }
    }

    pub(super) fn in_doubt_if(mut self, is_in_doubt: fn(&T) -> bool) -> Self {
        self.is_in_doubt = is_in_doubt;
        self
    }

    pub(super) fn always_changes_if(mut self, always_changes: bool) -> Self {
        self.always_changes = always_changes;
        self
    }

    /// Lets an argument of this step differ from the saved one when the function runs again, as in
    /// `.may_change("text")`. Otherwise such a difference stalls the workflow.
    ///
    /// Name a field of an argument as `"mail.text"`. The input of an effect or a child is the
    /// argument `input`. The step is not made again for such a change.
    pub fn may_change(mut self, argument: impl Into<String>) -> Self {
        self.progress.options.may_change.push(argument.into());
        self
    }

    /// Says that this step may stay although earlier steps are undone, as a mail may.
    ///
    /// Otherwise a call, an effect or a child that has changed something and has no compensation
    /// refuses each cancellation that would undo an earlier step.
    pub fn needs_no_undo(mut self) -> Self {
        if self.undo.is_none() {
            self.progress.options.undo = UndoPlan::NotNeeded;
        }
        self
    }

    /// Sets the compensation of this step: a call or an effect, as in
    /// `.undo(wallet.refund(cents))`. It is the step `undo NAME`.
    ///
    /// The compensation runs if the function returns `Err`, is cancelled, or drops this step before
    /// its answer. It does not run if this step has certainly changed nothing. That is the case if
    /// the answer is an `Err`, if a [`GaveUp`](quorate::durable::GaveUp) says that the effect has
    /// not happened, or if a method that is not async has changed, staged and sent nothing.
    ///
    /// The arguments of the compensation are saved with this step, so that a later version of the
    /// function undoes what was really done. A compensation must succeed. If it returns an `Err`,
    /// the workflow stalls and tries it again.
    ///
    /// An output that is a `bool` or an `Option`, even within an `Ok`, does not tell the workflow
    /// whether an effect has changed anything. Such a reply of an async method stalls the workflow
    /// before the call, and this does not compile:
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
                !(is_of_effect(T::STORED_SCHEMA) && may_hide_refusal(T::STORED_SCHEMA)),
                "`undo` would also take back a step that answers `false` or `None`; return a refusal as an `Err`, or decide in `undo_with`"
            );
        }
        if may_hide_refusal(T::STORED_SCHEMA) {
            self.check_tells_change();
        }
        let (step, mut start) = (self.progress.name.clone(), compensation.into_work().0);
        self.progress.options.saved_undo = start.as_mut().ok().and_then(|(kind, work)| {
            let StoredState { shape, bytes } = work.arguments_mut()?.clone();
            let target = kind.words().1.to_owned();
            Some(SavedUndo {
                target,
                shape,
                bytes,
            })
        });
        let mut this = self.undo_with(async move |w, _| {
            if let Ok((kind, work)) = &mut start
                && let Some(saved) = w.0.replay.borrow().saved_undo(&step)
                && let Some(arguments) = work.arguments_mut()
                && saved.target == kind.words().1
            {
                (arguments.shape, arguments.bytes) = (saved.shape, saved.bytes.clone());
            }
            Step::new(&w.0, format!("undo {step}"), start, |_, _| Ok(())).await;
        });
        this.progress.options.undo = UndoPlan::Single;
        this
    }

    /// Keeps the step from beginning unless its answer will say whether it has changed anything.
    fn check_tells_change(&mut self) {
        let Some(start @ Ok((StepKind::Call { .. }, _))) = &mut self.progress.start else {
            return;
        };
        if self.always_changes {
            let why = "its `undo` would also take back a `false` or a `None`, because its method is \
                       async; return a refusal as an `Err`, or decide in `undo_with`";
            *start = Err(why.to_owned());
        } else if let Err(why) = self.progress.run.replay.borrow().check_upgraded() {
            *start = Err(why);
        }
    }

    /// Works like [`undo`](Self::undo), for a compensation that needs the answer of this step, or
    /// that has several steps of its own. The closure must handle the errors of those steps itself.
    /// It also runs for a reply whose turn has changed nothing, unless that reply is an `Err`.
    pub fn undo_with(mut self, compensation: impl AsyncFnOnce(Steps, T) + 'static) -> Self {
        self.progress.options.undo = UndoPlan::Closure;
        self.undo = Some(Box::new(|w, answer| Box::pin(compensation(w, answer))));
        self
    }

    /// Takes the compensation of this step, whose index is `index`, and returns it as a task. The
    /// task must not be polled before the step has ended.
    fn take_undo(&mut self, index: usize) -> Option<LocalTask> {
        let (name, run) = (&self.progress.name, Rc::clone(&self.progress.run));
        if run.replay.borrow().steps[index].has_lost_undo() {
            return None;
        }
        let Some(undo) = self.undo.take() else {
            if run.replay.borrow().saved_undo(name).is_some() {
                run.stall(format!(
                    "the step {name:?} has lost its `undo`; guard the change with `w.changed`"
                ));
            }
            return None;
        };
        let (read, is_in_doubt) = (self.read, self.is_in_doubt);
        let is_closure = self.progress.options.undo == UndoPlan::Closure;
        let mut task = Box::pin(async move {
            let is_child = matches!(
                run.replay.borrow().steps[index].kind,
                StepKind::Child { .. }
            );
            let is_error = match run.replay.borrow().answer(index) {
                Some(StepAnswer::Abandoned) => return,
                Some(StepAnswer::Unchanged(_)) if !is_closure => return,
                Some(StepAnswer::Nothing) if is_child => return,
                answer => matches!(answer, Some(StepAnswer::Error(_))),
            };
            match read(&run, index) {
                Ok(answer) if !is_error || is_in_doubt(&answer) => undo(Steps(run), answer).await,
                Ok(_) => {}
                Err(why) => run.stall(why),
            }
        });
        let run = Rc::clone(&self.progress.run);
        Some(Box::pin(poll_fn(move |context| {
            run.replay.borrow_mut().undoing = Some(index);
            task.as_mut().poll(context)
        })))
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
                .and_then(|(kind, work)| replay.reach(&self.name, kind, work, &mut self.options))
            {
                Ok(index) => self.open = Some(index),
                Err(why) => self.run.stall(why),
            }
        }
        let ready = self.open.take_if(|it| replay.poll(*it, task.waker()));
        ready.map_or(Poll::Pending, Poll::Ready)
    }

    /// Hands a step that the function has dropped to a separate task, which awaits the step's
    /// answer and then runs `undo` (Y7). A dropped sleep, wait or read needs no such task.
    fn hand_over(&self, index: usize, undo: Option<LocalTask>) {
        let mut replay = self.run.replay.borrow_mut();
        replay.release(index);
        if replay.steps[index].kind.may_be_forgotten() || !replay.note_dropped(index) {
            return;
        }
        let (run, name) = (Rc::clone(&self.run), String::new());
        let mut rest = Self {
            run,
            name,
            start: None,
            options: StepOptions::default(),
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

/// Returns whether this is the answer of an effect: a `Result` whose error is a `GaveUp`.
const fn is_of_effect(answer: &Schema) -> bool {
    match answer {
        Schema::Of(_, [_, Schema::Named(RustName::Plain(name), ..)]) => {
            matches!(name.as_bytes(), b"GaveUp")
        }
        _ => false,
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

impl<T> Future for Step<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<T> {
        let this = self.get_mut();
        let index = task::ready!(this.progress.poll(task));
        let (undo, run) = (this.take_undo(index), &this.progress.run);
        (run.tasks.borrow_mut().undo).extend(undo.map(|it| (index, it)));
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
