//! Schemas, and the conversion of archives between versions of a type.
//!
//! - `archives`, `json`, `limits`: real types, compared with rkyv's own archives.
//! - `random_types`: random pairs of types, compared with `model`.
//! - `from_json`: the reader of JSON, with its fuzzer.
//! - `damage`: a fuzzer of schemas and archives.

pub mod archives;
pub mod damage;
pub mod from_json;
pub mod json;
pub mod limits;
mod model;
pub mod random_types;

use quorate::__private::{Archive, Body, Conversion, Layout, Message, Mismatch};

/// Seeded random numbers, by SplitMix64.
pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.number() as usize % bound
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Returns a text whose length is near one at which the archived form changes.
    fn text(&mut self) -> String {
        let length = self.pick(&[0, 1, 7, 8, 9, 63, 64, 300]);
        self.pick(&["a", "b", "é", "\0"]).repeat(length)
    }

    fn list<T, C: FromIterator<T>>(&mut self, mut item: impl FnMut(&mut Self) -> T) -> C {
        (0..self.below(4)).map(|_| item(self)).collect()
    }

    fn maybe<T>(&mut self, item: impl FnOnce(&mut Self) -> T) -> Option<T> {
        (self.below(2) == 0).then(|| item(self))
    }
}

fn layout<T: Message>() -> &'static Layout {
    &T::SCHEMA.own().layout
}

fn archive<T: Message>(value: &T) -> Vec<u8> {
    Archive::of(value).as_bytes().to_vec()
}

fn apply(conversion: &Conversion, archive: &[u8]) -> Result<Vec<u8>, Mismatch> {
    let converted = conversion.apply(&Body::new(archive.to_vec().into()))?;
    Ok(converted.as_bytes().to_vec())
}
