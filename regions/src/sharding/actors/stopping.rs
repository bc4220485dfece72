//! Stops the actors of a shard under a valid lease: one actor, or all of them for a planned move.
//!
//! A handler that is finishing may call another key of its shard, directly or through other actors.
//! If that call waited for the next holder, this would be a deadlock, because the next holder waits
//! for the handler. So the shard stops its actors in *rounds*. If a round takes long, the shard's
//! [start filter](crate::sharding::start_filter) lets actors start again, and the next round stops
//! these. Most moves end after one short round.
//!
//! An actor *blocks* when it has survived its kill, or has `shutdown = infinity` and has not ended
//! within [`STOP_PATIENCE`]. Its key gets no other actor until it has ended.
//!
//! A stopping actor first waits for its *open work*, such as its pipes and reply ports. The actor
//! still takes messages meanwhile, because that work may need them.

use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use quorate::host::erased;
use quorate::lifecycle::Shutdown;
use quorate::{ActorId, StartError};
use tokio::time::{sleep, sleep_until, timeout};

use crate::hosting::{KILL_AFTER, KILL_WAIT, Obstacle};
use crate::report::ActorProblem;
use crate::sharding::shard::{Opened, Refused};
use crate::sharding::start_filter::{Caller, Phase, StartFilter};

use super::{Running, ShardActors};

/// The time after which a request or a move stops waiting for an actor that has `shutdown =
/// infinity`. It is shorter than the 30 s for which callers of `forget` wait.
const STOP_PATIENCE: Duration = Duration::from_secs(20);
/// The time that an actor gets to end after its wait for open work is over. Only then does its
/// round let all callers start actors again.
const END_TIME: Duration = Duration::from_millis(100);

/// The pause after a first round with open work. It lets the callers that have waited through that
/// round ask again, from any region, before the next round blocks them.
const RETURN_TIME: Duration = Duration::from_millis(600);

/// The delay before a caller gets the address of an actor that waits for open work. A call that
/// this actor refuses asks for the address again at once, and would otherwise spin.
const ADDRESS_DELAY: Duration = Duration::from_millis(50);

/// The rounds of a move. Each round begins in the phase `Holding`. Its list has the phases that
/// follow if the round has not ended yet, each with the milliseconds to wait before it.
///
/// Calls from actors are served first, because the stopping actors may wait for them. Every caller
/// that is served may start an actor that the next round must wait for. So the waits grow from
/// round to round, until they outlast a usual handler. Only the wait for callers that are stopping
/// themselves stays short. The last round starts no actor, which breaks a cycle of hooks that start
/// each other's actors.
const ROUNDS: [&[(u64, Phase)]; 6] = {
    const STOPPING: Phase = Phase::Serving(Caller::Stopping);
    const ACTORS: Phase = Phase::Serving(Caller::Actor);
    const ALL: Phase = Phase::Serving(Caller::Other);
    [
        &[(50, ACTORS), (200, ALL)],
        &[(200, ACTORS), (800, ALL)],
        &[(400, STOPPING), (1_600, ALL)],
        &[(400, STOPPING), (2_600, ACTORS), (7_400, ALL)],
        &[(400, STOPPING), (2_600, ACTORS), (7_400, ALL)],
        &[(500, Phase::Refusing)],
    ]
};

/// The progress of one actor's stop. The flags guard no other memory.
pub(super) struct StopState {
    /// Whether the actor is killed when it takes too long, by its policy or by an operator.
    has_limit: AtomicBool,
    is_requested: AtomicBool,
    is_blocking: AtomicBool,
    pub(super) shutdown: Shutdown,
}

impl StopState {
    pub(super) fn new(shutdown: Shutdown) -> Arc<Self> {
        Arc::new(Self {
            has_limit: AtomicBool::new(shutdown != Shutdown::Infinity),
            is_requested: AtomicBool::new(false),
            is_blocking: AtomicBool::new(false),
            shutdown,
        })
    }

    fn has_limit(&self) -> bool {
        self.has_limit.load(Ordering::Acquire)
    }

    fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Acquire)
    }

    fn is_blocking(&self) -> bool {
        self.is_blocking.load(Ordering::Acquire)
    }

    /// Returns whether the actor has survived its kill.
    fn is_stuck(&self) -> bool {
        self.has_limit() && self.is_blocking()
    }

    /// Returns the answer for callers of an actor that must get no more messages.
    pub(super) fn refusal(&self) -> Option<Opened> {
        if self.is_blocking() {
            return Some(Opened::Failed(NotStopped.to_string()));
        }
        self.is_requested().then_some(Opened::Moving)
    }
}

/// The error of a stop after which code of the actor may still run. The actor ends when that code
/// returns or yields.
#[derive(Debug)]
pub(in crate::sharding) struct NotStopped;

impl fmt::Display for NotStopped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "its actor was told to stop, but a handler or a hook does not end; try again later, or restart the node that runs it",
        )
    }
}

impl From<NotStopped> for Refused {
    fn from(error: NotStopped) -> Self {
        Self::NotStarted(error.to_string())
    }
}

impl Running {
    /// Returns whether the actor is stopping but still takes messages, because its open work may
    /// need them.
    pub(super) async fn still_takes_messages(&self) -> bool {
        if !self.stop.is_requested() || self.actor.open_work_deadline().is_none() {
            return false;
        }
        sleep(ADDRESS_DELAY).await;
        self.actor.open_work_deadline().is_some()
    }
}

impl ShardActors {
    pub(super) fn start_filter(&self) -> &StartFilter {
        &self.data.start_filter
    }

    /// Stops the actor of a key by its shutdown policy, and waits until it has ended.
    ///
    /// # Errors
    ///
    /// The actor blocks, or has not ended within [`STOP_PATIENCE`].
    pub(in crate::sharding) async fn stop(self: &Arc<Self>, key: &str) -> Result<(), NotStopped> {
        let Some(running) = self.known.lock().actors.get(key).cloned() else {
            return Ok(());
        };
        if running.stop.is_blocking() {
            return Err(NotStopped);
        }
        let (actors, key) = (Arc::clone(self), key.to_owned());
        // Use a separate task, because the actor may turn out to block after this method has
        // returned.
        let ending = tokio::spawn(erased(async move { actors.end(&key, &running).await }));
        match timeout(STOP_PATIENCE, ending).await {
            Ok(Ok(ended)) => ended,
            Ok(Err(_)) | Err(_) => Err(NotStopped),
        }
    }

    /// As [`stop`](Self::stop), but kills an actor whose policy would let it wait for long.
    ///
    /// # Errors
    ///
    /// A handler or a hook of the actor does not yield.
    pub(in crate::sharding) async fn force_stop(
        self: &Arc<Self>,
        key: &str,
    ) -> Result<(), NotStopped> {
        let Some(running) = self.known.lock().actors.get(key).cloned() else {
            return Ok(());
        };
        if let Ok(Ok(())) = timeout(KILL_AFTER, self.stop(key)).await {
            return Ok(());
        }
        let id = running.actor.id();
        running.stop.has_limit.store(true, Ordering::Release);
        running.actor.kill();
        timeout(KILL_WAIT, running.removed()).await.map_err(|_| {
            self.note_blocking(key, id);
            NotStopped
        })
    }

    /// Waits until the present actor of a key has ended, however long that takes.
    pub(in crate::sharding) async fn until_ended(&self, key: &str) {
        let found = self.known.lock().actors.get(key).cloned();
        if let Some(found) = found {
            found.removed().await;
        }
    }

    /// Stops all actors for a move, and closes the shard.
    ///
    /// # Errors
    ///
    /// Fails if an actor blocks. With `may_stay`, the move is then given up, and the shard serves
    /// its other keys again. Without it, the shard first waits for the actors that have no time
    /// limit, and is closed in any case.
    pub(super) async fn stop_all(&self, may_stay: bool) -> Result<(), Obstacle> {
        let must_stay = || may_stay && !self.start_filter().blocking_keys().is_empty();
        let was_blocked = must_stay();
        for round in 0..ROUNDS.len() {
            if must_stay() || self.is_closed_now() || !self.run_round(round, may_stay).await {
                break;
            }
        }
        if must_stay() {
            if !was_blocked {
                self.start_filter().count_given_up();
            }
            self.start_filter().enter(Phase::Staying);
            return Err(Obstacle::Resumed);
        }
        self.close();
        if self.start_filter().blocking_keys().is_empty() {
            Ok(())
        } else {
            Err(Obstacle::Stuck)
        }
    }

    /// Stops the actors that run now. Returns false if there were none.
    async fn run_round(&self, round: usize, may_stay: bool) -> bool {
        // Enter the phase before copying the list of actors. `start` checks the phase under the
        // lock of that list, so an actor is either in the copy or does not start.
        self.start_filter().enter(Phase::Holding);
        let mut actors = self.known.lock().actors.clone();
        actors.retain(|_, running| !running.stop.is_stuck());
        let ends = actors.iter().map(async |(key, running)| {
            let has_ended = self.end(key, running).await.is_ok();
            if !has_ended && !may_stay && !running.stop.has_limit() {
                running.clone().removed().await;
            }
        });
        let mut ends = pin!(join_all(ends));
        let mut has_open_work = false;
        let phases = async {
            for &(millis, phase) in ROUNDS[round] {
                sleep(Duration::from_millis(millis)).await;
                let deadlines = actors.values().map(|it| it.actor.open_work_deadline());
                let last = deadlines.flatten().max();
                has_open_work = last.is_some();
                // Keep ordinary callers out until the open work has ended. They would open new
                // work, and so make each further round last just as long.
                if let Some(last) =
                    last.filter(|_| round > 0 && phase == Phase::Serving(Caller::Other))
                {
                    sleep_until(last + END_TIME).await;
                }
                self.start_filter().enter(phase);
            }
        };
        tokio::select! {
            biased;
            _ = &mut ends => return !actors.is_empty(),
            () = phases => {}
        }
        ends.await;
        if has_open_work && round == 0 {
            // Let the waiting callers in. Otherwise a call could wait through this round and the
            // next one, and time out.
            sleep(RETURN_TIME).await;
        }
        true
    }

    /// Tells an actor to stop, and waits until it has ended or blocks.
    async fn end(&self, key: &str, running: &Running) -> Result<(), NotStopped> {
        running.stop.is_requested.store(true, Ordering::Release);
        let ending = running.actor.terminate(&self.system);
        let has_ended = if running.stop.has_limit() {
            ending.await
        } else {
            // The patience doubles with each move that was given up. Otherwise an actor that always
            // needs longer would keep its shard on this node for ever.
            let patience =
                STOP_PATIENCE.saturating_mul(1 << self.start_filter().given_up().min(16));
            timeout(patience, ending).await.unwrap_or(false)
        };
        if !has_ended {
            self.note_blocking(key, running.actor.id());
            return Err(NotStopped);
        }
        running.clone().removed().await;
        Ok(())
    }

    /// Notes that an actor blocks, unless it has ended meanwhile.
    pub(super) fn note_blocking(&self, key: &str, actor: ActorId) {
        if let Some(running) = self.known.lock().actors.get(key)
            && running.actor.id() == actor
        {
            running.stop.is_blocking.store(true, Ordering::Release);
            self.start_filter()
                .note_blocking(key, Arc::clone(&running.life));
            let problems = &mut self.data.store.problems.table();
            problems.set(ActorProblem::Blocked, key, Some(String::new()));
        }
    }

    /// Waits until a child that was [interrupted] should run again. Returns false if the shard is
    /// closed instead.
    pub(in crate::sharding) async fn is_needed_again(&self, id: &str) -> bool {
        self.until_ended(id).await;
        self.start_filter().until_needed(id).await;
        !self.is_closed().await
    }
}

/// Returns whether the shard has refused this start, or has told the actor to stop. In both cases
/// the actor itself has not failed.
pub(in crate::sharding) fn interrupted(begun: &Result<Running, StartError>) -> bool {
    match begun {
        Ok(running) => running.stop.is_requested(),
        Err(error) => matches!(error, StartError::LeaseExpired),
    }
}
