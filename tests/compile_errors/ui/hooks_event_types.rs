//! `#[stopped]` borrows its reason, whereas `#[down]` and `#[info]` own their events.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Counter;

#[actor]
impl Counter {
    #[stopped]
    fn stopped(&mut self, _reason: ExitReason) {}
}

#[actor]
#[derive(Default)]
pub struct Ledger;

#[actor]
impl Ledger {
    #[down]
    fn down(&mut self, _down: &Down) {}

    #[info]
    fn info(&mut self, _info: &Info) {}
}

fn main() {}
