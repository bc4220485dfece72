//! Lists the methods of a name, and calls one with JSON, for `quorate methods` and `quorate call`.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate::host::{
    EncodedCall, FailedCall, JsonStyle, OwnMethod, Schema, SuppliedArguments, call_by_name,
    methods_of,
};
use quorate::{CallError, ReplyPort, message};
use serde::{Deserialize, Serialize};

use super::names;
use super::node::{AdminNode, AdminReply, BAD_REQUEST, NO_ANSWER, NOT_FOUND, json};
use crate::access::{Principal, Right, with_place};
use crate::config::nearest;
use crate::json_reply::{
    CallEnd, REFUSED_ARGUMENTS, ReplyForm, comment_and_arguments, is_ref, is_stream,
};
use crate::sharding::{PlacedName, RefNames};
#[cfg(feature = "workflows")]
use crate::workflow::{WorkflowCall, WorkflowMethod};

/// The actor names that a node has registered. A name that runs in several places, such as
/// `carts@eu` and `carts@us`, has an entry for each place.
#[derive(Default)]
pub(crate) struct CallableNames {
    /// The names, keyed by the form that an operator types, such as `carts@eu`.
    names: BTreeMap<String, CallableName>,
    /// The requests that can be sent to each kind of workflow. Only nodes may call the other
    /// methods of the actor that runs a workflow.
    #[cfg(feature = "workflows")]
    pub(crate) workflows: BTreeMap<&'static str, Vec<WorkflowMethod>>,
}

struct CallableName {
    /// The name with its scope, such as `global/carts@eu`.
    full_name: String,
    /// The name that the rights of a client must cover.
    label: &'static str,
    refs: RefNames,
    has_keys: bool,
}

/// An operator's call.
#[message]
#[derive(Clone)]
pub(crate) struct CallRequest {
    pub(crate) key: Option<String>,
    pub(crate) method: String,
    pub(crate) arguments: Vec<u8>,
    pub(crate) idempotency_key: Option<String>,
    pub(crate) timeout: Duration,
}

/// The parts of an actor that the sender of a command may use.
#[derive(Clone, Copy)]
pub(super) struct CallRights {
    sees_private_fields: bool,
    /// Whether the methods without a plain `pub` exist for the sender.
    has_private_methods: bool,
}

/// A method as `quorate methods` lists it. `arguments` and `reply` describe its types as text.
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonMethod {
    pub(crate) name: String,
    pub(crate) arguments: String,
    pub(crate) reply: String,
    pub(crate) comment: String,
    /// The reason why the command cannot call the method.
    pub(crate) obstacle: Option<String>,
}

/// The outcome of a call that the node has begun. If the node answers with an error instead of this
/// type, no method has run.
#[derive(Serialize, Deserialize)]
pub(crate) enum JsonCallEnd {
    Reply(String),
    /// The method has run, and this is the text or the JSON of its `Err`.
    Err(String),
    /// The method has run, but its reply cannot be shown as JSON. The text says why.
    Unprinted(String),
    /// The method may have run, and the call has failed for this reason.
    InDoubt(String),
    /// The turn was undone for this reason, and a repetition would fail in the same way.
    Unsaved(String),
}

enum Callable {
    Actor(&'static str, OwnMethod),
    #[cfg(feature = "workflows")]
    Workflow(WorkflowMethod),
}

impl CallRights {
    /// Returns the rights of the sender of a request. A node has all of them.
    pub(super) fn of<T>(reply: &ReplyPort<T>) -> Self {
        let sender = Principal::of(reply);
        let has = |right| sender.as_ref().is_none_or(|it| it.has(right));
        Self {
            sees_private_fields: has(Right::Read),
            has_private_methods: has(Right::CallPrivate),
        }
    }
}

impl CallableNames {
    pub(crate) fn add(&mut self, name: &PlacedName, has_keys: bool) {
        let name = CallableName {
            full_name: format!("{}/{}", name.scope, name.label),
            label: name.label,
            refs: name.refs.clone(),
            has_keys,
        };
        self.names.insert(with_place(&name.full_name), name);
    }
}

impl AdminNode {
    /// Resolves a name that a client has typed to the label that the client's rights must cover.
    pub(super) fn label_to_call(&self, typed: &str) -> String {
        let name = self.callable(typed);
        name.map_or(typed, |it| it.label).to_owned()
    }

    pub(super) fn methods(&self, name: &str, rights: CallRights) -> AdminReply {
        let methods = self.methods_of(self.callable(name)?, rights)?;
        json(&methods.iter().map(Callable::listed).collect::<Vec<_>>())
    }

    /// Makes a call, and returns its [`JsonCallEnd`].
    pub(super) async fn call(
        &self,
        name: &str,
        call: CallRequest,
        rights: CallRights,
    ) -> AdminReply {
        let style = JsonStyle {
            hides_private: !rights.sees_private_fields,
            quotes_wide_integers: false,
        };
        let found = self.callable(name)?;
        let refused = |why| (BAD_REQUEST, why);
        let key = match (&call.key, found.has_keys) {
            (None, true) => Err(format!("{name} has keys; write one before the method")),
            (Some(_), false) => Err(format!(
                "{name} is a singleton, and takes no key; write the arguments as one object of JSON"
            )),
            (key, _) => Ok(key.as_deref().unwrap_or_default()),
        };
        let key = key.map_err(refused)?;
        let method = choose(self.methods_of(found, rights)?, name, &call.method)?;
        if let Some(why) = method.obstacle() {
            return Err(refused(format!("{} {why}", call.method)));
        }
        let (_, arguments, reply) = method.signature();
        let arguments = arguments.own().layout.read_json(&call.arguments, &[]);
        let arguments = arguments.map_err(|error| refused(error.to_string()))?;
        let (node, timeout) = (self.parts()?, call.timeout);
        let idempotency_key = call.idempotency_key.as_deref();
        let end = match method {
            Callable::Actor(_, method) => {
                let call = EncodedCall {
                    method,
                    arguments,
                    supplied: SuppliedArguments::default(),
                    timeout,
                };
                let called =
                    call_by_name(&node.app, &found.refs.of(key), &call, idempotency_key).await;
                called.map_or_else(CallEnd::Failed, |it| {
                    ReplyForm::new(reply).print(&it, style)
                })
            }
            #[cfg(feature = "workflows")]
            Callable::Workflow(method) => {
                let actors = super::workflows::answers::find(&node.workflows, &found.full_name);
                let call = WorkflowCall {
                    system: &node.app,
                    actors: &actors.ok_or_else(|| refused(format!("{name} is not known here")))?,
                    id: key,
                    arguments,
                    idempotency_key,
                    supplied: SuppliedArguments::default(),
                    timeout,
                    style,
                };
                quorate::host::unthrottled(method.call(call)).await
            }
        };
        json(&JsonCallEnd::of(end, style)?)
    }

    fn callable(&self, typed: &str) -> Result<&CallableName, (u16, String)> {
        let all = &self.parts()?.callable.names;
        let name = names::find(&all.keys().cloned().collect(), &with_place(typed))?;
        all.get(&name).ok_or((NOT_FOUND, name))
    }

    fn methods_of(
        &self,
        name: &CallableName,
        rights: CallRights,
    ) -> Result<Vec<Callable>, (u16, String)> {
        let node = self.parts()?;
        #[cfg(feature = "workflows")]
        if let Some(kind) = name.label.split('@').next()
            && let Some(methods) = node.callable.workflows.get(kind)
        {
            return Ok(methods.iter().cloned().map(Callable::Workflow).collect());
        }
        let methods = methods_of(&node.app, &name.refs.of(""), !rights.has_private_methods);
        Ok(methods
            .into_iter()
            .map(|(name, it)| Callable::Actor(name, it))
            .collect())
    }
}

/// Finds a method by its name. If there is none, returns `NOT_FOUND`, so that the command asks the
/// other nodes, whose program may be newer.
fn choose(mut methods: Vec<Callable>, name: &str, typed: &str) -> Result<Callable, (u16, String)> {
    if let Some(index) = methods.iter().position(|it| it.name() == typed) {
        return Ok(methods.swap_remove(index));
    }
    let advice = match nearest(typed, methods.iter().map(Callable::name)) {
        Some(meant) => format!("did you mean {meant:?}?"),
        None => format!("`quorate methods {name}` lists them"),
    };
    Err((
        NOT_FOUND,
        format!("{name} has no method {typed:?}; {advice}"),
    ))
}

impl Callable {
    fn name(&self) -> &str {
        match self {
            Self::Actor(name, _) => name,
            #[cfg(feature = "workflows")]
            Self::Workflow(method) => &method.name,
        }
    }

    /// Returns the comment, the arguments and the reply.
    fn signature(&self) -> (&'static str, &'static Schema, &'static Schema) {
        match self {
            Self::Actor(_, method) => {
                let (comment, arguments) = comment_and_arguments(method.arguments.schema);
                (comment, arguments, method.reply.schema)
            }
            #[cfg(feature = "workflows")]
            Self::Workflow(method) => (method.comment, method.arguments, method.reply),
        }
    }

    /// Returns the reason why the command cannot call this method, worded to follow its name.
    fn obstacle(&self) -> Option<&'static str> {
        let (_, arguments, reply) = self.signature();
        let both = [arguments, reply];
        if both.iter().any(|it| it.own().layout.has_opaque_part()) {
            Some("has a type without a schema, so only a Rust program can call it")
        } else if both.iter().any(|it| it.contains(&is_stream)) {
            Some("has a stream, so only a program can call it")
        } else {
            let why = "takes a ref to an actor, so only a Rust program can call it";
            arguments.contains(&is_ref).then_some(why)
        }
    }

    fn listed(&self) -> JsonMethod {
        let (comment, arguments, reply) = self.signature();
        let arguments = &arguments.own().text;
        JsonMethod {
            name: self.name().to_owned(),
            arguments: arguments.trim_start_matches("arguments").to_owned(),
            reply: reply.own().text.clone(),
            comment: comment.to_owned(),
            obstacle: self.obstacle().map(str::to_owned),
        }
    }
}

impl JsonCallEnd {
    fn of(end: CallEnd, style: JsonStyle) -> Result<Self, (u16, String)> {
        let hidden = || Self::Err("its text is only for operators".to_owned());
        Ok(match end {
            CallEnd::Storage(..) if style.hides_private => hidden(),
            CallEnd::Handler(error) if style.hides_private && error.is_private() => hidden(),
            CallEnd::Value(json) => Self::Reply(json),
            CallEnd::Error(json) | CallEnd::Storage(json, _) => Self::Err(json),
            CallEnd::Handler(error) => Self::Err(format!("{error} (status {})", error.status())),
            CallEnd::Unprinted(why) => Self::Unprinted(why),
            CallEnd::Failed(it) if it.error == CallError::AlreadyHandled => {
                Self::Unprinted(it.error.to_string())
            }
            CallEnd::Failed(it) if it.error == CallError::NotFound => {
                return Err((NOT_FOUND, it.error.to_string()));
            }
            CallEnd::Failed(FailedCall {
                error: CallError::NotSaved(error),
                ..
            }) if error.is_final() => Self::Unsaved(error.to_string()),
            CallEnd::Failed(it) if it.may_have_been_handled => Self::InDoubt(it.error.to_string()),
            CallEnd::Failed(it) if it.error != CallError::Malformed => {
                return Err((NO_ANSWER, it.error.to_string()));
            }
            CallEnd::Failed(_) | CallEnd::RefusedArguments => {
                return Err((BAD_REQUEST, REFUSED_ARGUMENTS.to_owned()));
            }
        })
    }
}
