//! [`CallEnd`]: the end of a call in JSON, which the command prints and the gateway answers with.

use quorate::host::RustName::Plain;
use quorate::host::Schema::Named;
use quorate::host::{Body, FailedCall, JsonStyle, Layout, Schema};
use quorate::{CallError, HandlerError, Message, ReadError, SaveError};

/// The message for arguments that fit their schema, and that their Rust types refuse.
pub(crate) const REFUSED_ARGUMENTS: &str = "a value has the right form, but its type refuses it; \
    check the range of dates and times, and the content of fields that take any JSON";

/// The end of a call. In all but the last two cases, the method has run.
pub(crate) enum CallEnd {
    /// The JSON of the reply, or of the content of its `Ok`.
    Value(String),
    /// The JSON of an `Err` whose type is the program's own.
    Error(String),
    Handler(HandlerError),
    /// The JSON of a `SaveError` or a `ReadError`, which is only for operators.
    Storage(String),
    /// The reply has no JSON, for this reason.
    Unprinted(String),
    /// See [`REFUSED_ARGUMENTS`].
    #[cfg_attr(not(feature = "workflows"), expect(dead_code))]
    RefusedArguments,
    Failed(FailedCall),
}

/// The type of a reply, ready for printing.
pub(crate) struct ReplyForm {
    layout: Layout,
    /// The type of the reply, or that of the innermost `Ok` if it is a `Result`.
    #[cfg_attr(not(feature = "gateway"), expect(dead_code))]
    pub(crate) value: &'static Schema,
    /// The type of each `Err`, the outermost first.
    errors: Vec<&'static Schema>,
}

impl From<CallError> for CallEnd {
    fn from(error: CallError) -> Self {
        Self::Failed(FailedCall {
            may_have_been_handled: error.may_have_been_handled(),
            error,
        })
    }
}

impl ReplyForm {
    /// Prepares a type without opaque parts. A `Result` is taken apart, also within an `Ok`.
    pub(crate) fn new(reply: &'static Schema) -> Self {
        let (mut value, mut errors) = (reply, Vec::new());
        while let Schema::Of("result", [ok, error]) = value {
            value = ok;
            errors.push(*error);
        }
        Self {
            layout: Layout::of(reply),
            value,
            errors,
        }
    }

    /// As [`new`](Self::new), but a `Result` is printed as any other enum.
    #[cfg(any(feature = "gateway", feature = "workflows"))]
    pub(crate) fn whole(value: &'static Schema) -> Self {
        Self {
            value,
            errors: Vec::new(),
            ..Self::new(value)
        }
    }

    /// Returns the types of the errors that are the program's own.
    #[cfg(feature = "gateway")]
    pub(crate) fn own_errors(&self) -> impl Iterator<Item = &'static Schema> {
        self.errors.iter().copied().filter(|it| is_own_error(it))
    }

    pub(crate) fn print(&self, reply: &Body, style: JsonStyle) -> CallEnd {
        let printed = self.try_print(reply, style);
        printed.unwrap_or_else(CallEnd::Unprinted)
    }

    fn try_print(&self, reply: &Body, style: JsonStyle) -> Result<CallEnd, String> {
        let json =
            |style| (self.layout.json_as(reply.as_bytes(), style)).map_err(|it| it.to_string());
        let (text, failed) = self.take_apart(json(style)?);
        let Some(error) = failed else {
            return Ok(CallEnd::Value(text));
        };
        if is_own_error(error) {
            return Ok(CallEnd::Error(text));
        }
        // The texts of the framework's errors are private fields.
        let (whole, _) = self.take_apart(json(JsonStyle::default())?);
        if !is::<HandlerError>(error) {
            return Ok(CallEnd::Storage(whole));
        }
        let HandlerFields { status, text } =
            serde_json::from_str(&whole).map_err(|it| it.to_string())?;
        Ok(CallEnd::Handler(HandlerError::new(status, text)))
    }

    /// Returns the JSON within all `Ok`s, or that within an `Err` together with its type.
    fn take_apart(&self, mut json: String) -> (String, Option<&'static Schema>) {
        for error in &self.errors {
            match content(&json, r#"{"Ok":"#) {
                Some(value) => json = value,
                None => return (content(&json, r#"{"Err":"#).unwrap_or(json), Some(error)),
            }
        }
        (json, None)
    }
}

fn is_own_error(error: &'static Schema) -> bool {
    !(is::<HandlerError>(error) || is::<SaveError>(error) || is::<ReadError>(error))
}

#[derive(serde::Deserialize)]
struct HandlerFields {
    status: u16,
    text: String,
}

/// Returns the JSON within that of a variant, if the text begins with that variant's key.
fn content(json: &str, start: &str) -> Option<String> {
    Some(json.strip_prefix(start)?.strip_suffix('}')?.to_owned())
}

/// Returns whether a schema is that of the type `T`. Constants have no lasting addresses.
pub(crate) fn is<T: Message>(schema: &'static Schema) -> bool {
    matches!((schema, T::SCHEMA), (Named(Plain(name), ..), Named(Plain(own), ..)) if name == own)
        && schema.own().layout.shape == T::SHAPE
}

/// Returns the comment and the arguments in the schema of a method.
pub(crate) fn comment_and_arguments(method: &'static Schema) -> (&'static str, &'static Schema) {
    match method {
        Named(_, comment, arguments) => (comment, arguments),
        arguments => ("", arguments),
    }
}

/// Returns whether this is the type of a ref, by which a client could name any actor.
pub(crate) fn is_ref(schema: &Schema) -> bool {
    matches!(schema, Schema::Actor(_) | Schema::Word("address"))
}

pub(crate) fn is_stream(schema: &Schema) -> bool {
    matches!(schema, Schema::Of("stream", _))
}
