//! An actor has one annotated impl, also across modules.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Counter;

#[actor]
impl Counter {}

mod resets {
    use super::*;

    #[actor]
    impl Counter {}
}

fn main() {}
