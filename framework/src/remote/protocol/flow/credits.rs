//! [`Credits`]: the casts that one end of a session may send, and the senders that wait for more.
//!
//! *Credit* is the number of bytes of casts that the receiver still allows. A cast is sent if the
//! credit is above 0, and may take it below 0, because a cast's length is known only after it is
//! written. Senders that wait for an actor's credit get it in the order of their arrival, and other
//! casts do not overtake them. Pure.

use std::collections::BTreeMap;
use std::task::{Poll, Waker};

use super::{Credit, UNREAD_BYTES_MAX, cost};

/// The most actors with a credit of their own. Further actors are bounded only by the session's
/// credit.
const LIMITED_MAX: usize = 65_536;
/// The most credit that one actor saves up. More would allow a burst that undoes the limit.
const ACTOR_BYTES_MAX: i64 = 1 << 20;

/// The reason why a cast may not be sent now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NoCredit {
    Actor,
    Session,
}

/// The credit of the sending end.
pub(crate) struct Credits {
    /// `None` once the session has ended.
    session: Option<i64>,
    limited: BTreeMap<u64, Limited>,
    last_ticket: u64,
}

/// An actor whose mailbox is full.
#[derive(Default)]
struct Limited {
    bytes: i64,
    /// The senders that wait, by their tickets.
    waiters: BTreeMap<u64, Waker>,
    /// Whether the first waiter was told to send, so that the next cast may pass.
    has_permit: bool,
}

impl Limited {
    /// Returns the waiter that may send now.
    fn next_waiter(&self) -> Option<(&u64, &Waker)> {
        self.waiters.first_key_value().filter(|_| self.bytes > 0)
    }
}

impl Default for Credits {
    fn default() -> Self {
        Self {
            session: Some(UNREAD_BYTES_MAX),
            limited: BTreeMap::new(),
            last_ticket: 0,
        }
    }
}

impl Credits {
    /// Ends all limits, because the session has ended. Returns the senders to wake.
    pub(in crate::remote) fn lift_all(&mut self) -> Vec<Waker> {
        self.session = None;
        let limited = std::mem::take(&mut self.limited).into_values();
        limited.flat_map(|it| it.waiters.into_values()).collect()
    }

    /// Returns whether the session has credit for a cast.
    #[inline]
    pub(in crate::remote) fn has_session_credit(&self) -> bool {
        self.session.is_none_or(|bytes| bytes > 0)
    }

    /// Checks that a cast to this actor may be sent.
    #[inline]
    pub(in crate::remote) fn check(&self, target: u64) -> Result<(), NoCredit> {
        let may_pass = |it: &Limited| it.bytes > 0 && (it.has_permit || it.waiters.is_empty());
        if !self.limited.is_empty() && !self.limited.get(&target).is_none_or(may_pass) {
            Err(NoCredit::Actor)
        } else if self.has_session_credit() {
            Ok(())
        } else {
            Err(NoCredit::Session)
        }
    }

    /// Notes a cast that was sent after a [check](Self::check).
    #[inline]
    pub(in crate::remote) fn spend(&mut self, target: u64, archive_bytes: usize) {
        if let Some(bytes) = &mut self.session {
            *bytes -= cost(archive_bytes);
        }
        if !self.limited.is_empty()
            && let Some(limited) = self.limited.get_mut(&target)
        {
            limited.bytes -= cost(archive_bytes);
            limited.has_permit = false;
        }
    }

    /// Takes a credit of the peer. Returns the senders to wake.
    pub(in crate::remote) fn handle_credit(&mut self, credit: Credit) -> Vec<Waker> {
        let Some(session) = &mut self.session else {
            return Vec::new();
        };
        match credit {
            Credit::Session { bytes } => {
                *session = session.saturating_add(bytes);
                Vec::new()
            }
            Credit::Actor { target, bytes } => {
                if self.limited.len() >= LIMITED_MAX && !self.limited.contains_key(&target) {
                    return Vec::new();
                }
                let limited = self.limited.entry(target).or_default();
                limited.bytes = limited.bytes.saturating_add(bytes).min(ACTOR_BYTES_MAX);
                Vec::from_iter(limited.next_waiter().map(|(_, waker)| waker.clone()))
            }
            Credit::Lifted { target } => {
                let limited = self.limited.remove(&target).unwrap_or_default();
                limited.waiters.into_values().collect()
            }
        }
    }

    /// Returns a new ticket, which fixes the position of a sender in the queue.
    pub(in crate::remote) fn ticket(&mut self) -> u64 {
        self.last_ticket += 1;
        self.last_ticket
    }

    /// Ready when the sender with this ticket may cast to the actor. The sender must
    /// [leave](Self::leave) after its cast, or when it gives up.
    pub(in crate::remote) fn poll_permit(
        &mut self,
        target: u64,
        ticket: u64,
        waker: &Waker,
    ) -> Poll<()> {
        let Some(limited) = self.limited.get_mut(&target) else {
            return Poll::Ready(());
        };
        limited.waiters.insert(ticket, waker.clone());
        if limited
            .next_waiter()
            .is_none_or(|(next, _)| *next != ticket)
        {
            return Poll::Pending;
        }
        limited.has_permit = true;
        Poll::Ready(())
    }

    /// Removes a sender that has waited. Returns the sender to wake.
    pub(in crate::remote) fn leave(&mut self, target: u64, ticket: u64) -> Option<Waker> {
        let limited = self.limited.get_mut(&target)?;
        limited.waiters.remove(&ticket);
        limited.next_waiter().map(|(_, waker)| waker.clone())
    }
}
