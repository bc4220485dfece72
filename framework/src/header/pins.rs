//! Pins: the number with which a ref or a message says which incarnation may handle it.
//!
//! ```text
//! 0               any incarnation
//! 1, 2, ..        only the incarnation with this number
//! OWN             any incarnation, but an actor that stops itself does not hand the message on
//! ENDED           no incarnation: the request fails with `Gone`, and never enters the mailbox
//! OF_OWNER | n    only an actor whose present `Owner` has the number `n`
//! ```
//!
//! The last form is for the requests of a child to the actor that has spawned it. That actor's
//! `Owner` ends with its incarnation, and also when the actor is reinitialised after a failed save.

use super::{Header, Owner};

const OF_OWNER: u64 = 1 << 63;
const ENDED: u64 = OF_OWNER - 1;
/// The pin of a request that an actor with a lease sends to itself.
pub(super) const OWN: u64 = u64::MAX;

/// Returns the pin of a task's request to its own actor.
pub(super) fn of_task(incarnation: u64, actor: &Header) -> u64 {
    // The phase `Ending` does not count: the actor may still catch its panic, and its tasks must
    // then go on.
    if actor.life.load().is_stopping() {
        ENDED
    } else {
        incarnation
    }
}

/// Returns the pin of a child's request to its owner.
pub(super) fn of_child(owner: &Owner, actor: &Header) -> u64 {
    let life = actor.life.load();
    // A call to an owner that is ending would wait until the owner's `#[stopped]` is over. That
    // hook may itself call the child, which would be a deadlock.
    if owner.has_ended() || life.is_ending() || life.is_stopping() {
        ENDED
    } else {
        OF_OWNER | owner.number
    }
}

impl Header {
    /// Returns whether a message with this pin may be sent.
    #[inline]
    pub(crate) fn accepts(&self, pin: u64) -> bool {
        pin == 0 || pin & OF_OWNER != 0 || self.is_incarnation_alive(pin)
    }

    /// Returns whether the actor may handle a message with this pin now. `owner` is the actor's
    /// present identity as an owner of children, if it has one.
    pub(crate) fn handles(&self, pin: u64, owner: Option<&Owner>) -> bool {
        matches!(pin, 0 | OWN)
            || pin == self.incarnation()
            || owner.is_some_and(|it| pin == OF_OWNER | it.number)
    }
}
