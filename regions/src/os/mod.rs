//! Services of the operating system that pure code must not use itself.
//!
//! - `child`: runs this program again as a child process.
//! - `clock`: the clocks of this host, read for leases, and the shared value that says until when
//!   an actor may act.
//! - `disk`: the calls that read files and make them durable. In a simulation, `simulated_disk`
//!   answers them, with the faults of `disk_faults`.
//! - `executable`: tells one build of this program from another.
//! - `memory`: the memory that this process has taken, and its limit.
//! - `platform`: all that differs between Linux (`linux.rs`) and macOS (`portable.rs`).
//! - `random`: random numbers for ids and jitter.
//! - `signals`: whether this process ignores or handles a signal.
//! - `thread`: a thread with its own tokio runtime.
//! - `wall_clock`: the time of day, for reminders and lifetimes.

pub(crate) mod child;
pub(crate) mod clock;
pub(crate) mod disk;
#[cfg(feature = "test-util")]
pub(crate) mod disk_faults;
pub(crate) mod executable;
pub(crate) mod memory;
#[cfg_attr(all(target_os = "linux", not(quorate_portable)), path = "linux.rs")]
#[cfg_attr(any(quorate_portable, not(target_os = "linux")), path = "portable.rs")]
pub(crate) mod platform;
pub(crate) mod random;
pub(crate) mod signals;
#[cfg(feature = "test-util")]
pub(crate) mod simulated_disk;
pub(crate) mod thread;
pub(crate) mod wall_clock;
