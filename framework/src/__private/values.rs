//! Archives the arguments and the replies of methods, each in the encoding that the compiler has
//! chosen for its type. [`fields`](super::fields) explains that choice.

use std::fmt;
use std::marker::PhantomData;

use rkyv::api::high::HighValidator;
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{BoxedError, Error};
use rkyv::{Place, Portable};

use super::fields::{BY_CODEC, Field, NATIVE, ProbeFallback};
use crate::message::codec::{Codec, Coded};
use crate::message::schema::Schema;
use crate::message::{
    Archiver, Argument, Arguments, Body, DecodeError, Encodable, EncodeError, FrameBuf, encode,
};

/// Lets the compiler choose the encoding of an argument or a reply of type `T`.
#[derive(Debug)]
pub struct ValueProbe<T>(PhantomData<T>);

impl<T: Argument> ValueProbe<T> {
    /// The encoding of the value.
    pub const ENCODING: Field<NATIVE> = Field;
}

impl<T> ProbeFallback<BY_CODEC> for ValueProbe<T> {}

impl<const E: u8> Field<E> {
    /// Returns the encoding. Only this bound checks the value's type, so a wrong type is one error.
    pub const fn for_value<T: ValueType<E>>(self) -> u8 {
        E
    }
}

/// A type that can be an argument or a reply in this encoding.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot travel between nodes",
    label = "write `#[actor(local)]` on the impl if no other node calls it",
    note = "otherwise, annotate your own types with `#[message]`; put others into a field with `#[message(serde)]`",
    note = "types of uuid, chrono, jiff, time, rust_decimal and serde_json need quorate's feature of that name"
)]
pub trait ValueType<const ENCODING: u8> {}

#[diagnostic::do_not_recommend]
impl<T, const E: u8> ValueType<E> for T where Field<E>: ValueEncoding<T> {}

/// Names the type of argument number `INDEX` of a message method.
pub trait HasArgument<const INDEX: usize>: 'static {
    /// The type in which the argument is held until its message is handled.
    type Argument;
    /// A [`Field`].
    type Encoding: ValueEncoding<Self::Argument>;
}

/// Holds argument number `INDEX` of the message method `M`. Its archive is that of the argument.
pub struct ArgumentOf<M: HasArgument<INDEX>, const INDEX: usize>(pub M::Argument);

/// Holds an argument that a reminder had in an earlier version, in the encoding `E`.
pub type OlderArgument<T, E> = ArgumentOf<(T, E), 0>;

impl<T: 'static, E: ValueEncoding<T> + 'static> HasArgument<0> for (T, E) {
    type Argument = T;
    type Encoding = E;
}

/// Names the message methods of an actor.
#[diagnostic::on_unimplemented(
    message = "the messages of `{Self}` cannot travel, and so have no JSON",
    label = "remove `local` from `#[actor(local)]`"
)]
pub trait HasMethods {
    /// A struct with a field `PhantomData<M>` for each method `M`.
    type Methods;
}

/// Names the argument tuple of a message method.
pub trait HasArguments {
    /// A tuple of [`ArgumentOf`].
    type Arguments: Arguments;
}

/// Names the reply of a message method.
pub trait HasReply {
    /// The type of the reply.
    type Reply;
    /// A [`Field`].
    type Encoding: ValueEncoding<Self::Reply>;

    /// The shape of the reply.
    const SHAPE: u64 = Self::Encoding::SHAPE;
    /// The schema of the reply.
    const SCHEMA: &'static Schema = Self::Encoding::SCHEMA;
}

/// Appends the archive of a reply of the method `M`.
pub fn encode_reply_of<M: HasReply>(
    reply: &M::Reply,
    buf: &mut FrameBuf<'_>,
) -> Result<(), EncodeError> {
    M::Encoding::encode(reply, buf)
}

/// Validates and deserialises a reply of the method `M`.
pub fn decode_reply_of<M: HasReply>(body: &Body) -> Result<M::Reply, DecodeError> {
    M::Encoding::take(body.access()?, body)
}

impl<M: HasArgument<INDEX>, const INDEX: usize> fmt::Debug for ArgumentOf<M, INDEX> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ArgumentOf")
    }
}

impl<M: HasArgument<INDEX>, const INDEX: usize> rkyv::Archive for ArgumentOf<M, INDEX> {
    type Archived = <M::Encoding as ValueEncoding<M::Argument>>::Archived;
    type Resolver = <M::Encoding as ValueEncoding<M::Argument>>::Resolver;

    fn resolve(&self, resolver: Self::Resolver, out: Place<Self::Archived>) {
        M::Encoding::resolve(&self.0, resolver, out);
    }
}

impl<'a, 'b, M: HasArgument<INDEX>, const INDEX: usize> rkyv::Serialize<Archiver<'a, 'b>>
    for ArgumentOf<M, INDEX>
{
    fn serialize(&self, to: &mut Archiver<'a, 'b>) -> Result<Self::Resolver, BoxedError> {
        M::Encoding::write(&self.0, to)
    }
}

impl<M: HasArgument<INDEX>, const INDEX: usize> Argument for ArgumentOf<M, INDEX> {
    const SHAPE: u64 = M::Encoding::SHAPE;
    const SCHEMA: &'static Schema = M::Encoding::SCHEMA;

    fn take(archived: &Self::Archived, body: &Body) -> Result<Self, DecodeError> {
        M::Encoding::take(archived, body).map(Self)
    }
}

/// Like a [`Codec`], but the value that it reads may stay in the receive buffer.
#[diagnostic::on_unimplemented(
    message = "`{T}` cannot travel between nodes",
    label = "write `#[actor(local)]` on the impl if no other node calls it",
    note = "otherwise, annotate your own types with `#[message]`; a type parameter needs the bound `quorate::message::Encodable`"
)]
pub trait ValueEncoding<T> {
    type Archived: Portable + for<'c> CheckBytes<HighValidator<'c, Error>>;
    type Resolver;
    const SHAPE: u64;
    const SCHEMA: &'static Schema;

    fn write(value: &T, to: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError>;

    fn resolve(value: &T, resolver: Self::Resolver, out: Place<Self::Archived>);

    /// Appends a whole archive of the value.
    fn encode(value: &T, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError>;

    /// See [`Argument::take`].
    fn take(archived: &Self::Archived, body: &Body) -> Result<T, DecodeError>;
}

#[diagnostic::do_not_recommend]
impl<T: Argument> ValueEncoding<T> for Field<NATIVE> {
    type Archived = T::Archived;
    type Resolver = T::Resolver;
    const SHAPE: u64 = T::SHAPE;
    const SCHEMA: &'static Schema = T::SCHEMA;

    fn write(value: &T, to: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError> {
        T::serialize(value, to)
    }

    fn resolve(value: &T, resolver: Self::Resolver, out: Place<Self::Archived>) {
        T::resolve(value, resolver, out);
    }

    fn encode(value: &T, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
        encode(value, buf)
    }

    fn take(archived: &Self::Archived, body: &Body) -> Result<T, DecodeError> {
        T::take(archived, body)
    }
}

#[diagnostic::do_not_recommend]
impl<T: Encodable> ValueEncoding<T> for Field<BY_CODEC> {
    type Archived = <T::Codec as Codec<T>>::Archived;
    type Resolver = <T::Codec as Codec<T>>::Resolver;
    const SHAPE: u64 = T::Codec::SHAPE;
    const SCHEMA: &'static Schema = T::Codec::SCHEMA;

    fn write(value: &T, to: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError> {
        T::Codec::write(value, to)
    }

    fn resolve(value: &T, resolver: Self::Resolver, out: Place<Self::Archived>) {
        T::Codec::resolve(value, resolver, out);
    }

    fn encode(value: &T, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
        encode(&Coded::<T, T::Codec>::new(value), buf)
    }

    fn take(archived: &Self::Archived, _: &Body) -> Result<T, DecodeError> {
        T::Codec::read_whole(archived)
    }
}
