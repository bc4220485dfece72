//! Messages between two ends over loopback TCP. Each end has its own runtime with one thread.
//!
//! A [`Load`] is the same for [two systems](TwoSystems) and for [raw sockets](RawSockets). Each run
//! ends when the far end has counted the last message, and asserts the count.

#[cfg(feature = "regions")]
mod keyed;
mod raw;
mod systems;

use std::time::Duration;

use criterion::Throughput;
use quorate::message;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

#[cfg(feature = "regions")]
pub use self::keyed::TwoNodes;
pub use self::raw::RawSockets;
pub use self::systems::TwoSystems;

/// The threads of each end.
pub const END_WORKERS: usize = 1;
/// The bytes of a long message.
pub const LONG_BYTES: usize = 64 << 10;

/// All measurements, by their names in the results.
pub const GROUPS: [(&str, Load); 4] = [
    ("remote_cast", Load::Casts),
    ("remote_cast_64_kib", Load::LongCasts),
    ("remote_call_sequential", Load::Calls { callers: 1 }),
    ("remote_call_64_callers", Load::Calls { callers: 64 }),
];

/// The messages of one measurement.
#[derive(Clone, Copy, Debug)]
pub enum Load {
    /// One task casts a [`Transfer`] after the other.
    Casts,
    /// One task casts [`LONG_BYTES`] at a time.
    LongCasts,
    /// Each caller waits for one reply before its next call.
    Calls {
        /// Calls that are under way at the same time.
        callers: u64,
    },
}

impl Load {
    /// Returns the unit in which one message counts.
    pub fn throughput(self) -> Throughput {
        match self {
            Self::LongCasts => Throughput::Bytes(LONG_BYTES as u64),
            Self::Casts | Self::Calls { .. } => Throughput::Elements(1),
        }
    }
}

/// An amount for an account.
#[message]
#[derive(Clone, Copy)]
pub struct Transfer {
    /// The number of the message.
    pub id: u64,
    /// One of 1,000 accounts.
    pub account: u64,
    /// Added to the total at the far end.
    pub amount: u64,
    /// A text that nobody reads.
    pub memo: [u8; 16],
}

impl Transfer {
    /// Creates the message of this number.
    pub fn new(id: u64) -> Self {
        Self {
            id,
            account: id % 1_000,
            amount: id,
            memo: *b"a memo, 16 bytes",
        }
    }
}

/// Runs `work` as an ordinary task, and returns the time that it has measured itself.
pub fn timed(runtime: &Runtime, work: impl Future<Output = Duration> + Send + 'static) -> Duration {
    let task = runtime.spawn(work);
    runtime.block_on(task).expect("a sender does not panic")
}

/// Runs a task for each caller until all have ended. `caller` gets the number of the caller, and
/// its share of the calls.
pub async fn share_calls<F>(calls: u64, callers: u64, caller: impl Fn(u64, u64) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let share = |number| calls / callers + u64::from(number < calls % callers);
    let tasks = (0..callers).map(|number| caller(number, share(number)));
    tasks.collect::<JoinSet<()>>().join_all().await;
}
