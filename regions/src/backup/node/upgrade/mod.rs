//! The pause by which an exact backup gets its moment while nodes of 0.1.4 run (B17). It brings the
//! actors of this node to rest, and takes (*marks*) the snapshot of each part. The next release
//! deletes this folder, and the freezes that only the pause uses.
//!
//! A *part* is a shard or a singleton. It is *at rest* when none of its handlers or hooks is under
//! way, and no reply or message waits for a save. The command leads all nodes through these steps:
//!
//! ```text
//! Drain <--> Hold --> Mark --> Resume
//! ```
//! `Drain` puts off new work, but lets through the messages that running handlers may be waiting
//! for. `Hold` puts off all work, `Mark` takes the snapshots, and `Resume` lets the actors go on.
//! If an actor stays busy in `Hold` or `Mark`, the command goes back to `Drain`. If the pause
//! reaches its time limit before `Resume`, the actors go on, and the snapshots are dropped.

use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Freeze, RecordFormat, erased};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::NodeBackups;
use super::holding::busy_actor;
use super::runs::{CommandRuns, MarkedSnapshot};
use crate::backup::protocol::{BackupError, BackupItem, BusyActor, PAUSE_MAX, Part, PauseStep};
use crate::hosting::{BackupSnapshot, HeldData};
use crate::mutations::Mutation;
use crate::persistence::stored;
use crate::replica::Replica;

/// The time between two looks at the actors.
const LOOK_INTERVAL: Duration = Duration::from_millis(2);

type StepRequest = (PauseStep, oneshot::Sender<Result<BusyActor, BackupError>>);

/// The number of the last pause, and the queue for its steps, which closes when the pause ends.
pub(super) type OpenPause = (u64, mpsc::Sender<StepRequest>);

/// One pause. Dropping it lets the actors go on.
struct Pause {
    run: u64,
    number: u64,
    runs: CommandRuns,
    room: Arc<Semaphore>,
    limit: Duration,
    parts: Vec<PausedPart>,
}

struct PausedPart {
    part: Part,
    data: HeldData,
    snapshot: Option<Arc<BackupSnapshot>>,
}

impl NodeBackups {
    pub(super) async fn begin_pause(
        &self,
        run: u64,
        number: u64,
        parts: Vec<Part>,
        limit: Duration,
    ) -> Result<BusyActor, BackupError> {
        let parts = parts.into_iter().map(|part| {
            Ok(PausedPart {
                data: self.held(&part)?,
                part,
                snapshot: None,
            })
        });
        let parts = parts.collect::<Result<_, BackupError>>()?;
        let (sender, mut steps) = mpsc::channel(1);
        {
            let mut open = self.pause.lock();
            if open.as_ref().is_some_and(|(_, it)| !it.is_closed()) {
                return Err(BackupError::Transient(
                    "another backup has paused the node".to_owned(),
                ));
            }
            *open = Some((number, sender));
        }
        let pause = Pause {
            run,
            number,
            runs: self.runs.clone(),
            room: Arc::clone(&self.room),
            limit: limit.min(PAUSE_MAX),
            parts,
        };
        tracing::info!(limit = ?pause.limit, "calls wait for a backup of one moment");
        tokio::spawn(erased(async move {
            timeout(pause.limit, pause.follow(&mut steps)).await
        }));
        self.step(number, PauseStep::Drain).await
    }

    pub(super) async fn step(
        &self,
        number: u64,
        step: PauseStep,
    ) -> Result<BusyActor, BackupError> {
        let open = self.pause.lock().clone();
        let answer = async {
            let (done, answer) = oneshot::channel();
            open.filter(|it| it.0 == number)?
                .1
                .send((step, done))
                .await
                .ok()?;
            answer.await.ok()
        };
        answer.await.unwrap_or_else(|| {
            Err(BackupError::Lost(
                "its actors went on at the limit of the pause".to_owned(),
            ))
        })
    }
}

impl Pause {
    async fn follow(mut self, steps: &mut mpsc::Receiver<StepRequest>) {
        // Alternate between two kinds of drain. Casts must sometimes pass, because a handler may
        // wait for the result of a cast. They must sometimes be frozen, because a chain of casts
        // may never end.
        let mut drains = [Freeze::NewWork, Freeze::NewWorkAndCasts];
        while let Some((step, done)) = steps.recv().await {
            let busy = match step {
                PauseStep::Drain => {
                    let freeze = drains[0];
                    drains.reverse();
                    self.rest(freeze, self.limit / 3, false).await
                }
                PauseStep::Hold => self.rest(Freeze::AllWork, self.limit / 6, false).await,
                PauseStep::Mark => self.rest(Freeze::AllWork, self.limit / 6, true).await,
                PauseStep::Resume => return drop(done.send(self.keep_snapshots().map(|()| None))),
            };
            drop(done.send(Ok(busy)));
        }
    }

    /// Applies `freeze`, and waits until each part has been at rest once. With `marks`, marks each
    /// part's snapshot at that moment. Returns a busy actor if `patience` runs out.
    async fn rest(&mut self, freeze: Freeze, patience: Duration, marks: bool) -> BusyActor {
        let (deadline, mut busy) = (Instant::now() + patience, Vec::from_iter(&mut self.parts));
        for it in &mut busy {
            it.snapshot = None;
            it.data.lease.set_freeze(Some(freeze));
        }
        loop {
            busy.retain_mut(|it| !(it.is_at_rest() && (!marks || it.mark(&self.room))));
            let PausedPart { part, data, .. } = busy.first()?;
            if Instant::now() >= deadline {
                return Some(busy_actor(part, data));
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    fn keep_snapshots(&mut self) -> Result<(), BackupError> {
        let mut snapshots = Vec::new();
        for PausedPart {
            part,
            data,
            snapshot,
        } in &mut self.parts
        {
            if data.state.hold.actors.is_held() && !Mutation::MarksHeldParts.is_planted() {
                return Err(BackupError::Refused(format!(
                    "an unfinished restore holds {}, so its actors may be of two moments; finish that restore, or use `quorate restore --abandon`",
                    part.name
                )));
            }
            let snapshot = snapshot
                .take()
                .filter(|_| data.state.cell.is_valid())
                .ok_or(BackupError::NotHeld)?;
            snapshot.freeze_saves(false);
            snapshots.push((
                part.clone(),
                MarkedSnapshot {
                    number: self.number,
                    epoch: data.lease.epoch(),
                    snapshot,
                },
            ));
        }
        self.runs.with(self.run, |it| {
            it.snapshots = snapshots.into_iter().collect();
        })
    }
}

impl PausedPart {
    fn is_at_rest(&self) -> bool {
        self.data.lease.is_at_rest() || Mutation::MarksBusyActors.is_planted()
    }

    /// Marks the snapshot. Returns false, and drops the snapshot, if the part is no longer at rest:
    /// a `#[stopped]` hook can begin despite the freeze, and may have done so just before the mark.
    fn mark(&mut self, room: &Arc<Semaphore>) -> bool {
        let snapshot = self.data.store.mark_snapshot(Arc::clone(room));
        snapshot.freeze_saves(true);
        self.snapshot = self.is_at_rest().then_some(snapshot);
        self.snapshot.is_some()
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        for it in &self.parts {
            it.data.lease.set_freeze(None);
        }
    }
}

pub(super) fn has_format_7(replica: &Replica) -> bool {
    crate::upgrade::record_format(Some(replica.format_version())) == RecordFormat::Typed
}

/// Refuses to restore a record that a node of 0.1.4 may still have to read. A command of 0.1.4
/// does not check this.
pub(super) fn check_format(item: &BackupItem, written: RecordFormat) -> Result<(), BackupError> {
    match item {
        BackupItem::Actor(actor)
            if written == RecordFormat::Previous
                && (actor.state.clone()).is_some_and(|it| stored(it).record_format() > written) =>
        {
            let why = "the backup has records of format 7, and the cluster still writes format 6; \
                       upgrade all nodes first";
            Err(BackupError::Refused(why.to_owned()))
        }
        _ => Ok(()),
    }
}
