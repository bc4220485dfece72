//! Archives for types that lack the traits of rkyv, and for the types that contain them.
//!
//! Because of the orphan rule, only rkyv itself could implement its traits for a type such as
//! `SystemTime`, so that type is not a [`Message`]. A [`Codec`] is a separate type that writes and
//! reads the archives of such a type, and [`Encodable`] names the codec of a type. If a type is
//! both a `Message` and `Encodable`, both traits produce the same bytes.
//!
//! ```text
//! containers   options, results, boxes, arrays and tuples
//! collections  lists, maps and sets
//! converted    types that are stored as a simpler type, such as ids and decimals
//! times        timestamps, dates and durations
//! json         fields with `#[message(serde)]`; `json_check` finds values that JSON would change
//! ```
#![forbid(unsafe_code)]

pub(crate) mod collections;
mod containers;
mod converted;
#[cfg(feature = "serde")]
pub(crate) mod json;
#[cfg(feature = "serde")]
mod json_check;
mod times;

use std::marker::PhantomData;

use rkyv::api::high::{HighDeserializer, HighValidator};
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{BoxedError, Error};
use rkyv::vec::{ArchivedVec, VecResolver};
use rkyv::{Deserialize, Place, Portable};

use super::schema::Schema;
use super::{Archiver, DecodeError, Message};

/// A type that can be a field of a message, an argument or a reply. Use it as the bound of the
/// type parameters of generic messages and actors.
///
/// `#[message]` implements this trait for your own types, and [its reference](macro@crate::message)
/// lists the other types that have it. Unlike [`Message`], it includes maps, timestamps, and the
/// types of other crates such as `Uuid`. Programs do not implement it by hand.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot travel between nodes",
    label = "not a message",
    note = "if it is yours, annotate it with `#[message]`; a type parameter needs the bound `quorate::message::Encodable`"
)]
pub trait Encodable: Sized + Send + 'static {
    #[doc(hidden)]
    type Codec: Codec<Self>;
}

/// The deserializer that reads values from validated archives.
pub(crate) type Unarchiver = HighDeserializer<Error>;

/// Writes and reads the archives of a `T`. A codec is only a type, and has no values.
pub trait Codec<T>: Sized {
    /// The archived form.
    type Archived: Portable + for<'c> CheckBytes<HighValidator<'c, Error>>;
    /// See [`rkyv::Archive::Resolver`].
    type Resolver;
    /// See [`Message::SHAPE`].
    const SHAPE: u64;
    /// See [`Message::SCHEMA`].
    const SCHEMA: &'static Schema;

    /// See [`rkyv::Serialize::serialize`].
    fn write(value: &T, to: &mut Archiver<'_, '_>) -> Result<Self::Resolver, BoxedError>;

    /// See [`rkyv::Archive::resolve`].
    fn resolve(value: &T, resolver: Self::Resolver, out: Place<Self::Archived>);

    /// See [`rkyv::Deserialize::deserialize`].
    fn read(archived: &Self::Archived, from: &mut Unarchiver) -> Result<T, Error>;

    /// Writes the elements of a vector.
    fn write_all(values: &[T], to: &mut Archiver<'_, '_>) -> Result<VecResolver, BoxedError> {
        write_each(values.iter().map(Coded::<T, Self>::new), to)
    }

    /// Reads the elements of a vector.
    fn read_all(all: &ArchivedVec<Self::Archived>, from: &mut Unarchiver) -> Result<Vec<T>, Error> {
        all.iter().map(|it| Self::read(it, from)).collect()
    }

    /// Reads a top-level value, for which there is no deserializer yet.
    fn read_whole(archived: &Self::Archived) -> Result<T, DecodeError> {
        Self::read(archived, Unarchiver::wrap(&mut rkyv::de::Pool::new())).map_err(DecodeError)
    }
}

/// The codec of a [`Message`]. It delegates to the type's own impls of rkyv's traits.
#[derive(Debug)]
pub struct Native;

impl<T: Message> Codec<T> for Native {
    type Archived = T::Archived;
    type Resolver = T::Resolver;
    const SHAPE: u64 = T::SHAPE;
    const SCHEMA: &'static Schema = T::SCHEMA;

    #[inline]
    fn write(value: &T, to: &mut Archiver<'_, '_>) -> Result<T::Resolver, BoxedError> {
        value.serialize(to)
    }

    #[inline]
    fn resolve(value: &T, resolver: T::Resolver, out: Place<T::Archived>) {
        value.resolve(resolver, out);
    }

    #[inline]
    fn read(archived: &T::Archived, from: &mut Unarchiver) -> Result<T, Error> {
        archived.deserialize(from)
    }

    /// Copies a slice of numbers in one step.
    fn write_all(values: &[T], to: &mut Archiver<'_, '_>) -> Result<VecResolver, BoxedError> {
        ArchivedVec::serialize_from_slice(values, to)
    }

    fn read_all(all: &ArchivedVec<T::Archived>, from: &mut Unarchiver) -> Result<Vec<T>, Error> {
        all.deserialize(from)
    }
}

/// Wraps a borrowed value, and implements the traits of rkyv for it with the codec `C`.
pub(crate) struct Coded<'v, T, C>(&'v T, PhantomData<C>);

impl<'v, T, C> Coded<'v, T, C> {
    pub(crate) fn new(value: &'v T) -> Self {
        Self(value, PhantomData)
    }
}

impl<T, C: Codec<T>> rkyv::Archive for Coded<'_, T, C> {
    type Archived = C::Archived;
    type Resolver = C::Resolver;

    fn resolve(&self, resolver: C::Resolver, out: Place<C::Archived>) {
        C::resolve(self.0, resolver, out);
    }
}

impl<'a, 'b, T, C: Codec<T>> rkyv::Serialize<Archiver<'a, 'b>> for Coded<'_, T, C> {
    fn serialize(&self, to: &mut Archiver<'a, 'b>) -> Result<C::Resolver, BoxedError> {
        C::write(self.0, to)
    }
}

fn write_each<'a, 'b, T: rkyv::Serialize<Archiver<'a, 'b>>>(
    values: impl ExactSizeIterator<Item = T> + Clone,
    to: &mut Archiver<'a, 'b>,
) -> Result<VecResolver, BoxedError> {
    ArchivedVec::serialize_from_iter::<T, _, _>(values, to)
}

/// Implements [`Encodable`] and [`Storable`](super::Storable) for a type that is never a
/// [`Message`]. A blanket impl of `Storable` for all `Encodable` types is not possible, because it
/// would overlap the impl for all messages.
macro_rules! encodable {
    ([$($generics:tt)*] $type:ty => $codec:ty) => {
        const _: () = {
            use $crate::message::codec::{Codec, Coded, Encodable};
            use $crate::message::schema::Schema;
            use $crate::message::{Body, DecodeError, EncodeError, FrameBuf, Storable, encode};

            #[diagnostic::do_not_recommend]
            impl<$($generics)*> Encodable for $type {
                type Codec = $codec;
            }

            #[diagnostic::do_not_recommend]
            impl<$($generics)*> Storable for $type {
                const STORED_SCHEMA: &'static Schema = <$codec as Codec<Self>>::SCHEMA;

                #[inline]
                fn encode_stored(&self, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
                    encode(&Coded::<Self, $codec>::new(self), buf)
                }

                #[inline]
                fn decode_stored(body: &Body) -> Result<Self, DecodeError> {
                    <$codec as Codec<Self>>::read_whole(body.access()?)
                }
            }
        };
    };
}

use encodable;
