//! The orders and the reports of this rig. Keys are numbers.

use serde::{Deserialize, Serialize};

/// An order to a node. A node carries out one order after another.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) enum Order {
    /// Calls keys. Each key has one caller, so its reports are in the order of its saves.
    Call(Calls),
    /// Lets all callers end after their present call.
    Stop,
    /// Lists all keys, and reads the saved states of so many.
    Read(u64),
    /// Waits until this node votes, and has applied its log.
    Vote,
    /// Starts the child of the cluster supervisor.
    StartChild,
    /// Takes no more orders, and ends when this node's region is removed.
    Run,
    /// Leaves the cluster, and ends.
    Leave,
    /// Makes so many requests with a key to each of so many carts, one after another.
    Request { keys: u64, each: u64 },
    /// Starts so many members of the group.
    Join(u64),
    /// Waits until the group has so many members, and casts to all.
    Broadcast(u64),
    /// Gives so many actors a table, a periodic reminder and a durable message for the last one.
    Stock(u64),
    /// Lets so many actors count exactly one call.
    Count(u64),
    /// Reports the contents of so many actors.
    Inspect(u64),
}

/// The work of some callers.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Calls {
    pub(super) callers: u64,
    /// The keys are `first`, `first + step` and so on.
    pub(super) first: u64,
    pub(super) step: u64,
    pub(super) keys: u64,
    /// Whether the callers go through the keys until [`Order::Stop`], and not just once.
    pub(super) repeats: bool,
    /// Whether each actor ends after its save, so that each call starts one.
    pub(super) sleeps: bool,
    /// The time of a reminder that each save sets, in milliseconds since 1970.
    pub(super) remind_at: Option<u64>,
}

/// A report of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Report {
    /// A key, its count after a confirmed save, and the microseconds of the call with repetitions.
    Saved(u64, u64, u64),
    /// A key, the epoch of its actor, and a time at which that might act, in µs since 1970.
    Acted(u64, u64, u64),
    /// A key, and its saved count.
    Read(u64, u64),
    /// The number of keys in the list.
    Listed(u64),
    /// A key whose reminder has run.
    Reminded(u64),
    /// The error of a call, which is then repeated.
    Failed(String),
    /// A key, the number of a request to it, and the count in the reply.
    Answered(u64, u64, u64),
    /// The microseconds from a cast to the group until the last member on this node has had it.
    Heard(u64),
    /// A key whose durable message has arrived.
    Delivered(u64),
    /// A key, the epoch of its actor, and its contents.
    Inspected(u64, u64, Contents),
}

/// The saved data of an actor, as a caller sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Contents {
    /// The reply to a request that always has the same idempotency key.
    pub(super) reply: u32,
    pub(super) count: u32,
    pub(super) lines: Vec<(u64, String)>,
}
