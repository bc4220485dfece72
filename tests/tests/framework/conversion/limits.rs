//! The limits of schemas and of conversions, and the types that are opaque.

use quorate::__private::{Conversion, Layout, Schema, shape};
use quorate::durable::StoredState;
use quorate::message::Message;

use super::{apply, archive, layout};

#[derive(Debug, PartialEq, rkyv::Archive, rkyv::Serialize, rkyv::Deserialize)]
struct ByHand(u32);

impl Message for ByHand {
    const SHAPE: u64 = 0xabc;
}

fn nested(levels: usize, inner: &str) -> String {
    format!("{}{inner}{}", "vec<".repeat(levels), ">".repeat(levels))
}

fn plan(writer: &str, reader: &str) -> Conversion {
    Conversion::rewriting(
        &Layout::parse(writer).unwrap(),
        &Layout::parse(reader).unwrap(),
    )
    .unwrap()
}

#[test]
fn a_schema_has_at_most_64_levels_and_64_kib() {
    let long = |bytes: usize| format!("{{{}:u8}}", "a".repeat(bytes - 5));
    assert!(Layout::parse(&nested(63, "socket")).is_ok());
    assert!(Layout::parse(&nested(64, "u8")).is_err());
    assert!(Layout::parse(&long(65_536)).is_ok());
    assert!(Layout::parse(&long(65_537)).is_err());
}

#[test]
fn an_own_type_beyond_the_limits_is_opaque_and_keeps_its_shape() {
    for (levels, width) in [(64, 1), (1, 22_000)] {
        let (mut schema, mut hash) = (u8::SCHEMA, u8::SHAPE);
        for _ in 0..levels {
            schema = Box::leak(Box::new(Schema::Of("tuple", vec![schema; width].leak())));
            hash = std::iter::repeat_n(hash, width).fold(shape::start("tuple"), shape::number);
        }
        let own = schema.own();
        assert_eq!(own.text, format!("opaque<{hash:x},0>"));
        let same = Conversion::between(&Layout::parse(&own.text).unwrap(), &own.layout).unwrap();
        assert_eq!(apply(&same, &[7]).unwrap(), [7]);
    }
}

#[test]
fn a_hand_written_message_is_saved_and_read_but_never_converted() {
    assert_eq!(layout::<(ByHand,)>().to_string(), "tuple<opaque<abc,0>>");
    let saved = StoredState::of(&(ByHand(7),));
    assert_eq!(saved.read::<(ByHand,)>().unwrap().unwrap(), (ByHand(7),));
    assert_eq!(saved.to_json(), None);
    assert!(Conversion::between(layout::<(ByHand,)>(), layout::<(ByHand, Option<u8>)>()).is_err());
}

#[test]
fn a_small_archive_of_a_huge_value_is_refused() {
    // Both lists of each level point to the two lists of the level below.
    let mut shared = vec![0; 16];
    shared.extend(archive(&[-16, 2, -24, 2]).repeat(50));
    let (deep, endless) = (nested(51, "u8"), archive(&[0, -1, 0, -1]));
    let array = |element| format!("array<{},{element}>", usize::MAX);
    for (conversion, bytes) in [
        (plan(&deep, &deep), &shared),
        (plan("vec<{}>", "vec<{a:option<u8>}>"), &endless),
        (plan("vec<{a?:()}>", "vec<{}>"), &endless),
        (plan(&array("{a?:()}"), &array("{}")), &endless),
        (
            plan("{}", &format!("{{a:option<{}>}}", array("u128"))),
            &endless,
        ),
    ] {
        let refusal = apply(&conversion, bytes).unwrap_err().to_string();
        assert!(refusal.contains("would grow too much"), "{refusal}");
    }
}
