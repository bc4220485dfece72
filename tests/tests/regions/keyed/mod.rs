//! Keyed actors: their calls, their records, their lifetimes, and their reminders.

pub mod calls;
mod hot_key;
pub mod lifetimes;
pub mod records;
mod reminder_periods;
pub mod waking;
