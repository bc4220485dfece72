//! Saved state, and the features that build on it.
//!
//! - `state`, `field`, `refs`, `shared_writes`: saves and loads.
//! - `autosaved`: a field that saves itself.
//! - `warnings`: the log about methods that may lose or double their work.
//! - `once`, `once_retries`: calls with an idempotency key.
//! - `effects`, `effect_feeds`, `effect_limits`: work outside of the program, also in batches.
//! - `tables`: tables, and the idempotency keys that lie beside them.
//! - `reminders`, `reminder_attempts`, `reminder_periods`, `reminder_retries`: reminders.
//!
//! The suite that all stores pass is `stores`, among the tests of the regions.

mod autosaved;
mod effect_feeds;
mod effect_limits;
mod effect_progress;
mod effects;
mod field;
pub mod once;
mod once_retries;
pub mod refs;
mod reminder_attempts;
mod reminder_periods;
mod reminder_retries;
pub mod reminders;
mod shared_writes;
pub mod state;
mod tables;
mod warnings;
