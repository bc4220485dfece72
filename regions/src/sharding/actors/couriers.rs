//! Delivers the outboxes of keys whose actors do not run, without starting the actors (D2, D9).
//!
//! An *outbox* has the unfinished durable messages and effects in a key's record, and a *courier*
//! is a task that delivers one outbox. A courier has the lock of its key, so no other code writes
//! the record. It drops its work as soon as another task asks for that lock, and loads the record
//! again when it has the lock back.
//!
//! Each courier needs a [place](crate::sharding::courier_place), which bounds the outboxes that a
//! node has in memory. A *search* finds outboxes without a courier in the *agenda* of reminders,
//! the list of keys by the time at which they are due.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::SaveError;
use quorate::host::{CourierActivity, deliver_unsent, pause_ended};
use tokio::time::sleep;

use crate::backoff::Backoff;
use crate::records::Agenda;
use crate::report::ActorProblem;
use crate::sharding::courier_place::CourierPlace;
use crate::sharding::key_store::DueTimes;
use crate::sharding::start_filter::Caller;

use super::ShardActors;

/// The pause after the store has failed. It doubles up to the maximum.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));

/// The least time between two searches, and before a courier asks for its key's actor to be woken.
const PAUSE: Duration = Duration::from_secs(1);

/// The entries in one page of a search.
const PAGE_KEYS: u16 = 64;

impl ShardActors {
    /// Starts a courier for a key whose actor has just ended. If there is no place for a courier,
    /// requests a search instead.
    pub(super) fn deliver_outbox(self: &Arc<Self>, key: &str) {
        match self.name.couriers.try_enter() {
            Some(place) => self.spawn_courier(key.to_owned(), place),
            None => self.find_outboxes(),
        }
    }

    /// Requests a search of the agenda for outboxes that have neither an actor nor a courier.
    pub(in crate::sharding) fn find_outboxes(&self) {
        self.unattended.notify_one();
    }

    /// Returns whether a key has a courier. If so, the courier notes the key's due times.
    pub(in crate::sharding) fn has_courier(&self, key: &str) -> bool {
        self.known.lock().couriers.contains(key)
    }

    pub(super) async fn search_on_request(self: Arc<Self>) {
        loop {
            self.unattended.notified().await;
            let mut backoff = BACKOFF;
            while !Box::pin(self.search()).await {
                sleep(backoff.next_pause()).await;
            }
            sleep(PAUSE).await;
        }
    }

    /// Gives a courier to each listed outbox. Returns false if some may have been missed.
    async fn search(self: &Arc<Self>) -> bool {
        let (mut after, mut is_complete) = (None, true);
        loop {
            let Ok(page) = self
                .data
                .records
                .due(Agenda::Reminders, after, PAGE_KEYS)
                .await
            else {
                return false;
            };
            after = page.entries.last().filter(|_| page.has_more).cloned();
            for (time, key) in page.entries {
                // For keyed actors, stop at the first entry in the future. The driver of their
                // agenda requests another search when a later entry is due.
                if self.asleep.is_some() && time > self.data.store.clock.now().await {
                    return is_complete;
                }
                if self.has(&key) || self.has_courier(&key) {
                    continue;
                }
                let due = self.due_times(&key).await;
                is_complete &= due.is_ok();
                if due.is_ok_and(|it| it.has_outbox) {
                    self.spawn_courier(key, self.name.couriers.enter().await);
                }
            }
            if after.is_none() {
                return is_complete;
            }
        }
    }

    fn spawn_courier(self: &Arc<Self>, key: String, place: CourierPlace) {
        if self.name.is_paused || !self.known.lock().couriers.insert(key.clone()) {
            return;
        }
        let actors = Arc::clone(self);
        (self.data.records).spawn(async move { actors.run_courier(&key, place).await });
    }

    /// Delivers until the outbox is empty, the key has an actor, or the courier has lost its place.
    /// Then removes the courier.
    async fn run_courier(&self, key: &str, mut place: CourierPlace) {
        let mut backoff = BACKOFF;
        loop {
            let lock = self.locks.lock(key).await;
            {
                // Check and remove under one lock. Otherwise the actor could end in between, and no
                // new courier would start because this one is still listed.
                let mut known = self.known.lock();
                if known.actors.contains_key(key) {
                    known.couriers.remove(key);
                    return;
                }
            }
            let delivered = tokio::select! {
                biased;
                () = lock.contended() => continue,
                delivered = self.deliver_all(key, &mut place) => delivered,
            };
            match delivered {
                // An effect has got its answer, for which the actor must be woken. The rest of the
                // outbox is delivered until the actor starts.
                Ok(Some(due)) if due.has_outbox => {
                    self.note_asleep(due);
                    continue;
                }
                Ok(Some(due)) => {
                    self.known.lock().couriers.remove(key);
                    return self.note_asleep(due);
                }
                Err(_) if !place.yields(CourierActivity::Paused) || place.is_parked() => {}
                Ok(None) | Err(_) => {
                    self.known.lock().couriers.remove(key);
                    return self.find_outboxes();
                }
            }
            drop(lock);
            sleep(backoff.next_pause()).await;
        }
    }

    /// Runs [`deliver_unsent`] for a key, and returns its new due times; `None` if the courier has
    /// lost its place. The caller has the lock.
    async fn deliver_all(
        &self,
        key: &str,
        place: &mut CourierPlace,
    ) -> Result<Option<DueTimes>, SaveError> {
        self.until_slot(place, true).await;
        let (store, due) = {
            let record = self
                .data
                .records
                .load(key)
                .await?
                .record
                .unwrap_or_default();
            (self.outbox_store(key, &record), DueTimes::of(&record))
        };
        let delivering = async {
            let mut pause = None;
            loop {
                let sender = (self.system.clone(), self.lease.of_key(key).0);
                let yields = &mut |activity| place.yields(activity);
                // Boxed, so that a courier takes little memory while it is *parked* (waits without
                // its outbox).
                pause = Box::pin(deliver_unsent(sender, Arc::clone(&store), pause, yields)).await?;
                match pause {
                    Some(pause) if place.is_parked() => pause_ended(&self.system, pause).await,
                    _ => return Ok::<_, SaveError>(pause.is_none()),
                }
                self.until_slot(place, false).await;
            }
        };
        let delivered = tokio::select! {
            biased;
            delivered = delivering => delivered,
            never = self.wake_for_reminder(due) => match never {},
        };
        if let Err(error) = &delivered
            && *error != SaveError::InDoubt
            && self.lease.is_valid()
        {
            let why = format!("its outbox cannot be read or saved: {error}");
            self.data
                .store
                .problems
                .note_failure(ActorProblem::Undelivered, key, why);
        }
        if delivered? {
            self.due_times(key).await.map(Some)
        } else {
            Ok(None)
        }
    }

    /// Waits until a courier has a *slot*, the right to have its outbox in memory, and its shard is
    /// not about to move. The outboxes of actors that a move has stopped are left to the next
    /// holder, unless the move is given up.
    async fn until_slot(&self, place: &mut CourierPlace, has_news: bool) {
        loop {
            while !self.start_filter().is_open_for(Caller::Other) {
                place.park();
                sleep(PAUSE).await;
            }
            if !place.is_parked() {
                return;
            }
            place.until_slot(has_news).await;
        }
    }

    /// Tells the agenda's driver when the key's own reminder is due. The agenda cannot know that
    /// time, because it lists a key with an outbox under a time in the past.
    async fn wake_for_reminder(&self, due: DueTimes) -> Infallible {
        if let Some(time) = due.wake_at {
            tokio::join!(self.data.store.clock.sleep_until(time), sleep(PAUSE));
            self.note_asleep(due);
        }
        std::future::pending().await
    }

    pub(in crate::sharding) async fn due_times(&self, key: &str) -> Result<DueTimes, SaveError> {
        let record = self.data.records.load(key).await?.record;
        Ok(DueTimes::of(&record.unwrap_or_default()))
    }
}
