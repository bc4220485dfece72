//! Tells the actor's [`Context`] from other items of that name, for errors that name the remedy.
//!
//! The macro knows a context only by its spelling, which may also be an alias of the program, a
//! type of another crate, or a trait such as that of anyhow.

use std::fmt;
use std::marker::PhantomData;

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::supervision::TaskSupervisor;

/// Passes the context to a parameter `&T`, if the spelling of `T` leaves a doubt.
#[derive(Debug)]
pub struct ContextProbe<T: ?Sized>(PhantomData<T>);

impl<T> ContextProbe<T> {
    /// The one place that requires `T` to be the context.
    #[inline]
    pub fn pass<A: Actor>(cx: &mut Context<A>) -> &mut T
    where
        T: ContextOf<A>,
    {
        T::from_context(cx)
    }
}

/// Leaves the context as it is for an alias of a trait object, to which the compiler coerces it.
pub trait UnsizedContext {
    /// See [`UnsizedContext`].
    #[inline]
    fn pass<A: Actor>(cx: &mut Context<A>) -> &mut Context<A> {
        cx
    }
}

impl<T: ?Sized> UnsizedContext for ContextProbe<T> {}

#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the context of this actor, and an argument cannot be borrowed",
    label = "remove the `&`, and pass a clone",
    note = "for the actor's own context, write `&mut quorate::Context<Self>`"
)]
pub trait ContextOf<A: Actor> {
    fn from_context(cx: &mut Context<A>) -> &mut Self;
}

#[diagnostic::do_not_recommend]
impl<A: Actor> ContextOf<A> for Context<A> {
    #[inline]
    fn from_context(cx: &mut Self) -> &mut Self {
        cx
    }
}

/// Requires that the name `Context` is ours. Its argument is `Context::context(Ok(()), "")`.
///
/// The argument is valid for our type, for the trait of anyhow, and by [`ForeignName`] for all
/// other types. A use of a trait as a type would be an error in the compiler's own words.
pub fn expect_context_name<T: IsOwnName>(_: T) {}

/// One instance is enough, and so the function hides no extension method of a program's contexts.
#[doc(hidden)]
impl Context<TaskSupervisor> {
    pub fn context(_: Result<(), fmt::Error>, _: &str) -> OwnName {
        OwnName
    }
}

/// See [`expect_context_name`].
pub trait ForeignName {
    /// See [`expect_context_name`].
    fn context(_: Result<(), fmt::Error>, _: &str) {}
}

impl<T: ?Sized> ForeignName for T {}

#[derive(Debug)]
pub struct OwnName;

#[diagnostic::on_unimplemented(
    message = "another import of `Context`, such as anyhow's, hides the context of the actor",
    label = "write `use anyhow::Context as _;` in the imports, or `quorate::Context<Self>` here"
)]
pub trait IsOwnName {}

#[diagnostic::do_not_recommend]
impl IsOwnName for OwnName {}
