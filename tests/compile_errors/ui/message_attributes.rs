//! `#[ignorable]` needs a type with an empty value, and a field has only known keys.

use quorate::prelude::*;

type Pair = (u8, u8);

#[message]
pub struct Entry {
    #[ignorable]
    pub pair: Pair,
    #[ignorable(always)]
    pub count: u64,
    #[message(json)]
    pub text: String,
}

#[message]
pub enum Event {
    #[ignorable]
    Opened(u64),
}

fn main() {}
