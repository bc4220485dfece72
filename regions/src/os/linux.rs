//! The clocks, process controls and files that only Linux has. `portable.rs` has the same items.

use std::fs::File;
use std::num::NonZeroU64;
use std::ops::Range;
use std::path::Path;

use rustix::fs::{Advice, fadvise};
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

/// Returns a path of the running program, even if a deploy has replaced its file.
#[expect(clippy::unnecessary_wraps, reason = "it can fail on other systems")]
pub(super) fn executable() -> std::io::Result<std::path::PathBuf> {
    Ok("/proc/self/exe".into())
}

/// Drops these bytes of a file from the kernel's cache. Errors are ignored, because the bytes then
/// merely stay cached.
pub(super) fn drop_cached(path: &Path, bytes: Range<u64>) {
    if let Ok(file) = File::open(path) {
        let length = NonZeroU64::new(bytes.end - bytes.start);
        fadvise(file, bytes.start, length, Advice::DontNeed).unwrap_or(());
    }
}
