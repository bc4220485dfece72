//! [`Relay`]: reads one stream of new events from an actor, and shares it among all subscriptions
//! of a node that have the same actor, method and arguments (S15).
//!
//! The relay never waits for a subscriber. It keeps only the recent events. A subscriber that needs
//! older events calls the actor, which returns a *page* of them from its table.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::actor::stream::{ReplyStream, StreamError};
use crate::durable::events::{LiveEvent, Position};
use crate::runtime::erased::erased;
use crate::runtime::log_limiter::log_limited;

/// The relay drops its oldest events beyond this size, and events older than `RECENT_TIME`.
const RECENT_BYTES_MAX: usize = 4 << 20;
const RECENT_TIME: Duration = Duration::from_secs(5);

/// A subscriber's handle to a relay. The relay ends when its last handle is dropped.
#[derive(Clone)]
pub(super) struct Relay<T>(watch::Receiver<Recent<T>>);

/// A handle through which further subscribers can join a relay. It does not keep the relay running.
pub(super) struct WeakRelay<T>(Weak<watch::Sender<Recent<T>>>);

/// The reason why a relay will not have an event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Missed {
    /// The relay has already dropped the event, or its stream has ended normally. The subscriber
    /// can ask the actor again at once.
    Behind,
    /// The stream has failed, as when the actor or its node has ended. Many other subscribers may
    /// have lost their streams too, so the subscriber pauses before it asks again.
    CutOff,
}

struct Recent<T> {
    /// The number of the event just before the first one in `events`.
    after: u64,
    /// Each event with the time at which it is dropped.
    events: VecDeque<(LiveEvent<T>, Instant)>,
    bytes: usize,
    end: Option<Missed>,
}

impl<T: Clone + Send + Sync + 'static> Relay<T> {
    /// Starts the relay of a stream whose events follow the one with the number `after`.
    pub(super) fn start(stream: ReplyStream<LiveEvent<T>>, after: u64) -> (Self, WeakRelay<T>) {
        let recent = Arc::new(watch::Sender::new(Recent {
            after,
            events: VecDeque::new(),
            bytes: 0,
            end: None,
        }));
        let shares = (Self(recent.subscribe()), WeakRelay(Arc::downgrade(&recent)));
        tokio::spawn(erased(async move {
            let end = relay(stream, &recent).await;
            recent.send_modify(|it| it.end = Some(end));
        }));
        shares
    }

    /// Waits for the event after a position.
    pub(super) async fn after(&mut self, position: Position) -> Result<(Position, T), Missed> {
        loop {
            {
                let recent = self.0.borrow_and_update();
                let index = position
                    .number
                    .checked_sub(recent.after)
                    .ok_or(Missed::Behind)?;
                if let Some((live, _)) = recent.events.get(index as usize) {
                    return Ok((live.position, live.event.clone()));
                }
                if let Some(end) = recent.end {
                    return Err(end);
                }
            }
            self.0.changed().await.map_err(|_| Missed::CutOff)?;
        }
    }
}

impl<T> WeakRelay<T> {
    pub(super) fn upgrade(&self) -> Option<Relay<T>> {
        self.0.upgrade().map(|it| Relay(it.subscribe()))
    }
}

impl<T> Recent<T> {
    fn push(&mut self, event: LiveEvent<T>) {
        self.bytes += Self::size(&event);
        self.events.push_back((event, Instant::now() + RECENT_TIME));
        self.trim();
    }

    fn trim(&mut self) {
        let now = Instant::now();
        while let Some((event, _)) = self
            .events
            .pop_front_if(|(_, end)| *end <= now || self.bytes > RECENT_BYTES_MAX)
        {
            self.bytes -= Self::size(&event);
            self.after = event.position.number;
        }
    }

    fn size(event: &LiveEvent<T>) -> usize {
        event.bytes as usize + size_of::<(LiveEvent<T>, Instant)>()
    }
}

async fn relay<T>(
    mut stream: ReplyStream<LiveEvent<T>>,
    recent: &watch::Sender<Recent<T>>,
) -> Missed {
    loop {
        let expiry = recent.borrow().events.back().map(|(_, end)| *end);
        tokio::select! {
            biased;
            () = recent.closed() => return Missed::Behind,
            next = stream.next() => match next {
                Some(Ok(event)) => recent.send_modify(|it| it.push(event)),
                Some(Err(error @ StreamError::TooMany)) => {
                    log_polling(&error);
                    return Missed::CutOff;
                }
                Some(Err(_)) => return Missed::CutOff,
                None => return Missed::Behind,
            },
            () = sleep_until(expiry.unwrap_or_else(Instant::now)), if expiry.is_some() => {
                recent.send_if_modified(|it| {
                    it.trim();
                    it.events.shrink_to_fit();
                    false
                });
            }
        }
    }
}

fn log_polling(error: &StreamError) {
    log_limited!(
        target: "quorate::subscription", WARN,
        "a subscription asks for its events again and again; let more subscriptions have equal arguments",
        error = error.to_string()
    );
}
