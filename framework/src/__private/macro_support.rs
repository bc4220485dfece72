//! Traits and wrapper types for the code that the annotations generate.
//!
//! They control where compiler errors appear. The generated code uses a type in many places, and if
//! the type is wrong, each use would be an error of its own. Here each requirement is checked by a
//! single trait bound, so that the compiler reports it once, at the user's type.
//!
//! Nothing here is public API.

use std::time::Duration;

use crate::actor::Actor;
use crate::actor::start::spec::{ChildSpec, Spec};
use crate::header::exit::ExitReason;
use crate::supervision::Supervisor;

/// Requires an actor. The annotation on a struct calls it, so that a missing annotation on the impl
/// is an error at the name of the struct.
pub const fn expect_actor<A: Actor>() {}

/// Checks that an argument or a reply is `Send`. If not, [`Checked`] prevents further errors.
pub const fn expect_send<T: MovesBetweenThreads>() -> bool {
    true
}

/// `Send`, with the error for an argument or a reply.
#[diagnostic::on_unimplemented(
    message = "a message moves between threads, and `{Self}` cannot",
    label = "write `Arc` instead of `Rc`, and `dyn Trait + Send` for a trait object"
)]
pub trait MovesBetweenThreads {}

#[diagnostic::do_not_recommend]
impl<T: Send> MovesBetweenThreads for T {}

/// An alias of `Self` that depends on a check. If `CHECK` fails to compile, uses add no errors.
pub trait Checked<const CHECK: bool> {
    /// `Self`.
    type Type;
}

impl<T> Checked<true> for T {
    type Type = T;
}

/// Checks that an actor is `Send`. Its generated impl is the only place that reports a violation.
///
/// The other generated impls have this trait as a bound, and so may assume `Send`. The bound is
/// satisfied even if the impl of this trait is an error. The lifetime has no meaning: it only keeps
/// the compiler from checking the supertrait again at each bound.
pub trait ActorMovesBetweenThreads<'a>: Send {}

/// Checks that child number `INDEX` of the supervisor `S` is an actor, so that a wrong type is only
/// one error. It works like [`ActorMovesBetweenThreads`].
pub trait ChildOf<'a, S, const INDEX: usize>: Actor {}

/// Implemented for each annotated impl. The compiler quotes the name when two of them conflict.
#[allow(non_camel_case_types, reason = "the name is a sentence")]
pub trait OneActorImplOnly_WriteAPlainImplForTheRest {}

/// No type has this trait. Calling a private method through a ref requires it, and gets this error.
#[diagnostic::on_unimplemented(
    message = "this method of the actor is not a message: only visible methods are messages",
    label = "write `pub` or `pub(crate)` before the method's `fn`"
)]
pub trait Visible {}

/// `Clone`, with the error for an argument of `#[init]`.
#[diagnostic::on_unimplemented(
    message = "each restart needs a clone of the arguments of `#[init]`, and `{Self}` is not `Clone`",
    label = "remove `#[init]`, and start the actor once with `ChildSpec::from_fn(|cx| ..)`",
    note = "`ChildSpec::from_value(actor)` starts an actor that you have made already",
    note = "to keep restarts, derive `Clone`, pass an `Arc`, or make the value within `#[init]`"
)]
pub trait InitArgument: Sized {
    /// A constant, because a method would be one more function to compile for each type.
    const CLONE: fn(&Self) -> Self;
}

#[diagnostic::do_not_recommend]
impl<T: Clone> InitArgument for T {
    const CLONE: fn(&Self) -> Self = T::clone;
}

/// Checks a parameter of `#[stopped]` whose type is written as `ExitReason`, without `&`. Such a
/// parameter is an error, unless the name is an alias of the reference type.
#[diagnostic::on_unimplemented(
    message = "`#[stopped]` borrows the reason",
    label = "write `&ExitReason`"
)]
pub trait BorrowedReason<'a> {
    /// Returns the reason as it is.
    fn pass(reason: &'a ExitReason) -> Self;
}

#[diagnostic::do_not_recommend]
impl<'a> BorrowedReason<'a> for &'a ExitReason {
    fn pass(reason: &'a ExitReason) -> Self {
        reason
    }
}

/// Wraps the function `spec` of a child that has `#[child(default)]`.
///
/// The inherent `make` applies if `spec` has no parameters. Otherwise the compiler falls back to
/// the `make` of [`NeedsArguments`], whose unsatisfiable bound produces the error message.
#[derive(Debug)]
pub struct DefaultSpec<F>(pub F);

impl<S, F: FnOnce() -> S> DefaultSpec<F> {
    /// Makes the spec of the child `A`.
    pub fn make<A>(self) -> S {
        (self.0)()
    }
}

/// See [`DefaultSpec`].
pub trait NeedsArguments: Sized {
    /// Never runs: the program does not compile.
    fn make<A: Actor + WithoutArguments>(self) -> ChildSpec<A> {
        unreachable!("no type is `WithoutArguments`")
    }
}

impl<F> NeedsArguments for DefaultSpec<F> {}

/// The bound that produces the error of [`NeedsArguments`]. No type implements it.
#[diagnostic::on_unimplemented(
    message = "`#[child(default)]` passes no arguments, but `{Self}::spec` needs some",
    label = "remove `default`, and pass this child's spec to the `spec` of the supervisor"
)]
pub trait WithoutArguments {}

/// A child that `#[child(intensity = ..)]` applies to.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a supervisor, so it has no `intensity`",
    label = "has no children to restart",
    note = "to limit the restarts of this child, write `intensity` and `period` in `#[supervisor(...)]`"
)]
pub trait HasIntensity {}

#[diagnostic::do_not_recommend]
impl<S: Supervisor> HasIntensity for S {}

/// Sets the restart limit in the spec of the supervisor `S`.
pub fn with_intensity<S: HasIntensity, C: Spec>(
    mut spec: C,
    intensity: u32,
    period: Duration,
) -> C {
    spec.set_intensity(intensity, period);
    spec
}

/// Starts an actor that has no `#[init]`.
///
/// The lifetime has no meaning. With it, the compiler checks the bound where `spec()` is called,
/// and not where it is generated: an actor without `Default` can still use `spec_with`.
///
/// A struct with an `#[autosaved]` field gets an impl that uses the defaults of its fields. If the
/// struct has `Default` too, this impl sets `IS_UNUSED`, so as not to overlap the blanket impl.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `#[init]` and no `Default`",
    label = "`spec()` does not know how to start it",
    note = "derive `Default`, mark an associated function with `#[init]`, or write `{Self}::spec_with(move || ...)`"
)]
pub trait StartsAsDefault<'a, const IS_UNUSED: bool = false>: Sized {
    /// Returns the new actor.
    fn start() -> Self;
}

impl<T: Default> StartsAsDefault<'_> for T {
    fn start() -> Self {
        Self::default()
    }
}

/// Tells whether a non-generic type implements `Default`. If it does, the compiler uses the
/// inherent constant of this struct, and otherwise the constant of [`LacksDefault`].
#[derive(Debug)]
pub struct DefaultProbe<T>(T);

impl<T: Default> DefaultProbe<T> {
    /// See [`DefaultProbe`].
    pub const HAS_DEFAULT: bool = true;
}

/// See [`DefaultProbe`].
pub trait LacksDefault {
    /// See [`DefaultProbe`].
    const HAS_DEFAULT: bool = false;
}

impl<T> LacksDefault for DefaultProbe<T> {}

/// Defines the handle of an actor. If the program already has a type of that name, the compiler's
/// error quotes this macro's name. The name is the only way to show the remedy in that error.
#[doc(hidden)]
#[macro_export]
macro_rules! __if_the_name_is_taken_write_handle_eq_OtherName_in_the_actor_attribute {
    ($(#[$attribute:meta])* pub struct $name:ident $($rest:tt)*) => {
        $(#[$attribute])* pub struct $name $($rest)*
    };
}

/// Defines the message enum of an actor. The macro's name shows the remedy if the name is taken.
#[doc(hidden)]
#[macro_export]
macro_rules! __if_the_name_is_taken_write_message_eq_OtherName_in_the_actor_attribute {
    ($(#[$attribute:meta])* pub enum $name:ident $($rest:tt)*) => {
        $(#[$attribute])* pub enum $name $($rest)*
    };
}
