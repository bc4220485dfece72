//! Builds the OpenAPI 3.1 document of a gateway, and checks each operation for mistakes on the way.

use std::collections::BTreeMap;

use quorate::host::{JsonStyle, Schema};
use serde_json::{Value, json};

use super::builder::GatewayError;
use super::components::{Components, PROBLEM, described, is_optional, reference};
use super::operation::{Operation, OperationKind};
use super::{events, problem};
use crate::json_reply::ReplyForm;

pub(super) fn document(
    operations: &[&Operation],
    style: JsonStyle,
    title: &str,
    version: &str,
) -> Result<Value, GatewayError> {
    let types = operations.iter().flat_map(|it| {
        let replies = [&it.reply].into_iter().chain(&it.item);
        let replies = replies.flat_map(|it| it.own_errors().chain([it.value]));
        replies.chain([it.arguments])
    });
    let mut components = Components::new(types, style);
    let (mut paths, mut ids, mut patterns) = (json!({}), BTreeMap::new(), BTreeMap::new());
    for operation in operations {
        let mistake = |why| GatewayError::new(operation, why);
        operation.check().map_err(mistake)?;
        if let Some(other) = ids.insert(operation.id(), &operation.path) {
            return Err(mistake(format!(
                "clients would know both it and {other} as `{}`; give one of them another path",
                operation.id()
            )));
        }
        let (path, verb) = (&operation.path, operation.kind.verb());
        let first = *patterns.entry(operation.pattern()).or_insert(path);
        if first != path || paths[path].get(verb).is_some() {
            let why = format!("{first} takes the same requests; give one of them another path");
            return Err(mistake(why));
        }
        paths[path][verb] = describe(operation, &mut components).map_err(mistake)?;
    }
    let mut schemas = components.into_schemas();
    schemas.insert(PROBLEM.to_owned(), problem_details());
    Ok(json!({
        "openapi": "3.1.0",
        "info": { "title": title, "version": version },
        "paths": paths,
        "components": { "schemas": schemas },
    }))
}

fn describe(operation: &Operation, components: &mut Components) -> Result<Value, String> {
    let text = json!({ "type": "string", "minLength": 1 });
    let in_path = operation.path_parameters();
    let mut parameters: Vec<_> = in_path
        .map(|it| parameter(it, "path", true, &text))
        .collect();
    let mut whole = json!({ "operationId": operation.id() });
    if operation.kind.is_get() {
        for (name, schema) in operation.open_arguments() {
            // A query has no `null`.
            let value = match schema {
                Schema::Of("option", [content]) => components.of(content)?,
                _ => components.of(schema)?,
            };
            parameters.push(parameter(name, "query", !is_optional(schema), &value));
        }
    } else {
        let body = match operation.arguments {
            Schema::Arguments(..) => components.arguments(operation.open_arguments())?,
            body => components.of(body)?,
        };
        whole["requestBody"] =
            json!({ "required": true, "content": content("application/json", &body) });
    }
    if operation.kind == OperationKind::PostOnce {
        let about =
            "A new text for each request, such as a UUID, and the same one when you repeat it.";
        parameters.push(described(
            parameter(
                "Idempotency-Key",
                "header",
                !operation.allows_missing_key,
                &text,
            ),
            about,
        ));
    }
    if operation.kind == OperationKind::Events {
        let about = "The id of the event after which to begin, or a count such as `last-50`.";
        parameters.push(described(parameter("after", "query", false, &text), about));
        let about = "Takes the place of `after`. An EventSource sends it when it connects again.";
        parameters.push(described(
            parameter("Last-Event-ID", "header", false, &text),
            about,
        ));
    }
    if !parameters.is_empty() {
        whole["parameters"] = parameters.into();
    }
    whole["responses"] = responses(&operation.reply, operation.item.as_ref(), components)?;
    Ok(described(whole, operation.comment))
}

fn responses(
    reply: &ReplyForm,
    item: Option<&ReplyForm>,
    components: &mut Components,
) -> Result<Value, String> {
    let success = match item {
        None => response(
            "The reply.",
            "application/json",
            &components.of(reply.value)?,
        ),
        Some(item) => {
            let about = "Server-sent events. The data of an event without a name is the JSON of `x-item-schema`.";
            let mut events = response(about, events::MEDIA_TYPE, &json!({ "type": "string" }));
            events["content"][events::MEDIA_TYPE]["x-item-schema"] = components.of(item.value)?;
            if let Some(error) = item.own_errors().next() {
                events["content"][events::MEDIA_TYPE]["x-error-schema"] = components.of(error)?;
            }
            events
        }
    };
    let failure = response(
        "The request has failed.",
        problem::MEDIA_TYPE,
        &reference(PROBLEM),
    );
    let mut responses = json!({ "200": success, "default": failure });
    if let Some(error) = reply.own_errors().next() {
        let error = json!({ "type": "object", "properties": { "error": components.of(error)? } });
        let about = "With the code `error`, the method has returned the error in `error`.";
        responses["409"] = response(
            about,
            problem::MEDIA_TYPE,
            &json!({ "allOf": [reference(PROBLEM), error] }),
        );
    }
    Ok(responses)
}

fn parameter(name: &str, place: &str, is_required: bool, schema: &Value) -> Value {
    json!({ "name": name, "in": place, "required": is_required, "schema": schema })
}

fn response(description: &str, media_type: &str, schema: &Value) -> Value {
    json!({ "description": description, "content": content(media_type, schema) })
}

fn content(media_type: &str, schema: &Value) -> Value {
    json!({ media_type: { "schema": schema } })
}

fn problem_details() -> Value {
    let text = |about| described(json!({ "type": "string" }), about);
    let handled = json!({ "type": "string", "enum": ["no", "maybe", "yes"] });
    json!({
        "description": "Problem details by RFC 9457. After the status 429, 503 or 504, repeat the request with the same Idempotency-Key, unless `handled` is `yes`. Repeat it also after a 408, a 429 or any 5xx that lacks these details, because that answer is from a proxy.",
        "type": "object",
        "properties": {
            "title": text("The name of the status."),
            "status": { "type": "integer", "format": "int32" },
            "code": text("The kind of the problem, such as `invalid_input`."),
            "handled": described(handled, "Whether the actor has handled this request. With an Idempotency-Key, `yes` says that this answer is final; after `no`, an earlier request with the key may still have run."),
            "detail": text("An explanation for people."),
            "instance": text("The id under which the server's log has the reason."),
            "error": { "description": "With the code `error`, the method's own error." },
            "pointer": text("The JSON Pointer of a wrong value in the request."),
        },
        "required": ["title", "status", "code", "handled", "detail"],
    })
}
