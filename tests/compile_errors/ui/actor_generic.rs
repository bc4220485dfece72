//! An actor can be generic over types and constants, but not over lifetimes.

use quorate::prelude::*;

#[actor]
pub struct Counter<'a, T> {
    pub value: &'a T,
}

#[actor]
impl<'a, T> Counter<'a, T> {
    pub fn reset(&mut self) {}
}

fn main() {}
