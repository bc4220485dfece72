//! JSON as an archive (rule E13). `FUZZ_SECONDS` and `FUZZ_SEED` work as in `damage`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use quorate::__private::{Archive, Body, JsonError, JsonStyle, Layout};
use quorate::message;
use quorate::message::Message;

use super::archives::old::{Cart, cart};
use super::random_types::versions;
use super::{Dice, archive, layout};

fn read_as(layout: &Layout, json: &str) -> Result<Vec<u8>, JsonError> {
    let archive = layout.read_json(json.as_bytes(), &[])?;
    Ok(archive.as_bytes().to_vec())
}

/// Reads a text as the type with this schema, and prints the value again.
fn reprinted(schema: &str, json: &str) -> Result<String, String> {
    let layout = Layout::parse(schema).unwrap();
    let archive = read_as(&layout, json).map_err(|it| it.to_string())?;
    Ok(layout.json(&archive).unwrap())
}

#[track_caller]
fn assert_read_back(schema: &str, form: &impl Message) {
    let (layout, archive) = (Layout::parse(schema).unwrap(), archive(form));
    let json = layout.json(&archive).unwrap();
    assert_eq!(read_as(&layout, &json), Ok(archive), "{schema}: {json}");
}

#[test]
fn printed_values_get_the_bytes_that_rkyv_writes() {
    for seed in 0..200 {
        let archive = archive(&cart(seed));
        let json = layout::<Cart>().json(&archive).unwrap();
        assert_eq!(read_as(layout::<Cart>(), &json), Ok(archive), "{json}");
    }
}

#[test]
fn values_of_random_types_are_read_as_they_were_printed() {
    for seed in 0..300 {
        let dice = &mut Dice(seed);
        let (random, _) = versions(dice);
        let schema = random.to_string();
        let layout = Layout::parse(&schema).unwrap();
        let json = layout.json(&random.encode(&random.value(dice))).unwrap();
        assert_eq!(reprinted(&schema, &json), Ok(json), "{schema}");
    }
}

#[test]
fn each_type_of_the_reference_is_read_as_it_was_printed() {
    assert_read_back(
        "tuple<u128,i128,i8,bool,char,()>",
        &(u128::MAX, i128::MIN, -1_i8, true, '🦀', ()),
    );
    assert_read_back("array<4,f64>", &[1e300, -0.0, f64::NAN, f64::NEG_INFINITY]);
    assert_read_back("array<2,f32>", &[f32::MAX, f32::INFINITY]);
    assert_read_back("nonzero<i64>", &i64::MIN);
    assert_read_back("string", &('\0'..'\u{200}').collect::<String>());
    assert_read_back("{0:u64,1:string}", &(1_u64, "a".to_owned()));
    assert_read_back("{0:option<u64>}", &Some(1_u64));
    assert_read_back("json", &r#"{"b":[1,"] \""],"a":1e300}"#.to_owned());
    assert_read_back(
        "actor<Cart>",
        &("\0nshop/carts\0ann".to_owned(), 0_u64, 0_u64),
    );
    assert_read_back("actor<Cart>", &(String::new(), 0_u64, 0_u64));
    assert_read_back("duration", &Duration::MAX);
    assert_read_back("signed_duration", &(i64::MIN, -999_999_999));
    assert_read_back("time_of_day", &(86_399, 1_500_000_000));
    assert_read_back("decimal", &(1 - (1_i128 << 96), 28_u8));
    assert_read_back(
        "socket",
        &"[2001:db8::1]:443".parse::<SocketAddr>().unwrap(),
    );
    assert_read_back("ip", &IpAddr::from([192, 0, 2, 1]));
    for seed in 0..500 {
        let dice = &mut Dice(seed);
        let seconds = dice.number().cast_signed() >> dice.below(40);
        let (nanos, east) = (
            dice.below(1_000_000_000) as u32,
            dice.number().cast_signed() % 93_600,
        );
        assert_read_back("timestamp", &(seconds, nanos));
        assert_read_back("local_timestamp", &(seconds, nanos));
        assert_read_back("offset_timestamp", &(seconds, nanos, east as i32));
        assert_read_back("date", &(seconds as i32 >> dice.below(20)));
        assert_read_back("uuid", &u128::from(dice.number()).pow(2).to_be_bytes());
        let bytes: Vec<_> = (0..seed % 8).map(|_| dice.number() as u8).collect();
        assert_read_back("vec<u8>", &bytes);
    }
}

#[test]
fn an_archived_argument_is_read_in_place() {
    let inner = (7_u8, "a text beyond eight bytes".to_owned());
    let layout = Layout::parse("arguments{a:u8,b:archive<tuple<u8,string>>}").unwrap();
    let read = read_as(
        &layout,
        r#"{"b": [7, "a text beyond eight bytes"], "a": 1}"#,
    )
    .unwrap();
    let (_, archived): (u8, Archive<(u8, String)>) =
        quorate::__private::decode(&Body::new(read.into())).unwrap();
    assert_eq!(archived.to_owned().unwrap(), inner);
}

#[test]
fn json_as_people_send_it_has_one_archive() {
    #[message]
    struct Expected(u64, Option<String>, BTreeMap<String, i32>, BTreeSet<i8>);

    let schema = "{count:u64,note:option<string>,prices:map<string,i32>,tags:set<i8>}";
    let layout = Layout::parse(schema).unwrap();
    let prices = BTreeMap::from([("milk".to_owned(), -2), ("tea".to_owned(), 1)]);
    let expected = archive(&Expected(100, None, prices, [-1, 2, 10].into()));
    for json in [
        r#"{"count":100,"note":null,"prices":{"milk":-2,"tea":1},"tags":[-1,2,10]}"#,
        "\u{feff} {\r\n\t\"tags\": [10, 2, -1], \"prices\": {\"tea\": 1, \"milk\": -2}, \"count\": 100 }\r\n",
        r#"{"count":100.0,"prices":{"t\u0065a":1e0,"milk":"-2"},"tags":[2,10,-1]}"#,
        r#"{"\u0063ount":"100","prices":{"milk":-20E-1,"tea":1},"tags":[2,1e1,-1]}"#,
    ] {
        assert_eq!(read_as(&layout, json).as_ref(), Ok(&expected), "{json}");
    }
    for (schema, json, printed) in [
        ("u64", "9007199254740993.0", "9007199254740993"),
        ("u8", "-0", "0"),
        ("f64", "1", "1.0"),
        ("bool", r#""true""#, "true"),
        ("bool", r#""True""#, "true"),
        (
            "timestamp",
            r#""2026-12-24T19:30:00+0130""#,
            r#""2026-12-24T18:00:00Z""#,
        ),
        (
            "timestamp",
            r#""2026-12-24T17:00:00-01""#,
            r#""2026-12-24T18:00:00Z""#,
        ),
        (
            "json",
            r#"[{"a":"a"},{"a":{"a":"\":"}}]"#,
            r#"[{"a":"a"},{"a":{"a":"\":"}}]"#,
        ),
        (
            "json",
            "[18446744073709551615,0.30000000000000004,1e20,-0.0]",
            "[18446744073709551615,0.30000000000000004,1e20,-0.0]",
        ),
        (
            "serde",
            "123456789012345678901234567890",
            "123456789012345678901234567890",
        ),
        ("decimal", "12.50", r#""12.50""#),
        ("vec<u8>", r#""-_8""#, r#""+/8=""#),
        ("json", "{ \"a b\" :\n [1, 2] }", r#"{"a b":[1,2]}"#),
        (
            "timestamp",
            r#""2026-12-24t19:00:00.500+01:00""#,
            r#""2026-12-24T18:00:00.5Z""#,
        ),
        (
            "local_timestamp",
            r#""2024-02-29 19:00""#,
            r#""2024-02-29T19:00:00""#,
        ),
    ] {
        assert_eq!(reprinted(schema, json).as_deref(), Ok(printed), "{json}");
    }
}

#[test]
fn an_older_or_a_newer_client_is_read_as_such_a_node_would_be() {
    #[message]
    struct Line {
        sku: String,
        #[ignorable]
        count: u8,
        #[ignorable]
        share: f32,
        #[ignorable]
        is_gift: bool,
        #[ignorable]
        note: String,
        #[ignorable]
        photo: Vec<u8>,
        #[ignorable]
        tags: BTreeSet<String>,
        #[ignorable]
        prices: BTreeMap<String, u8>,
        #[ignorable]
        names: BTreeMap<u8, String>,
    }

    let layout = layout::<Line>();
    let read = |json| read_as(layout, json).map(|it| layout.json(&it).unwrap());
    let empty = r#"{"sku":"tea","count":0,"share":0.0,"is_gift":false,"note":"","photo":"","tags":[],"prices":{},"names":[]}"#;
    for json in [r#"{"sku":"tea"}"#, r#"{"sku":"tea","coupon":null}"#] {
        assert_eq!(read(json).as_deref(), Ok(empty), "{json}");
    }
    for (json, pointer) in [("{}", "/sku"), (r#"{"sku":"tea","coupon":0}"#, "/coupon")] {
        assert_eq!(read(json).unwrap_err().pointer, pointer);
    }
}

#[test]
fn an_error_names_the_field_and_the_cause() {
    let order = "{lines:vec<{count:u8,pay:enum{Cash{},Gift{0:string}}}>,note:option<string>}";
    for (schema, json, error) in [
        (
            order,
            r#"{"lines":[{"count":1,"pay":"Cash"},{"count":256,"pay":"Cash"}]}"#,
            "`/lines/1/count` must be an integer from 0 to 255",
        ),
        (
            order,
            r#"{"lines":[{"count":1.5,"pay":"Cash"}]}"#,
            "`/lines/0/count` must be an integer",
        ),
        (
            order,
            r#"{"lines":[{"count":1}]}"#,
            "`/lines/0/pay` is missing",
        ),
        (
            order,
            r#"{"lines":[{"count":1,"pay":"cash"}]}"#,
            r#"`/lines/0/pay` must be one of "Cash", {"Gift": ..}"#,
        ),
        (
            order,
            r#"{"lines":[{"count":1,"pay":{"Gift":1}}]}"#,
            "`/lines/0/pay/Gift` must be a string",
        ),
        (
            order,
            r#"{"lines":[],"a/~":1}"#,
            "`/a~1~0` is not known; the object may have `lines`, `note`",
        ),
        (
            order,
            r#"{"lines":[],"lines":[]}"#,
            "`/lines` is given twice",
        ),
        (order, r#"{"lines":null}"#, "`/lines` must be an array"),
        (order, "[]", "the JSON must be an object"),
        (order, "{\"lines\":[],\n}", "at line 2 column 1"),
        (order, "{\0}\0", "must be text in UTF-8"),
        (
            "map<string,u8>",
            r#"{"a":1,"\u0061":2}"#,
            "`/a` is given twice",
        ),
        ("map<u8,u8>", "[[1,1],[2,1],[1.0,2]]", "`/2` is given twice"),
        (
            "json",
            r#"[{"a":1, "\u0061" :2}]"#,
            r#"has the key "\u0061" twice"#,
        ),
        (
            "serde",
            r#"{"a":{"b":1},"a":2}"#,
            r#"has the key "a" twice"#,
        ),
        (
            "json",
            "[123456789012345678901234567890]",
            "would be rounded",
        ),
        ("json", "0.1234567890123456789012", "would be rounded"),
        ("json", "1e-400", "would be rounded"),
        (
            "timestamp",
            r#""2026-12-24T19:00:00 01:00""#,
            "write `+` as `%2B`",
        ),
        (
            "timestamp",
            r#""2026-12-24T19:00:00+010""#,
            "a time with an offset",
        ),
        ("set<string>", r#"["a","b","a"]"#, "`/2` is given twice"),
        (
            "string",
            r#""\ud800""#,
            "must be a string of Unicode characters",
        ),
        ("tuple<u8,u8>", "[1]", "must be an array of 2 elements"),
        ("nonzero<u8>", "0", "must not be 0"),
        (
            "i128",
            "170141183460469231731687303715884105728",
            "must be an integer",
        ),
        (
            "u64",
            "-1",
            "must be an integer from 0 to 18446744073709551615",
        ),
        ("f32", "1e39", "within the range of its type"),
        ("char", r#""ab""#, "one character"),
        ("vec<u8>", r#""hello""#, "base64"),
        ("date", r#""2026-02-29""#, "must be a date"),
        ("date", r#""24-12-26""#, "must be a date"),
        ("time_of_day", r#""24:00:00""#, "must be a time"),
        (
            "timestamp",
            r#""2026-12-24T18:00:00""#,
            "a time with an offset",
        ),
        (
            "local_timestamp",
            r#""2026-12-24T18:00:00Z""#,
            "a time without an offset",
        ),
        ("duration", r#""0.0000000001s""#, "must be a duration"),
        ("duration", r#""-1s""#, "must be a duration"),
        ("stream<u8>", "null", "has no JSON"),
        ("{a:opaque<1,0>}", "{}", "has no JSON"),
    ] {
        let refusal = reprinted(schema, json).expect_err(json);
        assert!(refusal.contains(error), "{json}: {refusal}");
    }
}

#[test]
fn input_beyond_the_limits_is_refused() {
    let nested = |levels| "[".repeat(levels) + &"]".repeat(levels);
    assert_eq!(reprinted("json", &nested(100)), Ok(nested(100)));
    for (schema, json, error) in [
        ("json", nested(101), "more than 100 levels"),
        (
            "json",
            r#"{"\u0024serde_json::private::RawValue":"[[]]"}"#.to_owned(),
            "begins with",
        ),
        (
            "json",
            r#"{"$serde_json::private::Number":"1"}"#.to_owned(),
            "begins with",
        ),
        (
            "vec<vec<u16>>",
            nested(100_000),
            "`/0/0` must be an integer",
        ),
        (
            "vec<option<array<5000000,u8>>>",
            "[null,null]".to_owned(),
            "too large",
        ),
        (
            "option<array<1073741823,u8>>",
            "null".to_owned(),
            "too large",
        ),
    ] {
        let refusal = reprinted(schema, &json).expect_err(schema);
        assert!(refusal.contains(error), "{schema}: {refusal}");
    }
    // A short text can stand for many values, by the fields that it leaves out.
    let fields: Vec<_> = (0..2_000).map(|it| format!("a{it}:()")).collect();
    let layout = Layout::parse(&format!("vec<{{{}}}>", fields.join(","))).unwrap();
    let refusal = read_as(&layout, &format!("[{}]", ["{}"; 600].join(",")));
    assert!(refusal.is_err_and(|it| it.is_too_large));
}

#[test]
fn a_supplied_field_cannot_be_sent() {
    let layout = Layout::parse("arguments{user:string,cents:u64}").unwrap();
    let read = |json: &str| layout.read_json(json.as_bytes(), &[("user", r#""ann""#.to_owned())]);
    let json = layout.json(read(r#"{"cents":1}"#).unwrap().as_bytes());
    assert_eq!(json.unwrap(), r#"{"user":"ann","cents":1}"#);
    let refusal = read(r#"{"cents":1,"user":"bob"}"#).unwrap_err().to_string();
    assert_eq!(refusal, "`/user` is not known; the object may have `cents`");
}

#[test]
fn a_client_sees_no_private_field_and_the_mark_is_not_stored() {
    #[message]
    struct Account {
        id: u64,
        #[message(private)]
        hash: u8,
        #[message(serde, private)]
        notes: u8,
        token: Token,
    }

    #[message]
    #[derive(serde::Serialize)]
    struct Token(#[serde(skip)] u8, u8);

    let account = archive(&Account {
        id: 1,
        hash: 2,
        notes: 4,
        token: Token(5, 6),
    });
    let style = JsonStyle {
        hides_private: true,
        quotes_wide_integers: true,
    };
    let json = Layout::of(Account::SCHEMA).json_as(&account, style);
    assert_eq!(json.unwrap(), r#"{"id":"1","token":[null,6]}"#);
    let stored = "{id:u64,hash:u8,notes:serde,token:{0:u8,1:u8}}";
    assert_eq!(Account::SCHEMA.own().text, stored);
}

const TIMES: &str = "{a:offset_timestamp,b:date,c:time_of_day,d:decimal,e:signed_duration,f:uuid,\
    g:json,h:map<string,vec<u8>>,i:actor<A>,j:local_timestamp,k:f32,l:nonzero<i8>,m:ip}";
const TIMES_JSON: &str = r#"{"a":"2026-12-24T19:00:00.5+01:00","b":"-0001-12-31","c":"23:59:60",
    "d":"12.50","e":"-1.5s","f":"01010101-0101-0101-0101-010101010101","g":[{"a":"\""}],
    "h":{"a":"Zg==","b":""},"i":{"name":"a","key":"b"},"j":"2026-12-24T19:00:00","k":1.5,"l":1,"m":"::1"}"#;
const PIECES: &str = "[ ] { } , : \" \\ \\u \\ud800 - + . e E Z T s 0 1 9 60 00 é \u{feff} null true \
    1e38 1e-40 e-9223372036854775808 e9223372036854775807 99999999999999999999999999999999999999 \
    9223372036854775807 \"\":0, [[[[[[[[";

/// Changes a text, and returns whether it was read. The value must then be stable.
fn damage_and_read(dice: &mut Dice) -> bool {
    let (times, is_cart) = (Layout::parse(TIMES).unwrap(), dice.below(2) == 0);
    let (layout, mut json) = if is_cart {
        let json = layout::<Cart>().json(&archive(&cart(dice.number())));
        (layout::<Cart>(), json.unwrap())
    } else {
        (&times, TIMES_JSON.to_owned())
    };
    for _ in 0..=dice.below(2) {
        let start = json.floor_char_boundary(dice.below(json.len() + 1));
        let end = json.floor_char_boundary(start + dice.pick(&[0, 0, 1, 1, 2, 20]));
        let piece = dice.pick(&PIECES.split(' ').collect::<Vec<_>>());
        json.replace_range(start..end, piece);
    }
    let Ok(archive) = read_as(layout, &json) else {
        return false;
    };
    let printed = layout.json(&archive).unwrap();
    assert_eq!(read_as(layout, &printed).as_ref(), Ok(&archive), "{json}");
    if is_cart {
        let cart = Archive::<Cart>::validate(Body::new(archive.into()));
        cart.and_then(|it| it.to_owned()).expect(&json);
    }
    true
}

#[test]
fn damaged_json_causes_no_panic_and_no_invalid_archive() {
    let number = |name| Some(std::env::var(name).ok()?.parse::<u64>().expect(name));
    let (time, first) = (number("FUZZ_SECONDS"), number("FUZZ_SEED").unwrap_or(0));
    let (start, mut counts) = (Instant::now(), [0_u64; 2]);
    let goes_on =
        |seed: &u64| time.map_or(seed - first < 2_000, |it| start.elapsed().as_secs() < it);
    for seed in (first..u64::MAX).take_while(goes_on) {
        let case = catch_unwind(AssertUnwindSafe(|| damage_and_read(&mut Dice(seed))));
        counts[usize::from(case.unwrap_or_else(|_| panic!("FUZZ_SEED={seed}")))] += 1;
    }
    println!("[refused, accepted]: {counts:?}");
    assert!(counts.iter().all(|it| *it > 100));
}
