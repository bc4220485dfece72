//! `#[reminded]` names earlier arguments of a message that can be saved.

use quorate::prelude::*;

#[actor]
pub struct Cart;

#[actor]
impl Cart {
    #[reminded]
    pub fn nudge(&mut self) {}

    #[reminded(form = u32)]
    pub fn warn(&mut self, _times: u64) {}
}

#[actor]
pub struct Till;

#[actor(local)]
impl Till {
    #[reminded(from = u32)]
    pub fn count(&mut self, _coins: u64) {}
}

fn main() {}
