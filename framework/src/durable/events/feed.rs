//! [`Feeds`]: sends the new entries of tables to their followers, once they are saved (S14).
//!
//! A *feed* belongs to one table, and a *follower* is one stream that subscribes to it. A feed only
//! sends events that directly follow its last event. After any other change of the history it ends
//! its streams, and the subscribers learn what has happened when they read their next page.

use std::collections::VecDeque;

use bytes::Bytes;

use super::position::Position;
use super::reply::LiveEvent;
use crate::actor::stream::StreamSender;
use crate::actor::system::System;
use crate::id::random;
use crate::message::{Body, Storable};
use crate::storage::sealed::Decode as _;
use crate::storage::{Change, EntryChange, StoredTable, value_head};

/// The most events, and the most bytes, that may wait in the stream of one follower. Events that
/// wait there for their saves count too.
pub(super) const FOLLOWER_EVENTS_MAX: usize = 32_768;
const FOLLOWER_BYTES_MAX: usize = 8 << 20;

/// The tables of one actor that have followers.
#[derive(Default)]
pub(crate) struct Feeds(Vec<Feed>);

struct Feed {
    table: &'static str,
    id: u64,
    last: Position,
    /// The keys and values that the current write puts into the table. That write is under way, or
    /// is deferred so that it can also save the reply of a `once` call. The removal of an
    /// unpublished event is noted with the key `None`.
    unsaved: Vec<(Option<u64>, Bytes)>,
    followers: Vec<Box<dyn Follower>>,
}

/// The stream to one node.
trait Follower: Send + Sync {
    /// Returns false if the event was not sent.
    fn send(&mut self, position: Position, value: &Bytes) -> bool;
    fn is_closed(&self) -> bool;
    fn finish(self: Box<Self>);
}

struct TypedFollower<V> {
    sender: StreamSender<LiveEvent<V>>,
    system: System,
    /// The prefix of a stored value that has exactly the type `V`.
    head: [[u8; 8]; 2],
    /// The sizes of the events that wait, and their sum.
    sizes: VecDeque<usize>,
    bytes: usize,
}

impl Feeds {
    /// Adds a follower that gets the events after `last`. Returns the id of the feed.
    pub(super) fn follow<V: Storable>(
        &mut self,
        table: &'static str,
        last: Position,
        sender: StreamSender<LiveEvent<V>>,
        system: System,
    ) -> u64 {
        self.finish_unless(|feed| feed.table != table || feed.last == last);
        let index = self
            .0
            .iter()
            .position(|it| it.table == table)
            .unwrap_or_else(|| {
                self.0.push(Feed {
                    table,
                    id: random(),
                    last,
                    unsaved: Vec::new(),
                    followers: Vec::new(),
                });
                self.0.len() - 1
            });
        let Feed { id, followers, .. } = &mut self.0[index];
        // Remove closed followers only when the list would have to grow, so that adding many
        // followers does not take quadratic time.
        if followers.len() == followers.capacity() {
            followers.retain(|it| !it.is_closed());
        }
        let head = value_head(V::STORED_SCHEMA.own());
        followers.push(Box::new(TypedFollower {
            sender,
            system,
            head,
            sizes: VecDeque::new(),
            bytes: 0,
        }));
        *id
    }

    /// Notes the events among the changes of a save that begins.
    pub(crate) fn collect(&mut self, changes: &[Change]) {
        for feed in &mut self.0 {
            for change in changes {
                feed.collect(change);
            }
        }
    }

    /// Sends the collected events of a turn. They wait in the actor's gate until the turn's write
    /// is confirmed.
    pub(crate) fn publish(&mut self, history: u64) {
        self.finish_unless(|feed| feed.publish(history) && !feed.followers.is_empty());
    }

    fn finish_unless(&mut self, mut stays: impl FnMut(&mut Feed) -> bool) {
        let ended = self.0.extract_if(.., |feed| !stays(feed));
        ended.flat_map(|it| it.followers).for_each(Follower::finish);
    }
}

impl Feed {
    fn collect(&mut self, change: &Change) {
        let (key, value) = match change {
            Change::Entry(EntryChange::Put(entry)) => (&entry.key, Some(&entry.value)),
            Change::Entry(EntryChange::Remove(key)) => (key, None),
            _ => return,
        };
        if let Some(table) = StoredTable::of_entry(key).filter(|it| it.0 == self.table) {
            let number = u64::decode(&mut table.own_part(key));
            match value {
                Some(value) => self.unsaved.push((number, value.clone())),
                None if number > Some(self.last.number) => self.unsaved.push((None, Bytes::new())),
                None => {}
            }
        }
    }

    /// Sends the collected events. Returns false instead if the write has done anything but append
    /// the next events to the same history.
    fn publish(&mut self, history: u64) -> bool {
        if self
            .last
            .history
            .replace(history)
            .is_some_and(|it| it != history && it != 0)
        {
            return false;
        }
        // Check all keys before sending any event, because a later change of the same write may
        // have replaced or removed an event.
        let mut keys = (1..).zip(&self.unsaved);
        if !keys.all(|(step, (key, _))| {
            key.and_then(|it| it.checked_sub(step)) == Some(self.last.number)
        }) {
            return false;
        }
        for (_, value) in self.unsaved.drain(..) {
            self.last.number += 1;
            self.followers
                .extract_if(.., |it| !it.send(self.last, &value))
                .for_each(Follower::finish);
        }
        true
    }
}

impl<V: Storable> Follower for TypedFollower<V> {
    fn send(&mut self, position: Position, value: &Bytes) -> bool {
        let taken = self.sizes.len() - self.sender.waiting();
        self.bytes -= self.sizes.drain(..taken).sum::<usize>();
        self.bytes += value.len();
        self.sizes.push_back(value.len());

        let archive = value
            .strip_prefix(self.head.as_flattened())
            .filter(|_| self.bytes <= FOLLOWER_BYTES_MAX);
        let read = |archive| {
            self.system
                .read_saved(|| V::decode_stored(&Body::new(value.slice_ref(archive))).ok())
        };
        let bytes = value.len() as u32;
        archive.and_then(read).is_some_and(|event| {
            self.sender
                .try_send(LiveEvent {
                    position,
                    bytes,
                    event,
                })
                .is_ok()
        })
    }

    fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    fn finish(self: Box<Self>) {
        self.sender.finish();
    }
}
