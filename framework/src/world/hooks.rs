//! Replacements for the functions of libc that read the clock, draw random numbers and wait for
//! events. On the thread of a simulation, they answer from the simulated world.
//!
//! The standard library, tokio and most other crates read the time with `clock_gettime`, and seed
//! their generators with `getrandom`. So timers, `select!` and the order of hash maps follow the
//! seed without any change to their code. An idle runtime calls `epoll_wait` with the time until
//! its next timer, and this is how the world learns of that timer. Other threads get the answers of
//! the kernel.

use std::cell::Cell;
use std::time::Duration;

// These have no destructors, so the hooks can read them at any moment of a thread's life.
thread_local! {
    static ELAPSED: Cell<Option<Duration>> = const { Cell::new(None) };
    /// The time that the current machine has spent in `compute` since its runtime last began to
    /// run. Its clocks are ahead of the world's by this much.
    pub(super) static AHEAD: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static RANDOM: Cell<u64> = const { Cell::new(0) };
    static WALL_ORIGIN: Cell<Duration> = const { Cell::new(UNIX_TIME) };
}

/// The reading of the monotonic clocks when the world begins.
pub(super) const UPTIME: Duration = Duration::from_hours(1_000);

/// The reading of the wall clock when the world begins: 1 January 2030.
const UNIX_TIME: Duration = Duration::from_hours(525_960);

/// Starts the clock and the random numbers of this thread.
pub(super) fn enable(seed: u64) {
    ELAPSED.set(Some(Duration::ZERO));
    // The crate getrandom looks its function up with `dlsym`, which fails with a static glibc, and
    // so bypasses the hook. A draw that leaves `RANDOM` unchanged shows this. The simulation still
    // runs, but is not reproducible. So this only prints a note, which a failing test shows.
    RANDOM.set(seed);
    if getrandom::u64().is_ok() && RANDOM.replace(seed) == seed {
        eprintln!(
            "the seed does not repeat this simulation, because the crate getrandom bypasses \
             `simulation_hooks!`; link glibc dynamically, and set no `getrandom_backend`"
        );
    }
    assert!(
        std::time::UNIX_EPOCH.elapsed().ok() == Some(UNIX_TIME),
        "a simulation needs Linux, and the line `quorate::testing::simulation_hooks!();` once in its program"
    );
}

pub(super) fn advance_to(time: Duration) {
    ELAPSED.set(Some(time));
}

/// Switches to the wall clock of a machine. `origin` is what that clock would have shown when the
/// world began. `None` selects the default, for a machine whose clock was never set.
pub(super) fn use_wall_clock(origin: Option<Duration>) {
    WALL_ORIGIN.set(origin.unwrap_or(UNIX_TIME));
}

/// Returns whether this thread runs a world.
pub fn is_simulated() -> bool {
    ELAPSED.get().is_some()
}

/// Returns the virtual time since the world began.
pub fn elapsed() -> Duration {
    ELAPSED.get().unwrap_or_default()
}

/// Returns a number below `limit`, or 0 if `limit` is 0. It follows from the seed of the
/// [`Simulation`](crate::testing::Simulation) that runs on this thread.
pub fn random_below(limit: u64) -> u64 {
    // SplitMix64 (Steele, Lea and Flood, 2014).
    let mut bits = RANDOM.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
    RANDOM.set(bits);
    bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    (bits ^ bits >> 31).checked_rem(limit).unwrap_or(0)
}

/// Returns a number that changes with each random draw.
pub(super) fn random_state() -> u64 {
    RANDOM.get()
}

/// Replaces libc's `clock_gettime`. Returns the virtual time on the thread of a simulation.
///
/// # Safety
///
/// `time` is valid for a write.
#[cfg(target_os = "linux")]
pub unsafe fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> libc::c_int {
    let Some(elapsed) = ELAPSED.get() else {
        // SAFETY: the kernel writes only to `time`, which the caller allows.
        return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } as _;
    };
    super::stepper::count_clock_reading();
    let elapsed = elapsed + AHEAD.get();
    let now = match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => WALL_ORIGIN.get() + elapsed,
        _ => UPTIME + elapsed,
    };
    // SAFETY: the caller allows writes to `time`, and its fields have no destructors.
    unsafe {
        (*time).tv_sec = now.as_secs().cast_signed() as _;
        (*time).tv_nsec = now.subsec_nanos().cast_signed().into();
    }
    0
}

/// Replaces libc's `getrandom`. On the thread of a simulation, the bytes follow from the seed.
///
/// # Safety
///
/// `bytes` is valid for writes of `count` bytes.
#[cfg(target_os = "linux")]
pub unsafe fn getrandom(bytes: *mut u8, count: usize, flags: libc::c_uint) -> isize {
    if !is_simulated() {
        // SAFETY: the kernel writes at most `count` bytes, which the caller allows.
        return unsafe { libc::syscall(libc::SYS_getrandom, bytes, count, flags) } as _;
    }
    for offset in 0..count {
        // SAFETY: `offset` is below `count`.
        unsafe { bytes.add(offset).write(random_below(256) as u8) };
    }
    count.cast_signed()
}

/// Replaces libc's `epoll_wait`. On the thread of a simulation, it notes the timeout and returns at
/// once, without events.
///
/// # Safety
///
/// `events` is valid for writes of `count` events.
#[cfg(target_os = "linux")]
pub unsafe fn epoll_wait(
    poller: libc::c_int,
    events: *mut libc::epoll_event,
    count: libc::c_int,
    timeout: libc::c_int,
) -> libc::c_int {
    if is_simulated() {
        super::stepper::note_wait(poller, timeout);
        return 0;
    }
    // SAFETY: the kernel writes at most `count` events, which the caller allows. The mask of
    // signals may be null.
    unsafe { libc::epoll_pwait(poller, events, count, timeout, std::ptr::null()) }
}

/// Replaces libc's `epoll_ctl`. On the thread of a simulation, it refuses to register a real
/// socket, which would never be reported as ready.
///
/// # Safety
///
/// `event` is null, or valid for a read.
#[cfg(target_os = "linux")]
pub unsafe fn epoll_ctl(
    poller: libc::c_int,
    operation: libc::c_int,
    file: libc::c_int,
    event: *mut libc::epoll_event,
) -> libc::c_int {
    if operation == libc::EPOLL_CTL_ADD && is_simulated() && !super::stepper::is_building() {
        super::note("cannot open a real socket or pipe in a simulation; replace it by a fake");
        // SAFETY: libc returns the address of this thread's `errno`, which is valid for writes.
        unsafe { *libc::__errno_location() = libc::ENOTSUP };
        return -1;
    }
    // SAFETY: the kernel only reads `event`, which the caller allows.
    unsafe { libc::syscall(libc::SYS_epoll_ctl, poller, operation, file, event) as _ }
}

/// Returns whether the runtime with this epoll instance was woken since the last call.
pub(super) fn take_wake_up(poller: std::ffi::c_int) -> bool {
    #[cfg(target_os = "linux")]
    {
        let mut event = libc::epoll_event { events: 0, u64: 0 };
        // SAFETY: the kernel writes at most one event, to `event`. The mask of signals may be null.
        unsafe { libc::epoll_pwait(poller, &raw mut event, 1, 0, std::ptr::null()) != 0 }
    }
    #[cfg(not(target_os = "linux"))]
    unreachable!("only Linux has the epoll instance {poller}")
}
