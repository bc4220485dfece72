//! Tests that count allocations, with an allocator that counts for the whole process.
//!
//! Each test runs alone in a process of its own, so that no other test allocates meanwhile.

pub mod calls;
pub mod casts;
#[cfg(feature = "slow")]
pub mod crash_storm;
pub mod hibernation;
pub mod idle_actors;
pub mod quiet_sessions;
pub mod remote_casts;

use std::alloc::System as SystemAllocator;

use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<SystemAllocator> = &INSTRUMENTED_SYSTEM;

/// Returns the number of bytes that are allocated now.
fn in_use() -> usize {
    let stats = ALLOCATOR.stats();
    stats.bytes_allocated - stats.bytes_deallocated
}
