//! Traits and wrapper types for the code that the annotations generate.
//!
//! They place compiler errors. A type that cannot travel between nodes is used in many places of
//! the generated code, and each use would be an error of its own. Here each requirement is one
//! trait bound, so that the compiler reports it once, at the user's type.
//!
//! Nothing here is public API.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use rkyv::api::high::HighValidator;
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{BoxedError, Error, Fallible};
use rkyv::with::{ArchiveWith, DeserializeWith, SerializeWith};
use rkyv::{Place, Portable};

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::request::reply::ReplyPort;
use crate::actor::spec::{ChildSpec, Spec};
use crate::message::collections::{Collected, Collection};
use crate::message::schema::Schema;
use crate::message::{
    Archiver, Argument, Arguments, Body, DecodeError, EncodeError, FrameBuf, Message,
};
use crate::supervision::Supervisor;

/// Names the type of argument number `INDEX` of a message method. The one place that requires it to
/// travel between nodes.
pub trait HasArgument<const INDEX: usize>: 'static {
    /// The type that the argument has while its message waits.
    type Argument: RemoteArgument;
}

/// Holds argument number `INDEX` of the message method `M`. Its archive is that of the argument.
pub struct ArgumentOf<M: HasArgument<INDEX>, const INDEX: usize>(pub M::Argument);

/// Names the argument tuple of a message method.
pub trait HasArguments {
    /// A tuple of [`ArgumentOf`].
    type Arguments: Arguments;
}

/// Names the reply of a message method. The one place that requires it to travel between nodes.
pub trait HasReply {
    /// The type of the reply.
    type Reply: RemoteReply;

    /// The shape of the reply.
    const SHAPE: u64 = <Self::Reply as RemoteReply>::SHAPE;
    /// The schema of the reply.
    const SCHEMA: &'static Schema = <Self::Reply as RemoteReply>::SCHEMA;
}

/// Appends the archive of a reply of the method `M`.
///
/// # Errors
/// See [`EncodeError`].
pub fn encode_reply_of<M: HasReply>(
    reply: &M::Reply,
    buf: &mut FrameBuf<'_>,
) -> Result<(), EncodeError> {
    reply.encode(buf)
}

/// Validates and deserialises a reply of the method `M`.
///
/// # Errors
/// The bytes are malformed.
pub fn decode_reply_of<M: HasReply>(body: &Body) -> Result<M::Reply, DecodeError> {
    M::Reply::decode(body)
}

/// Requires an actor. The annotation on a struct calls it, so that a missing annotation on the impl
/// is an error at the name of the struct.
pub const fn expect_actor<A: Actor>() {}

/// The one place that requires an actor to be `Send`.
///
/// The other generated impls have this trait as a condition, and so may assume `Send`. The
/// condition holds even if the impl of this trait is an error. The lifetime has no meaning: it
/// keeps the compiler from checking the supertrait again at each condition.
pub trait ActorMovesBetweenThreads<'a>: Send {}

/// The one place that requires child number `INDEX` of the supervisor `S` to be an actor. It works
/// like [`ActorMovesBetweenThreads`].
pub trait ChildOf<'a, S, const INDEX: usize>: Actor {}

/// The condition of the stand-ins for methods that are no messages. No type has it.
#[diagnostic::on_unimplemented(
    message = "this method of the actor is not a message: only visible methods are messages",
    label = "write `pub` or `pub(crate)` before the method's `fn`"
)]
pub trait Visible {}

/// Holds the function `spec` of a `#[child(default)]`.
///
/// The compiler prefers the inherent `make`. If `spec` has parameters, it takes that of
/// [`NeedsArguments`], whose condition is the error.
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

/// The condition of [`NeedsArguments`]. No type has it.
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
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `#[init]` and no `Default`",
    label = "`spec()` does not know how to start it",
    note = "derive `Default`, mark an associated function with `#[init]`, or write `{Self}::spec_with(move || ...)`"
)]
pub trait StartsAsDefault<'a>: Sized {
    /// Returns the new actor.
    fn start() -> Self;
}

impl<T: Default> StartsAsDefault<'_> for T {
    fn start() -> Self {
        Self::default()
    }
}

/// Answers with a reply that is not a `Result`.
///
/// Generated code calls `port.__finish_result(..)` for every method. For a `Result` that is the
/// method of [`ReplyPort`] itself, which reports the error of a cast. The compiler prefers it to
/// this one.
pub trait FinishResult<T> {
    /// Sends the reply. The context and the name of the method are not used.
    fn __finish_result<A: Actor>(self, cx: &mut Context<A>, method: &'static str, reply: T);
}

impl<T> FinishResult<T> for ReplyPort<T> {
    #[inline]
    fn __finish_result<A: Actor>(self, _: &mut Context<A>, _: &'static str, reply: T) {
        self.send(reply);
    }
}

impl<M: HasArgument<INDEX>, const INDEX: usize> fmt::Debug for ArgumentOf<M, INDEX> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ArgumentOf")
    }
}

impl<M: HasArgument<INDEX>, const INDEX: usize> rkyv::Archive for ArgumentOf<M, INDEX> {
    type Archived = <M::Argument as RemoteArgument>::Archived;
    type Resolver = <M::Argument as RemoteArgument>::Resolver;

    fn resolve(&self, resolver: Self::Resolver, out: Place<Self::Archived>) {
        self.0.resolve(resolver, out);
    }
}

impl<'a, 'b, M: HasArgument<INDEX>, const INDEX: usize> rkyv::Serialize<Archiver<'a, 'b>>
    for ArgumentOf<M, INDEX>
{
    fn serialize(&self, archiver: &mut Archiver<'a, 'b>) -> Result<Self::Resolver, BoxedError> {
        self.0.serialize(archiver)
    }
}

impl<M: HasArgument<INDEX>, const INDEX: usize> Argument for ArgumentOf<M, INDEX> {
    const SHAPE: u64 = <M::Argument as RemoteArgument>::SHAPE;
    const SCHEMA: &'static Schema = <M::Argument as RemoteArgument>::SCHEMA;

    fn take(archived: &Self::Archived, body: &Body) -> Result<Self, DecodeError> {
        M::Argument::take(archived, body).map(Self)
    }
}

/// [`Argument`] without rkyv's traits as supertraits: the compiler reports this trait as missing,
/// and not one of rkyv's.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot travel between nodes",
    label = "not a message",
    note = "if it is yours, annotate it with `#[message]`; else send what it is made of, such as numbers and strings",
    note = "if the actor is only called on its own node, annotate its impl with `#[actor(local)]`"
)]
pub trait RemoteArgument: Sized {
    /// The archived form.
    type Archived: Portable + for<'c> CheckBytes<HighValidator<'c, Error>>;
    /// See [`rkyv::Archive::Resolver`].
    type Resolver;
    /// See [`Message::SHAPE`].
    const SHAPE: u64;
    /// See [`Message::SCHEMA`].
    const SCHEMA: &'static Schema;

    /// See [`rkyv::Archive::resolve`].
    fn resolve(&self, resolver: Self::Resolver, out: Place<Self::Archived>);

    /// See [`rkyv::Serialize::serialize`].
    ///
    /// # Errors
    /// Only a hand-written rkyv impl can fail here.
    fn serialize(&self, archiver: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError>;

    /// See [`Argument::take`].
    ///
    /// # Errors
    /// A nested archive is malformed.
    fn take(archived: &Self::Archived, body: &Body) -> Result<Self, DecodeError>;
}

#[diagnostic::do_not_recommend]
impl<T: Argument> RemoteArgument for T {
    type Archived = <T as rkyv::Archive>::Archived;
    type Resolver = <T as rkyv::Archive>::Resolver;
    const SHAPE: u64 = <T as Argument>::SHAPE;
    const SCHEMA: &'static Schema = <T as Argument>::SCHEMA;

    fn resolve(&self, resolver: Self::Resolver, out: Place<Self::Archived>) {
        rkyv::Archive::resolve(self, resolver, out);
    }

    fn serialize(&self, archiver: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError> {
        rkyv::Serialize::serialize(self, archiver)
    }

    fn take(archived: &Self::Archived, body: &Body) -> Result<Self, DecodeError> {
        <T as Argument>::take(archived, body)
    }
}

/// [`Message`] without rkyv's traits as supertraits, as [`RemoteArgument`] is for [`Argument`].
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot travel between nodes",
    label = "not a message",
    note = "if it is yours, annotate it with `#[message]`; else answer with what it is made of, such as numbers and strings",
    note = "if the actor is only called on its own node, annotate its impl with `#[actor(local)]`"
)]
pub trait RemoteReply: Sized {
    /// See [`Message::SHAPE`].
    const SHAPE: u64;
    /// See [`Message::SCHEMA`].
    const SCHEMA: &'static Schema;

    /// See [`encode_reply`](crate::message::encode_reply).
    ///
    /// # Errors
    /// See [`EncodeError`].
    fn encode(&self, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError>;

    /// See [`decode_reply`](crate::message::decode_reply).
    ///
    /// # Errors
    /// The bytes are malformed.
    fn decode(body: &Body) -> Result<Self, DecodeError>;
}

#[diagnostic::do_not_recommend]
impl<T: Message> RemoteReply for T {
    const SHAPE: u64 = <T as Message>::SHAPE;
    const SCHEMA: &'static Schema = <T as Message>::SCHEMA;

    fn encode(&self, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
        crate::message::encode_reply(self, buf)
    }

    fn decode(body: &Body) -> Result<Self, DecodeError> {
        crate::message::decode_reply(body)
    }
}

/// Archives a field of a `#[message]` type as the field's own type does: for
/// `#[rkyv(with = Field)]`.
///
/// The derives of rkyv write a bound for each field. The compiler checks a bound without type
/// parameters at once, and reports it for each derived impl. A bound on `Field` has a bound
/// lifetime in `F`, so the compiler checks it only where an impl is used.
#[derive(Debug)]
pub struct Field<F = for<'a> fn(&'a ())>(F);

impl<F, T: Message> ArchiveWith<T> for Field<F> {
    type Archived = T::Archived;
    type Resolver = T::Resolver;

    #[inline]
    fn resolve_with(field: &T, resolver: T::Resolver, out: Place<T::Archived>) {
        field.resolve(resolver, out);
    }
}

/// Only for quorate's own serializer: a bound `T: Serialize<S>` would be a second error.
impl<'a, 'b, F, T: Message> SerializeWith<T, Archiver<'a, 'b>> for Field<F> {
    #[inline]
    fn serialize_with(
        field: &T,
        archiver: &mut Archiver<'a, 'b>,
    ) -> Result<T::Resolver, BoxedError> {
        rkyv::Serialize::serialize(field, archiver)
    }
}

impl<F, T, D> DeserializeWith<T::Archived, T, D> for Field<F>
where
    T: Message<Archived: rkyv::Deserialize<T, D>>,
    D: Fallible + ?Sized,
{
    #[inline]
    fn deserialize_with(field: &T::Archived, deserializer: &mut D) -> Result<T, D::Error> {
        rkyv::Deserialize::deserialize(field, deserializer)
    }
}

/// Reads the shape of a field's type `T` as `<FieldShape<T>>::SHAPE`.
///
/// The constant of a message is inherent, and the compiler prefers it. For another type it takes
/// the constant of [`NoShape`], so that the shape adds no error to that of `impl Message`.
#[derive(Debug)]
pub struct FieldShape<T>(PhantomData<T>);

impl<T: Message> FieldShape<T> {
    /// See [`Message::SHAPE`].
    pub const SHAPE: u64 = T::SHAPE;
    /// See [`Message::SCHEMA`].
    pub const SCHEMA: &'static Schema = T::SCHEMA;
}

impl<T: Collection> FieldShape<Collected<T>> {
    /// See [`Message::SHAPE`].
    pub const SHAPE: u64 = T::SHAPE;
    /// See [`Message::SCHEMA`].
    pub const SCHEMA: &'static Schema = T::SCHEMA;
}

/// Gives a shape to a type that is not a message. See [`FieldShape`].
pub trait NoShape {
    /// Never used: the program does not compile.
    const SHAPE: u64 = 0;
    /// Never used: the program does not compile.
    const SCHEMA: &'static Schema = &Schema::Opaque(0);
}

impl<T> NoShape for FieldShape<T> {}

/// Stands in for the archive of a field that `#[message]` has refused, so that the refusal is the
/// only error. The program does not compile, so nothing here ever runs.
#[derive(Debug)]
pub struct RefusedField;

impl<T> ArchiveWith<T> for RefusedField {
    type Archived = ();
    type Resolver = ();

    fn resolve_with(_: &T, (): (), _: Place<()>) {}
}

impl<T, S: Fallible + ?Sized> SerializeWith<T, S> for RefusedField {
    fn serialize_with(_: &T, _: &mut S) -> Result<(), S::Error> {
        Ok(())
    }
}

impl<T, D: Fallible + ?Sized> DeserializeWith<(), T, D> for RefusedField {
    fn deserialize_with((): &(), _: &mut D) -> Result<T, D::Error> {
        unreachable!("a program with a refused field does not compile")
    }
}
