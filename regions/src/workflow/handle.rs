//! [`Workflows`] and [`WorkflowRef`]: start, signal and follow workflows from any node.

use std::fmt;
use std::marker::PhantomData;

use futures_util::future::BoxFuture;
use quorate::durable::StoredState;
use quorate::host::{AnyValue, EncodedMessage, read_any};
use quorate::message::Storable;
use quorate::sending::Method;
use quorate::streams::{Position, SubscriptionError};
use quorate::{ActorRef, HandlerError, Request};

use super::history::{HistoryEvent, encode};
use super::work::ChildWork;
use super::{HistoryEntry, Signal, Workflow, WorkflowActor, WorkflowStatus};
use crate::sharding::KeyedActors;

/// The workflows of one kind. `workflows(KIND)` of a cluster, a context or a system returns it.
pub struct Workflows<I, O, E> {
    actors: KeyedActors<WorkflowActor>,
    name: &'static str,
    types: PhantomData<fn(I) -> (O, E)>,
}

/// The workflow of one kind with one id, which may not have started yet.
///
/// Its methods return the same requests as those of an actor: await a request, make it safe to
/// repeat with [`once`](Request::once), or save it with [`cx.send`](quorate::Context::send). Every
/// request except `start` replies with the status 404 if there is no workflow with this id.
pub struct WorkflowRef<I, O, E> {
    actor: ActorRef<WorkflowActor>,
    kind: Workflows<I, O, E>,
}

/// The end of a workflow.
#[quorate::message]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WorkflowOutcome<O, E> {
    /// The function has returned `Ok`.
    Done(O),
    /// The function has returned `Err`, and all compensations have ended.
    Failed(E),
    /// The workflow was cancelled, and all compensations have ended.
    Cancelled,
}

/// The reply to a request for a workflow.
type Reply<T> = Result<T, HandlerError>;

impl<I: Storable, O: Storable, E: Storable> Workflows<I, O, E> {
    pub(crate) fn new(kind: Workflow<I, O, E>, actors: KeyedActors<WorkflowActor>) -> Self {
        Self {
            actors,
            name: kind.name().as_str(),
            types: PhantomData,
        }
    }

    /// Returns the workflows of this kind in one place, as [`KeyedActors::at`] does.
    #[must_use = "this returns the workflows of the place, and changes nothing"]
    pub fn at(&self, place: &str) -> Self {
        Self {
            actors: self.actors.at(place),
            ..*self
        }
    }

    /// Returns the workflow with an id, of up to 1,024 bytes. This sends nothing.
    pub fn get(&self, id: &str) -> WorkflowRef<I, O, E> {
        WorkflowRef {
            actor: self.actors.get(id),
            kind: self.clone(),
        }
    }
}

impl<I: Storable, O: Storable, E: Storable> WorkflowRef<I, O, E> {
    /// Starts the workflow, and replies as soon as the start is saved. The reply is false if the
    /// workflow was started before, also if it has been deleted within the last 30 days. So this
    /// request is safe to repeat.
    ///
    /// The reply has the status 409 if the workflow was started before with a different input, and
    /// 413 for an input of more than 64 KiB. It has the status 503 if the workflows that have begun
    /// are so many that their calls wait.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "an input is passed like an argument"
    )]
    pub fn start(
        &self,
        input: I,
    ) -> Request<'_, impl Method<Actor = WorkflowActor, Reply = Reply<bool>> + use<I, O, E>> {
        self.actor.start(encode(&input))
    }

    /// Saves a signal for a [wait](super::Steps::wait) of the workflow. The reply is false if the
    /// function can no longer take it. Add [`once`](Request::once) if a repeated signal must not
    /// count twice.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "a value is passed like an argument"
    )]
    pub fn signal<T: Storable>(
        &self,
        signal: Signal<T>,
        value: T,
    ) -> Request<'_, impl Method<Actor = WorkflowActor, Reply = Reply<bool>> + use<I, O, E, T>>
    {
        self.actor.signal(signal.name().to_owned(), encode(&value))
    }

    /// Cancels the workflow: its function is dropped, and its compensations run. The reply is false
    /// if the workflow has ended, has [committed](super::Steps::commit), or
    /// [refuses](super::Steps::refuse_cancel).
    ///
    /// The reply has the status 409, and names the step, if a step that cannot be undone has
    /// succeeded after one that can. While such a step is under way, the reply waits for its
    /// answer. The request stays saved then, even if the call times out.
    pub fn cancel(
        &self,
    ) -> Request<'_, impl Method<Actor = WorkflowActor, Reply = Reply<bool>> + use<I, O, E>> {
        self.actor.cancel()
    }

    /// Replies with the stage of the workflow, and the steps that it waits for.
    pub fn status(
        &self,
    ) -> Request<'_, impl Method<Actor = WorkflowActor, Reply = Reply<WorkflowStatus>> + use<I, O, E>>
    {
        self.actor.status()
    }

    /// Returns all events of the workflow so far.
    ///
    /// # Errors
    /// The status is 404 if there is no such workflow, and 503 if its actor does not answer.
    pub async fn history(&self) -> Result<Vec<HistoryEntry>, HandlerError> {
        let mut all = Vec::new();
        loop {
            match self.actor.history_page(all.len() as u64).await?? {
                page if page.is_empty() => return Ok(all),
                page => all.extend(page),
            }
        }
    }

    /// Waits until the workflow has ended, on whichever node. This has no time limit.
    ///
    /// # Errors
    /// The status is 404 if there is no such workflow, and 500 if this program cannot read the
    /// outcome. After an error with any other status, the workflow may still be running.
    ///
    /// # Cancel safety
    /// May be dropped at any time. The workflow goes on.
    pub async fn outcome(&self) -> Result<WorkflowOutcome<O, E>, HandlerError> {
        let end = last_event(&self.kind.actors, &self.actor).await?;
        Ok(match end {
            HistoryEvent::Done { output } => WorkflowOutcome::Done(self.read(&output, "output")?),
            HistoryEvent::Failed { error } => WorkflowOutcome::Failed(self.read(&error, "error")?),
            _ => WorkflowOutcome::Cancelled,
        })
    }

    /// Returns the work by which a parent starts this workflow.
    pub(super) fn as_child(&self, input: &I) -> Result<ChildWork, String> {
        let encoded = encode(input).map_err(|why| format!("its input {why}"))?;
        let stored = StoredState::try_of(input).map_err(|it| it.to_string())?;
        Ok(ChildWork {
            start: EncodedMessage::of(self.actor.start_child(encoded)),
            actor: self.actor.clone(),
            input: (I::STORED_SCHEMA, stored),
        })
    }

    fn read<T: Storable>(&self, value: &AnyValue, part: &str) -> Reply<T> {
        let Workflows { actors, name, .. } = &self.kind;
        let value = actors
            .registered()
            .and_then(|it| read_any(&it.system, value, &format!("{name}.{part}")));
        value.map_err(|why| HandlerError::new(500, format!("the {part} has another type: {why}")))
    }
}

/// Waits until a workflow has ended, and returns its last event. This function is not generic, so
/// it is compiled once in this crate and not for each type of workflow.
pub(super) fn last_event<'a>(
    actors: &'a KeyedActors<WorkflowActor>,
    actor: &'a ActorRef<WorkflowActor>,
) -> BoxFuture<'a, Reply<HistoryEvent>> {
    let failed = |error| match error {
        SubscriptionError::Refused(why) => HandlerError::new(404, why),
        error => error.into(),
    };
    Box::pin(async move {
        let system = &actors
            .registered()
            .map_err(|why| HandlerError::new(500, why))?
            .system;
        // Subscribe again if a restore replaces the history, because the workflow then continues
        // from an earlier event.
        loop {
            let events = system.subscribe(actor, Position::last(1), |it, at| it.events(at));
            let mut events = events.await.map_err(failed)?;
            while let Some(row) = events.next().await {
                match row.map(|(_, mut entries)| entries.pop().map(|it| it.event)) {
                    Ok(Some(
                        end @ (HistoryEvent::Done { .. }
                        | HistoryEvent::Failed { .. }
                        | HistoryEvent::Cancelled),
                    )) => return Ok(end),
                    Ok(_) => {}
                    Err(SubscriptionError::Replaced) => break,
                    Err(error) => return Err(failed(error)),
                }
            }
        }
    })
}

impl<I, O, E> Clone for Workflows<I, O, E> {
    fn clone(&self) -> Self {
        Self {
            actors: self.actors.clone(),
            ..*self
        }
    }
}

impl<I, O, E> Clone for WorkflowRef<I, O, E> {
    fn clone(&self) -> Self {
        Self {
            actor: self.actor.clone(),
            kind: self.kind.clone(),
        }
    }
}

impl<I, O, E> fmt::Debug for Workflows<I, O, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Workflows({:?})", self.name)
    }
}

impl<I, O, E> fmt::Debug for WorkflowRef<I, O, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WorkflowRef({:?})", self.kind.name)
    }
}
