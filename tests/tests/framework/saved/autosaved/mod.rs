//! An `#[autosaved]` field: each turn is written whole, or not at all.
//!
//! - `account`: the scripted actor. `model`: random scripts against a model of the rules.
//! - `turns`: writes, undos and checkpoints. `hooks`: reminders and hooks. `starts`: `#[init]`.
//! - `exceptions`: the ways in which a part of a turn could escape its undo.
//! - `creation`: actors with `#[create]` methods.
//! - `ends`: orderly ends. `stateless`: actors that have a store but no state.
//! - `events`: subscriptions. `limits`: a state that outgrows its store.
//! - `faults`: deliberate faults that these tests must find. `logs`: the lines for an operator.

mod account;
mod creation;
mod ends;
mod events;
mod exceptions;
mod faults;
mod hooks;
mod limits;
mod logs;
mod model;
mod starts;
mod stateless;
mod turns;
