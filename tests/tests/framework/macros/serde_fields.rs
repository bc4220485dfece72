//! Fields with `#[message(serde)]` come back unchanged, or are refused.

use quorate::durable::StoredState;
use quorate::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::stored_forms::{One, reread, round_trip};

#[message]
#[derive(Debug, PartialEq)]
struct Json<T>(#[message(serde)] T);

#[message]
#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Filter {
    Word(String),
    Not(#[message(serde)] Box<Self>),
    All(Group),
}

#[message]
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Group {
    #[message(serde)]
    parts: Vec<Filter>,
    #[message(serde)]
    limit: Limit,
}

type Limit = Option<usize>;

fn is_written<T: Serialize + DeserializeOwned + Send + 'static>(value: T) -> bool {
    StoredState::try_of(&Json(value)).is_ok()
}

#[test]
fn recursive_types_are_stored_as_json() {
    let parts = vec![Filter::Not(Box::new(Filter::Word("a".into())))];
    let group = Group {
        parts,
        limit: Some(3),
    };
    assert_eq!(round_trip(&group), "{parts:serde,limit:option<serde>}");
    let json = StoredState::of(&group).to_json().unwrap();
    assert_eq!(json, r#"{"parts":[{"Not":{"Word":"a"}}],"limit":3}"#);
    round_trip(&Filter::All(group));
}

#[test]
fn writer_and_reader_have_the_same_limit_of_nesting() {
    for (levels, fits) in [(100, true), (101, false), (100_000, false)] {
        let text = "[".repeat(levels) + r#""\"[""# + &"]".repeat(levels);
        assert_eq!(reread::<Value>(&text).is_some(), fits);
        assert_eq!(reread::<Json<Value>>(&text).is_some(), fits);

        let it = (0..levels).fold(Value::Null, |inner, _| Value::Array(vec![inner]));
        let one = One { it };
        assert_eq!(StoredState::try_of(&one).is_ok(), fits);
        let json = Json(one.it);
        assert_eq!(StoredState::try_of(&json).is_ok(), fits);
        // Dropping the value would overflow the stack.
        std::mem::forget(json);
    }
}

#[test]
fn a_value_that_json_would_change_is_refused() {
    assert!(!is_written(vec![Some(f64::NAN)]));
    assert!(!is_written(f32::INFINITY));
    assert!(!is_written(vec![Some(None::<u8>)]));
    assert!(!is_written(vec![Some(Value::Null)]));
    assert!(is_written(vec![Some(u128::MAX), None]));
    let floats: Vec<_> = (1..1000).map(|it| 1e-20 / f64::from(it)).collect();
    round_trip(&Json(floats));
}

#[test]
fn a_field_that_the_reader_would_ignore_is_refused_unless_it_is_null() {
    let is_read = |text: &str| reread::<Json<Group>>(&text.to_owned()).is_some();
    assert!(is_read(r#"{"parts":[],"coupon":null}"#));
    assert!(is_read(r#"{"limit":1,"parts":[]}"#));
    assert!(!is_read(r#"{"parts":[],"coupon":"A"}"#));
    assert!(!is_read(r#"{"parts":[{"All":{"parts":[],"coupon":0}}]}"#));
}

#[test]
fn an_untagged_variant_that_would_come_back_with_another_value_is_refused() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Number {
        Float(f64),
        Whole(u64),
    }
    assert!(!is_written(Number::Whole(9_007_199_254_740_993)));
    assert!(is_written(Number::Float(0.5)));
    assert!(is_written(
        (0..50).collect::<std::collections::HashSet<u8>>()
    ));
}

#[test]
fn an_object_with_a_reserved_key_of_serde_json_is_refused_only_if_it_would_change() {
    let key = "$serde_json::private::RawValue";
    let it = serde_json::json!([{ key: "7" }]);
    assert!(!is_written(it.clone()));
    assert!(StoredState::try_of(&One { it }).is_err());
    let map = std::collections::BTreeMap::from([(key.to_owned(), "7".to_owned())]);
    round_trip(&Json(map));
}
