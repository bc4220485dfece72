//! The items of `linux.rs` for macOS. `--cfg quorate_portable` selects them on Linux too.
//!
//! On macOS, `CLOCK_MONOTONIC` counts the time in which the machine sleeps, and [`Instant`] does
//! not. So the first stands in for Linux's boot clock, and the second for its monotonic clocks. As
//! on Linux, a holder's lease then runs out during sleep, while a region does not count the sleep
//! and so waits longer (L16).

use std::ops::Range;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Instant;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, Signal};
use rustix::time::ClockId;

use super::clock::nanos;

/// macOS has no directory in memory. Such a directory keeps the *commit mark*, a count of the data
/// file's commits that reveals a rollback of the disk (L26). A directory on a disk would be unsafe,
/// because the mark could be rolled back together with the data file.
pub(crate) const MEMORY_DIRECTORY: Option<&str> = None;

pub(super) fn boottime() -> u64 {
    nanos(ClockId::Monotonic)
}

pub(super) fn monotonic() -> u64 {
    // An `Instant` cannot be converted to a number, so the time since a first `Instant` is added to
    // a reading of `boottime` from the same moment.
    static FIRST: LazyLock<(u64, Instant)> = LazyLock::new(|| (boottime(), Instant::now()));
    let (nanos, instant) = *FIRST;
    nanos + instant.elapsed().as_nanos() as u64
}

pub(super) fn monotonic_raw() -> u64 {
    monotonic()
}

pub(super) fn executable() -> std::io::Result<std::path::PathBuf> {
    std::env::current_exe()
}

/// macOS has no call that drops a part of a file from its cache.
pub(super) fn drop_cached(_: &Path, _: Range<u64>) {}

// The next two functions only let `child.rs` compile: `guard` returns before it would need them.
pub(super) fn set_child_subreaper(_: Option<Pid>) -> Result<()> {
    Err(Errno::NOSYS)
}

pub(super) fn set_parent_process_death_signal(_: Option<Signal>) -> Result<()> {
    Err(Errno::NOSYS)
}
