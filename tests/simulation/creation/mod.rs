//! An actor with `#[create]` methods exists only after one of them has succeeded (G18).
//!
//! - `wallet`: such an actor, and a payer that sends it durable messages.
//! - `directed`: each kind of message, before a creation and after a `forget`.
//! - `sweep`: random messages under all faults, and planted faults that it must find.

mod directed;
#[cfg(feature = "slow")]
mod sweep;
mod wallet;
