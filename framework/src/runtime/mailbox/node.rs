//! The nodes of a mailbox's linked list. Each has a message and a link to the previous message, and
//! lies in memory from a [free list](free_list). A node is *published* when its address is stored
//! in the mailbox's atomic word, which then owns it.

use std::alloc::Layout;
use std::cell::Cell;
use std::ops::{Deref, DerefMut};
use std::ptr::NonNull;

use super::word::Word;
use crate::runtime::memory::free_list::{self, ALIGN};
use crate::runtime::memory::prefetch;
use crate::runtime::panics;

/// A message as it lies in a mailbox.
#[repr(C)]
struct Node<T> {
    /// The message that was sent before this one, or null. Undefined outside of a list.
    next: *mut Node<T>,
    /// The address of the node that the same thread made [`PREFETCH_DISTANCE`] nodes earlier. That
    /// node may be gone.
    ///
    /// The message loop follows the list node by node, and each node is a cache miss, because the
    /// sender's core wrote it. This address lets the loop prefetch a node that it will reach later.
    earlier: usize,
    message: T,
}

const PREFETCH_DISTANCE: usize = 8;

thread_local! {
    /// The addresses of the last nodes that this thread made, of any type.
    static RECENT: Recent = const {
        Recent {
            addresses: [const { Cell::new(0) }; PREFETCH_DISTANCE],
            count: Cell::new(0),
        }
    };
}

struct Recent {
    addresses: [Cell<usize>; PREFETCH_DISTANCE],
    count: Cell<usize>,
}

impl Recent {
    /// Records the address of a new node. Returns the address of the node that was made
    /// [`PREFETCH_DISTANCE`] nodes earlier.
    #[inline]
    fn replace(&self, address: usize) -> usize {
        let count = self.count.get();
        self.count.set(count.wrapping_add(1));
        self.addresses[count % PREFETCH_DISTANCE].replace(address)
    }
}

impl<T> Node<T> {
    const LAYOUT: Layout = {
        let node = Layout::new::<Node<T>>();
        let align = if node.align() > ALIGN {
            node.align()
        } else {
            ALIGN
        };
        match Layout::from_size_align(node.size(), align) {
            Ok(layout) => layout.pad_to_align(),
            Err(_) => panic!("a message is smaller than the address space"),
        }
    };
}

/// Owns one message in its node, before it is sent and after it was taken. Moving this pointer does
/// not move the message.
pub(crate) struct MessageNode<T>(NonNull<Node<T>>);

// SAFETY: a `MessageNode` owns its message, which is `Send`, and its memory, which any thread may
// give back to the free list.
unsafe impl<T: Send> Send for MessageNode<T> {}

impl<T> MessageNode<T> {
    /// The memory that one message takes up, in bytes.
    #[cfg(test)]
    pub(super) const TAKES: usize = Node::<T>::LAYOUT.size();

    #[inline]
    pub(crate) fn new(message: T) -> Self {
        Self::made(|| message)
    }

    /// Builds the message directly in its node. Copying a value that was just written field by
    /// field would stall the processor until those writes are done.
    #[inline]
    pub(crate) fn made(message: impl FnOnce() -> T) -> Self {
        let memory = free_list::take(Node::<T>::LAYOUT).cast::<Node<T>>();
        debug_assert!(Word::can_hold(memory.as_ptr().expose_provenance()));
        let next = std::ptr::null_mut();
        let earlier = RECENT.with(|recent| recent.replace(memory.as_ptr().addr()));
        // SAFETY: the free list gave this memory to this caller alone, and it has the layout of a
        // `Node<T>`.
        unsafe {
            memory.write(Node {
                next,
                earlier,
                message: message(),
            });
        }
        Self(memory)
    }

    /// Moves the message out.
    #[inline]
    pub(crate) fn into_inner(self) -> T {
        // SAFETY: `self` has an initialised message, which is valid for reads. The message is not
        // used again, because `forget` frees the node without dropping it.
        let message = unsafe { std::ptr::read(&raw const *self) };
        self.forget();
        message
    }

    /// Gives the memory back without dropping the message.
    #[inline]
    pub(crate) fn forget(self) {
        let node = self.0;
        std::mem::forget(self);
        // SAFETY: the memory came from the free list with this layout. `self` owned it, and is
        // forgotten, so nobody uses it any more.
        unsafe { free_list::give_back(node.cast(), Node::<T>::LAYOUT) };
    }

    /// Puts this message in front of the list that was published under the address `older`.
    #[inline]
    pub(super) fn set_next(&mut self, older: usize) {
        // SAFETY: `self` owns the node, so it is valid for writes. `older` is only stored: nobody
        // dereferences it before this node is published as the new head of that list.
        unsafe { (*self.0.as_ptr()).next = std::ptr::with_exposed_provenance_mut(older) };
    }

    #[inline]
    pub(super) fn address(&self) -> usize {
        self.0.as_ptr().expose_provenance()
    }

    /// Gives up ownership of the node and of the list that it links to. The mailbox that has stored
    /// the node's address owns both now.
    #[inline]
    pub(super) fn publish(self) {
        std::mem::forget(self);
    }

    /// Gives pooled memory of all sizes back to the allocator.
    pub(super) fn trim_free_list() {
        free_list::trim();
    }
}

impl<T> Deref for MessageNode<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        // SAFETY: `self` owns the node, whose message is initialised until `self` is consumed.
        unsafe { &self.0.as_ref().message }
    }
}

impl<T> DerefMut for MessageNode<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        // SAFETY: `self` owns the node, whose message is initialised until `self` is consumed, and
        // is borrowed exclusively.
        unsafe { &mut self.0.as_mut().message }
    }
}

impl<T> Drop for MessageNode<T> {
    #[inline]
    fn drop(&mut self) {
        // SAFETY: the node is initialised and owned, and `self` is not used again. Its memory came
        // from the free list with this layout.
        let message = unsafe {
            let Node { message, .. } = self.0.read();
            free_list::give_back(self.0.cast(), Node::<T>::LAYOUT);
            message
        };
        // The message is dropped last, because its drop may panic.
        drop(message);
    }
}

/// A list of messages that owns them.
pub(super) struct NodeList<T>(*mut Node<T>);

// SAFETY: a `NodeList` owns its messages, which are `Send`, and their memory, which any thread may
// give back to the free list.
unsafe impl<T: Send> Send for NodeList<T> {}

impl<T> NodeList<T> {
    pub(super) const EMPTY: Self = Self(std::ptr::null_mut());

    /// Returns the list that was published under this address.
    ///
    /// # Safety
    ///
    /// The address is 0 or that of a [published](MessageNode::publish) node, and is given to this
    /// function once.
    pub(super) unsafe fn from_published(address: usize) -> Self {
        Self(std::ptr::with_exposed_provenance_mut(address))
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_null()
    }

    pub(super) fn reversed(mut self) -> Self {
        let mut reversed = std::ptr::null_mut();
        let mut rest = std::mem::replace(&mut self.0, std::ptr::null_mut());
        while !rest.is_null() {
            // SAFETY: `rest` was the list of `self`, which owned all its nodes; each is
            // initialised, and referred to by nobody else.
            let node = unsafe { &mut *rest };
            prefetch::for_read(node.earlier);
            let next = std::mem::replace(&mut node.next, reversed);
            reversed = std::mem::replace(&mut rest, next);
        }
        Self(reversed)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        // SAFETY: each pointer is null, or that of an initialised node which the list owns. No node
        // leaves the list while the list is borrowed.
        let node = |at: *mut Node<T>| unsafe { at.as_ref() };
        std::iter::successors(node(self.0), move |it| node(it.next)).map(|it| &it.message)
    }

    /// Takes the first message off.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<MessageNode<T>> {
        let first = NonNull::new(self.0)?;
        // SAFETY: the list owns its first node, which is initialised. The node leaves the list
        // here, so the new `MessageNode` is its only owner.
        self.0 = unsafe { (*first.as_ptr()).next };
        prefetch::for_read(self.0.addr());
        Some(MessageNode(first))
    }

    /// Puts a message before all others.
    pub(super) fn push(&mut self, message: MessageNode<T>) {
        let node = std::mem::ManuallyDrop::new(message).0.as_ptr();
        // SAFETY: the node is initialised. Its `MessageNode` was its only owner and is not dropped,
        // so the list owns it from here on.
        unsafe { (*node).next = self.0 };
        self.0 = node;
    }

    /// Puts the messages of `other` before these, in reverse order.
    pub(super) fn push_reversed(&mut self, other: &mut Self) {
        while let Some(message) = other.pop() {
            self.push(message);
        }
    }

    /// Moves the messages that `keeps` rejects to `rejected`, where the last one comes first.
    pub(super) fn retain(&mut self, keeps: &mut dyn FnMut(&mut T) -> bool, rejected: &mut Self) {
        let mut kept = Self::EMPTY;
        while let Some(mut message) = self.pop() {
            let to = if keeps(&mut message) {
                &mut kept
            } else {
                &mut *rejected
            };
            to.push(message);
        }
        self.push_reversed(&mut kept);
    }

    #[cold]
    fn drop_all(&mut self) {
        while let Some(message) = self.pop() {
            if panics::caught(move || drop(message)).is_err() {
                tracing::error!(target: "quorate::dead_letter", "dropping a message panicked");
            }
        }
    }
}

impl<T> Drop for NodeList<T> {
    #[inline]
    fn drop(&mut self) {
        if !self.is_empty() {
            self.drop_all();
        }
    }
}
