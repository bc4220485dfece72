//! Keeps a cell's start function and its waiting messages for the actor's next incarnation. An *end
//! mark* in the mailbox separates the messages of two incarnations. An *inbox* is the batch of
//! messages that an incarnation has taken out of the mailbox.
//!
//! ```text
//! mailbox:  a  b  [end mark]  c  d
//!           |  |              |  |
//!           |  |              +--+--> wait for the next incarnation
//!           +--+--> refused by the incarnation that ends, unless it hands its casts on
//! ```
//! The end mark is put into the mailbox in the time slice in which the actor panics or asks for its
//! end, before anybody can learn of the end. So a caller that is told of the end and calls again
//! reaches the next incarnation.
//!
//! When no further incarnation is coming, the cell is *gone*, and its messages are answered with
//! `Gone`. The supervisor answers them when it closes the cell. A sender that races with the
//! closing answers the messages that are left: see [`Handover::sweep`].

use std::sync::atomic::Ordering;

use super::{ActorCell, Inbox, refuse};
use crate::actor::Actor;
use crate::actor::cell::envelope::{Item, ItemKind};
use crate::actor::request::Refusal;
use crate::actor::start::child::Report;
use crate::actor::start::start_fn::StartFn;
use crate::header::life::Life;
use crate::header::panics;
use crate::header::policy::Restart;
use crate::runtime::mailbox::{Batch, Mailbox};
use crate::runtime::sync::Mutex;

/// The messages and the start function that a cell keeps between two incarnations, under a lock.
pub(super) struct Handover<T, S>(Mutex<Kept<T, S>>);

struct Kept<T, S> {
    /// Messages that the last incarnation has taken out of the mailbox and left to the next one.
    /// `None` while an incarnation has them: then no other thread takes messages out.
    inbox: Option<Batch<T>>,
    /// Makes the state of each incarnation. `None` when no other incarnation will start.
    start: Option<S>,
}

impl<T, S> Handover<T, S> {
    pub(super) fn new(start: Option<S>) -> Self {
        Self(Mutex::new(Kept {
            inbox: Some(Batch::NONE),
            start,
        }))
    }

    /// Takes the messages, for the incarnation that begins.
    pub(super) fn take_inbox(&self) -> Batch<T> {
        self.0.lock().inbox.take().unwrap_or(Batch::NONE)
    }

    /// Leaves messages to the next incarnation. The caller then [sweeps](Self::sweep).
    pub(super) fn return_inbox(&self, inbox: Batch<T>) {
        self.0.lock().inbox = Some(inbox);
    }

    /// If the cell is gone, passes each of its messages to `refuse`. Otherwise does nothing.
    ///
    /// This is called after each step that may leave a message behind: by the supervisor after it
    /// closes the cell, by a sender after it sends, and by an incarnation after it returns its
    /// inbox. When two of these steps race, the later step sees the result of the earlier, so no
    /// message stays unanswered.
    #[inline]
    pub(super) fn sweep(&self, life: &Life, mailbox: &Mailbox<T>, refuse: impl Fn(T)) {
        if life.load().is_gone() {
            self.refuse_all(mailbox, refuse);
        }
    }

    #[cold]
    fn refuse_all(&self, mailbox: &Mailbox<T>, refuse: impl Fn(T)) {
        // The messages are refused after the lock is released, because dropping a message may run
        // any code.
        while let Some(mut abandoned) = self.take_abandoned(mailbox) {
            while let Some(message) = mailbox.next_in(&mut abandoned) {
                refuse(message);
            }
            mailbox.release_capacity(&mut abandoned);
        }
    }

    /// Takes some of the messages. `None` when there are none, or when an incarnation has the
    /// inbox. That incarnation then sweeps when it ends.
    fn take_abandoned(&self, mailbox: &Mailbox<T>) -> Option<Batch<T>> {
        let mut kept = self.0.lock();
        let inbox = kept.inbox.as_mut()?;
        if inbox.is_empty() {
            mailbox.take(inbox);
        }
        (!inbox.is_empty()).then(|| std::mem::replace(inbox, Batch::NONE))
    }

    fn return_start(&self, start: S) {
        self.0.lock().start = Some(start);
    }

    /// Takes the start function out. Also returns whether the inbox has been returned and is empty.
    #[inline]
    fn take_start_at_end(&self) -> (Option<S>, bool) {
        let mut kept = self.0.lock();
        let is_empty = kept.inbox.as_ref().is_some_and(Batch::is_empty);
        (kept.start.take(), is_empty)
    }

    /// Takes the start function out.
    #[inline]
    pub(super) fn take_start(&self) -> Option<S> {
        self.0.lock().start.take()
    }
}

impl<T, S: Clone> Handover<T, S> {
    fn start(&self) -> Option<S> {
        self.0.lock().start.clone()
    }
}

impl<A: Actor> ActorCell<A> {
    /// Returns the start function for an incarnation; `None` when the spec was forgotten meanwhile.
    /// For the last incarnation, the function is removed from the cell, because refs may keep the
    /// cell and the function's captured values alive for long.
    #[inline]
    pub(crate) fn start_fn(&self, is_last: bool) -> Option<StartFn<A>> {
        if !is_last {
            return self.handover.start();
        }
        let start = self.handover.take_start();
        if let Some(saved @ StartFn::Saved(..)) = &start {
            // Keep a copy, because the incarnation may have to reinitialise the actor after a
            // failed save.
            self.handover.return_start(saved.clone());
        }
        start
    }

    /// Returns the [start function](Self::start_fn) for an incarnation below the supervisor that
    /// `report` leads to.
    #[inline]
    pub(super) fn start_fn_below(&self, report: &Report) -> Option<StartFn<A>> {
        // Only the root forgets a temporary child at its end. Any other supervisor may be
        // restarted, and then starts its temporary children again.
        self.start_fn(report.is_to_root() && self.policy().restart == Restart::Temporary)
    }

    /// Returns whether the actor is gone and its spec is forgotten. A child is also gone while its
    /// supervisor restarts, but then it keeps its spec.
    pub(crate) fn is_gone_for_good(&self) -> bool {
        self.header.is_gone() && self.handover.0.lock().start.is_none()
    }

    /// Forgets the spec: frees the name and the start function.
    pub(crate) fn forget(&self) {
        self.free_name();
        self.forget_start();
    }

    /// [Forgets](Self::forget) the spec and [closes](Self::close) the cell, after its last
    /// incarnation. In this order, so that the name is free when `ActorRef::gone` returns.
    #[inline]
    pub(crate) fn forget_and_close(&self) {
        self.free_name();
        let (start, is_inbox_empty) = self.handover.take_start_at_end();
        drop_start(start);
        self.header.close();
        // No incarnation can leave messages any more, and any later sender calls `sweep` itself.
        if !is_inbox_empty || !self.mailbox.is_empty(&Batch::NONE) {
            self.sweep();
        }
    }

    #[inline]
    fn free_name(&self) {
        if let Some(name) = self.header.registered_name() {
            self.system.registry().remove(name, self.header.id);
        }
    }

    pub(super) fn forget_start(&self) {
        drop_start(self.handover.take_start());
    }

    /// Takes the messages that the last incarnation has left. Only an incarnation may call this,
    /// and it must [return](Self::return_inbox) them.
    pub(crate) fn take_inbox(&self) -> Inbox<A> {
        self.handover.take_inbox()
    }

    /// Returns the messages that are for the next incarnation.
    pub(crate) fn return_inbox(&self, inbox: Inbox<A>) {
        self.handover.return_inbox(inbox);
        self.sweep();
    }

    /// Puts the end mark into the mailbox, so that messages sent from now on are for the next
    /// incarnation. The holder of the time slice calls this when the actor panics or asks for its
    /// end. Does nothing when the actor has not started, or when the mark is already there.
    pub(crate) fn mark_end(&self) {
        if self.header.life.mark_end() {
            let mark = self.end_marks.load(Ordering::Relaxed).wrapping_add(1);
            self.end_marks.store(mark, Ordering::Relaxed);
            self.was_sent(self.mailbox.send_beyond(Item::End(mark)));
        }
    }

    /// Refuses the messages up to the end mark, which the ending incarnation will not handle. With
    /// `keeps_casts`, the casts of others stay for the next incarnation. Only the holder of the
    /// time slice may call this. Does nothing if the incarnation has not started, or has already
    /// stopped taking messages.
    #[inline]
    pub(crate) fn drain(
        &self,
        inbox: &mut Inbox<A>,
        keeps_casts: bool,
        refusal: impl FnOnce() -> Refusal,
    ) {
        let life = self.header.life.load();
        if !life.has_messages() {
            return;
        }
        // An empty mailbox needs no end mark: all messages that arrive from now on are for the next
        // incarnation.
        if life.is_ending() || !self.mailbox.is_empty(inbox) {
            self.mark_end();
            let mark = self.end_marks.load(Ordering::Relaxed);
            self.refuse_unless(inbox, &refusal(), &mut outlasts_end(mark, keeps_casts));
        }
        self.header.life.stop();
        self.mailbox.release_capacity(inbox);
    }

    /// Refuses the waiting items that `keeps` rejects. Only the holder of the time slice may call
    /// this.
    pub(super) fn refuse_unless(
        &self,
        inbox: &mut Inbox<A>,
        refusal: &Refusal,
        keeps: &mut dyn FnMut(ItemKind) -> bool,
    ) {
        let keeps = &mut |item: &mut Item<A>| keeps(item.kind());
        self.mailbox
            .sift(inbox, keeps, |item| refuse(item, refusal));
    }

    /// Notes that no further incarnation is coming for now. All waiting and future messages are
    /// answered with `Gone`.
    pub(crate) fn close(&self) {
        self.header.close();
        self.sweep();
    }

    /// Answers the messages in a cell that is gone: see [`Handover::sweep`].
    #[inline]
    pub(super) fn sweep(&self) {
        let refuse = |item| refuse(item, &Refusal::Gone);
        self.handover
            .sweep(&self.header.life, &self.mailbox, refuse);
    }
}

/// Returns a filter for the items of a mailbox in their order, which keeps those behind this end
/// mark. An earlier mark stems from a panic that the actor has caught: see `Life::resume`.
fn outlasts_end(mark: u32, keeps_casts: bool) -> impl FnMut(ItemKind) -> bool {
    let mut is_behind_mark = false;
    move |item| {
        let is_kept = is_behind_mark || (keeps_casts && item == ItemKind::Cast);
        is_behind_mark |= item == ItemKind::End(mark);
        is_kept
    }
}

/// Drops a start function, which may hold the last reference to any value.
#[inline]
pub(super) fn drop_start<A: Actor>(start: Option<StartFn<A>>) {
    if let Some(start) = start
        && panics::caught(|| drop(start)).is_err()
    {
        log_arguments_panic(A::NAME);
    }
}

#[cold]
fn log_arguments_panic(actor: &str) {
    tracing::error!(
        target: "quorate::exit", actor,
        "dropping the arguments that an actor was started with panicked"
    );
}
