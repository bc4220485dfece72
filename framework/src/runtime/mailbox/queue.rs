//! `Mailbox`: the lock-free code that sends and takes messages.
//!
//! ```text
//! a sender   pushes its message by one compare-and-swap, which also claims an idle loop
//! the loop   takes all messages in one step, reverses their list into the order of sending, and
//!            handles them; it becomes idle in the same atomic step that finds the mailbox empty
//! ```
//! *The loop* is the actor's message loop. Senders and the loop share one atomic *word*, which has
//! the address of the newest message, a count and some flags.
//!
//! A message is complete before it becomes visible, so nobody ever waits for a sender that was
//! preempted. The count in the mailbox's atomic word is exact. As the message loop begins to handle
//! messages, it frees their room in groups, whose size [`STRIDES`] bounds.

use std::marker::PhantomData;

use super::node::{MessageNode, NodeList};
use super::room::Room;
use super::time_slice::{Intent, Schedule};
use super::word::{BOUND_MAX, Word};
use crate::runtime::sync::{AtomicBool, AtomicU64, Ordering};

/// The least and the greatest *stride*: the number of messages whose room the loop frees at once.
/// Within these limits, the stride is a quarter of the mailbox's bound, so that a sender that waits
/// for room gets enough to go on for a while. The loop frees room sooner when its time slice ends,
/// when it waits, or when it has no messages.
const STRIDES: [u32; 2] = [32, 256];
/// In a mailbox with at most this bound, the room of each message is freed at once.
const EXACT_MAX: u32 = 64;

/// A bounded queue of many senders and one loop.
#[repr(C)]
pub(crate) struct Mailbox<T> {
    word: AtomicU64,
    bound: u32,
    pub(super) intent: Intent,
    /// Whether two threads have changed the word at the same time.
    is_contended: AtomicBool,
    pub(super) room: Room,
    messages: PhantomData<T>,
}

// SAFETY: messages are `Send`; they move from thread to thread and are never shared. All other
// fields are atomics and locks.
unsafe impl<T: Send> Send for Mailbox<T> {}
// SAFETY: a shared mailbox only moves messages in and out, which are `Send`. All other fields are
// atomics and locks.
unsafe impl<T: Send> Sync for Mailbox<T> {}

/// Messages that were taken out of a mailbox, in the order in which they were sent.
pub(crate) struct Batch<T> {
    messages: NodeList<T>,
    /// The number of messages whose handling has begun, but whose room has not been freed yet.
    begun: u32,
    /// The value of `begun` at which the room is freed. It is copied from the mailbox, because
    /// senders keep the mailbox's cache line busy.
    stride: u32,
}

impl<T> Batch<T> {
    pub(crate) const NONE: Self = Self {
        messages: NodeList::EMPTY,
        begun: 0,
        stride: 1,
    };

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.messages.iter()
    }
}

impl<T> Mailbox<T> {
    /// The memory that one message takes up, in bytes.
    #[cfg(test)]
    pub(crate) const MESSAGE_TAKES: usize = MessageNode::<T>::TAKES;

    /// Makes a mailbox for `bound` messages, from 1 to [`BOUND_MAX`].
    #[inline]
    pub(crate) fn new(bound: usize) -> Self {
        Self {
            word: AtomicU64::new(Word::EMPTY.0),
            bound: bound.clamp(1, BOUND_MAX) as u32,
            intent: Intent::default(),
            is_contended: AtomicBool::new(false),
            room: Room::default(),
            messages: PhantomData,
        }
    }

    fn bound(&self) -> usize {
        self.bound as usize
    }

    /// Returns how many messages the loop may begin to handle before it frees their room.
    fn stride(&self) -> u32 {
        let [least, most] = STRIDES;
        match self.bound {
            ..=EXACT_MAX => 1,
            bound => (bound / 4).clamp(least, most),
        }
    }

    /// Returns how many places of the mailbox are taken, and the bound. Permits take places, and so
    /// do up to a [stride](Self::stride) of messages that have been handled.
    pub(crate) fn filled(&self) -> (usize, usize) {
        (self.word().count(), self.bound())
    }

    /// Whether a sender waits for room.
    pub(crate) fn is_awaited(&self) -> bool {
        self.word().is_awaited()
    }

    /// Returns whether several threads have changed the mailbox at the same time, and clears that
    /// flag. The result is only a hint.
    pub(crate) fn takes_contended(&self) -> bool {
        let is_contended = self.is_contended.load(Ordering::Relaxed);
        if is_contended {
            self.is_contended.store(false, Ordering::Relaxed);
        }
        is_contended
    }

    pub(crate) fn has_room(&self) -> bool {
        self.word().count() < self.bound()
    }

    /// Sends a message. Gives it back when there is no room.
    #[inline]
    pub(crate) fn try_send(&self, mut message: MessageNode<T>) -> Result<Schedule, MessageNode<T>> {
        let mut word = self.word();
        while word.count() < self.bound() {
            match self.push(message, word, word.plus(1)) {
                Ok(sent) => return Ok(sent),
                Err((back, now)) => {
                    (message, word) = (back, now);
                    self.is_contended.store(true, Ordering::Relaxed);
                }
            }
        }
        Err(message)
    }

    /// Sends a message for which room is already reserved.
    pub(super) fn send_granted(&self, mut message: MessageNode<T>) -> Schedule {
        let mut word = self.word();
        loop {
            match self.push(message, word, word) {
                Ok(sent) => return sent,
                Err((back, now)) => (message, word) = (back, now),
            }
        }
    }

    /// Tries one compare-and-swap from `word` to `next` with the message added. On failure, returns
    /// the message and the present word.
    #[inline]
    fn push(
        &self,
        mut message: MessageNode<T>,
        word: Word,
        next: Word,
    ) -> Result<Schedule, (MessageNode<T>, Word)> {
        message.set_next(word.newest());
        match self.change(word, next.push(message.address())) {
            Ok(()) => {
                message.publish();
                Ok(Schedule::now_if(word.is_idle()))
            }
            Err(now) => Err((message, now)),
        }
    }

    /// Returns whether both the batch and the mailbox are empty.
    pub(crate) fn is_empty(&self, batch: &Batch<T>) -> bool {
        batch.is_empty() && self.word().newest() == 0
    }

    /// Returns the next message from the batch, which is refilled from the mailbox. `None` when
    /// there is no message now.
    #[cfg(test)]
    pub(crate) fn try_next(&self, batch: &mut Batch<T>) -> Option<T> {
        let next = self.next(batch);
        if next.is_none() {
            self.release_capacity(batch);
        }
        next.map(MessageNode::into_inner)
    }

    #[inline]
    fn next(&self, batch: &mut Batch<T>) -> Option<MessageNode<T>> {
        if batch.is_empty() {
            self.take(batch);
        }
        self.begin_next(batch)
    }

    /// Returns the next message of the batch, and takes no more out of the mailbox.
    pub(crate) fn next_in(&self, batch: &mut Batch<T>) -> Option<T> {
        self.begin_next(batch).map(MessageNode::into_inner)
    }

    #[inline]
    fn begin_next(&self, batch: &mut Batch<T>) -> Option<MessageNode<T>> {
        let message = batch.messages.pop()?;
        batch.begun += 1;
        if batch.begun == batch.stride {
            self.release_capacity(batch);
        }
        Some(message)
    }

    /// Returns the next message. `None` when there is none: the loop then becomes idle at the [end
    /// of its time slice](Self::end_slice), unless a message has come.
    #[inline]
    pub(crate) fn next_or_idle(&self, batch: &mut Batch<T>) -> Option<MessageNode<T>> {
        let next = self.next(batch);
        if next.is_none() {
            self.intent.set_idle(std::mem::take(&mut batch.begun));
        }
        next
    }

    /// As [`next_or_idle`](Self::next_or_idle), but leaves the message in the batch.
    pub(crate) fn peek_or_idle<'a>(&self, batch: &'a mut Batch<T>) -> Option<&'a T> {
        if batch.is_empty() {
            self.take(batch);
        }
        if batch.is_empty() {
            self.intent.set_idle(std::mem::take(&mut batch.begun));
        }
        batch.iter().next()
    }

    /// Tries to make an urgent message the next one. Returns whether any urgent message is
    /// *awaited*, which means that `is_awaited` returns true for it.
    ///
    /// If the first message of the batch is urgent and awaited, nothing changes. Otherwise all
    /// messages of the mailbox move into the batch. The urgent messages then overtake the others,
    /// provided that one of them is awaited and that no message is a barrier.
    pub(crate) fn bring_forward(
        &self,
        batch: &mut Batch<T>,
        is_urgent: impl Fn(&T) -> bool,
        is_awaited: impl Fn(&mut T) -> bool,
        is_barrier: impl Fn(&T) -> bool,
    ) -> bool {
        if let Some(mut first) = batch.messages.pop() {
            let is_next = is_urgent(&first) && is_awaited(&mut first);
            batch.messages.push(first);
            if is_next {
                return true;
            }
        }
        self.take_behind(batch);
        let (mut has_awaited, mut has_barrier, mut urgent) = (false, false, NodeList::EMPTY);
        let look = &mut |message: &mut T| {
            has_awaited |= is_urgent(message) && is_awaited(message);
            has_barrier |= is_barrier(message);
            true
        };
        batch.messages.retain(look, &mut urgent);
        if has_awaited && !has_barrier {
            batch.messages.retain(&mut |it| !is_urgent(it), &mut urgent);
            batch.messages.push_reversed(&mut urgent);
        }
        has_awaited
    }

    /// Passes the waiting messages that `keeps` rejects to `remove`. The others stay in the batch,
    /// in their order.
    pub(crate) fn sift(
        &self,
        batch: &mut Batch<T>,
        keeps: &mut dyn FnMut(&mut T) -> bool,
        remove: impl Fn(T),
    ) {
        self.take_behind(batch);
        let mut rejected = NodeList::EMPTY;
        batch.messages.retain(keeps, &mut rejected);
        let mut rejected = rejected.reversed();
        while let Some(message) = rejected.pop() {
            self.free(1);
            remove(message.into_inner());
        }
    }

    /// Moves all messages into the batch, behind those that it has.
    fn take_behind(&self, batch: &mut Batch<T>) {
        let mut earlier = NodeList::EMPTY;
        earlier.push_reversed(&mut batch.messages);
        self.take(batch);
        batch.messages.push_reversed(&mut earlier);
    }

    /// Moves all messages into an empty batch. The same atomic operation frees the room of the
    /// messages that the loop has begun to handle.
    #[cold]
    pub(crate) fn take(&self, batch: &mut Batch<T>) {
        let mut word = self.word();
        while word.newest() != 0 {
            if word.is_awaited() && batch.begun > 0 {
                self.release_capacity(batch);
                word = self.word();
            }
            match self.change(word, word.take().minus(batch.begun as usize)) {
                Ok(()) => {
                    (batch.begun, batch.stride) = (0, self.stride());
                    // SAFETY: the address in the word is that of a published node. This step has
                    // removed it from the word, so no other thread takes it.
                    batch.messages = unsafe { NodeList::from_published(word.newest()) }.reversed();
                    return;
                }
                Err(now) => word = now,
            }
        }
    }

    /// Frees the room of all messages that the loop has begun to handle. Called before the loop
    /// waits in a handler.
    #[inline]
    pub(crate) fn release_capacity(&self, batch: &mut Batch<T>) {
        let begun = std::mem::take(&mut batch.begun);
        if begun > 0 {
            self.free(begun as usize);
        }
    }

    /// Frees room for `count` messages. Waiting senders get it first, in their order, and any
    /// sender may take the rest.
    #[cold]
    pub(super) fn free(&self, count: usize) {
        let mut word = self.word();
        while !word.is_awaited() {
            match self.change(word, word.minus(count)) {
                Ok(()) => return,
                Err(now) => word = now,
            }
        }
        self.grant(count);
    }

    #[inline]
    pub(super) fn word(&self) -> Word {
        Word(self.word.load(Ordering::SeqCst))
    }

    /// Replaces the word, if it is still `word`.
    ///
    /// The ordering is sequentially consistent. A sender changes this word and then reads whether
    /// the actor's cell is gone, while the supervisor closes the cell and then reads this word. At
    /// least one of the two sees the other's write, so no message stays unanswered.
    #[inline]
    pub(super) fn change(&self, word: Word, next: Word) -> Result<(), Word> {
        self.word
            .compare_exchange(word.0, next.0, Ordering::SeqCst, Ordering::SeqCst)
            .map(drop)
            .map_err(Word)
    }

    /// Gives pooled memory of all sizes back to the allocator.
    pub(crate) fn trim() {
        MessageNode::<T>::trim_free_list();
    }
}

impl<T> Drop for Mailbox<T> {
    fn drop(&mut self) {
        // SAFETY: the address in the word is 0 or that of a published node. The word is dropped
        // with the mailbox, so nobody else takes the address.
        drop(unsafe { NodeList::<T>::from_published(self.word().newest()) });
    }
}
