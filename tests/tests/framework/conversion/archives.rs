//! A converted archive has exactly the bytes that rkyv writes, because `once` compares digests.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use quorate::__private::{Archive, Archived, Arguments, Conversion, FrameBuf, Layout, Schema};
use quorate::host::ActorAddress;
use quorate::message::Message;
use quorate::prelude::*;

use super::{Dice, apply, archive, layout};

/// Declares a type with each kind of field, in which `Line` and `Pay` differ between versions.
macro_rules! cart {
    () => {
        #[message]
        pub(crate) struct Cart {
            flag: bool,
            lines: Vec<Line>,
            wide: (u8, i128, char, f32, ()),
            boxed: Box<Line>,
            pair: [Pay; 2],
            none: [Line; 0],
            outcome: Result<Option<Pay>, String>,
            map: BTreeMap<u8, Line>,
            set: BTreeSet<String>,
            nested: Vec<Vec<u16>>,
            units: (Vec<Unit>, Box<Unit>, Vec<()>),
            time: Duration,
            address: SocketAddr,
        }

        pub(crate) fn cart(seed: u64) -> Cart {
            let dice = &mut Dice(seed);
            let ip = dice.pick(&[IpAddr::from([1; 4]), IpAddr::from([2_u8; 16])]);
            Cart {
                flag: true,
                lines: dice.list(line),
                wide: (1, -i128::from(dice.number()), 'é', 0.5, ()),
                boxed: Box::new(line(dice)),
                pair: [pay(dice), pay(dice)],
                none: [],
                outcome: dice.maybe(|it| it.maybe(pay)).ok_or(dice.text()),
                map: dice.list(|it| (it.number() as u8, line(it))),
                set: dice.list(Dice::text),
                nested: dice.list(|it| it.list(|it| it.number() as u16)),
                units: (
                    dice.list(|_| Unit::default()),
                    Box::default(),
                    dice.list(|_| ()),
                ),
                time: Duration::from_nanos(dice.number()),
                address: SocketAddr::new(ip, 80),
            }
        }

        fn pay(dice: &mut Dice) -> Pay {
            dice.maybe(line).map_or(Pay::Cash, |it| Pay::Gift(7, it))
        }
    };
}

pub(super) mod old {
    use super::*;

    #[message]
    pub(crate) struct Line {
        sku: String,
        count: u8,
        note: String,
    }

    #[message]
    pub(crate) enum Pay {
        Cash,
        Gift(u8, Line),
    }

    #[message]
    #[derive(Default)]
    pub(crate) struct Unit {}

    fn line(dice: &mut Dice) -> Line {
        Line {
            sku: dice.text(),
            count: 3,
            note: dice.text(),
        }
    }

    cart!();
}

mod new {
    use super::*;

    #[message]
    #[derive(Default)]
    pub(crate) struct Line {
        pub(super) note: String,
        #[ignorable]
        pub(super) tags: Vec<u64>,
        pub(super) count: u8,
        pub(super) coupon: Option<u128>,
        #[ignorable]
        pub(super) label: String,
        pub(super) sku: String,
    }

    #[message]
    pub(crate) enum Pay {
        Card { number: u64 },
        Gift(u8, Line),
        Cash,
    }

    #[message]
    #[derive(Default)]
    pub(crate) struct Unit {
        #[ignorable]
        visits: u32,
    }

    fn line(dice: &mut Dice) -> Line {
        Line {
            sku: dice.text(),
            count: 3,
            note: dice.text(),
            ..Line::default()
        }
    }

    cart!();
}

#[message]
enum Level {
    Low = 1,
    High,
    Off = 255,
}

#[message]
enum Renumbered {
    Low = 2,
    High = 1,
    Off = 0,
}

#[actor]
#[derive(Default)]
struct Till;

#[actor]
impl Till {}

fn converted<W: Message, R: Message>(value: &W) -> Result<Vec<u8>, String> {
    let conversion = Conversion::rewriting(layout::<W>(), layout::<R>()).unwrap();
    apply(&conversion, &archive(value)).map_err(|it| it.to_string())
}

#[track_caller]
fn assert_becomes<W: Message, R: Message>(value: &W, expected: &R) {
    assert_eq!(converted::<W, R>(value), Ok(archive(expected)));
}

#[test]
fn a_layout_has_the_shape_of_its_type_and_the_extent_of_its_archive() {
    macro_rules! check {
        ($($type:ty),*) => {$(
            let it = layout::<$type>();
            let extent = (size_of::<Archived<$type>>(), align_of::<Archived<$type>>());
            assert_eq!((it.size, it.align), extent, "{it}");
            assert_eq!(it.shape, <$type as Message>::SHAPE, "{it}");
        )*};
    }
    check!(
        (),
        bool,
        char,
        u8,
        u16,
        u32,
        u64,
        u128,
        i8,
        i16,
        i32,
        i64,
        i128,
        f32,
        f64,
        String
    );
    check!(
        Duration,
        IpAddr,
        SocketAddr,
        std::net::Ipv4Addr,
        std::net::Ipv6Addr
    );
    check!(Option<()>, Option<Box<u8>>, Result<[u8; 9], u64>, [u64; 0], (u8,));
    check!(
        Level,
        old::Cart,
        new::Cart,
        new::Pay,
        ActorRef<Till>,
        ActorAddress
    );
}

#[test]
fn the_texts_of_schemas_never_change() {
    assert_eq!(Level::SCHEMA.own().text, "enum{Low=1{},High{},Off=255{}}");
    assert_eq!(
        new::Line::SCHEMA.own().text,
        "{note:string,tags?:vec<u64>,count:u8,coupon:option<u128>,label?:string,sku:string}"
    );
    let cart = "{flag:bool,lines:vec<LINE>,wide:tuple<u8,i128,char,f32,()>,boxed:box<LINE>,\
        pair:array<2,PAY>,none:array<0,LINE>,outcome:result<option<PAY>,string>,map:map<u8,LINE>,\
        set:set<string>,nested:vec<vec<u16>>,units:tuple<vec<{}>,box<{}>,vec<()>>,time:duration,\
        address:socket}"
        .replace("PAY", "enum{Cash{},Gift{0:u8,1:LINE}}")
        .replace("LINE", "{sku:string,count:u8,note:string}");
    assert_eq!(old::Cart::SCHEMA.own().text, cart);
    assert_eq!(
        Schema::Actor("a<b, c>%").own().text,
        "actor<a<b,%20c%3e%25>"
    );
}

#[test]
fn random_values_get_the_bytes_that_rkyv_writes() {
    for seed in 0..200 {
        let (old, new) = (old::cart(seed), new::cart(seed));
        assert_becomes(&old, &old);
        assert_becomes(&new, &new);
        assert_becomes(&old, &new);
        assert_becomes(&new, &old);
    }
}

#[test]
fn archived_arguments_and_a_new_last_argument_get_the_bytes_that_rkyv_writes() {
    fn encoded<T: Arguments>(arguments: &T) -> (&'static Layout, Vec<u8>) {
        let layout = &const { &Schema::Arguments(&[], T::SCHEMAS) }.own().layout;
        assert_eq!(layout.shape, T::SHAPE);
        let mut bytes = rkyv::util::AlignedVec::new();
        arguments
            .encode(&mut FrameBuf::new(&mut bytes, usize::MAX))
            .unwrap();
        (layout, bytes.to_vec())
    }
    let pairs = (0..50).map(|seed| {
        let text = Dice(seed).text();
        let old = encoded(&(text.clone(), Archive::of(&old::cart(seed))));
        (
            old,
            encoded(&(text, Archive::of(&new::cart(seed)), None::<u64>)),
        )
    });
    for (old, new) in pairs.chain([(encoded(&()), encoded(&(None::<String>,)))]) {
        for (from, to) in [(&old, &new), (&new, &old)] {
            let conversion = Conversion::between(from.0, to.0).unwrap();
            assert_eq!(apply(&conversion, &from.1).unwrap(), to.1);
        }
    }
}

#[test]
fn a_variant_keeps_its_name_when_its_number_changes() {
    assert_eq!(Level::SHAPE, Renumbered::SHAPE);
    assert_becomes(
        &[Level::Low, Level::High, Level::Off],
        &[Renumbered::Low, Renumbered::High, Renumbered::Off],
    );
}

#[test]
fn a_refusal_has_the_path_of_the_value_that_would_be_lost() {
    let refusal = |pay| converted::<new::Pay, old::Pay>(&pay).unwrap_err();
    let line = new::Line {
        coupon: Some(0),
        ..new::Line::default()
    };
    assert!(refusal(new::Pay::Gift(0, line)).starts_with("`::Gift.1.coupon` is set"));
    assert!(refusal(new::Pay::Card { number: 1 }).starts_with("`::Card` is a variant"));
}

#[test]
fn a_narrowed_integer_keeps_its_value_or_is_refused() {
    assert_becomes(&-128_i64, &i8::MIN);
    assert!(converted::<_, i8>(&128_i64).is_err());
    assert!(converted::<_, u32>(&-1_i64).is_err());
    assert!(converted::<_, u64>(&u128::MAX).is_err());
}
