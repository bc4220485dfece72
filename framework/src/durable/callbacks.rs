//! [`MethodTaking`]: checks a callback, which is a method such as `Self::paid` that later gets the
//! answer of an effect or the reply to a durable call. Also builds the saved form of a callback.

use std::any::type_name;
use std::ops::Deref;

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::request::{IncomingMethod, stored_name};
use crate::message::Message;
use crate::message::schema::Schema;
use crate::storage::{AnswerForm, AnyValue, Callback};

/// The largest encoded size of the arguments of a reminder, a durable message or an effect.
pub(super) const ARGUMENT_BYTES_MAX: usize = 64 * 1024;
/// The largest encoded size of the extra value that a callback gets in front of its answer.
const VALUE_BYTES_MAX: usize = 4 << 10;

/// A method of `A` whose arguments are the tuple `Arguments`, and perhaps its context. `Form` tells
/// the methods with a context from those without.
#[diagnostic::on_unimplemented(
    message = "this is no method of `{A}` with the arguments `{Arguments}`",
    label = "must take exactly these types, and may take its context",
    note = "write `Self::name`, for a `pub` method that takes its arguments by value"
)]
pub trait MethodTaking<A, Arguments, Form> {}

macro_rules! methods_taking {
    ($($argument:ident),+) => {
        #[diagnostic::do_not_recommend]
        impl<A, F, This, Reply, $($argument),+> MethodTaking<A, ($($argument,)+), (This, Reply)> for F
        where
            F: FnOnce(This, $($argument),+) -> Reply,
            This: Deref<Target = A>,
        {
        }

        #[diagnostic::do_not_recommend]
        impl<A: Actor, F, This, Cx, Reply, $($argument),+>
            MethodTaking<A, ($($argument,)+), (This, Cx, Reply)> for F
        where
            F: FnOnce(This, $($argument,)+ Cx) -> Reply,
            This: Deref<Target = A>,
            Cx: Deref<Target = Context<A>>,
        {
        }
    };
}

methods_taking!(Answer);
methods_taking!(Value, Answer);

impl Callback {
    /// Creates a callback to the method `F`, for answers with this schema. The name of the actor is
    /// filled in later, when the callback is saved.
    pub(super) fn of<A: Actor, F>(answer: &'static Schema) -> Result<Self, String> {
        // `type_name` is the only way to get the name of a function from its type.
        let path = type_name::<F>();
        let name = stored_name(A::RENAMED, path.rsplit([':', '#']).next().unwrap_or(path));
        Self::new(method_of::<A>(name).map(|it| it.name).ok_or(path), answer)
    }

    /// Adds the argument that the method gets in front of the answer.
    pub(super) fn passing<V: Message>(self, value: &V) -> Result<Self, String> {
        check_transparent(V::SCHEMA)?;
        match AnyValue::of(value).map_err(|it| it.to_string())? {
            value if value.size() > VALUE_BYTES_MAX => {
                Err("the value for its method has more than 4 KiB".to_owned())
            }
            value => Ok(Self {
                value: Some(value),
                ..self
            }),
        }
    }

    pub(super) fn new(method: Result<&str, &str>, answer: &'static Schema) -> Result<Self, String> {
        let method = method.map_err(|path| {
            format!("`{path}` is no message; `then` takes a `pub` method of an actor that is not `local`")
        })?;
        check_transparent(answer)?;
        Ok(Self {
            method: method.to_owned(),
            form: AnswerForm::Typed,
            actor: None,
            value: None,
        })
    }
}

pub(crate) fn method_of<A: Actor>(name: &str) -> Option<&'static IncomingMethod<A>> {
    A::WIRE?.methods.iter().find(|method| method.name == name)
}

/// Refuses a type that contains a hand-written `Message`. The arguments of a callback are assembled
/// from schemas alone, and the schema of such a type does not show its layout.
fn check_transparent(schema: &'static Schema) -> Result<(), String> {
    if schema.own().layout.has_opaque_part() {
        let why = "an answer cannot contain a hand-written `Message`; give its output another type";
        return Err(why.to_owned());
    }
    Ok(())
}
