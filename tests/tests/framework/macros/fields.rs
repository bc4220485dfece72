//! Maps, times and ids are allowed anywhere, beside hand-written messages and in generic types.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::marker::PhantomData;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate::durable::StoredState;
use quorate::message::Encodable;
use quorate::prelude::*;
use uuid::Uuid;

use super::stored_forms::{One, round_trip};
use crate::generics::connect;

type Seen = HashMap<Uuid, SystemTime>;
type Result<T> = std::result::Result<T, Uuid>;

#[derive(Debug, PartialEq, rkyv::Archive, rkyv::Serialize, rkyv::Deserialize)]
struct ByHand(u8);

impl Message for ByHand {
    const SHAPE: u64 = 1;
}

#[message]
#[derive(Debug, PartialEq)]
struct Page<T, const N: usize = 1> {
    #[ignorable]
    items: Vec<T>,
    marks: [u8; N],
    #[cfg(false)]
    absent: Absent<T>,
}

fn seen() -> Seen {
    Seen::from([(Uuid::from_u128(1), UNIX_EPOCH)])
}

#[test]
fn types_can_be_nested_and_have_aliases() {
    #[message]
    #[derive(Debug, PartialEq)]
    struct Nested {
        #[cfg_attr(true, ignorable)]
        a: Seen,
        #[cfg_attr(false, ignorable)]
        b: Result<u8>,
        c: Option<Box<(u8, [Vec<Seen>; 1])>>,
        d: time::Duration,
    }
    let nested = Nested {
        a: seen(),
        b: Err(Uuid::nil()),
        c: Some(Box::new((1, [vec![seen()]]))),
        d: time::Duration::DAY,
    };
    assert!(round_trip(&nested).starts_with("{a?:map<uuid,timestamp>,b:result<u8,uuid>,"));
    assert_eq!(
        StoredState::of(&seen()).read::<Seen>().unwrap().unwrap(),
        seen()
    );
}

#[test]
fn a_generic_message_has_the_shape_and_the_bytes_of_the_concrete_one() {
    type Parts = (
        Vec<Option<String>>,
        Box<[u16; 2]>,
        std::result::Result<u8, u64>,
    );

    #[message]
    struct Concrete {
        it: Parts,
    }
    let it: Parts = (
        vec![None, Some("not stored inline".into())],
        Box::new([1, 2]),
        Err(3),
    );
    let generic = Archive::of(&One { it: it.clone() });
    assert_eq!(generic.as_bytes(), Archive::of(&Concrete { it }).as_bytes());
    assert_eq!(One::<Parts>::SHAPE, Concrete::SHAPE);
    round_trip(&Page {
        items: vec![One { it: seen() }],
        marks: [1, 2],
    });
}

#[test]
fn a_type_can_have_an_id_that_names_it() {
    #[message]
    #[derive(Debug, PartialEq)]
    struct Id<T>(u64, PhantomData<T>);

    #[message]
    #[derive(Debug, PartialEq)]
    struct User(Id<User>);

    round_trip(&User(Id(1, PhantomData)));
}

#[test]
fn hand_written_messages_and_attributes_of_rkyv_are_opaque() {
    #[message]
    #[derive(Debug, PartialEq)]
    struct Mixed {
        list: Vec<Option<ByHand>>,
        map: HashMap<u8, ByHand>,
        #[rkyv(with = rkyv::with::AsBox)]
        boxed: u64,
    }
    let mixed = Mixed {
        list: vec![Some(ByHand(1))],
        map: [(2, ByHand(3))].into(),
        boxed: 4,
    };
    let archive = Archive::of(&mixed);
    assert_eq!(
        (archive.map[0].key, archive.boxed.get().to_native()),
        (2, 4)
    );
    assert_eq!(archive.to_owned().unwrap(), mixed);
    assert_eq!(Mixed::SCHEMA.own().layout.shape, Mixed::SHAPE);
    assert_eq!(Mixed::SCHEMA.own().text.matches("opaque").count(), 3);
}

#[test]
fn a_struct_of_numbers_is_copied_in_one_step() {
    #[message]
    struct Point(u32, u32);

    assert!(<Point as rkyv::Archive>::COPY_OPTIMIZATION.is_enabled());
}

#[actor]
struct Visits(#[autosaved] Seen);

#[actor]
impl Visits {
    #[reminded(from = Uuid)]
    pub fn visit(&mut self, id: Uuid, at: Option<SystemTime>) -> Result<Seen> {
        self.0.insert(id, at.ok_or(id)?);
        Ok(self.0.clone())
    }

    pub fn by_hand(&mut self, values: Vec<ByHand>) -> Option<ByHand> {
        values.into_iter().next()
    }
}

#[actor]
#[derive(Default)]
struct Cache<K, V>(HashMap<K, V>);

#[actor]
impl<K: Encodable + Hash + Ord, V: Message> Cache<K, V> {
    pub fn fill(&mut self, entries: HashMap<K, V>) -> BTreeSet<K> {
        std::mem::replace(&mut self.0, entries)
            .into_keys()
            .collect()
    }

    pub fn close(&mut self, cx: &mut Context<Self>) -> Page<V> {
        cx.stop();
        let items = self.0.drain().map(|(_, value)| value).collect();
        Page { items, marks: [0] }
    }
}

#[test]
fn a_whole_saved_state_can_be_a_map() {
    assert_eq!(Visits::SAVED_SCHEMAS[0].own().text, "map<uuid,timestamp>");
}

#[tokio::test]
async fn arguments_and_replies_of_all_kinds_travel_between_nodes() {
    const VISITS: Name<Visits> = Name::new("visits");
    const CACHE: Name<Cache<Uuid, u8>> = Name::new("cache");

    let (client, server) = (System::new("client"), System::new("server"));
    let spec = Visits::spec().store(quorate::durable::MemoryStore::default());
    server.spawn(spec.name(VISITS)).await.unwrap();
    server.spawn(Cache::spec().name(CACHE)).await.unwrap();
    let (_listener, peer) = connect(&client, &server).await;

    let (visits, id) = (peer.lookup(VISITS).await.unwrap(), Uuid::from_u128(1));
    assert_eq!(visits.visit(id, None).await, Ok(Err(id)));
    assert_eq!(visits.visit(id, Some(UNIX_EPOCH)).await, Ok(Ok(seen())));
    assert_eq!(visits.by_hand(vec![ByHand(1)]).await, Ok(Some(ByHand(1))));

    let cache = peer.lookup(CACHE).await.unwrap();
    cache.fill([(id, 1)].into()).await.unwrap();
    assert_eq!(cache.fill([(id, 2)].into()).await, Ok([id].into()));
    assert_eq!(cache.close().await.unwrap().items, [2]);
}
