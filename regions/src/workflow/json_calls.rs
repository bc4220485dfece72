//! [`WorkflowMethod`]: presents the requests to a workflow (start, signal, cancel, status, outcome)
//! as methods that take and return JSON. The command `quorate` and the gateway use them.

use std::time::Duration;

use quorate::host::{
    AnyValue, Body, JsonStyle, Schema, SchemaField, SchemaVariant, SuppliedArguments,
    archive_value, convert_any,
};
use quorate::message::{Message, Storable};
use quorate::{CallError, HandlerError, System};

use super::declaration::SoleArgument;
use super::handle::last_event;
use super::history::{HistoryEvent, bounded};
use super::{AnySignal, Workflow, WorkflowActor, WorkflowStatus};
use crate::json_reply::{CallEnd, ReplyForm};
use crate::sharding::KeyedActors;

const NO_ARGUMENTS: &Schema = &Schema::Arguments(&[], &[]);

/// One request for the workflows of a kind.
#[derive(Clone)]
pub(crate) struct WorkflowMethod {
    pub(crate) name: String,
    pub(crate) comment: &'static str,
    pub(crate) arguments: &'static Schema,
    pub(crate) reply: &'static Schema,
    action: Action,
}

#[derive(Clone, Copy)]
enum Action {
    Start(SoleArgument),
    Signal(&'static str, SoleArgument),
    Cancel,
    Status {
        shows_steps: bool,
    },
    /// The name of the kind, and the types of its output and its error.
    Outcome(&'static str, [&'static Schema; 2]),
}

/// A call of a [`WorkflowMethod`].
pub(crate) struct WorkflowCall<'a> {
    pub(crate) system: &'a System,
    pub(crate) actors: &'a KeyedActors<WorkflowActor>,
    pub(crate) id: &'a str,
    pub(crate) arguments: Body,
    /// Only a signal needs an idempotency key, because the other requests are safe to repeat.
    pub(crate) idempotency_key: Option<&'a str>,
    /// Names the request's only argument, if its value may differ in a repetition.
    pub(crate) supplied: SuppliedArguments,
    pub(crate) timeout: Duration,
    pub(crate) style: JsonStyle,
}

impl WorkflowMethod {
    #[cfg(feature = "admin")]
    pub(crate) fn all<I: Storable, O: Storable, E: Storable>(kind: Workflow<I, O, E>) -> Vec<Self> {
        let signals = kind
            .settings
            .signals
            .iter()
            .filter_map(|it| Self::signal(*it));
        let others = [Self::cancel(), Self::status(), Self::outcome(kind)];
        let all = [Self::start::<I>()].into_iter().chain(signals);
        all.chain(others).collect()
    }

    pub(crate) fn start<I: Storable>() -> Self {
        Self {
            name: "start".to_owned(),
            comment: "Starts the workflow. Returns false if it was started before with this input.",
            arguments: const { &Schema::Arguments(&["input"], &[I::STORED_SCHEMA]) },
            reply: bool::SCHEMA,
            action: Action::Start(SoleArgument::of::<I>()),
        }
    }

    pub(crate) fn signal(signal: &dyn AnySignal) -> Option<Self> {
        let (name, (arguments, value)) = (signal.declaration().0, signal.argument()?);
        Some(Self {
            name: format!("signal/{name}"),
            comment: "Saves a signal for the workflow. Returns false if the workflow can no longer take it.",
            arguments,
            reply: bool::SCHEMA,
            action: Action::Signal(name, value),
        })
    }

    pub(crate) fn cancel() -> Self {
        Self {
            name: "cancel".to_owned(),
            comment: "Cancels the workflow. Returns false if it has ended, or is past its point of no return.",
            arguments: NO_ARGUMENTS,
            reply: bool::SCHEMA,
            action: Action::Cancel,
        }
    }

    pub(crate) fn status() -> Self {
        Self {
            name: "status".to_owned(),
            comment: "Returns the stage of the workflow, and the steps that it waits for.",
            arguments: NO_ARGUMENTS,
            reply: WorkflowStatus::SCHEMA,
            action: Action::Status { shows_steps: true },
        }
    }

    /// As `status`, without the names of steps.
    #[cfg(feature = "gateway")]
    pub(crate) fn stage() -> Self {
        Self {
            comment: "Returns the stage of the workflow.",
            action: Action::Status { shows_steps: false },
            ..Self::status()
        }
    }

    pub(crate) fn outcome<I: Storable, O: Storable, E: Storable>(kind: Workflow<I, O, E>) -> Self {
        let reply = const {
            &Schema::Of(
                "option",
                &[&Schema::Enum(&[
                    variant("Done", const { &[content(O::STORED_SCHEMA)] }),
                    variant("Failed", const { &[content(E::STORED_SCHEMA)] }),
                    variant("Cancelled", &[]),
                ])],
            )
        };
        Self {
            name: "outcome".to_owned(),
            comment: "Returns the outcome of the workflow, or null if it has not ended.",
            arguments: NO_ARGUMENTS,
            reply,
            action: Action::Outcome(kind.settings.name, [O::STORED_SCHEMA, E::STORED_SCHEMA]),
        }
    }

    #[cfg(feature = "gateway")]
    pub(crate) fn is_start(&self) -> bool {
        matches!(self.action, Action::Start(_))
    }

    pub(crate) async fn call(&self, call: WorkflowCall<'_>) -> CallEnd {
        self.try_call(&call).await.unwrap_or_else(|end| end)
    }

    async fn try_call(&self, call: &WorkflowCall<'_>) -> Result<CallEnd, CallEnd> {
        let (actor, timeout) = (call.actors.get(call.id), call.timeout);
        let reply = match self.action {
            Action::Start(input) => actor.start(call.value(input)?).timeout(timeout).await,
            Action::Signal(name, value) => {
                let request = actor.signal(name.to_owned(), call.value(value)?);
                match call.idempotency_key {
                    Some(key) => {
                        // The actor's method has the name of the signal before its value.
                        let mut supplied = call.supplied.clone();
                        supplied.indexes.iter_mut().for_each(|it| *it += 1);
                        request.once(key).supplied(supplied).timeout(timeout).await
                    }
                    None => request.timeout(timeout).await,
                }
            }
            Action::Cancel => actor.cancel().timeout(timeout).await,
            Action::Status { shows_steps } => {
                let mut status = replied(actor.status().timeout(timeout).await)?;
                if !shows_steps {
                    status.open_steps.clear();
                }
                let status = archive_value(&status);
                let status = status.map_err(|it| CallEnd::Unprinted(it.to_string()))?;
                return Ok(ReplyForm::whole(self.reply).print(&status, call.style));
            }
            Action::Outcome(kind, types) => {
                let outcome = tokio::time::timeout(timeout, call.outcome(kind, types)).await;
                return outcome.map_err(|_| CallError::Timeout)?;
            }
        };
        replied(reply).map(|it| CallEnd::Value(it.to_string()))
    }
}

impl WorkflowCall<'_> {
    /// Returns the request's only argument: an input, or the value of a signal. Refuses a value
    /// that its Rust type cannot decode, because saving it would stall the workflow for ever.
    fn value(&self, argument: SoleArgument) -> Result<Result<AnyValue, String>, CallEnd> {
        if !(argument.accepts)(self.system, &self.arguments) {
            return Err(CallEnd::RefusedArguments);
        }
        let (schema, archive) = (&argument.schema.own().text, self.arguments.as_bytes());
        Ok(bounded(AnyValue::new(schema, archive)))
    }

    async fn outcome(&self, kind: &str, types: [&'static Schema; 2]) -> Result<CallEnd, CallEnd> {
        let actor = self.actors.get(self.id);
        let status = replied(actor.status().timeout(self.timeout).await)?;
        if !status.stage.has_ended() {
            return Ok(CallEnd::Value("null".to_owned()));
        }
        let end = last_event(self.actors, &actor).await;
        let (variant, part, schema, value) = match end.map_err(CallEnd::Handler)? {
            HistoryEvent::Done { output } => ("Done", "output", types[0], output),
            HistoryEvent::Failed { error } => ("Failed", "error", types[1], error),
            _ => return Ok(CallEnd::Value(r#""Cancelled""#.to_owned())),
        };
        // Convert the value to this program's type before printing it. Only that type knows which
        // fields are private; the stored schema does not.
        let value = convert_any(self.system, &value, &format!("{kind}.{part}"), schema);
        let value = value.map_err(CallEnd::Unprinted)?;
        Ok(match ReplyForm::whole(schema).print(&value, self.style) {
            CallEnd::Value(json) => CallEnd::Value(format!(r#"{{"{variant}":{json}}}"#)),
            unprinted => unprinted,
        })
    }
}

fn replied<T>(reply: Result<Result<T, HandlerError>, CallError>) -> Result<T, CallEnd> {
    reply?.map_err(CallEnd::Handler)
}

const fn variant(name: &'static str, fields: &'static [SchemaField]) -> SchemaVariant {
    SchemaVariant {
        name,
        comment: "",
        tag: None,
        fields,
    }
}

const fn content(schema: &'static Schema) -> SchemaField {
    SchemaField {
        name: "0",
        comment: "",
        is_ignorable: false,
        is_private: false,
        is_pub: false,
        schema,
    }
}
