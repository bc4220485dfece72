//! [`Steps`]: the means by which the function of a workflow acts and waits.

use std::fmt;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use quorate::durable::{EffectRun, GaveUp};
use quorate::host::{Autosaved, EncodedMessage};
use quorate::message::{Message, Storable};
use quorate::sending::Method;
use quorate::{Request, System};

use super::history::{StepKind, encode};
use super::replay::StepWork;
use super::step::{self, Run, Step};
use super::{Signal, WorkflowActor};
use crate::mutations::Mutation;
use crate::records::WallTime;

/// The first argument of a workflow's function. Each of its methods makes a named [`Step`].
///
/// The function runs again from its beginning after each event, and finds the answers of its
/// earlier steps by their names. So each name may be used only once, and the function must decide
/// by its input and those answers alone. It takes the refs of actors from `w.keyed(..)` and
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
        let start = step::call(EncodedMessage::of(request), false);
        Step::new(&self.0, name.into(), start, Run::required)
    }

    /// Saves a [durable message](quorate::durable::Saving::send), and does not wait for its
    /// receiver.
    pub fn send<M: Method>(&self, name: impl Into<String>, request: Request<'_, M>) -> Step<()> {
        let start = step::send(EncodedMessage::of(request));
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
        let start = Ok(step::effect(effect.into_unsaved(), false));
        let step = Step::<Result<O, GaveUp>>::new(&self.0, name.into(), start, Run::required);
        step.in_doubt_if(|answer| answer.as_ref().is_err_and(GaveUp::may_have_happened))
    }

    /// Waits for the duration `time`. The workflow takes no memory meanwhile.
    pub fn sleep(&self, name: impl Into<String>, time: Duration) -> Step<()> {
        self.sleep_until(name, self.now().after(time).into())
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
        let (signal, until) = (signal.name().to_owned(), self.now().after(timeout).0);
        let start = if self.0.signals.contains(&&*signal) {
            Ok((StepKind::Wait { signal, until }, StepWork::Nothing))
        } else {
            Err(format!(
                "add the signal `{signal}` to the workflow by `.signals(..)`"
            ))
        };
        Step::new(&self.0, name.into(), start, Run::value)
    }

    /// Saves the result of `make`, so that each run of the function sees the same value. Use it for
    /// the time, a random number or a setting. `make` may run more than once, and must change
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
    /// This is the step `changed NAME`, so no two guards may have the same name.
    pub fn changed(&self, name: &str) -> bool {
        let name = &format!("changed {name}");
        // This method is synchronous, unlike other steps. If it yielded within the winning branch
        // of a `select!`, another branch could finish first, and change a result that the history
        // has already decided.
        let mut replay = self.0.replay.borrow_mut();
        if replay.defers(name) {
            return false;
        }
        let is_new = replay.unreached().is_none() || Mutation::TakesEachChange.is_planted();
        let reached = encode(&is_new)
            .and_then(|it| replay.reach(name, StepKind::Change, StepWork::Value(it), None));
        drop(replay);
        let saved = reached.and_then(|index| self.0.required(index));
        saved.map_err(|why| self.0.stall(why)).unwrap_or(false)
    }

    /// Passes the point of no return: discards the compensations so far, and refuses each
    /// cancellation from here on.
    pub fn commit(&self) {
        let mut replay = self.0.replay.borrow_mut();
        // A cancellation that is already saved wins, because no write has recorded this commit yet
        // (Y9).
        if replay.cancel.is_none() {
            replay.is_committed = !Mutation::CancelsAfterCommit.is_planted();
            drop(replay);
            let undo = std::mem::take(&mut self.0.tasks.borrow_mut().undo);
            drop(undo);
        }
    }

    pub(crate) fn system(&self) -> &System {
        &self.0.system
    }

    fn now(&self) -> WallTime {
        WallTime(self.0.replay.borrow().now)
    }
}

impl fmt::Debug for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Steps({}, {:?})", self.0.workflow, self.0.id)
    }
}
