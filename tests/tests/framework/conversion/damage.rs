//! A fuzzer: damaged schemas on both sides and damaged archives cause no panic and no endless work.
//!
//! `FUZZ_SECONDS` makes the run a long one, and `FUZZ_SEED` sets the seed of its first case.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use quorate::__private::{Conversion, Layout, SchemaFile};

use super::random_types::versions;
use super::{Dice, apply, archive};

/// Replacements for a type without parameters, in which `@` stands for that type.
const TYPES: &str = "() {} bool char i8 i128 f32 f64 address date decimal duration ip ipv4 ipv6 \
    json local_timestamp offset_timestamp serde signed_duration socket time_of_day timestamp uuid \
    actor<a%20é> opaque<1,2> enum{} tuple<> vec<u8> nonzero<@> archive<@> set<@> map<@,@> \
    result<@,()> {0:@,1?:@} array<0,@> array<1073741823,@> option<array<70000,@>> \
    array<18446744073709551615,@>";
/// Types whose JSON may use up its whole budget, which takes too long for a short run.
const SLOW_TYPES: &str = "vec<()> vec<{a?:()}> array<18446744073709551615,{}>";
const PIECES: &str = "< > { } , : ? = % # \n \r \t \0 é \u{feff} 0 255 256 - + arguments actor<%";

fn word(dice: &mut Dice, words: &'static str) -> &'static str {
    dice.pick(&words.split(' ').collect::<Vec<_>>())
}

/// Changes a schema so that it most often stays valid.
fn retype(dice: &mut Dice, text: &str, is_long: bool) -> String {
    let leaf = word(dice, "string string u8 u16 u32 u64 u128");
    let other = word(dice, TYPES).replace('@', leaf);
    match dice.below(2000) {
        0 if is_long => text.replace(leaf, word(dice, SLOW_TYPES)),
        1 if is_long => {
            let count = 65_529_usize.saturating_sub(text.len()) / (other.len() + 1);
            format!("tuple<{}{text}>", (other + ",").repeat(count))
        }
        ..50 => {
            let (open, levels) = (
                word(dice, "vec< box< option< tuple< archive<"),
                56 + dice.below(9),
            );
            format!("{}{text}{}", open.repeat(levels), ">".repeat(levels))
        }
        50..200 => format!("arguments{{a:{text}}}"),
        200..400 => text.replace("vec<", word(dice, "set< archive< map<(), map<string,")),
        400..500 => text.replace("?:", ":").replace(':', "?:"),
        _ => text.replace(leaf, &other),
    }
}

fn damage_text(dice: &mut Dice, text: &mut String) {
    let start = text.floor_char_boundary(dice.below(text.len() + 1));
    let end = text.floor_char_boundary(start + dice.pick(&[0, 1, 5, 100]));
    text.replace_range(start..end, dice.maybe(|it| word(it, PIECES)).unwrap_or(""));
}

fn damage_archive(dice: &mut Dice, bytes: &mut Vec<u8>, is_long: bool) {
    let at = dice.below(bytes.len() + 1);
    let (at, new) = match dice.below(6) {
        0 => return bytes.truncate(at),
        1 => return bytes.extend([dice.pick(&[0, 1, 0x7f, 0x80, 0xff]); 32]),
        2 => (at, vec![dice.number() as u8]),
        3 if is_long => (
            at & !3,
            archive(&dice.pick(&[i32::MIN, i32::MAX, -1, 1 << 16])),
        ),
        // A list that shares its elements with others, or contains itself.
        _ => (
            at & !3,
            archive(&[dice.pick(&[0, -4, -8, -16, -32]), dice.pick(&[0, 1, 2, 4])]),
        ),
    };
    bytes
        .iter_mut()
        .skip(at)
        .zip(new)
        .for_each(|(old, new)| *old = new);
}

fn parse(text: &str) -> Option<Layout> {
    let layout = Layout::parse(text).ok()?;
    let printed = layout.to_string();
    assert!(
        printed.len() > 64 << 10 || Layout::parse(&printed).as_ref() == Ok(&layout),
        "{text}"
    );
    Some(layout)
}

fn run_case(dice: &mut Dice, is_long: bool, mut count: impl FnMut(&'static str, bool)) {
    let (old, new) = versions(dice);
    let mut texts = [old.to_string(), new.to_string()];
    for _ in 0..dice.below(4) {
        let (side, seed) = (dice.below(2), dice.number());
        match dice.below(6) {
            0 => damage_text(dice, &mut texts[side]),
            1 => texts[side] = retype(dice, &texts[side], is_long),
            _ => texts = texts.map(|it| retype(&mut Dice(seed), &it, is_long)),
        }
    }
    let mut file = format!(
        "# A file\nstate a {0}\r\n\nmethod a.b {0} {1}",
        texts[0], texts[1]
    );
    damage_text(dice, &mut file);
    count("file", SchemaFile::parse(&file).is_ok());

    let layouts = parse(&texts[0]).zip(parse(&texts[1]));
    count("schemas", layouts.is_some());
    let Some((writer, reader)) = layouts else {
        return;
    };
    let conversion = Conversion::rewriting(&writer, &reader);
    count("plan", conversion.is_ok());
    count("check", Conversion::refusals(&reader, &writer).is_empty());
    // The text of these types is taken as it is.
    let has_raw_json = texts[0].contains("json") || texts[0].contains("serde");
    let mut bytes = old.encode(&old.value(dice));
    for _ in 0..6 {
        let bytes_max = (8 << 20) + 32 * bytes.len();
        let json = writer.json(&bytes);
        count("json", json.is_ok());
        if let Ok(json) = json {
            assert!(json.len() <= bytes_max);
            assert!(
                has_raw_json || serde_json::from_str::<serde_json::Value>(&json).is_ok(),
                "{json}"
            );
        }
        if let Ok(conversion) = &conversion {
            let converted = apply(conversion, &bytes);
            count("conversion", converted.is_ok());
            assert!(converted.unwrap_or_default().len() <= bytes_max);
        }
        damage_archive(dice, &mut bytes, is_long);
    }
}

#[test]
fn damaged_schemas_and_archives_cause_no_panic() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|it| it.parse::<u64>().expect(name))
    };
    let (time, first) = (
        number("FUZZ_SECONDS").map(Duration::from_secs),
        number("FUZZ_SEED").unwrap_or(0),
    );
    let (start, mut slowest) = (Instant::now(), (Duration::ZERO, 0));
    let goes_on = |seed: &u64| time.map_or(seed - first < 800, |it| start.elapsed() < it);
    let mut counts = BTreeMap::<_, [u64; 2]>::new();
    for seed in (first..u64::MAX).take_while(goes_on) {
        let count = |step, is_ok| counts.entry(step).or_default()[usize::from(is_ok)] += 1;
        let begun = Instant::now();
        let case = AssertUnwindSafe(|| run_case(&mut Dice(seed), time.is_some(), count));
        assert!(catch_unwind(case).is_ok(), "FUZZ_SEED={seed}");
        slowest = slowest.max((begun.elapsed(), seed));
    }
    println!("[refused, accepted]: {counts:?}; the slowest case and its seed: {slowest:?}");
    assert!(counts.values().flatten().all(|it| *it > 0));
}
