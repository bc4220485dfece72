//! [`CallEnd`]: the end of a call in JSON, which the command prints and the gateway answers with.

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
    RefusedArguments,
    Failed(FailedCall),
}

/// The type of a reply, ready for printing.
pub(crate) struct ReplyForm {
    layout: Layout,
    /// The type of the reply, or that of the `Ok` if it is a `Result`.
    #[cfg(feature = "gateway")]
    pub(crate) value: &'static Schema,
    error: Option<&'static Schema>,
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
    /// Prepares a type without opaque parts. A `Result` is taken apart.
    pub(crate) fn new(reply: &'static Schema) -> Self {
        match reply {
            #[cfg_attr(not(feature = "gateway"), expect(unused_variables))]
            Schema::Of("result", [value, error]) => Self {
                #[cfg(feature = "gateway")]
                value,
                error: Some(error),
                ..Self::whole(reply)
            },
            _ => Self::whole(reply),
        }
    }

    /// As [`new`](Self::new), but a `Result` is printed as any other enum.
    pub(crate) fn whole(value: &'static Schema) -> Self {
        Self {
            layout: Layout::of(value),
            #[cfg(feature = "gateway")]
            value,
            error: None,
        }
    }

    /// Returns the type of the `Err`, if it is the program's own.
    pub(crate) fn own_error(&self) -> Option<&'static Schema> {
        self.error.filter(|error| {
            !(is::<HandlerError>(error) || is::<SaveError>(error) || is::<ReadError>(error))
        })
    }

    pub(crate) fn print(&self, reply: &Body, style: JsonStyle) -> CallEnd {
        let printed = self.try_print(reply, style);
        printed.unwrap_or_else(CallEnd::Unprinted)
    }

    fn try_print(&self, reply: &Body, style: JsonStyle) -> Result<CallEnd, String> {
        let json =
            |style| (self.layout.json_as(reply.as_bytes(), style)).map_err(|it| it.to_string());
        let text = json(style)?;
        let Some(error) = self.error else {
            return Ok(CallEnd::Value(text));
        };
        if let Some(value) = content(&text, r#"{"Ok":"#) {
            return Ok(CallEnd::Value(value));
        }
        let content = |text: &str| content(text, r#"{"Err":"#).unwrap_or_default();
        if self.own_error().is_some() {
            return Ok(CallEnd::Error(content(&text)));
        }
        // The texts of the framework's errors are private fields.
        let whole = content(&json(JsonStyle::default())?);
        if !is::<HandlerError>(error) {
            return Ok(CallEnd::Storage(whole));
        }
        let HandlerFields { status, text } =
            serde_json::from_str(&whole).map_err(|it| it.to_string())?;
        Ok(CallEnd::Handler(HandlerError::new(status, text)))
    }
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
    matches!((schema, T::SCHEMA), (Schema::Named(name, ..), Schema::Named(own, ..)) if name == own)
        && schema.own().layout.shape == T::SHAPE
}

/// Returns the comment and the arguments in the schema of a method.
pub(crate) fn comment_and_arguments(method: &'static Schema) -> (&'static str, &'static Schema) {
    match method {
        Schema::Named(_, comment, arguments) => (comment, arguments),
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
