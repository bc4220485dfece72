//! [`StepWork`]: that which a step does when it begins, without its types.

use futures_util::future::BoxFuture;
use quorate::ActorRef;
use quorate::durable::StoredState;
use quorate::host::{AnyAnswer, AnyValue, EncodedMessage, Schema, UnsavedEffect};

use super::WorkflowActor;
use super::history::StepKind;

/// The kind and the work of a step, or the reason why it cannot begin.
pub(super) type StepStart = Result<(StepKind, StepWork), String>;

pub(super) enum StepWork {
    Call(EncodedMessage),
    Send(EncodedMessage),
    Effect(Box<UnsavedEffect>),
    Child(Box<ChildWork>),
    Read(BoxFuture<'static, AnyAnswer>),
    /// The step ends at once, with this value.
    Value(AnyValue),
    /// A wait that takes only the signals with these indexes in the history.
    Choice(Vec<usize>),
    /// The step has no work, or is saved already.
    Nothing,
}

pub(super) struct ChildWork {
    pub(super) start: EncodedMessage,
    pub(super) actor: ActorRef<WorkflowActor>,
    pub(super) input: (&'static Schema, StoredState),
}

impl StepWork {
    pub(super) fn arguments(&self) -> Option<(&'static Schema, &StoredState)> {
        match self {
            Self::Call(message) | Self::Send(message) => message.arguments(),
            Self::Effect(effect) => effect.input(),
            Self::Child(child) => Some((child.input.0, &child.input.1)),
            _ => None,
        }
    }

    pub(super) fn arguments_mut(&mut self) -> Option<&mut StoredState> {
        match self {
            Self::Call(message) | Self::Send(message) => message.arguments_mut(),
            Self::Effect(effect) => effect.input_mut(),
            _ => None,
        }
    }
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

pub(super) fn child(work: ChildWork) -> StepStart {
    let target = receiver_of(&work.start)?;
    Ok((StepKind::Child { target }, StepWork::Child(Box::new(work))))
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
    let [.., method] = message.target()?;
    Ok(format!("{}.{method}", receiver_of(message)?))
}

fn receiver_of(message: &EncodedMessage) -> Result<String, String> {
    let [name, key, _] = message.target()?;
    Ok(receiver(name, key))
}

/// Formats an actor as it stands in the target of a step.
pub(super) fn receiver(name: &str, key: &str) -> String {
    match key {
        "" => without_cluster(name).to_owned(),
        key => format!("{}[{key}]", without_cluster(name)),
    }
}
