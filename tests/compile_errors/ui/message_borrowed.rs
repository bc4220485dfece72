//! A message owns its fields, and has no lifetimes.

use quorate::prelude::*;

#[message]
pub struct Entry {
    pub name: &str,
}

#[message]
pub struct Page<'a> {
    pub name: &'a str,
}

fn main() {}
