//! [`Steps`]: the means by which the function of a workflow acts and waits.

use std::fmt;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use quorate::durable::{EffectRun, GaveUp};
use quorate::host::{Autosaved, EncodedMessage, read_any};
use quorate::message::{Message, Storable};
use quorate::sending::Method;
use quorate::{Actor, Request, System};

use super::history::{StepAnswer, StepKind, encode};
use super::rules::StepOptions;
use super::step::{Run, Step, signal_part};
use super::work::{self, StepWork};
use super::{Signal, WorkflowActor, WorkflowOutcome, WorkflowRef, reading};
use crate::mutations::Mutation;
use crate::records::WallTime;

/// The first argument of a workflow's function. Each of its methods makes a named [`Step`].
///
/// The function runs again from its beginning after each event, and finds the answers of its
/// earlier steps by their names. So each name may be used only once, and the function must decide
/// by its input and those answers alone. A step that is reached with other arguments than the saved
/// ones stalls the workflow. The function takes the refs of actors from `w.keyed(..)` and
/// `w.singleton(..)`.
///
/// A plain call, a timer of tokio, a socket or a task in the function stalls the workflow.
#[derive(Clone)]
pub struct Steps(pub(super) Rc<Run>);

impl Steps {
    /// Returns the id under which this workflow was started.
    pub fn id(&self) -> &str {
        &self.0.id
    }

    /// Returns the place [at](crate::workflows::Workflows::at) which this workflow was started, if
    /// its kind has places. Use the place in a step to reach the actors of the same place.
    pub fn place(&self) -> Option<&str> {
        self.0.place.as_deref()
    }

    /// Calls a method of an `#[autosaved]` actor, and returns its reply.
    ///
    /// The method runs once, however long its actor is unavailable. An `Err` undoes the method's
    /// turn, and is returned as the reply. The exception is a
    /// [`HandlerError`](quorate::HandlerError) with the status 503 or 429, after which the call is
    /// delivered again. [`Request::then`] has all rules of such a call.
    pub fn call<M: Method>(
        &self,
        name: impl Into<String>,
        request: Request<'_, M>,
    ) -> Step<M::Reply>
    where
        M::Actor: Autosaved,
        M::Reply: Storable,
    {
        let () = M::ANSWERS_DURABLE_CALLS;
        let start = work::call(EncodedMessage::of(request), false);
        let step = Step::new(&self.0, name.into(), start, Run::required);
        let step = step.always_changes_if(M::KIND.is_async);
        // Otherwise two workflows that cancel each other would wait for each other's step.
        if M::Actor::NAME == WorkflowActor::NAME && M::NAME == "cancel" {
            return step.needs_no_undo();
        }
        step
    }

    /// Saves a [durable message](quorate::durable::Saving::send), and does not wait for its
    /// receiver.
    pub fn send<M: Method>(&self, name: impl Into<String>, request: Request<'_, M>) -> Step<()> {
        let start = work::send(EncodedMessage::of(request));
        Step::new(&self.0, name.into(), start, |_, _| Ok(()))
    }

    /// Runs an [`Effect`](quorate::durable::Effect), as in `w.run("charge", CHARGE.with(cents))`.
    ///
    /// If the effect has no idempotency key, it gets a key that is derived from the workflow's
    /// name, its id, and the step's name. So the outside system recognises a repeated effect, even
    /// after a restore.
    pub fn run<O: Message>(
        &self,
        name: impl Into<String>,
        effect: EffectRun<WorkflowActor, O>,
    ) -> Step<Result<O, GaveUp>> {
        let start = Ok(work::effect(effect.into_unsaved(), false));
        let step = Step::<Result<O, GaveUp>>::new(&self.0, name.into(), start, Run::required);
        step.in_doubt_if(|answer| answer.as_ref().is_err_and(GaveUp::may_have_happened))
    }

    /// Starts another workflow as a *child*, and returns its outcome, as in
    /// `w.child("part", &w.workflows(PARTS).get(&id), input)`.
    ///
    /// The child is cancelled if the function drops this step, and so also with its parent. The
    /// parent still awaits its outcome then. A step of the child that cannot be undone refuses the
    /// cancellation of both. The workflow stalls if the child's id is in use.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "an input is passed like an argument"
    )]
    pub fn child<I: Storable, O: Storable, E: Storable>(
        &self,
        name: impl Into<String>,
        child: &WorkflowRef<I, O, E>,
        input: I,
    ) -> Step<WorkflowOutcome<O, E>> {
        let start = self.0.replay.borrow().check_upgraded();
        let start = start.and_then(|()| work::child(child.as_child(&input)?));
        Step::new(&self.0, name.into(), start, |run, index| {
            Ok(match run.replay.borrow().answer(index) {
                Some(StepAnswer::Nothing) => WorkflowOutcome::Cancelled,
                Some(StepAnswer::Error(_)) => WorkflowOutcome::Failed(run.required(index)?),
                _ => WorkflowOutcome::Done(run.required(index)?),
            })
        })
    }

    /// Saves the result of a read, such as `w.read("near", couriers.index(FREE).get(&city))`. Put a
    /// request that borrows its actor into an `async move` block.
    ///
    /// The read may run more than once, and must change nothing. After an `Err`, the workflow
    /// stalls and reads again. So does a call that could change an actor, before it is sent.
    pub fn read<T: Storable, E: fmt::Display>(
        &self,
        name: impl Into<String>,
        read: impl IntoFuture<Output = Result<T, E>, IntoFuture: Send + 'static>,
    ) -> Step<T> {
        let read = read.into_future();
        let encoded = Box::pin(async move {
            let value = read.await.map_err(|it| it.to_string())?;
            encode(&value).map_err(|why| format!("its result {why}"))
        });
        let work = StepWork::Read(reading::guarded(self.system().clone(), encoded));
        let start = self.0.replay.borrow().check_upgraded();
        let start = start.map(|()| (StepKind::Read, work));
        Step::new(&self.0, name.into(), start, Run::required)
    }

    /// Saves the time by the clock of the regions, which is also the clock of sleeps and waits.
    pub fn now(&self, name: impl Into<String>) -> Step<SystemTime> {
        self.value(name, || self.time().into())
    }

    /// Waits for the duration `time`. The workflow takes no memory meanwhile.
    pub fn sleep(&self, name: impl Into<String>, time: Duration) -> Step<()> {
        self.sleep_until(name, self.time().after(time).into())
    }

    /// Waits until a time, by the clock of the regions.
    pub fn sleep_until(&self, name: impl Into<String>, time: SystemTime) -> Step<()> {
        let until = WallTime::from(time).0;
        let start = Ok((StepKind::Sleep { until }, StepWork::Nothing));
        Step::new(&self.0, name.into(), start, |_, _| Ok(()))
    }

    /// Takes the oldest signal of a kind, or returns `None` after the timeout. A signal that has
    /// come before this step counts too. `Duration::MAX` waits for ever.
    pub fn wait<T: Storable>(
        &self,
        name: impl Into<String>,
        signal: Signal<T>,
        timeout: Duration,
    ) -> Step<Option<T>> {
        self.wait_with(name.into(), signal, timeout, Ok(StepWork::Nothing))
    }

    /// As [`wait`](Self::wait), but takes only a signal about one subject, as in
    /// `w.wait_for(name, ANSWER, timeout, |it| it.courier == courier)`. Other signals stay for
    /// other waits.
    pub fn wait_for<T: Storable>(
        &self,
        name: impl Into<String>,
        signal: Signal<T>,
        timeout: Duration,
        is_wanted: impl Fn(&T) -> bool,
    ) -> Step<Option<T>> {
        let (name, part) = (name.into(), signal_part(self.0.workflow, signal.name()));
        let offered = self.0.replay.borrow().signals_for(&name, signal.name());
        // A signal that cannot be read is taken, so that the stall names it.
        let chosen = offered.into_iter().filter(|(_, value)| {
            read_any(self.system(), value, &part).map_or(true, |it| is_wanted(&it))
        });
        let work = StepWork::Choice(chosen.map(|it| it.0).collect());
        let work = self.0.replay.borrow().check_upgraded().map(|()| work);
        self.wait_with(name, signal, timeout, work)
    }

    fn wait_with<T: Storable>(
        &self,
        name: String,
        signal: Signal<T>,
        timeout: Duration,
        work: Result<StepWork, String>,
    ) -> Step<Option<T>> {
        let (signal, until) = (signal.name().to_owned(), self.time().after(timeout).0);
        let start = if self.0.signals.contains(&&*signal) {
            work.map(|it| (StepKind::Wait { signal, until }, it))
        } else {
            Err(format!(
                "add the signal `{signal}` to the workflow by `.signals(..)`"
            ))
        };
        Step::new(&self.0, name, start, Run::value)
    }

    /// Saves the result of `make`, so that each run of the function sees the same value. Use it for
    /// a random number or a setting. `make` may run more than once, and must change
    /// nothing.
    pub fn value<T: Storable>(&self, name: impl Into<String>, make: impl FnOnce() -> T) -> Step<T> {
        let name = name.into();
        let is_saved = self.0.replay.borrow().is_saved(&name);
        let work = if is_saved {
            Ok(StepWork::Nothing)
        } else {
            encode(&make())
                .map(StepWork::Value)
                .map_err(|why| format!("its value {why}"))
        };
        Step::new(
            &self.0,
            name,
            work.map(|it| (StepKind::Value, it)),
            Run::required,
        )
    }

    /// Returns false if an earlier version of the function has already taken this workflow past
    /// this point, and otherwise true. Guard each step that you add, remove or rename with this
    /// method, for as long as older workflows run.
    ///
    /// All guards with the same name give the same answer. The first is the step `changed NAME`.
    pub fn changed(&self, name: &str) -> bool {
        // This method is synchronous, unlike other steps. If it yielded within the winning branch
        // of a `select!`, another branch could finish first, and change a result that the history
        // has already decided.
        let mut replay = self.0.replay.borrow_mut();
        let (step, first) = replay.next_guard(name);
        let is_deferred = replay.defers(&step);
        let is_new = replay.unreached().is_none() || Mutation::TakesEachChange.is_planted();
        drop(replay);
        let first = first.map(|index| self.0.required(index).unwrap_or(false));
        if is_deferred {
            return first.unwrap_or(false);
        }
        let reached = encode(&first.unwrap_or(is_new)).and_then(|it| {
            let (work, options) = (StepWork::Value(it), &mut StepOptions::default());
            (self.0.replay.borrow_mut()).reach(&step, StepKind::Change, work, options)
        });
        let saved = reached.and_then(|index| self.0.required(index));
        saved.map_err(|why| self.0.stall(why)).unwrap_or(false)
    }

    /// Passes the point of no return: discards the compensations so far, and refuses each
    /// cancellation from here on.
    pub fn commit(&self) {
        let mut replay = self.0.replay.borrow_mut();
        // A cancellation that is already saved wins, because no write has recorded this commit yet
        // (Y9).
        if replay.cancel.is_none() || replay.is_cancel_forced {
            let undo = std::mem::take(&mut self.0.tasks.borrow_mut().undo);
            replay.commit(undo.iter().map(|(step, _)| *step as u64).collect());
            // Dropping a compensation runs the user's code.
            drop(replay);
            drop(undo);
        }
    }

    /// Refuses each cancellation from here on. Unlike [`commit`](Self::commit), this keeps the
    /// compensations so far, which still run if the function returns `Err`.
    pub fn refuse_cancel(&self) {
        self.0.replay.borrow_mut().refuses_cancel = true;
    }

    pub(crate) fn system(&self) -> &System {
        &self.0.system
    }

    fn time(&self) -> WallTime {
        WallTime(self.0.replay.borrow().now)
    }
}

impl fmt::Debug for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Steps({}, {:?})", self.0.workflow, self.0.id)
    }
}
