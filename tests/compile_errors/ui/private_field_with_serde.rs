//! A private field must not leave through serde either.

use quorate::prelude::*;

#[message]
#[derive(serde::Serialize)]
pub struct Account {
    #[message(private)]
    pub hash: u64,
}

fn main() {}
