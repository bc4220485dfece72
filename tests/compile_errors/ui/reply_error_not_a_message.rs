//! An error of any type needs a `local` actor, or else becomes a `HandlerError`.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Loader;

#[actor]
impl Loader {
    pub fn boxed(&mut self) -> Result<u64, Box<dyn std::error::Error + Send + Sync>> {
        Ok(0)
    }

    pub fn any(&mut self) -> anyhow::Result<u64> {
        Ok(0)
    }
}

fn main() {}
