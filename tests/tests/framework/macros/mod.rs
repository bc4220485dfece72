//! The code that the macros generate.
//!
//! - `generated`, `context`: actors, supervisors and their handlers.
//! - `types`: messages, such as the one in `entry`.
//! - `accepted`, `names`: unusual declarations and names that must compile.

pub mod accepted;
pub mod context;
pub mod entry;
pub mod generated;
pub mod names;
pub mod types;
