//! The new types in messages, with their Cargo features, and the new forms of `#[message]`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, Hash};
use std::marker::PhantomData;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZero;
use std::sync::Arc;
use std::time::SystemTime;

use quorate::message::Storable;
use quorate::prelude::*;
use quorate::remote::ActorAddress;
use quorate::{Addressable, Encodable, HandlerError, StoredState};
use released::{any, implements};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// Compiles only if each type can be a field of a message, and a whole state.
macro_rules! encodable_and_storable {
    ($($type:ty),*) => { $(implements!($type: Encodable + Storable);)* };
}

fn traits<E: quorate::message::Encodable, S: Storable, M: Message>() {
    implements!(E: Encodable + Send + 'static);
    implements!(S: Send + 'static);
    implements!(M: Storable);
}

fn plain_types<A: Addressable, T: ?Sized + Send + 'static>() {
    encodable_and_storable!(u8, u16, u32, u64, u128, i8, i16, i32, i64, i128, f32, f64);
    encodable_and_storable!(NonZero<u8>, NonZero<u16>, NonZero<u32>, NonZero<u64>);
    encodable_and_storable!(NonZero<i8>, NonZero<i16>, NonZero<i32>, NonZero<i64>);
    encodable_and_storable!(NonZero<u128>, NonZero<i128>);
    encodable_and_storable!((), bool, char, String, Box<str>, Arc<str>, PhantomData<T>);
    encodable_and_storable!(Duration, SystemTime, IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr);
    encodable_and_storable!(bytes::Bytes, quorate::message::Bytes);
    encodable_and_storable!(ActorRef<A>, ActorAddress, HandlerError, SaveError);
}

fn containers<T: Encodable, S: Encodable + Sync, const N: usize>() {
    encodable_and_storable!(VecDeque<T>, Box<[T]>, Arc<[S]>);
    implements!((Box<T>, Option<T>, Result<T, S>, Vec<T>, [T; N]): Encodable);
    implements!(((T,), (T, T), (T, T, T), (T, T, T, T)): Encodable);
    implements!(((T, T, T, T, T, T), (T, T, T, T, T, T, T), (T, T, T, T, T, T, T, T)): Encodable);
}

fn maps<O: Encodable + Ord, K: Encodable + Eq + Hash, V: Encodable, H>()
where
    H: BuildHasher + Default + Send + 'static,
{
    encodable_and_storable!(BTreeMap<O, V>, BTreeSet<O>, HashMap<K, V, H>, HashSet<K, H>);
}

fn types_of_features() {
    use chrono::{DateTime, FixedOffset, Utc};
    encodable_and_storable!(DateTime<Utc>, DateTime<FixedOffset>, chrono::TimeDelta);
    encodable_and_storable!(chrono::NaiveDate, chrono::NaiveDateTime, chrono::NaiveTime);
    encodable_and_storable!(jiff::Timestamp, jiff::SignedDuration);
    encodable_and_storable!(jiff::civil::Date, jiff::civil::DateTime, jiff::civil::Time);
    encodable_and_storable!(time::UtcDateTime, time::OffsetDateTime, time::Duration);
    encodable_and_storable!(time::Date, time::PrimitiveDateTime, time::Time);
    encodable_and_storable!(rust_decimal::Decimal, uuid::Uuid, Value, Map<String, Value>);
}

type Visits = Vec<HashMap<uuid::Uuid, SystemTime>>;

/// A generic message, with new types that are nested and behind an alias.
#[message]
pub struct Page<T, const N: usize> {
    pub items: [T; N],
    pub visits: Option<Visits>,
    pub total: u64,
}

/// A generic enum.
#[message]
pub enum Change<K, V> {
    Put {
        key: K,
        value: V,
        #[ignorable]
        note: String,
    },
    Import(#[message(serde)] std::path::PathBuf),
}

/// An enum whose numbers do not fit into a byte.
#[message]
pub enum Status {
    Unknown = -1,
    NotFound = 404,
}

fn generic_messages<T: Encodable, const N: usize>(page: &ArchivedPage<T, N>) {
    implements!(Page<T, N>: Encodable + Message);
    implements!(Change<T, Status>: Encodable + Message);
    let _: Archive<Page<T, N>> = Archive::of(any::<&Page<T, N>>());
    let _: u64 = page.total.to_native();
}

/// A recursive message.
#[message]
#[derive(Debug, Deserialize, PartialEq, Serialize)]
pub struct Comment {
    pub text: String,
    #[message(serde)]
    pub replies: Vec<Comment>,
}

#[test]
fn a_recursive_state_is_read_and_shown() {
    let json = json!({ "text": "tea?", "replies": [{ "text": "yes", "replies": [] }] });
    let comment = Comment::deserialize(&json).unwrap();
    let stored = StoredState::try_of(&comment).unwrap();
    assert_eq!(stored.read::<Comment>().unwrap().unwrap(), comment);
    assert_eq!(stored.to_json().unwrap().parse::<Value>().unwrap(), json);
}
