//! Calls that travel with the request for their actor, so that a cold key costs one round trip
//! (rules W54 and W55). This is promise pipelining, as in Cap'n Proto.
//!
//! ```text
//! caller     asks the owner of a key, and sends calls to a number of its own choice meanwhile
//! promises   keeps such calls on the owner's node until the actor has started
//! ```
//! The *owner* is an actor that starts the actors of its keys.

mod caller;
mod promises;

use std::pin::Pin;
use std::time::Duration;

pub use self::caller::EarlyCalls;
pub(super) use self::promises::Promises;
use super::refs::ActorAddress;
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::system::System;
use crate::message::shape;

/// The id of a [`KeyRequest`]. No method can have this name.
pub(super) const ID: u64 = shape::message_id("quorate", "open by key");

#[quorate::message]
struct KeyRequest {
    /// The number of the owner.
    owner: u64,
    key: String,
}

/// The answer of an owner about the actor of a key.
#[quorate::message]
#[derive(Debug)]
pub enum KeyAnswer {
    /// The actor runs at this address, under the lease of this epoch.
    Running(ActorAddress, u64),
    /// The actor has not started, for this reason.
    Failed(String),
    /// The owner starts no actor now.
    Later,
    /// The owner has ended.
    Ended,
}

/// The answer, and the idle time of a running actor.
type KeyReply = (KeyAnswer, Option<Duration>);

/// The wait for the answer of an owner. `None` if its node is overloaded.
pub(super) type Opening = Pin<Box<dyn Future<Output = Option<KeyAnswer>> + Send>>;

/// Asks the owner with this number for a key, within the caller's time. `None` if there is no such
/// owner.
pub(super) type KeyOpener =
    Box<dyn Fn(&System, u64, String, Option<Duration>) -> Option<Opening> + Send + Sync>;

impl System {
    /// Lets other nodes ask the actors of the type `O` for their keys. Only the first call counts.
    #[doc(hidden)]
    pub fn open_keys_by<O: Actor>(
        &self,
        open: fn(ActorRef<O>, String, Option<Duration>) -> Opening,
    ) {
        self.nodes().key_opener.get_or_init(|| {
            Box::new(move |system, owner, key, timeout| {
                Some(open(
                    ActorAddress::own(system, owner).into_ref(system)?,
                    key,
                    timeout,
                ))
            })
        });
    }
}
