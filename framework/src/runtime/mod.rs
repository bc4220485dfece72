//! Runs actors inside the workers of a tokio runtime. It knows nothing of their types: an actor is
//! anything that is [`Schedulable`](scheduler::Schedulable).
//!
//! ```text
//! mailbox    the bounded queue of an actor, and its time slice: the exclusive right to run it
//! oneshot    the channel of one reply
//! scheduler  makes actors runnable, and runs them from its own queues
//! inline     decides whether another task may run an actor, and charges that task's budget
//! machine    threads for the disk and the number of cores, which a simulation replaces
//! erased     boxes tasks, so that tokio's code for them is compiled once
//! lock       locks that a panic does not poison
//! planted    deliberate faults, for the tests of this workspace
//! memory     free lists for messages, calls and handlers
//! log_limiter               keeps a flood of events from flooding the log
//! private_files             files and folders that only their user can read
//! private_text              the parts of errors that are only for operators
//! panics, stopwatch, sync   panics as values; cheap deadlines; atomics that loom can replace
//! ```

pub(crate) mod erased;
pub(crate) mod inline;
pub(crate) mod lock;
pub(crate) mod log_limiter;
pub(crate) mod machine;
pub(crate) mod mailbox;
pub(crate) mod memory;
pub(crate) mod oneshot;
pub(crate) mod panics;
pub(crate) mod planted;
pub(crate) mod private_files;
pub(crate) mod private_text;
pub(crate) mod scheduler;
pub(crate) mod stopwatch;
pub(crate) mod sync;
pub(crate) mod text;
