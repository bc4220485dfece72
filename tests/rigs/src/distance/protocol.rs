//! The orders and the reports of this rig.

use std::collections::BTreeMap;

use quorate::prelude::*;
use serde::{Deserialize, Serialize};

use super::load::Load;
use super::readers::Flow;
pub(super) use crate::testbed::protocol::OrderId;

/// The holder of each singleton and shard; `None` while it does not run.
pub(super) type Holders = BTreeMap<String, Option<Holder>>;

/// An order to a node. A node works on many orders at once.
#[derive(Serialize, Deserialize)]
pub(super) enum Order {
    Call(Target, Method, Load),
    /// Lets all loads end after their present calls.
    Stop,
    Holders,
    /// Reads the problems in the status.
    Problems,
    /// Tries once to hand the singleton to this region.
    HandOff(usize),
    /// Reads the log of the actor that the call with this index goes to.
    Log(Target, u64),
    /// Reads a stream of the singleton.
    Read(Flow),
    /// Starts so many subscribers of the singleton, which go on after the order is done.
    Subscribe(usize),
    Leave,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Target {
    Singleton,
    /// So many keys with this prefix, which are called in turn.
    Keys(String, u64),
}

impl Target {
    pub(super) fn keys(prefix: &str, count: u64) -> Self {
        Self::Keys(prefix.to_owned(), count)
    }

    pub(super) fn actors(&self) -> u64 {
        match self {
            Self::Singleton => 1,
            Self::Keys(_, count) => *count,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Method {
    Read,
    Save,
    SaveOnce,
    SaveLarge,
    /// A save that adds the [`request_id`] of the call to the actor's log.
    Append,
    AppendOnce,
    /// A save whose idempotency key is always the same.
    SaveRepeated,
    /// A read whose reply counts the actor's saves, entries or messages instead of its log.
    Count,
    /// A read that fails unless it has started the actor.
    Start,
    AddEntry,
    AddBatch,
    /// A read that checks a random page of entries.
    RandomPage,
    /// The same for the page whose number is the index of the call.
    NextPage,
    /// A durable send to the singleton.
    Send,
    /// A save that publishes an event.
    Publish,
}

/// Returns a number that no other call of the run has.
pub(super) fn request_id(order: OrderId, index: u64) -> u64 {
    (order << 32) | index
}

/// A report of a node.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    Samples(OrderId, Vec<Sample>),
    Holders(Holders),
    Problems(Vec<String>),
    /// The next request ids of a log.
    Log(Vec<u64>),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holder {
    /// The node, as `region/node`.
    pub(super) node: String,
    pub(super) epoch: String,
}

/// One call, with times on the clock that all processes share.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Sample {
    /// The number of the call in its load, from 0.
    pub(super) index: u64,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    pub(super) reply: Result<Reply, String>,
}

/// The reply of an actor: where it runs, and the length and the hash of its log.
#[message]
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Reply {
    pub(super) node: String,
    pub(super) count: u64,
    pub(super) hash: u64,
}
