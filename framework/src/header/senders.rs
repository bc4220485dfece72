//! [`Admitted`]: the right of a sender to cast to an actor, whose orderly end waits for the sender.
//!
//! A cast gets no answer, so it is lost if it crosses the end of its actor. A ref that
//! [holds casts](crate::actor::refs::held_casts) therefore casts only while it is admitted. A ref
//! on this node is admitted for one cast. A ref on another node stays admitted until it returns its
//! [permit](crate::actor::refs::cast_permit).
//!
//! An actor that ends in order *recalls* the permits, and handles casts until no sender is left. A
//! *closed* actor admits no sender, so later casts wait for the next instance. A shutdown closes
//! the actor before that wait, and an idle end closes it afterwards.
//!
//! A sender may also move while its casts wait in the mailbox. The actor still handles them, unless
//! it has handled a message of a later holder of the sender's lease.

use std::ops::Deref;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Waker};

use super::Header;
use crate::lease::fencing::{FencingTable, FencingToken};
use crate::mutations::ActorMutation;
use crate::runtime::sync::Mutex;

const CLOSED: u32 = 1;
/// The flag that tells the last sender to wake `waiter`.
const AWAITED: u32 = 2;
const ONE_SENDER: u32 = 4;

/// The admitted senders of one actor.
#[derive(Default)]
pub(super) struct Senders {
    /// The number of senders, above the two flags. They share one atomic, so either a sender sees
    /// `CLOSED`, or the actor sees that sender. A sender leaves after its casts are in the mailbox,
    /// and all accesses are sequentially consistent, so an actor without senders sees those casts.
    state: AtomicU32,
    waiter: Mutex<Option<Waker>>,
    /// The highest token of each lease whose messages the actor has taken, ordered by lease.
    tokens: Mutex<Vec<FencingToken>>,
}

/// Counts as a sender of the actor with this header until it is dropped.
pub(crate) struct Admitted<H: Deref<Target = Header>>(H);

impl<H: Deref<Target = Header>> Admitted<H> {
    /// Returns `None` if the actor ends without a failure. After a failure the actor is restarted,
    /// and a cast can wait in its mailbox.
    pub(crate) fn new(header: H) -> Option<Self> {
        let is_open = header.add_sender();
        Some(Self(header)).filter(|_| is_open)
    }

    /// Admits a sender also to a closed actor, because its casts have already arrived.
    pub(crate) fn late(header: H) -> Self {
        header.add_sender();
        Self(header)
    }
}

impl<H: Deref<Target = Header>> Drop for Admitted<H> {
    fn drop(&mut self) {
        self.0.rare().senders.remove();
    }
}

impl Senders {
    pub(super) fn reopen(&self) {
        self.state.fetch_and(!CLOSED, Ordering::SeqCst);
    }

    /// Records a token. Returns false if the actor has taken a message with a higher epoch.
    fn note_token(&self, token: FencingToken) -> bool {
        let mut tokens = self.tokens.lock();
        match tokens.binary_search_by_key(&token.singleton, |it| it.singleton) {
            Ok(index) if token.epoch < tokens[index].epoch => return false,
            Ok(index) => tokens[index] = token,
            Err(index) => tokens.insert(index, token),
        }
        true
    }

    fn remove(&self) {
        let before = self.state.fetch_sub(ONE_SENDER, Ordering::SeqCst);
        if before & !CLOSED == ONE_SENDER | AWAITED {
            self.state.fetch_and(!AWAITED, Ordering::SeqCst);
            let waiter = self.waiter.lock().take();
            waiter.into_iter().for_each(Waker::wake);
        }
    }
}

impl Header {
    /// Returns whether the actor may handle a call or a cast with this token, and records the
    /// token.
    #[inline]
    pub(crate) fn admits_token(
        &self,
        highest: &FencingTable,
        token: FencingToken,
        is_call: bool,
    ) -> bool {
        token == FencingToken::NONE || self.admits_epoch(highest, token, is_call)
    }

    fn admits_epoch(&self, highest: &FencingTable, token: FencingToken, is_call: bool) -> bool {
        let is_in_order = self.rare().senders.note_token(token);
        // A cast was checked against `highest` when it arrived. A cast under the actor's own lease
        // is checked again, because the actor itself is superseded with it.
        let is_checked =
            !is_call && token != self.token() && !ActorMutation::FencesArrivedCasts.is_planted();
        highest.admit(token) || (is_checked && is_in_order)
    }

    /// Counts one more sender, and returns whether it is admitted.
    fn add_sender(&self) -> bool {
        let before = (self.rare().senders.state).fetch_add(ONE_SENDER, Ordering::SeqCst);
        let ending = self.ending(self.incarnation());
        before & CLOSED == 0 && !ending.is_some_and(|it| it.is_expected())
    }

    /// Admits no further sender, and recalls the permits. Returns false if the actor was closed
    /// already.
    pub(crate) fn close_to_senders(&self) -> bool {
        let was_open = (self.rare().senders.state).fetch_or(CLOSED, Ordering::SeqCst) & CLOSED == 0;
        if was_open {
            self.recall_permits();
        }
        was_open
    }

    pub(super) fn is_closed_to_senders(&self) -> bool {
        self.rare().senders.state.load(Ordering::SeqCst) & CLOSED != 0
    }

    /// Closes an idle actor, unless it has a sender or a message. An actor with senders recalls
    /// their permits, but stays open, because a new cast is a reason to go on.
    pub(crate) fn close_if_unused(
        &self,
        has_messages: &mut dyn FnMut() -> bool,
        task: &mut Context<'_>,
    ) -> bool {
        let senders = &self.rare().senders;
        self.recall_permits();
        if self.has_senders(task) {
            return false;
        }
        let was_open = self.close_to_senders();
        let is_unused = !self.has_senders(task) && !has_messages();
        if was_open && !is_unused {
            senders.reopen();
        }
        is_unused
    }

    /// Returns whether a sender is admitted. If so, the task is woken when the last one has left.
    pub(crate) fn has_senders(&self, task: &mut Context<'_>) -> bool {
        let Senders { state, waiter, .. } = &self.rare().senders;
        if state.load(Ordering::SeqCst) < ONE_SENDER || ActorMutation::EndsAmidCasts.is_planted() {
            return false;
        }
        *waiter.lock() = Some(task.waker().clone());
        let has_senders = state.fetch_or(AWAITED, Ordering::SeqCst) >= ONE_SENDER;
        if !has_senders {
            // The waker would keep the actor in memory.
            waiter.lock().take();
        }
        has_senders
    }
}
