//! The code that the macros generate.
//!
//! - `generated`, `context`: actors, supervisors and their handlers.
//! - `types`: messages, such as the one in `entry`.
//! - `fields`, `enums`, `serde_fields`, `stored_forms`: the types in messages, and their bytes.
//! - `accepted`, `aliases`, `names`, `spelling`: unusual declarations and names that must compile.

pub mod accepted;
pub mod aliases;
pub mod context;
pub mod entry;
pub mod enums;
pub mod fields;
pub mod generated;
pub mod names;
pub mod serde_fields;
pub mod spelling;
pub mod stored_forms;
pub mod types;
