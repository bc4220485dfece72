//! The row writer: a task that *writes back* the changed entries in a record (its *tail*), which
//! means storing them as separate rows once their save is confirmed (T2, T3). A save whose record
//! would be too large waits here until the tail has shrunk (T10).

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::time::{sleep, timeout};

use super::tail::EntryVersion;
use super::{ActorEntries, UnwrittenRecord};
use crate::mutations::ActorMutation;
use crate::runtime::log_limiter::LogLimiter;
use crate::storage::clock::WallClock;
use crate::storage::pauses::with_jitter;
use crate::storage::{RowKey, RowStore, SaveError, SaveGate, SpaceId, Storing};

/// The size of the tail above which a save that adds a value waits.
const TAIL_BYTES_MAX: usize = 512 << 10;
/// The limit on the memory for entry versions that later saves have replaced. Above it, a
/// save waits until the earlier saves are confirmed, which frees those versions.
const REPLACED_BYTES_MAX: usize = 4 << 20;
/// The longest wait of a save for room.
const ROOM_TIMEOUT: Duration = Duration::from_secs(10);
/// No further row is added to a write once it has reached this size.
const WRITE_BYTES: usize = 512 << 10;
/// The pause after a failed write. It doubles up to the maximum.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The work of one request to the store.
enum WriteBack {
    Space(SpaceId),
    Rows(Vec<(RowKey, EntryVersion)>),
}

impl ActorEntries {
    /// Writes changes back until the future is dropped. One write is under way at a time.
    pub(crate) async fn write_back(&self, clock: &dyn WallClock) {
        let Some(rows) = self.rows.as_deref() else {
            return;
        };
        let (mut pause, mut is_full) = (PAUSE_MIN, false);
        loop {
            let passed = clock.passed(clock.now_at_once());
            let begin = |only_removals| self.begin_write_back(rows, passed, only_removals);
            // A full store still takes removals, which make room.
            let Some((work, request)) = is_full
                .then(|| begin(true))
                .flatten()
                .or_else(|| begin(false))
            else {
                self.confirmed.notified().await;
                continue;
            };
            let result = request.await;
            is_full = result == Err(SaveError::Full);
            match (result, work) {
                (Err(error), _) if !ActorMutation::LeavesUnconfirmed.is_planted() => {
                    if pause == PAUSE_MAX {
                        log_not_written_back(&error);
                    }
                    sleep(with_jitter(pause, pause / 2)).await;
                    pause = PAUSE_MAX.min(2 * pause);
                    continue;
                }
                (_, WriteBack::Space(space)) => self.known.lock().tail.note_created(space),
                (_, WriteBack::Rows(written_back)) => {
                    self.known.lock().tail.note_written_back(&written_back);
                }
            }
            pause = PAUSE_MIN;
            self.written_back.notify_waiters();
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Begins the next request to the store, if there is work. The store is called under the lock,
    /// so that the request is ordered before any save that drops the space it writes to.
    fn begin_write_back(
        &self,
        rows: &dyn RowStore,
        passed: SystemTime,
        only_removals: bool,
    ) -> Option<(WriteBack, Storing<()>)> {
        let known = self.known.lock();
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (space, key, version) in known.tail.unwritten() {
            let is_created = known.tail.is_created(space.id);
            let has_ended = space.end.is_some_and(|end| end <= passed);
            if has_ended || (only_removals && (version.value.is_some() || !is_created)) {
                continue;
            }
            if !is_created {
                let request = if ActorMutation::CreatesNoSpace.is_planted() {
                    Box::pin(async { Ok(()) })
                } else {
                    rows.create(space)
                };
                return Some((WriteBack::Space(space.id), request));
            }
            batch.push(((space.id, key.clone()), version.clone()));
            bytes += version.size(key);
            if bytes >= WRITE_BYTES {
                break;
            }
        }
        let values = batch
            .iter()
            .map(|(key, it)| (key.clone(), it.value.clone()));
        let request = (!batch.is_empty()).then(|| rows.write(values.collect()))?;
        Some((WriteBack::Rows(batch), request))
    }

    /// Waits until the record of the newest save is small enough, or nothing more can be written
    /// back.
    pub(crate) async fn wait_for_room(
        &self,
        record: &UnwrittenRecord,
        bytes_max: usize,
        adds_value: bool,
        gate: Option<&Arc<dyn SaveGate>>,
    ) -> Result<(), SaveError> {
        let is_tail_full = || adds_value && self.known.lock().tail.bytes() > TAIL_BYTES_MAX;
        let lacks_room = || is_tail_full() || record.bytes() > bytes_max;
        if !lacks_room() && self.known.lock().tail.replaced_bytes() <= REPLACED_BYTES_MAX {
            return Ok(());
        }
        // Only confirmed changes are written back, and the saves of earlier turns may
        // still wait in the gate. They must be written first, or the tail could not shrink.
        if let Some(gate) = gate {
            Arc::clone(gate).flush().await?;
        }
        let waiting = async {
            loop {
                let written_back = self.written_back.notified();
                if !lacks_room() || self.known.lock().tail.unwritten().next().is_none() {
                    return;
                }
                written_back.await;
            }
        };
        let is_late = timeout(ROOM_TIMEOUT, waiting).await.is_err();
        if is_late || (is_tail_full() && !self.may_get_rows()) {
            return Err(SaveError::Full);
        }
        Ok(())
    }
}

fn log_not_written_back(error: &SaveError) {
    static LIMITER: LogLimiter = LogLimiter::new();
    if let Some(last_10s) = LIMITER.count() {
        tracing::warn!(target: "quorate::exit", last_10s, error = error.to_string(), "the store does not take the entries of an actor; they stay in its record, and its \
             saves fail when that is full; check the store");
    }
}
