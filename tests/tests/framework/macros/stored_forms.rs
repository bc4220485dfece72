//! The stored forms of times, ids and other types that are not ours. These bytes never change.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::num::NonZero;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate::durable::StoredState;
use quorate::host::Body;
use quorate::message::Encodable;
use quorate::prelude::*;
use rust_decimal::Decimal;

/// A message whose archive is that of its only field.
#[message]
#[derive(Debug, PartialEq)]
pub(super) struct One<T> {
    pub(super) it: T,
}

/// Checks the layout of a type and the round trip of a value. Returns the text of the schema.
pub(super) fn round_trip<T: Message + PartialEq + Debug>(value: &T) -> &'static str {
    let own = T::SCHEMA.own();
    assert_eq!(own.layout.shape, T::SHAPE);
    assert_eq!(own.layout.size, size_of::<Archived<T>>());
    assert_eq!(own.layout.align, align_of::<Archived<T>>());
    assert_eq!(Archive::of(value).to_owned().unwrap(), *value);
    &own.text
}

/// Reads the archive of a value as a `T`.
pub(super) fn reread<T: Encodable>(stored: &impl Message) -> Option<T> {
    let body = Body::new(Archive::of(stored).as_bytes().to_vec().into());
    let archive = Archive::<One<T>>::validate(body).unwrap();
    archive.to_owned().ok().map(|one| one.it)
}

fn assert_form<T: Encodable + PartialEq + Debug>(it: T, (word, bytes, json): (&str, &[u8], &str)) {
    let one = One { it };
    assert_eq!(round_trip(&one), format!("{{it:{word}}}"));
    assert_eq!(Archive::of(&one).as_bytes(), bytes, "{one:?}");
    let shown = StoredState::of(&one).to_json().unwrap().replace('"', "");
    assert_eq!(shown, format!("{{it:{json}}}"));
}

fn parsed<T: std::str::FromStr<Err: Debug>>(text: &str) -> T {
    text.parse().unwrap()
}

#[test]
fn all_crates_store_a_time_in_the_same_bytes() {
    let mut bytes = *b"\xfe\xff\xff\xff\xff\xff\xff\xff\x01\0\0\0\0\0\0\0";
    let utc = time::UtcDateTime::from_unix_timestamp_nanos(-1_999_999_999).unwrap();
    let form = ("timestamp", &bytes[..], "1969-12-31T23:59:58.000000001Z");
    assert_form(UNIX_EPOCH - Duration::from_nanos(1_999_999_999), form);
    assert_form(parsed::<chrono::DateTime<chrono::Utc>>(form.2), form);
    assert_form(parsed::<jiff::Timestamp>(form.2), form);
    assert_form(utc, form);

    let form = (
        "local_timestamp",
        &bytes[..],
        "1969-12-31T23:59:58.000000001",
    );
    assert_form(parsed::<chrono::NaiveDateTime>(form.2), form);
    assert_form(parsed::<jiff::civil::DateTime>(form.2), form);
    assert_form(utc.date().with_time(utc.time()), form);

    bytes[12] = 60;
    let form = (
        "offset_timestamp",
        &bytes[..],
        "1970-01-01T00:00:58.000000001+00:01",
    );
    assert_form(
        parsed::<chrono::DateTime<chrono::FixedOffset>>(form.2),
        form,
    );
    assert_form(
        utc.to_offset(time::UtcOffset::from_hms(0, 1, 0).unwrap()),
        form,
    );

    let form = ("date", &[255; 4][..], "1969-12-31");
    assert_form(parsed::<chrono::NaiveDate>(form.2), form);
    assert_form(parsed::<jiff::civil::Date>(form.2), form);
    assert_form(utc.date(), form);

    let form = (
        "time_of_day",
        &b"\x7e\x51\x01\0\x01\0\0\0"[..],
        "23:59:58.000000001",
    );
    assert_form(parsed::<chrono::NaiveTime>(form.2), form);
    assert_form(parsed::<jiff::civil::Time>(form.2), form);
    assert_form(utc.time(), form);

    bytes[8..].copy_from_slice(b"\xff\xff\xff\xff\0\0\0\0");
    let form = ("signed_duration", &bytes[..], "-2.000000001s");
    assert_form(chrono::TimeDelta::nanoseconds(-2_000_000_001), form);
    assert_form(jiff::SignedDuration::new(-2, -1), form);
    assert_form(time::Duration::new(-2, -1), form);
}

#[test]
fn a_year_has_four_digits_or_else_a_sign() {
    for json in [
        "-10000-01-01",
        "-0001-12-31",
        "0000-01-01",
        "9999-12-31",
        "+10000-01-01",
    ] {
        let it = parsed::<chrono::NaiveDate>(json);
        let shown = StoredState::of(&One { it }).to_json().unwrap();
        assert_eq!(shown, format!(r#"{{"it":"{json}"}}"#));
    }
}

#[test]
fn ids_numbers_texts_and_lists_keep_their_bytes() {
    let id = uuid::Uuid::from_bytes(*b"0123456789abcdef");
    assert_form(id, ("uuid", b"0123456789abcdef", &id.to_string()));
    let bytes = [&[251][..], &[255; 15], &[2], &[0; 15]].concat();
    assert_form(parsed::<Decimal>("-0.05"), ("decimal", &bytes, "-0.05"));
    assert_form(NonZero::<u16>::MIN, ("nonzero<u16>", &[1, 0], "1"));
    assert_form(
        serde_json::json!([1, null]),
        ("json", b"[1,null]", "[1,null]"),
    );

    let form = ("string", &b"quorate\xff"[..], "quorate");
    assert_form(Box::<str>::from("quorate"), form);
    assert_form(Arc::<str>::from("quorate"), form);

    let form = ("vec<u8>", &b"ab\0\0\xfc\xff\xff\xff\x02\0\0\0"[..], "YWI=");
    assert_form(b"ab".to_vec(), form);
    assert_form(VecDeque::from(*b"ab"), form);
    assert_form(Box::<[u8]>::from(*b"ab"), form);
    assert_form(bytes::Bytes::from_static(b"ab"), form);
    let bytes = b"\x01\x02\0\0\xfc\xff\xff\xff\x01\0\0\0";
    assert_form(
        BTreeMap::from([(1_u8, 2_u8)]),
        ("map<u8,u8>", bytes, "[[1,2]]"),
    );
}

#[test]
fn the_extremes_of_each_type_come_back() {
    macro_rules! extremes {
        ($($type:ty),*) => { $(round_trip(&One { it: [<$type>::MIN, <$type>::MAX] });)* };
    }
    extremes!(
        chrono::NaiveDateTime,
        chrono::NaiveDate,
        chrono::TimeDelta,
        Decimal
    );
    extremes!(jiff::Timestamp, jiff::SignedDuration, jiff::civil::DateTime);
    extremes!(time::PrimitiveDateTime, time::Date, time::Duration);
    let it: chrono::NaiveDateTime = parsed("2016-12-31T23:59:60.5");
    round_trip(&One { it });
}

#[test]
fn a_value_out_of_range_is_an_error() {
    macro_rules! refused {
        ($stored:expr => $($type:ty),*) => { $(assert_eq!(reread::<$type>(&$stored), None);)* };
    }
    for stored in [(i64::MAX, 0), (i64::MIN, 0), (1 << 50, 0), (0, u32::MAX)] {
        refused!(stored => chrono::NaiveDateTime, jiff::Timestamp, jiff::civil::DateTime);
        refused!(stored => time::UtcDateTime);
    }
    for stored in [(i64::MAX, 0_u32, 1), (0, 0, i32::MIN)] {
        refused!(stored => chrono::DateTime<chrono::FixedOffset>, time::OffsetDateTime);
    }
    for days in [i32::MIN, i32::MAX] {
        refused!(days => chrono::NaiveDate, jiff::civil::Date, time::Date);
    }
    for stored in [(86_400, 0), (u32::MAX, 0), (0, u32::MAX)] {
        refused!(stored => chrono::NaiveTime, jiff::civil::Time, time::Time);
    }
    for stored in [(i64::MAX, i32::MAX), (i64::MIN, i32::MIN), (1, -1)] {
        refused!(stored => chrono::TimeDelta, jiff::SignedDuration, time::Duration);
    }
    for stored in [(i128::MIN, 0), (i128::MAX, 0), (1, u8::MAX)] {
        refused!(stored => Decimal);
    }
    refused!((i64::MAX, u32::MAX) => SystemTime);
    refused!(0_u8 => NonZero<u8>);
}
