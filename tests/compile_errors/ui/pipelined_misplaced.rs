use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Counter;

#[actor]
impl Counter {
    #[pipelined(always)]
    pub fn add(&mut self) {}

    #[pipelined]
    #[tick(every = "1s")]
    fn report(&mut self) {}
}

fn main() {}
