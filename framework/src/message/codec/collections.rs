//! The codecs of lists, maps and sets. Each travels as a vector of its elements or entries, because
//! rkyv's own archives of maps are hard to validate.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, Hash};
use std::sync::Arc;

use rkyv::Place;
use rkyv::collections::util::{Entry, EntryAdapter};
use rkyv::rancor::{BoxedError, Error};
use rkyv::vec::{ArchivedVec, VecResolver};

use super::{Codec, Coded, Encodable, Native, Unarchiver, encodable, write_each};
use crate::message::schema::Schema;
use crate::message::shape::{number, start};
use crate::message::{Archiver, Bytes};

/// The codec of a list or a set whose elements have the codec `C`.
#[derive(Debug)]
pub struct Elements<C>(C);

/// The codec of a map whose keys have the codec `C`, and whose values have the codec `D`.
#[derive(Debug)]
pub struct Entries<C, D>(C, D);

impl<T: Encodable> Encodable for Vec<T> {
    type Codec = Elements<T::Codec>;
}

encodable!([] Bytes => Elements<Native>);
encodable!([] bytes::Bytes => Elements<Native>);
encodable!([T: Encodable] Box<[T]> => Elements<T::Codec>);
encodable!([T: Encodable + Sync] Arc<[T]> => Elements<T::Codec>);
encodable!([T: Encodable] VecDeque<T> => Elements<T::Codec>);
encodable!([T: Encodable + Ord] BTreeSet<T> => Elements<T::Codec>);
encodable!([K: Encodable + Ord, V: Encodable] BTreeMap<K, V> => Entries<K::Codec, V::Codec>);
encodable! {
    [T: Encodable + Hash + Eq, H: BuildHasher + Default + Send + 'static]
    HashSet<T, H> => Elements<T::Codec>
}
encodable! {
    [K: Encodable + Hash + Eq, V: Encodable, H: BuildHasher + Default + Send + 'static]
    HashMap<K, V, H> => Entries<K::Codec, V::Codec>
}

macro_rules! contiguous {
    ([$($generics:tt)*] $type:ty) => {
        impl<$($generics)*> Codec<$type> for Elements<C> {
            type Archived = ArchivedVec<C::Archived>;
            type Resolver = VecResolver;
            const SHAPE: u64 = number(start("vec"), C::SHAPE);
            const SCHEMA: &'static Schema = &Schema::Of("vec", &[C::SCHEMA]);

            fn write(
                value: &$type,
                to: &mut Archiver<'_, '_>,
            ) -> Result<Self::Resolver, BoxedError> {
                C::write_all(value, to)
            }

            fn resolve(value: &$type, resolver: Self::Resolver, out: Place<Self::Archived>) {
                ArchivedVec::resolve_from_len(value.len(), resolver, out);
            }

            fn read(archived: &Self::Archived, from: &mut Unarchiver) -> Result<$type, Error> {
                C::read_all(archived, from).map(Into::into)
            }
        }
    };
}

contiguous!([T, C: Codec<T>] Vec<T>);
contiguous!([T, C: Codec<T>] Box<[T]>);
contiguous!([T, C: Codec<T>] Arc<[T]>);
contiguous!([C: Codec<u8>] Bytes);
contiguous!([C: Codec<u8>] bytes::Bytes);

macro_rules! iterated {
    ([$($generics:tt)*] $type:ty, $word:literal) => {
        impl<$($generics)*, C: Codec<T>> Codec<$type> for Elements<C> {
            type Archived = ArchivedVec<C::Archived>;
            type Resolver = VecResolver;
            const SHAPE: u64 = number(start($word), C::SHAPE);
            const SCHEMA: &'static Schema = &Schema::Of($word, &[C::SCHEMA]);

            fn write(
                value: &$type,
                to: &mut Archiver<'_, '_>,
            ) -> Result<Self::Resolver, BoxedError> {
                write_each(value.iter().map(Coded::<T, C>::new), to)
            }

            fn resolve(value: &$type, resolver: Self::Resolver, out: Place<Self::Archived>) {
                ArchivedVec::resolve_from_len(value.len(), resolver, out);
            }

            fn read(archived: &Self::Archived, from: &mut Unarchiver) -> Result<$type, Error> {
                archived.iter().map(|it| C::read(it, from)).collect()
            }
        }
    };
}

iterated!([T] VecDeque<T>, "vec");
iterated!([T: Ord] BTreeSet<T>, "set");
iterated!([T: Hash + Eq, H: BuildHasher + Default] HashSet<T, H>, "set");

macro_rules! map {
    ([$($generics:tt)*] $type:ty) => {
        impl<$($generics)*, C: Codec<K>, D: Codec<V>> Codec<$type> for Entries<C, D> {
            type Archived = ArchivedVec<Entry<C::Archived, D::Archived>>;
            type Resolver = VecResolver;
            const SHAPE: u64 = number(number(start("map"), C::SHAPE), D::SHAPE);
            const SCHEMA: &'static Schema = &Schema::Of("map", &[C::SCHEMA, D::SCHEMA]);

            fn write(
                value: &$type,
                to: &mut Archiver<'_, '_>,
            ) -> Result<Self::Resolver, BoxedError> {
                let entries = value.iter().map(|(key, value)| {
                    entry(Coded::<K, C>::new(key), Coded::<V, D>::new(value))
                });
                write_each(entries, to)
            }

            fn resolve(value: &$type, resolver: Self::Resolver, out: Place<Self::Archived>) {
                ArchivedVec::resolve_from_len(value.len(), resolver, out);
            }

            fn read(archived: &Self::Archived, from: &mut Unarchiver) -> Result<$type, Error> {
                archived
                    .iter()
                    .map(|it| Ok((C::read(&it.key, from)?, D::read(&it.value, from)?)))
                    .collect()
            }
        }
    };
}

map!([K: Ord, V] BTreeMap<K, V>);
map!([K: Hash + Eq, V, H: BuildHasher + Default] HashMap<K, V, H>);

fn entry<K, V>(key: K, value: V) -> EntryAdapter<K, V, K, V> {
    EntryAdapter::new(key, value)
}
