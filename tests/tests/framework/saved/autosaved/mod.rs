//! An `#[autosaved]` field: each turn is written whole, or not at all.
//!
//! - `account`: the scripted actor. `model`: random scripts against a model of the rules.
//! - `turns`: writes, undos and checkpoints. `hooks`: reminders and hooks. `starts`: `#[init]`.

mod account;
mod hooks;
mod model;
mod starts;
mod turns;
