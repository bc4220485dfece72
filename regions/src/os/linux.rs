//! The clocks, process controls and files that only Linux has. `portable.rs` has the same items.

pub(super) use rustix::process::{set_child_subreaper, set_parent_process_death_signal};
use rustix::time::ClockId;

use super::clock::nanos;

/// A directory whose files are gone after a restart of the machine.
pub(crate) const MEMORY_DIRECTORY: Option<&str> = Some("/dev/shm");

pub(super) fn boottime() -> u64 {
    nanos(ClockId::Boottime)
}

pub(super) fn monotonic() -> u64 {
    nanos(ClockId::Monotonic)
}

pub(super) fn monotonic_raw() -> u64 {
    nanos(ClockId::MonotonicRaw)
}
