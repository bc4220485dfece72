//! [`Topic`]: the state that the *equal* subscriptions of one node share. Subscriptions are equal
//! if they have the same actor, method and arguments, apart from the position.
//!
//! A *page* is a batch of events after a position, which one call to the actor returns.
//! Subscriptions that need the same page at the same time share one call. That call is repeated,
//! with a jittered back-off, until the actor answers (S15, S16).

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::SubscriptionError;
use super::relay::{Missed, Relay, WeakRelay};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::To;
use crate::actor::refs::recipient::Recipient;
use crate::actor::request::node_link::archived;
use crate::actor::request::{CallError, Method, Request, with_refusal};
use crate::actor::system::System;
use crate::admission::unthrottled;
use crate::durable::events::{EventPage, Events, Position};
use crate::header::policy::Backoff;
use crate::id::random;
use crate::runtime::erased::erased;
use crate::runtime::lock::Mutex;
use crate::runtime::log_limiter::log_limited;

/// The pause after a stream was cut off, and after each failed attempt.
const PAUSE: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(2)).jitter(95);

/// The time without an answer after which a new subscription fails. An established subscription
/// logs a warning instead, and keeps trying.
const PATIENCE: Duration = Duration::from_secs(30);

/// The topics of a system: a [`TopicMap`] for each type of event.
#[derive(Default)]
struct Topics(Mutex<HashMap<TypeId, Box<dyn Any + Send>>>);

type TopicMap<T> = HashMap<TopicKey<T>, Weak<Topic<T>>>;

/// Identifies equal subscriptions. The parts are the actor with its method, whether the ref follows
/// the actor when it moves, and the archived arguments.
type TopicKey<T> = (Recipient<Position, Events<T>>, bool, Vec<u8>);

pub(super) struct Topic<T: 'static> {
    system: System,
    method: Recipient<Position, Events<T>>,
    /// `None` if the arguments cannot be archived for a comparison, as with an `#[actor(local)]`.
    /// Such a topic is not shared.
    key: Option<TopicKey<T>>,
    /// The calls in progress, by the position after which they read. A call is abandoned when no
    /// subscriber waits for it any more.
    calls: Mutex<HashMap<Position, watch::Sender<Progress<T>>>>,
    /// The newest relay, which shares one stream of new events among the subscribers. The number
    /// identifies the actor's source of these events, its *feed*. Streams of the same feed have the
    /// same events, so one relay can serve them all.
    relay: Mutex<Option<(u64, WeakRelay<T>)>>,
}

/// A reply of the actor, for all subscribers that have waited for it.
#[derive(Clone)]
pub(super) struct SharedPage<T> {
    pub(super) after: Position,
    pub(super) events: Arc<Vec<T>>,
    pub(super) relay: Option<Relay<T>>,
}

/// The outcome of the last attempt. Its channel closes when no further attempt follows.
type Progress<T> = Result<SharedPage<T>, SubscriptionError>;

impl Topics {
    fn of(system: &System) -> &Self {
        let topics = system.topics().get_or_init(|| Box::new(Self::default()));
        topics.downcast_ref().expect("only this sets the topics")
    }

    fn with<T: 'static, R>(&self, work: impl FnOnce(&mut TopicMap<T>) -> R) -> R
    where
        TopicMap<T>: Send,
    {
        let mut maps = self.0.lock();
        let map = maps
            .entry(TypeId::of::<T>())
            .or_insert_with(|| Box::new(TopicMap::<T>::new()));
        work(
            map.downcast_mut()
                .expect("each map has the type of its key"),
        )
    }
}

impl<T: Clone + Send + Sync + 'static> Topic<T> {
    /// Returns the topic of equal subscriptions, or a new one.
    pub(super) fn of<A: Actor, M: Method<Actor = A, Reply = Events<T>>>(
        system: &System,
        actor: &ActorRef<A>,
        request: impl Fn(&ActorRef<A>, Position) -> Request<'_, M> + Send + Sync + 'static,
    ) -> Arc<Self> {
        let sample = request(actor, Position::NOW).into_parts().1;
        let arguments = M::WIRE.and_then(|wire| archived(|buf| (wire.encode)(&sample, buf)).ok());
        let method = Recipient::new(actor, request);
        let follows = matches!(ActorRef::raw(actor).to, To::Redirected(_));
        let key = arguments.map(|it| (method.clone(), follows, it.to_vec()));
        let new = Arc::new(Self {
            system: system.clone(),
            method,
            key: key.clone(),
            calls: Mutex::default(),
            relay: Mutex::default(),
        });
        let Some(key) = key else { return new };
        let known = Topics::of(system).with(|topics| {
            let entry = topics.entry(key).or_default();
            let known = entry.upgrade();
            // The known topic may have a ref that is equal but closed, because it belongs to a
            // connection that has ended. Then the new topic replaces it.
            if known.as_ref().is_none_or(|it| it.method.is_closed()) {
                *entry = Arc::downgrade(&new);
            }
            known
        });
        known.filter(|it| !it.method.is_closed()).unwrap_or(new)
    }

    /// Returns the page with which a subscription begins.
    pub(super) async fn first_page(self: &Arc<Self>, after: Position) -> Progress<T> {
        let mut progress = self.join_call(after, Missed::Behind);
        let _ = timeout(PATIENCE, progress.wait_for(|_| false)).await;
        progress.borrow().clone()
    }

    pub(super) async fn page(self: &Arc<Self>, after: Position, missed: Missed) -> Progress<T> {
        let mut progress = self.join_call(after, missed);
        let _ = progress.wait_for(|_| false).await;
        progress.borrow().clone()
    }

    /// Joins the call for the page after `after`, and starts that call if there is none. The call
    /// runs in a task of its own, because the subscriber that starts it may stop polling.
    fn join_call(
        self: &Arc<Self>,
        after: Position,
        missed: Missed,
    ) -> watch::Receiver<Progress<T>> {
        let mut calls = self.calls.lock();
        if let Some(call) = calls.get(&after) {
            return call.subscribe();
        }
        let (report, progress) = watch::channel(Err(SubscriptionError::Failed(CallError::Timeout)));
        calls.insert(after, report.clone());
        drop(calls);
        let call = SharedCall {
            topic: Arc::clone(self),
            after,
            report,
        };
        self.system.runtime().spawn(erased(call.run(missed)));
        progress
    }

    async fn attempt(&self, asked: Position) -> Progress<T> {
        let Events(answer) =
            unthrottled(self.method.call(asked))
                .await
                .map_err(|error| match error {
                    CallError::NotFound if asked.history.is_some() => SubscriptionError::Replaced,
                    error => SubscriptionError::Failed(error),
                })?;
        let EventPage {
            after,
            events,
            live,
        } = answer.map_err(SubscriptionError::of)?;
        if asked.history.is_some() && after.number != asked.number {
            let why = "its method must pass the position on to `cx.events` unchanged";
            return Err(SubscriptionError::Refused(why.to_owned()));
        }
        let relay = live.map(|live| {
            let mut newest = self.relay.lock();
            let running = newest.as_ref().filter(|(feed, _)| *feed == live.feed);
            running
                .and_then(|(_, relay)| relay.upgrade())
                .unwrap_or_else(|| {
                    let (relay, weak) = Relay::start(
                        live.stream,
                        after.number.saturating_add(events.len() as u64),
                    );
                    *newest = Some((live.feed, weak));
                    relay
                })
        });
        Ok(SharedPage {
            after,
            events: Arc::new(events),
            relay,
        })
    }
}

impl<T> Drop for Topic<T> {
    fn drop(&mut self) {
        let Some(key) = &self.key else { return };
        let mut maps = Topics::of(&self.system).0.lock();
        let topics = maps
            .get_mut(&TypeId::of::<T>())
            .and_then(|it| it.downcast_mut::<TopicMap<T>>());
        let unused = topics.filter(|it| it.get(key).is_some_and(|topic| topic.strong_count() == 0));
        let entry = unused.and_then(|it| it.remove_entry(key));
        drop((maps, entry));
    }
}

/// The repeated attempts to get one page. Dropping this value closes the channel, which tells the
/// subscribers that the last outcome is final.
struct SharedCall<T: 'static> {
    topic: Arc<Topic<T>>,
    after: Position,
    report: watch::Sender<Progress<T>>,
}

impl<T: Clone + Send + Sync + 'static> SharedCall<T> {
    async fn run(self, missed: Missed) {
        let (topic, since, mut is_logged) = (&self.topic, Instant::now(), false);
        for failures in u32::from(missed == Missed::CutOff).. {
            if failures > 0 {
                sleep(PAUSE.delay(failures, random())).await;
            }
            if self.give_up_if_unwanted() {
                return;
            }
            let (outcome, was_refused) = with_refusal(topic.attempt(self.after)).await;
            let passing = outcome
                .as_ref()
                .err()
                .filter(|it| it.may_pass(was_refused))
                .cloned();
            drop(self.report.send_replace(outcome));
            let Some(error) = passing else { return };
            let is_late = since.elapsed() >= PATIENCE;
            // `Gone` is final only after `PATIENCE`, because an actor is also gone for a moment
            // while its supervisor restarts.
            if (is_late && error.is_gone(topic.method.is_absent()))
                || topic.method.is_closed()
                || topic.system.is_shutting_down()
            {
                return;
            }
            if is_late && !std::mem::replace(&mut is_logged, true) {
                log_limited!(
                    target: "quorate::subscription", WARN,
                    "a subscription has waited 30 s for its actor, and keeps trying; check that the actor can start",
                    to = ?topic.method, error = error.to_string()
                );
            }
        }
    }

    /// Removes the call and returns true if no subscriber waits for it. This is decided under the
    /// lock, so that no subscriber can join a call that will make no further attempt.
    fn give_up_if_unwanted(&self) -> bool {
        let mut calls = self.topic.calls.lock();
        self.report.is_closed() && calls.remove(&self.after).is_some()
    }
}

impl<T> Drop for SharedCall<T> {
    fn drop(&mut self) {
        let mut calls = self.topic.calls.lock();
        if calls
            .get(&self.after)
            .is_some_and(|it| it.same_channel(&self.report))
        {
            calls.remove(&self.after);
        }
    }
}
