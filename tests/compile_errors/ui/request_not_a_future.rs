//! A request can be awaited, but a function that takes futures needs `into_future`.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Sum;

#[actor]
impl Sum {
    pub fn add(&mut self, _n: u64) {}
}

fn join_all<I: IntoIterator<Item: Future>>(_futures: I) {}

pub fn wrong(sum: &ActorRef<Sum>) {
    join_all((0..3).map(|n| sum.add(n)));
}

pub fn right(sum: &ActorRef<Sum>) {
    join_all((0..3).map(|n| sum.add(n).into_future()));
}

fn main() {}
