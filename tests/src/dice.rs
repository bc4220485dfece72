//! Seeded random values for the fuzzers.

/// Seeded random numbers, by SplitMix64.
#[derive(Debug)]
pub struct Dice(pub u64);

impl Dice {
    /// Returns any number.
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    /// Returns a number below `bound`.
    pub fn below(&mut self, bound: usize) -> usize {
        self.number() as usize % bound
    }

    /// Returns one of the choices.
    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Returns a text whose length is near one at which the archived form changes.
    pub fn text(&mut self) -> String {
        let length = self.pick(&[0, 1, 7, 8, 9, 63, 64, 300]);
        self.pick(&["a", "b", "é", "\0"]).repeat(length)
    }

    /// Returns up to three items.
    pub fn list<T, C: FromIterator<T>>(&mut self, mut item: impl FnMut(&mut Self) -> T) -> C {
        (0..self.below(4)).map(|_| item(self)).collect()
    }

    /// Returns an item in half of the cases.
    pub fn maybe<T>(&mut self, item: impl FnOnce(&mut Self) -> T) -> Option<T> {
        (self.below(2) == 0).then(|| item(self))
    }
}
