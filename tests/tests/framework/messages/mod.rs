//! Calls and casts on one node.
//!
//! - `calls`, `call_deadlines`, `deadlocks`: replies, and calls that get none in time.
//! - `delayed_casts`, `held_casts`: casts that wait before they are sent.
//! - `mailbox`, `full_mailbox`: the order and the bound of a mailbox.

pub mod call_deadlines;
pub mod calls;
pub mod deadlocks;
pub mod delayed_casts;
pub mod full_mailbox;
pub mod held_casts;
pub mod mailbox;
