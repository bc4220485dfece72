//! A trait that is imported as `Context` hides the context of the prelude.

use anyhow::Context;
use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Parser;

#[actor(local)]
impl Parser {
    pub fn parse(&mut self, text: String, cx: &mut Context<Self>) -> anyhow::Result<u64> {
        cx.stop();
        text.parse().context("no number")
    }
}

fn main() {}
