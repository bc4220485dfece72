//! [`CallEnd`]: the outcome of a call, with its reply as JSON. The command `quorate` prints the
//! outcome, and the gateway sends it as an HTTP response.

use quorate::durable::{ReadError, SaveError};
use quorate::host::RustName::Plain;
use quorate::host::Schema::Named;
use quorate::host::{Body, FailedCall, JsonStyle, Layout, Schema};
use quorate::message::Message;
use quorate::{CallError, HandlerError};
use serde_json::{Map, Value};

/// The error message for arguments that fit their schema, but that their Rust types cannot decode.
pub(crate) const REFUSED_ARGUMENTS: &str = "a value has the right form, but its type refuses it; \
    check the range of dates and times, and the content of fields that take any JSON";

/// The outcome of a call. The method has run in every case but `RefusedArguments` and `Failed`.
pub(crate) enum CallEnd {
    /// The JSON of the reply, or of the content of its `Ok`.
    Value(String),
    /// The JSON of an `Err` whose type the user's program defines.
    Error(String),
    Handler(HandlerError),
    /// The JSON of a `SaveError` or a `ReadError`, which is only for operators.
    Storage(
        String,
        #[cfg_attr(not(feature = "gateway"), expect(dead_code))] StorageFault,
    ),
    /// The reply cannot be converted to JSON. The string says why.
    Unprinted(String),
    /// See [`REFUSED_ARGUMENTS`].
    #[cfg_attr(not(feature = "workflows"), expect(dead_code))]
    RefusedArguments,
    Failed(FailedCall),
}

/// The kind of a `SaveError` or a `ReadError` that a method has returned.
pub(crate) enum StorageFault {
    /// The store has failed, so a repetition may succeed.
    Transient,
    TooLarge,
    Refused,
    Blocked,
    Unreadable,
}

/// The type of a method's reply, with all that is needed to print such a reply as JSON.
#[derive(Clone)]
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
    /// Prepares the printing of a reply type, which must have no opaque parts. A `Result` is split
    /// into its value and its error, and so is each `Result` that is nested in an `Ok`.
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

    /// Works like [`new`](Self::new), but does not split a `Result`, which is then printed like any
    /// other enum.
    #[cfg(any(feature = "gateway", feature = "workflows"))]
    pub(crate) fn whole(value: &'static Schema) -> Self {
        Self {
            value,
            errors: Vec::new(),
            ..Self::new(value)
        }
    }

    /// Returns those error types of the reply that the user's program defines.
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
        // The framework's errors keep their texts in private fields, which `style` may hide. So the
        // reply is converted again, in the default style.
        let (whole, _) = self.take_apart(json(JsonStyle::default())?);
        if !is::<HandlerError>(error) {
            let fault = StorageFault::of(&whole);
            return Ok(CallEnd::Storage(whole, fault));
        }
        let HandlerFields { status, text } =
            serde_json::from_str(&whole).map_err(|it| it.to_string())?;
        Ok(CallEnd::Handler(HandlerError::new(status, text)))
    }

    /// Unwraps the JSON of nested `Result`s. Returns the content of the innermost `Ok`, or the
    /// content of an `Err` together with the type of that error.
    fn take_apart(&self, mut json: String) -> (String, Option<&'static Schema>) {
        for error in &self.errors {
            if !unwrap_variant(&mut json, r#"{"Ok":"#) {
                unwrap_variant(&mut json, r#"{"Err":"#);
                return (json, Some(error));
            }
        }
        (json, None)
    }
}

impl StorageFault {
    /// Reads the variant from the JSON of the error.
    fn of(json: &str) -> Self {
        let variant: Option<Map<String, Value>> = serde_json::from_str(json).ok();
        match variant
            .as_ref()
            .and_then(|it| Some(it.keys().next()?.as_str()))
        {
            Some("TooLarge") => Self::TooLarge,
            Some("Refused" | "Incomplete") => Self::Refused,
            Some("Blocked") => Self::Blocked,
            Some("Unreadable") => Self::Unreadable,
            _ => Self::Transient,
        }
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

/// Leaves only the content of an enum variant's JSON, and returns true, if `json` begins with
/// `start`, which is the opening brace and the variant's key.
fn unwrap_variant(json: &mut String, start: &str) -> bool {
    let is_variant = json.starts_with(start);
    if is_variant {
        json.pop();
        json.drain(..start.len());
    }
    is_variant
}

/// Returns whether `schema` describes the type `T`. It compares names and shapes rather than
/// pointers, because a constant can have a different address at each use.
pub(crate) fn is<T: Message>(schema: &'static Schema) -> bool {
    matches!((schema, T::SCHEMA), (Named(Plain(name), ..), Named(Plain(own), ..)) if name == own)
        && schema.own().layout.shape == T::SHAPE
}

/// Splits the schema of a method into the method's doc comment and the schema of its arguments.
pub(crate) fn comment_and_arguments(method: &'static Schema) -> (&'static str, &'static Schema) {
    match method {
        Named(_, comment, arguments) => (comment, arguments),
        arguments => ("", arguments),
    }
}

/// Returns whether `schema` describes an actor ref or an address. With a value of such a type, a
/// client could name any actor.
pub(crate) fn is_ref(schema: &Schema) -> bool {
    matches!(schema, Schema::Actor(_) | Schema::Word("address"))
}

pub(crate) fn is_stream(schema: &Schema) -> bool {
    matches!(schema, Schema::Of("stream", _))
}
