//! Listeners of a registry, each with a bounded queue of events.
//!
//! Registering never waits for a listener. A full queue drops further events, and one
//! [`RegistryEvent::Missed`] with their number takes their place.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Weak};

use tokio::sync::Notify;

use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::runtime::lock::{Mutex, RwLock};

/// The greatest number of events that wait for one listener. Further ones are dropped and counted.
pub const LISTENER_MAX: usize = 1_024;

/// A change in a registry. The events of one key come in order.
#[non_exhaustive]
pub enum RegistryEvent<A: Actor, K, V> {
    /// An actor has registered itself.
    Registered {
        /// The key.
        key: K,
        /// A ref to the incarnation that registered itself.
        actor: ActorRef<A>,
        /// The value of the registration.
        value: V,
    },
    /// A registration has ended, by `unregister` or with its actor.
    Unregistered {
        /// The key.
        key: K,
        /// A ref to the incarnation that was registered.
        actor: ActorRef<A>,
    },
    /// This many events were dropped at this point, because [`LISTENER_MAX`] events were already
    /// waiting. Read the present registrations with
    /// [`Registry::select`](crate::registry::Registry::select).
    Missed(u64),
}

/// Receives the events of a registry, from the call of
/// [`Registry::listen`](crate::registry::Registry::listen) until the listener is dropped.
///
/// Up to [`LISTENER_MAX`] events wait for it. Further events are dropped, and a
/// [`RegistryEvent::Missed`] stands in their place.
pub struct RegistryListener<A: Actor, K, V>(Arc<Queue<A, K, V>>);

struct Queue<A: Actor, K, V> {
    state: Mutex<QueueState<A, K, V>>,
    changed: Notify,
}

struct QueueState<A: Actor, K, V> {
    /// At most `LISTENER_MAX` events, and one `Missed` behind them.
    events: VecDeque<RegistryEvent<A, K, V>>,
    /// The registry has been dropped.
    is_closed: bool,
}

impl<A: Actor, K, V> RegistryListener<A, K, V> {
    /// Waits for the next event. Returns `None` after the last event of a registry that has been
    /// dropped.
    ///
    /// # Cancel safety
    /// If this future is dropped, no event is lost.
    pub async fn recv(&mut self) -> Option<RegistryEvent<A, K, V>> {
        loop {
            {
                let mut queue = self.0.state.lock();
                if let Some(event) = queue.events.pop_front() {
                    return Some(event);
                }
                if queue.is_closed {
                    return None;
                }
            }
            // `notify_one` stores a permit, so an event that came in the meantime is not missed.
            self.0.changed.notified().await;
        }
    }

    /// Returns the next event, if one is waiting.
    pub fn try_recv(&mut self) -> Option<RegistryEvent<A, K, V>> {
        self.0.state.lock().events.pop_front()
    }
}

impl<A: Actor, K, V> Queue<A, K, V> {
    fn push(&self, event: RegistryEvent<A, K, V>) {
        let mut queue = self.state.lock();
        if queue.events.len() < LISTENER_MAX {
            queue.events.push_back(event);
        } else if let Some(RegistryEvent::Missed(missed)) = queue.events.back_mut() {
            *missed += 1;
        } else {
            queue.events.push_back(RegistryEvent::Missed(1));
        }
        drop(queue);
        self.changed.notify_one();
    }
}

/// The listeners of one registry.
pub(super) struct Listeners<A: Actor, K, V>(RwLock<Vec<Weak<Queue<A, K, V>>>>);

impl<A: Actor, K, V> Listeners<A, K, V> {
    pub(super) fn new() -> Self {
        Self(RwLock::new(Vec::new()))
    }

    pub(super) fn add(&self) -> RegistryListener<A, K, V> {
        let queue = Arc::new(Queue {
            state: Mutex::new(QueueState {
                events: VecDeque::new(),
                is_closed: false,
            }),
            changed: Notify::new(),
        });
        let mut listeners = self.0.write();
        listeners.retain(|listener| listener.strong_count() > 0);
        listeners.push(Arc::downgrade(&queue));
        RegistryListener(queue)
    }

    /// Sends an event to all listeners. `event` is called once for each of them, and never when
    /// there is none.
    pub(super) fn send(&self, event: impl Fn() -> RegistryEvent<A, K, V>) {
        let listeners = self.0.read();
        for listener in listeners.iter().filter_map(Weak::upgrade) {
            listener.push(event());
        }
    }
}

impl<A: Actor, K, V> Drop for Listeners<A, K, V> {
    fn drop(&mut self) {
        let listeners = self.0.read();
        for listener in listeners.iter().filter_map(Weak::upgrade) {
            listener.state.lock().is_closed = true;
            listener.changed.notify_one();
        }
    }
}

impl<A: Actor, K: fmt::Debug, V: fmt::Debug> fmt::Debug for RegistryEvent<A, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Registered { key, actor, value } => {
                write!(f, "Registered({key:?}, {actor:?}, {value:?})")
            }
            Self::Unregistered { key, actor } => write!(f, "Unregistered({key:?}, {actor:?})"),
            Self::Missed(missed) => write!(f, "Missed({missed})"),
        }
    }
}

impl<A: Actor, K, V> fmt::Debug for RegistryListener<A, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let waiting = self.0.state.lock().events.len();
        write!(f, "Listener({}, {waiting} waiting)", A::NAME)
    }
}
