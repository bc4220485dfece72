//! Keyed actors: their calls, their records, and their reminders.

pub mod calls;
mod hot_key;
mod long_keys;
mod open_work;
pub mod records;
mod reminder_periods;
#[cfg(feature = "slow")]
pub mod waking;
