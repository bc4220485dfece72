//! A table as the history of an actor: reads the page of events after a position (S13).

use std::ops::Bound;

use super::feed::FOLLOWER_EVENTS_MAX;
use super::position::Position;
use super::reply::{EventPage, Events, LiveEvents, NoEvents};
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::durable::{ReadError, Table};
use crate::message::Storable;

/// The bounds of a page. The actor takes no other message while it reads one.
const PAGE_EVENTS_MAX: usize = 8_192;
const PAGE_BYTES: usize = 1 << 20;

impl<A: Actor> Context<A> {
    /// Returns the events after a position, for [`System::subscribe`](crate::System::subscribe).
    ///
    /// The events are the values of `table`, whose keys count up by one from 1. `last` is the key
    /// of the newest event, or 0 if there has been none. Publish with
    /// [`cx.append(table, &event).stage()`](Self::append), and pass
    /// [`cx.last_number(table)`](Self::last_number). Subscribers get an event as soon as its write
    /// is confirmed, and never before.
    ///
    /// A subscription calls its method for each page, and again after each move of the actor.
    ///
    /// To prune the history, remove its oldest entries.
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn events<V: Storable>(
        &mut self,
        table: Table<u64, V>,
        after: Position,
        last: u64,
    ) -> Events<V> {
        Events(self.event_page(table, after, last).await)
    }

    async fn event_page<V: Storable>(
        &mut self,
        table: Table<u64, V>,
        asked: Position,
        last: u64,
    ) -> Result<EventPage<V>, NoEvents> {
        let no_store =
            || NoEvents::Refused("its actor has no store; give the spec one by `store`".to_owned());
        let durable = self.durable().ok_or_else(no_store)?;
        let history = durable.record().history();
        // Leave out the events that this turn has staged: they follow in the live stream. If the
        // page included them, the feed would later find them again in the turn's write, take that
        // for a change of old events, and end the stream.
        let is_staged = |number: &u64| {
            let staged = durable.staged().entry(&table.stored().key(number));
            matches!(staged, Some(Some(_)))
        };
        let last = last - (1..=last).rev().take_while(is_staged).count() as u64;
        let mut after = match asked.history {
            None => last.saturating_sub(asked.number),
            // History 0 means that the actor had no table yet. Such a position is valid in a later
            // history only if it is before the first event.
            Some(0) if asked.number == 0 => 0,
            Some(of) if of == history && asked.number <= last => asked.number,
            Some(_) => return Err(NoEvents::Replaced),
        };

        let (first, events) = self
            .consecutive(table, after, last)
            .await
            .map_err(NoEvents::Unread)?;
        let before_first = first.map_or(last, |it| it - 1);
        if before_first != after && asked.history.is_some() {
            return Err(NoEvents::Pruned(Position::at(history, before_first)));
        }
        after = before_first;

        let mut live = None;
        if after + events.len() as u64 == last {
            let ((sender, stream), system) =
                (self.channel(FOLLOWER_EVENTS_MAX), self.system().clone());
            let feeds = self.durable().ok_or_else(no_store)?.feeds();
            let feed = feeds.follow(
                table.stored().0,
                Position::at(history, last),
                sender,
                system,
            );
            live = Some(LiveEvents { feed, stream });
        }
        Ok(EventPage {
            after: Position::at(history, after),
            events,
            live,
        })
    }

    /// Returns the first key above `after`, and one page of values from that key on. The page ends
    /// before the first missing key.
    async fn consecutive<V: Storable>(
        &mut self,
        table: Table<u64, V>,
        after: u64,
        last: u64,
    ) -> Result<(Option<u64>, Vec<V>), ReadError> {
        let keys = (Bound::Excluded(after), Bound::Included(last));
        let mut entries = self.range(table, keys).limit(PAGE_EVENTS_MAX);
        let (mut first, mut values) = (None, Vec::new());
        while entries.read_bytes < PAGE_BYTES {
            match entries.next().await {
                Ok(Some((key, value)))
                    if key - *first.get_or_insert(key) == values.len() as u64 =>
                {
                    values.push(value);
                }
                Err(error) if values.is_empty() => return Err(error),
                // The next page begins with the gap or the error.
                _ => break,
            }
        }
        Ok((first, values))
    }
}
