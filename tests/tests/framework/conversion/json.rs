//! The JSON of each kind of type (rule E10).

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use quorate::__private::Layout;
use quorate::message;
use quorate::message::Message;

use super::{archive, layout};

#[message]
enum Kind {
    Unit,
    Newtype(u8),
    Pair(u8, bool),
    Named {
        names: BTreeMap<String, u64>,
        ids: BTreeMap<u8, u64>,
        set: BTreeSet<u8>,
    },
}

fn checked(layout: &Layout, archive: &[u8]) -> String {
    let text = layout.json(archive).unwrap();
    serde_json::from_str::<serde_json::Value>(&text).expect(&text);
    text
}

fn json<T: Message>(value: &T) -> String {
    checked(layout::<T>(), &archive(value))
}

/// Returns the JSON of the type with this schema, from its stored form.
fn json_as(schema: &str, form: &impl Message) -> String {
    checked(&Layout::parse(schema).unwrap(), &archive(form))
}

#[test]
fn numbers_have_all_their_digits() {
    assert_eq!(
        json(&(u128::MAX, i128::MIN, -1_i8)),
        format!("[{},{},-1]", u128::MAX, i128::MIN)
    );
    assert_eq!(
        json(&(0.1_f32, [1e300, f64::NAN, f64::NEG_INFINITY])),
        r#"[0.1,[1e300,"NaN","-inf"]]"#
    );
}

#[test]
fn texts_are_escaped_and_bytes_are_base64() {
    let text: String = ('\0'..'\u{200}').chain(['🦀']).collect();
    assert_eq!(serde_json::from_str::<String>(&json(&text)).unwrap(), text);
    assert_eq!(json(&'"'), r#""\"""#);
    assert_eq!(
        json(&["", "f", "fo", "foo"].map(Vec::<u8>::from)),
        r#"["","Zg==","Zm8=","Zm9v"]"#
    );
}

#[test]
fn variants_and_collections_look_as_with_serde() {
    let named = Kind::Named {
        names: [("a".into(), 1)].into(),
        ids: [(2, 3)].into(),
        set: [4].into(),
    };
    assert_eq!(
        json(&named),
        r#"{"Named":{"names":{"a":1},"ids":[[2,3]],"set":[4]}}"#
    );
    assert_eq!(
        json(&vec![Kind::Unit, Kind::Newtype(1), Kind::Pair(2, true)]),
        r#"["Unit",{"Newtype":1},{"Pair":[2,true]}]"#
    );
    assert_eq!(
        json(&([None, Some(Box::new(1_u8))], Ok::<(), u8>(()))),
        r#"[[null,1],{"Ok":null}]"#
    );
}

#[test]
fn times_ids_and_addresses_have_their_usual_texts() {
    for text in ["192.0.2.1:80", "[2001:db8::1]:443"] {
        let address: SocketAddr = text.parse().unwrap();
        assert_eq!(json(&address), format!("\"{text}\""));
        assert_eq!(json(&address.ip()), format!("\"{}\"", address.ip()));
    }
    for (json, text) in [
        (json(&Duration::from_secs(10)), "10s"),
        (json(&Duration::ZERO), "0s"),
        (json_as("signed_duration", &(-1_i64, -500_000_000)), "-1.5s"),
        (json_as("date", &11_016), "2000-02-29"),
        (json_as("time_of_day", &(86_399, 1_000_000_000)), "23:59:60"),
        (
            json_as("timestamp", &(-1_i64, 1000)),
            "1969-12-31T23:59:59.000001Z",
        ),
        (
            json_as("local_timestamp", &(0_i64, 0)),
            "1970-01-01T00:00:00",
        ),
        (
            json_as("offset_timestamp", &(0_i64, 0, -5400)),
            "1969-12-31T22:30:00-01:30",
        ),
        (json_as("decimal", &(-50_i128, 3_u8)), "-0.050"),
        (
            json_as("uuid", &[1_u8; 16]),
            "01010101-0101-0101-0101-010101010101",
        ),
    ] {
        assert_eq!(json, format!("\"{text}\""));
    }
}

#[test]
fn a_ref_is_its_name_and_key() {
    let json = |node: &str| json_as("actor<Cart>", &(node.to_owned(), 0_u64, 0_u64));
    assert_eq!(json("\0ncarts\0ann"), r#"{"name":"carts","key":"ann"}"#);
    assert_eq!(json(""), "null");
}
