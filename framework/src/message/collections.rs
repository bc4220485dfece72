//! Maps and sets as fields of a message. They travel as a vector of their entries, because rkyv's
//! own archives of maps are hard to validate.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use rkyv::Place;
use rkyv::rancor::{BoxedError, Fallible};
use rkyv::with::{ArchiveWith, AsVec, DeserializeWith, SerializeWith};

use super::schema::Schema;
use super::{Archiver, Message};
use crate::message::shape;

/// A map or a set that can be a field of a message.
pub trait Collection: Sized {
    /// See [`Message::SHAPE`].
    const SHAPE: u64;
    /// See [`Message::SCHEMA`].
    const SCHEMA: &'static Schema;
}

impl<K: Message, V: Message> Collection for BTreeMap<K, V> {
    const SHAPE: u64 = map_shape::<K, V>();
    const SCHEMA: &'static Schema = &Schema::Of("map", &[K::SCHEMA, V::SCHEMA]);
}

impl<K: Message, V: Message, H> Collection for HashMap<K, V, H> {
    const SHAPE: u64 = map_shape::<K, V>();
    const SCHEMA: &'static Schema = &Schema::Of("map", &[K::SCHEMA, V::SCHEMA]);
}

impl<T: Message> Collection for BTreeSet<T> {
    const SHAPE: u64 = shape::number(shape::start("set"), T::SHAPE);
    const SCHEMA: &'static Schema = &Schema::Of("set", &[T::SCHEMA]);
}

impl<T: Message, H> Collection for HashSet<T, H> {
    const SHAPE: u64 = shape::number(shape::start("set"), T::SHAPE);
    const SCHEMA: &'static Schema = &Schema::Of("set", &[T::SCHEMA]);
}

const fn map_shape<K: Message, V: Message>() -> u64 {
    shape::number(shape::number(shape::start("map"), K::SHAPE), V::SHAPE)
}

/// Archives a field that is a [`Collection`], for `#[rkyv(with = Collected)]`. `F` has the purpose
/// that it has in [`Field`](crate::__private::Field).
#[derive(Debug)]
pub struct Collected<F = for<'a> fn(&'a ())>(F);

impl<F, T: Collection> ArchiveWith<T> for Collected<F>
where
    AsVec: ArchiveWith<T>,
{
    type Archived = <AsVec as ArchiveWith<T>>::Archived;
    type Resolver = <AsVec as ArchiveWith<T>>::Resolver;

    fn resolve_with(field: &T, resolver: Self::Resolver, out: Place<Self::Archived>) {
        AsVec::resolve_with(field, resolver, out);
    }
}

impl<'a, 'b, F, T: Collection> SerializeWith<T, Archiver<'a, 'b>> for Collected<F>
where
    AsVec: SerializeWith<T, Archiver<'a, 'b>>,
{
    fn serialize_with(
        field: &T,
        archiver: &mut Archiver<'a, 'b>,
    ) -> Result<Self::Resolver, BoxedError> {
        AsVec::serialize_with(field, archiver)
    }
}

impl<F, A, T: Collection, D: Fallible + ?Sized> DeserializeWith<A, T, D> for Collected<F>
where
    AsVec: DeserializeWith<A, T, D>,
{
    fn deserialize_with(archived: &A, deserializer: &mut D) -> Result<T, D::Error> {
        AsVec::deserialize_with(archived, deserializer)
    }
}
