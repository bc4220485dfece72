//! [`Operation`]: one route as the program has listed it, without the types of its actor.

use std::any::Any;
use std::sync::Arc;

use axum::response::Response;
use futures_util::future::BoxFuture;
use quorate::System;
use quorate::host::{Body, EncodeError, Layout, Schema};
use quorate::streams::Position;

use super::problem::HttpProblem;
use super::route::RouteCall;
use crate::config::nearest;
use crate::json_reply::{ReplyForm, is, is_ref, is_stream};

pub(super) type RouteAnswer = Result<Response, HttpProblem>;
pub(super) type RouteHandler =
    Arc<dyn Fn(RouteCall) -> BoxFuture<'static, RouteAnswer> + Send + Sync>;
type SupplyValue = Arc<dyn Fn(&dyn Any) -> Result<Body, EncodeError> + Send + Sync>;

/// Checks that a name is registered, and returns whether some of its actors are *confined*, so that
/// their data must stay in certain regions.
pub(super) type CheckName = Arc<dyn Fn(&System) -> Result<bool, String> + Send + Sync>;

#[derive(Clone)]
pub(super) struct Operation {
    pub(super) path: String,
    /// The path with the present name of a renamed method. `path` has the stored name.
    pub(super) renamed_path: Option<String>,
    pub(super) kind: OperationKind,
    /// Whether a `PostOnce` also takes a request without an `Idempotency-Key`.
    pub(super) allows_missing_key: bool,
    /// Whether this runs a function of the program rather than a method of an actor.
    pub(super) is_function: bool,
    pub(super) comment: &'static str,
    /// The arguments of a method, or the body of a function.
    pub(super) arguments: &'static Schema,
    pub(super) supplied: Vec<SuppliedArgument>,
    /// The form of the reply. For server-sent events, this describes only the rest of the reply,
    /// such as an error that is returned instead of the stream.
    pub(super) reply: ReplyForm,
    /// The type of the server-sent events.
    pub(super) item: Option<ReplyForm>,
    /// The first mistake that showed while the program listed the route.
    pub(super) mistake: Option<String>,
    pub(super) check_name: Option<CheckName>,
    pub(super) handler: RouteHandler,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OperationKind {
    /// A GET, with the arguments in its query.
    Get,
    /// As `Get`, and the answer is a subscription.
    Events,
    /// A POST that refuses an `Idempotency-Key`.
    Post,
    /// A POST that needs an `Idempotency-Key`.
    PostOnce,
    /// A POST that is safe to repeat without an `Idempotency-Key`, and ignores that header.
    #[cfg(feature = "workflows")]
    PostRepeatable,
}

/// An argument that the program supplies, from the value of its extractor.
#[derive(Clone)]
pub(super) struct SuppliedArgument {
    pub(super) name: &'static str,
    pub(super) layout: &'static Layout,
    pub(super) value: SupplyValue,
}

impl OperationKind {
    pub(super) fn is_get(self) -> bool {
        matches!(self, Self::Get | Self::Events)
    }

    pub(super) fn verb(self) -> &'static str {
        if self.is_get() { "get" } else { "post" }
    }
}

impl Operation {
    pub(super) fn new(
        path: String,
        kind: OperationKind,
        (comment, arguments, reply): (&'static str, &'static Schema, &'static Schema),
        handler: RouteHandler,
    ) -> Self {
        let mut operation = Self {
            path,
            renamed_path: None,
            kind,
            allows_missing_key: false,
            is_function: false,
            comment,
            arguments,
            supplied: Vec::new(),
            reply: ReplyForm::new(reply),
            item: None,
            mistake: None,
            check_name: None,
            handler,
        };
        operation.refuse_opaque(arguments);
        operation.refuse_opaque(reply);
        operation
    }

    pub(super) fn refuse(&mut self, why: impl Into<String>) {
        self.mistake.get_or_insert_with(|| why.into());
    }

    pub(super) fn allow_missing_key(&mut self) {
        if self.kind != OperationKind::PostOnce {
            self.refuse("`allow_missing_key` follows `post_once`, `write_once` or `signal`");
        }
        self.allows_missing_key = true;
    }

    /// Refuses a type with an opaque part, whose layout is unknown. Even a private opaque field is
    /// refused, because it makes the offsets of all other fields unknown.
    pub(super) fn refuse_opaque(&mut self, schema: &'static Schema) {
        if schema.own().layout.has_opaque_part() {
            self.refuse("one of its types has no JSON, because it implements `Message` by hand, or exceeds the limits of a schema");
        }
    }

    pub(super) fn supply(
        &mut self,
        name: &'static str,
        schema: &'static Schema,
        value: SupplyValue,
    ) {
        let layout = &schema.own().layout;
        let argument = self.open_arguments().find(|it| it.0 == name);
        match argument.map(|it| it.1.own()) {
            Some(own) if own.layout.shape == layout.shape => {}
            Some(own) => self.refuse(format!(
                "`set` supplies `{name}` as `{layout}`, and the method takes `{}`",
                own.text
            )),
            None => {
                let meant = nearest(name, self.open_arguments().map(|it| it.0));
                let advice = meant.map(|it| format!("; did you mean `{it}`?"));
                self.refuse(format!(
                    "it has no argument `{name}` that `set` could supply{}",
                    advice.unwrap_or_default()
                ));
            }
        }
        self.supplied.push(SuppliedArgument {
            name,
            layout,
            value,
        });
    }

    /// Returns the indexes of the arguments that `set` supplies.
    pub(super) fn supplied_indexes(&self) -> Vec<u32> {
        let is_supplied = |name| self.supplied.iter().any(|it| it.name == name);
        let all = (0..).zip(self.all_arguments());
        (all.filter_map(|(index, (name, _))| is_supplied(name).then_some(index))).collect()
    }

    /// Returns the argument in which a subscription passes its position.
    pub(super) fn position(&self) -> Option<&'static str> {
        let mut arguments = self.all_arguments();
        let position =
            arguments.find(|it| self.kind == OperationKind::Events && is::<Position>(it.1));
        position.map(|it| it.0)
    }

    /// Returns the arguments that a client sends.
    pub(super) fn open_arguments(&self) -> impl Iterator<Item = (&'static str, &'static Schema)> {
        let is_supplied = |name| self.supplied.iter().any(|it| it.name == name);
        let position = self.position();
        (self.all_arguments()).filter(move |it| !is_supplied(it.0) && Some(it.0) != position)
    }

    fn all_arguments(&self) -> impl Iterator<Item = (&'static str, &'static Schema)> + use<> {
        let (names, types) = match *self.arguments {
            Schema::Arguments(names, types) => (names, types),
            _ => (&[][..], &[][..]),
        };
        names.iter().copied().zip(types.iter().copied())
    }

    /// Returns the names of the parameters in the path.
    pub(super) fn path_parameters(&self) -> impl Iterator<Item = &str> {
        self.path.split('/').filter_map(parameter)
    }

    /// Returns the path without the names of its parameters, as the router compares it.
    pub(super) fn pattern(&self) -> String {
        let segments = self
            .path
            .split('/')
            .map(|it| parameter(it).map_or(it, |_| "{}"));
        segments.collect::<Vec<_>>().join("/")
    }

    /// Returns the OpenAPI `operationId`: the path without its parameters, joined by underscores.
    /// The path of a function may name only a resource, so its id also has the verb and a trailing
    /// parameter, as in `get_orders_by_id`.
    pub(super) fn id(&self) -> String {
        let segments = self.path.split('/').skip(1);
        let mut words: Vec<_> = segments
            .clone()
            .filter(|it| parameter(it).is_none())
            .collect();
        if self.is_function {
            words.insert(0, self.kind.verb());
            let last = segments.last().and_then(parameter);
            words.extend(last.into_iter().flat_map(|it| ["by", it]));
        }
        words.join("_").replace(['-', '.', '~'], "_")
    }

    /// Checks the path and the arguments. The error is worded to follow "the route cannot be
    /// served:".
    pub(super) fn check(&self) -> Result<(), String> {
        self.mistake.clone().map_or(Ok(()), Err)?;
        let is_word = |it: &str| {
            !it.is_empty()
                && (it.chars()).all(|it| it.is_ascii_alphanumeric() || "_-.~".contains(it))
        };
        let is_valid = |path: &str| {
            path.split('/')
                .all(|it| is_word(parameter(it).unwrap_or(it)))
        };
        if !self.path.strip_prefix('/').is_some_and(is_valid) {
            return Err(
                "its path must be like `/rooms/{room}/say`, with names in ASCII".to_owned(),
            );
        }
        if self.kind == OperationKind::Events && self.position().is_none() {
            return Err("its method must take a `Position`".to_owned());
        }
        let mut replies = [&self.reply].into_iter().chain(&self.item);
        if replies.any(|it| it.own_errors().count() > 1) {
            return Err(
                "its reply has two types of errors of your own; join them in one enum".to_owned(),
            );
        }
        if self.arguments.contains(&is_nested_option) {
            return Err("it takes an option within an option, which JSON cannot tell from `None`; use an enum".to_owned());
        }
        if !matches!(self.arguments, Schema::Arguments(..)) {
            return check_input(self.arguments).map_err(|why| format!("its body {why}"));
        }
        for (name, schema) in self.open_arguments() {
            let mistake = |why| {
                format!("its argument `{name}` {why}; supply it by `set`, or change the method")
            };
            check_input(schema).map_err(mistake)?;
            if self.kind.is_get() && !is_scalar(schema) {
                return Err(mistake("does not fit into the query of a GET"));
            }
            if self.kind == OperationKind::Events && name == "after" {
                return Err(mistake("has the name of the position in the query"));
            }
        }
        Ok(())
    }
}

fn parameter(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

/// Checks that a client may choose any value of a type. The error is worded to follow a subject
/// such as "its body".
fn check_input(schema: &Schema) -> Result<(), &'static str> {
    let has_private = |schema: &Schema| match schema {
        Schema::Struct(fields) => fields.iter().any(|it| it.is_private),
        Schema::Enum(all) => all.iter().flat_map(|it| it.fields).any(|it| it.is_private),
        _ => false,
    };
    if schema.contains(&is_ref) {
        Err("has a ref, by which a client could name any actor")
    } else if schema.contains(&is_stream) {
        Err("has a stream")
    } else if schema.contains(&has_private) {
        Err("has a private field, which a client must not set")
    } else {
        Ok(())
    }
}

/// Strips names, boxes and newtypes from a schema, which leaves its JSON the same.
fn unwrapped(schema: &Schema) -> &Schema {
    match schema {
        Schema::Named(.., content) | Schema::Of("box" | "archive" | "nonzero", [content]) => {
            unwrapped(content)
        }
        Schema::Struct([only]) if only.name == "0" => unwrapped(only.schema),
        other => other,
    }
}

fn is_nested_option(schema: &Schema) -> bool {
    matches!(schema, Schema::Of("option", [content]) if matches!(unwrapped(content), Schema::Of("option", _)))
}

/// Returns whether each value of a type can be written as a string in a query. `None` is written by
/// leaving the parameter out.
fn is_scalar(schema: &Schema) -> bool {
    match unwrapped(schema) {
        Schema::Word(word) => !matches!(*word, "()" | "json" | "serde"),
        Schema::Of("option", [content]) => is_scalar(content),
        Schema::Of("vec", [Schema::Word("u8")]) => true,
        Schema::Enum(variants) => variants.iter().all(|it| it.fields.is_empty()),
        _ => false,
    }
}
