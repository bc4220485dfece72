//! `#[actor]` does not see the methods that a macro in its impl writes, and warns of that.

use quorate::prelude::*;

macro_rules! getter {
    ($name:ident) => {
        pub fn $name(&self) -> u64 {
            0
        }
    };
}

#[actor]
#[derive(Default)]
pub struct Counter;

#[actor]
impl Counter {
    getter!(total);
}

pub fn ask(counter: &ActorRef<Counter>) {
    let _ = counter.total();
}

fn main() {}
