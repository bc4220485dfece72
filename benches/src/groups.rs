//! The groups: what the benchmarks measure.

use crate::WORKERS;

/// The number of actors in the big ring, and in the round robin.
const MANY: usize = 1000;

/// One measurement, the same for all frameworks.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// The name in the results.
    pub name: &'static str,
    /// The number of threads. With one, the host is tokio's current-thread runtime.
    pub threads: usize,
    /// The work that is timed.
    pub work: Work,
}

/// The work of a group. The unit of time is one message, or one start and stop of an actor.
#[derive(Clone, Copy, Debug)]
pub enum Work {
    /// Producers share the messages. Each sends its part to all actors in turn.
    Cast {
        /// Tasks that send.
        producers: usize,
        /// Actors that count.
        actors: usize,
    },
    /// Callers share the messages, each waits for one reply before its next call.
    Call {
        /// Tasks that call.
        callers: usize,
    },
    /// One caller, and a handler that is async and never waits.
    CallAsync,
    /// Each actor passes a token on to the next one.
    Ring {
        /// Actors in the ring.
        actors: usize,
        /// Messages in flight at the same time.
        tokens: usize,
    },
    /// Starts an actor, stops it and waits for its end, one actor after the other.
    SpawnStop,
    /// The same in the future that the host blocks on, as in `main`.
    SpawnStopInMain,
}

/// All groups, in the order of the results. The names of groups with one thread say so.
pub const GROUPS: [Group; 16] = [
    group(
        "cast_1_producer",
        WORKERS,
        Work::Cast {
            producers: 1,
            actors: 1,
        },
    ),
    group(
        "cast_8_producers",
        WORKERS,
        Work::Cast {
            producers: 8,
            actors: 1,
        },
    ),
    group(
        "cast_round_robin_1000",
        WORKERS,
        Work::Cast {
            producers: 1,
            actors: MANY,
        },
    ),
    group("call_sequential", WORKERS, Work::Call { callers: 1 }),
    group("call_sequential_async", WORKERS, Work::CallAsync),
    group("call_64_callers", WORKERS, Work::Call { callers: 64 }),
    group(
        "ping_pong",
        WORKERS,
        Work::Ring {
            actors: 2,
            tokens: 1,
        },
    ),
    group(
        "ring_1000_1_token",
        WORKERS,
        Work::Ring {
            actors: MANY,
            tokens: 1,
        },
    ),
    group(
        "ring_1000_100_tokens",
        WORKERS,
        Work::Ring {
            actors: MANY,
            tokens: 100,
        },
    ),
    group("spawn_stop", WORKERS, Work::SpawnStop),
    group("spawn_stop_in_main", WORKERS, Work::SpawnStopInMain),
    group(
        "cast_1_producer_1_thread",
        1,
        Work::Cast {
            producers: 1,
            actors: 1,
        },
    ),
    group("call_sequential_1_thread", 1, Work::Call { callers: 1 }),
    group("call_sequential_async_1_thread", 1, Work::CallAsync),
    group(
        "ping_pong_1_thread",
        1,
        Work::Ring {
            actors: 2,
            tokens: 1,
        },
    ),
    group("spawn_stop_1_thread", 1, Work::SpawnStop),
];

impl Group {
    /// The group of this name.
    pub fn named(name: &str) -> Option<Self> {
        GROUPS.into_iter().find(|group| group.name == name)
    }
}

const fn group(name: &'static str, threads: usize, work: Work) -> Group {
    Group {
        name,
        threads,
        work,
    }
}
