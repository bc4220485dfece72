//! A fuzzer: a damaged backup with a fitting checksum is refused, or is exported as valid JSON.
//!
//! `FUZZ_SECONDS` makes the run a long one, and `FUZZ_SEED` sets the seed of its first case.

use std::fmt::Write as _;
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use tests::dice::Dice;

use super::files::SAMPLE;
use super::world::Folder;

/// The fields with stored bytes.
const ENCODED: [&str; 4] = [
    "/actor/state/base64",
    "/actor/arguments/base64",
    "/entry/key",
    "/entry/value",
];
const NUMBERS: [u64; 7] = [0, 1, 2, 255, u32::MAX as u64, i64::MAX as u64, u64::MAX];

fn damage_bytes(dice: &mut Dice, bytes: &mut Vec<u8>) {
    let at = dice.below(bytes.len() + 1);
    let new = match dice.below(8) {
        0 => return bytes.truncate(at),
        1 => return bytes.insert(at, dice.number() as u8),
        2 => vec![b"\0\n\x1b\"\\"[dice.below(5)]],
        3..6 => NUMBERS[dice.below(NUMBERS.len())].to_le_bytes()[..1 << dice.below(4)].to_vec(),
        _ => vec![dice.number() as u8],
    };
    bytes
        .iter_mut()
        .skip(at)
        .zip(new)
        .for_each(|(old, new)| *old = new);
}

/// Damages the stored bytes in a line, if it is still JSON and has any.
fn damage_stored(dice: &mut Dice, line: &mut Vec<u8>) -> Option<()> {
    let mut value: Value = serde_json::from_slice(line).ok()?;
    let first = if value.get("actor").is_some() { 0 } else { 2 };
    let field = value.pointer_mut(ENCODED[first + dice.below(2)])?;
    let mut bytes = STANDARD.decode(field.as_str()?).ok()?;
    damage_bytes(dice, &mut bytes);
    *field = json!(STANDARD.encode(bytes));
    *line = value.to_string().into();
    Some(())
}

fn damage_number(dice: &mut Dice, line: &mut Vec<u8>) {
    let starts: Vec<_> = (1..line.len())
        .filter(|it| line[it - 1] == b':' && line[*it].is_ascii_digit())
        .collect();
    if let Some(&start) = starts.get(dice.below(starts.len().max(1))) {
        let digits = line[start..]
            .iter()
            .take_while(|it| it.is_ascii_digit())
            .count();
        line.splice(
            start..start + digits,
            NUMBERS[dice.below(NUMBERS.len())].to_string().into_bytes(),
        );
    }
}

fn damaged_file(dice: &mut Dice) -> Vec<u8> {
    let mut lines: Vec<_> = SAMPLE.lines().map(Vec::from).collect();
    lines.pop();
    for _ in 0..=dice.below(3) {
        let (line, other) = (dice.below(lines.len()), dice.below(lines.len()));
        match dice.below(12) {
            0 => lines.swap(line, other),
            1 => damage_bytes(dice, &mut lines[line]),
            2 | 3 => damage_number(dice, &mut lines[line]),
            // The record has the most structure.
            4..8 => drop(damage_stored(dice, &mut lines[1])),
            _ => drop(damage_stored(dice, &mut lines[line])),
        }
    }
    let (mut file, mut checksum) = (lines.join(&b'\n'), String::new());
    file.push(b'\n');
    for byte in digest(&SHA256, &file).as_ref() {
        write!(checksum, "{byte:02x}").unwrap();
    }
    file.extend(json!({ "sha256": checksum }).to_string().bytes());
    file
}

/// Returns whether the file was accepted.
async fn run_case(folder: &Folder, seed: u64) -> bool {
    folder.write("a.jsonl", damaged_file(&mut Dice(seed)));
    let printed = folder.run("verify a.jsonl").await;
    let (Ok(text) | Err(text)) = &printed;
    assert!(!text.contains('\x1b'), "{text:?}");
    if printed.is_ok() {
        assert!(!folder.export("a.jsonl").await.is_empty());
    }
    printed.is_ok()
}

#[tokio::test]
async fn damaged_backups_cause_no_panic() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|it| it.parse::<u64>().expect(name))
    };
    let (time, first) = (
        number("FUZZ_SECONDS").map(Duration::from_secs),
        number("FUZZ_SEED").unwrap_or(0),
    );
    let (start, folder, mut counts) = (Instant::now(), Folder::new(), [0; 2]);
    let goes_on = |seed: &u64| time.map_or(seed - first < 800, |it| start.elapsed() < it);
    for seed in (first..u64::MAX).take_while(goes_on) {
        let case = AssertUnwindSafe(run_case(&folder, seed))
            .catch_unwind()
            .await;
        counts[usize::from(case.unwrap_or_else(|_| panic!("FUZZ_SEED={seed}")))] += 1;
    }
    println!("[refused, accepted]: {counts:?}");
    assert!(counts.iter().all(|it| *it > 0));
}
