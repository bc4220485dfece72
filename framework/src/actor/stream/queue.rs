//! [`ItemQueue`]: the bounded queue of a stream's items, followed by the stream's end (S1, S2).
//! Pure code.
//!
//! The items and the end are numbered consecutively, and each number is a *place*. A place is
//! *held* if a turn has filled it and that turn's write is not confirmed yet. The
//! reader stops before the first held place.

use std::collections::VecDeque;
use std::task::Poll;

use super::{NextItem, StreamEnd, StreamError, StreamSendError};

pub(super) struct ItemQueue<T> {
    items: VecDeque<T>,
    capacity: usize,
    /// The place of the first item.
    first: u64,
    /// The number of items that the reader has borrowed. They still count towards the capacity,
    /// because the reader may put them back.
    lent: usize,
    /// The held places, in ascending order.
    held: VecDeque<u64>,
    end: Option<StreamEnd>,
    is_cancelled: bool,
}

impl<T> ItemQueue<T> {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            items: VecDeque::new(),
            capacity: capacity.max(1),
            first: 0,
            lent: 0,
            held: VecDeque::new(),
            end: None,
            is_cancelled: false,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.items.len() + self.lent
    }

    pub(super) fn is_full(&self) -> bool {
        self.len() >= self.capacity
    }

    /// Returns whether the reader cannot make room, because the first item is held.
    pub(super) fn is_full_of_held(&self) -> bool {
        self.is_full() && !self.has_ended() && self.lent == 0 && self.ready() == 0
    }

    pub(super) fn has_ended(&self) -> bool {
        self.end.is_some()
    }

    /// Returns the metrics label for the way in which the stream has ended.
    pub(super) fn end_label(&self) -> Option<&'static str> {
        Some(match self.end.as_ref()? {
            _ if self.is_cancelled => "cancelled",
            Ok(()) => "complete",
            Err(StreamError::Interrupted(_)) => "interrupted",
            Err(StreamError::TooMany) => "too_many",
            Err(StreamError::Abandoned | StreamError::Failed(_)) => "abandoned",
        })
    }

    /// Returns the number of items before the first held place.
    pub(super) fn ready(&self) -> usize {
        let held = self.held.front();
        held.map_or(self.items.len(), |place| (place - self.first) as usize)
    }

    /// Adds an item, and returns its place.
    pub(super) fn push(&mut self, item: T, is_held: bool) -> Result<u64, StreamSendError<T>> {
        if self.has_ended() {
            return Err(StreamSendError::Closed(item));
        }
        if self.is_full() {
            return Err(StreamSendError::Full(item));
        }
        let place = self.next_place(is_held);
        self.items.push_back(item);
        Ok(place)
    }

    /// Returns the number of items that the queue would take.
    pub(super) fn room(&self) -> usize {
        if self.has_ended() {
            0
        } else {
            self.capacity - self.len()
        }
    }

    /// Moves items for which there was [`room`](Self::room) into the queue, unless it has ended.
    pub(super) fn append(&mut self, items: &mut Vec<T>) {
        if !self.has_ended() {
            self.items.extend(items.drain(..));
        }
    }

    /// Adds the end, and returns its place. Only the first end counts.
    pub(super) fn end(&mut self, end: StreamEnd, is_held: bool) -> Option<u64> {
        (!self.has_ended()).then(|| {
            self.end = Some(end);
            self.next_place(is_held)
        })
    }

    pub(super) fn release(&mut self, place: u64) {
        if let Ok(index) = self.held.binary_search(&place) {
            self.held.remove(index);
        }
    }

    /// Ends the stream at the first held place from `from` on. Returns the items that this drops.
    pub(super) fn cut(&mut self, from: u64, error: StreamError) -> VecDeque<T> {
        let kept = self.held.partition_point(|it| *it < from);
        let Some(place) = self.held.drain(kept..).next() else {
            self.end(Err(error), false);
            return VecDeque::new();
        };
        self.end = Some(Err(error));
        self.items.split_off((place - self.first) as usize)
    }

    /// Ends a stream that has lost its reader, and returns all items.
    pub(super) fn cancel(&mut self) -> VecDeque<T> {
        self.held.clear();
        (self.end, self.is_cancelled) = (Some(Err(StreamError::Abandoned)), true);
        std::mem::take(&mut self.items)
    }

    pub(super) fn pop(&mut self) -> Poll<NextItem<T>> {
        if self.held.front() == Some(&self.first) || self.lent > 0 {
            return Poll::Pending;
        }
        if let Some(item) = self.items.pop_front() {
            self.first += 1;
            return Poll::Ready(Ok(Some(item)));
        }
        self.end
            .clone()
            .map_or(Poll::Pending, |end| Poll::Ready(end.map(|()| None)))
    }

    /// Takes up to `count` items that are not held. [`settle`](Self::settle) must follow, unless
    /// there are none.
    pub(super) fn lend(&mut self, count: usize) -> Vec<T> {
        self.lent = self.ready().min(count);
        self.first += self.lent as u64;
        self.items.drain(..self.lent).collect()
    }

    /// Puts the unread rest of the lent items back, and frees the room of the others.
    pub(super) fn settle(&mut self, unread: impl DoubleEndedIterator<Item = T>) {
        self.lent = 0;
        for item in unread.rev() {
            self.items.push_front(item);
            self.first -= 1;
        }
    }

    fn next_place(&mut self, is_held: bool) -> u64 {
        let place = self.first + self.items.len() as u64;
        if is_held {
            self.held.push_back(place);
        }
        place
    }
}
