//! `#[create]` marks a message with `&mut self` of an actor that has a saved state.

use quorate::prelude::*;

#[actor]
pub struct Wallet(#[autosaved] u64);

#[actor]
impl Wallet {
    #[create]
    pub fn look(&self) {}

    #[create(always)]
    pub fn open(&mut self) {}

    #[create]
    fn prepare(&mut self) {}
}

#[actor]
pub struct Cache;

#[actor]
impl Cache {
    #[create]
    pub fn fill(&mut self) {}
}

fn main() {}
