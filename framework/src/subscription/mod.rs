//! [`Subscription`]: the events of an actor, across its moves, restarts and fail-overs.
//!
//! A subscriber is an ordinary caller of its actor. Each call returns a *page*: a batch of saved
//! events after a position. Once the subscriber has caught up, the reply also has a stream of new
//! events. Subscriptions are *equal* if they have the same actor, method and other arguments.
//!
//! The actor's side is in `durable/events/`, and the rules S13 to S16 are in
//! `docs/internals/streams.md`.
//!
//! ```text
//! topic   the calls for pages, which the equal subscriptions of a node share
//! relay   the stream of new events, which they share too
//! error   the reasons why a subscription ends
//! ```

mod error;
mod relay;
mod topic;

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_core::{FusedStream, Stream};
use tokio::task::coop::consume_budget;

pub use self::error::SubscriptionError;
use self::relay::{Missed, Relay};
use self::topic::{SharedPage, Topic};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::request::{Method, Request};
use crate::actor::system::System;
use crate::durable::events::{Events, Position};

/// The events of an actor with their positions, each once and in order. [`System::subscribe`]
/// returns it.
///
/// It subscribes again by itself when the actor moves, restarts or loses its node, for as long as
/// its ref can lead to the actor. It ends only after a [`SubscriptionError`]. A subscription that
/// is not polled does not slow down the actor or other subscribers. It later reads the events that
/// it has missed from the actor's table.
#[must_use = "dropping a subscription ends it"]
pub struct Subscription<T: 'static> {
    position: Position,
    /// `None` after an error.
    next: Option<NextEvent<T>>,
}

type NextEvent<T> =
    Pin<Box<dyn Future<Output = Result<(Cursor<T>, T), SubscriptionError>> + Send + Sync>>;

/// The progress of one subscriber. It reads a page of events first, and then the newer events from
/// the relay that came with the page.
struct Cursor<T: 'static> {
    topic: Arc<Topic<T>>,
    position: Position,
    /// The page, and the index of its next event.
    page: Option<(Arc<Vec<T>>, usize)>,
    relay: Option<Relay<T>>,
}

impl System {
    /// Subscribes to the events of an actor that come after a position:
    /// `system.subscribe(&room, Position::NOW, |room, after| room.lines(after)).await?`.
    ///
    /// `request` calls a method that returns [`Context::events`](crate::Context::events). It runs
    /// many times, and must give the same arguments each time, except for the position.
    /// Subscriptions of one system with the same actor, method and other arguments share their
    /// traffic, so each new event travels to this node once.
    ///
    /// When this returns, a position such as [`Position::NOW`] has been resolved to a fixed place
    /// in the history. That place may be slightly earlier than this call, if the call has joined an
    /// equal subscription that was just beginning.
    ///
    /// # Errors
    /// See [`SubscriptionError`]. If the actor cannot be reached, this keeps trying for 30 s.
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn subscribe<A, M, T>(
        &self,
        actor: &ActorRef<A>,
        after: Position,
        request: impl Fn(&ActorRef<A>, Position) -> Request<'_, M> + Send + Sync + 'static,
    ) -> Result<Subscription<T>, SubscriptionError>
    where
        A: Actor,
        M: Method<Actor = A, Reply = Events<T>>,
        T: Clone + Send + Sync + 'static,
    {
        let topic = Topic::of(self, actor, request);
        let page = topic.first_page(after).await?;
        Ok(Cursor::at(topic, page).into_subscription())
    }
}

impl<T: Clone + Send + Sync + 'static> Subscription<T> {
    /// Returns the next event, and the position from which a later subscription continues.
    ///
    /// # Cancel safety
    /// May be dropped at any time, and no event is lost.
    pub async fn next(&mut self) -> Option<Result<(Position, T), SubscriptionError>> {
        poll_fn(|task| Pin::new(&mut *self).poll_next(task)).await
    }

    /// Returns the position after which the next event comes.
    pub fn position(&self) -> Position {
        self.position
    }
}

impl<T: Clone + Send + Sync + 'static> Stream for Subscription<T> {
    type Item = Result<(Position, T), SubscriptionError>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(next) = &mut self.next else {
            return Poll::Ready(None);
        };
        let next = ready!(next.as_mut().poll(task));
        self.next = None;
        let (cursor, event) = next?;
        *self = cursor.into_subscription();
        Poll::Ready(Some(Ok((self.position, event))))
    }
}

impl<T: Clone + Send + Sync + 'static> FusedStream for Subscription<T> {
    fn is_terminated(&self) -> bool {
        self.next.is_none()
    }
}

impl<T> fmt::Debug for Subscription<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Subscription({})", self.position)
    }
}

impl<T: Clone + Send + Sync + 'static> Cursor<T> {
    fn at(topic: Arc<Topic<T>>, page: SharedPage<T>) -> Self {
        Self {
            topic,
            position: page.after,
            page: Some((page.events, 0)),
            relay: page.relay,
        }
    }

    fn into_subscription(self) -> Subscription<T> {
        Subscription {
            position: self.position,
            next: Some(Box::pin(self.next())),
        }
    }

    async fn next(mut self) -> Result<(Self, T), SubscriptionError> {
        consume_budget().await;
        loop {
            if let Some((events, index)) = self.page.take()
                && let Some(event) = events.get(index).cloned()
            {
                (self.page, self.position) = (Some((events, index + 1)), self.position.next());
                return Ok((self, event));
            }
            let live = match &mut self.relay {
                Some(relay) => relay.after(self.position).await,
                None => Err(Missed::Behind),
            };
            let missed = match live {
                Ok((position, event)) => return Ok((Self { position, ..self }, event)),
                Err(missed) => missed,
            };
            let page = self.topic.page(self.position, missed).await?;
            self = Self::at(self.topic, page);
        }
    }
}
