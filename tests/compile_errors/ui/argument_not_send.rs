//! The messages of a local actor still move between threads.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Counter;

#[actor(local)]
impl Counter {
    pub fn share(&mut self, n: std::rc::Rc<u64>) {
        drop(n);
    }

    pub fn run(&mut self, f: Box<dyn FnOnce()>) {
        f();
    }

    pub fn load(&mut self) -> Result<u64, Box<dyn std::error::Error>> {
        Ok(0)
    }

    pub fn keep(&mut self, _n: Rc<u64>) {}
}

use std::rc::Rc;

fn main() {}
