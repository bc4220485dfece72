//! Answers record requests on the region's leader.
//!
//! Writes of records have their own queue and their own log entries. So a lease operation never
//! waits for more than [`IN_FLIGHT_MAX`] entries with records. The queue also pauses while the
//! replicas' disks cannot keep up, which is the back-pressure on the holders of shards. Reads need
//! no log entry.

use std::sync::Arc;
use std::time::Duration;

use quorate::host::erased;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::lease::OPS_MAX;
use crate::records::{Record, RecordAnswer, RecordOp, RecordReply, RecordRequest, ShardOp};
use crate::replica::disk::{DiskRoom, Fullness};
use crate::replica::error::ProposeError;
use crate::replica::handle::Replica;
use crate::replica::raft::rpc_server::RpcServer;
use crate::replica::raft::{Batch, Raft, quietly};
use crate::replica::upgrade::EntryOrdering;
use quorate_protocol::controller::StopCause;

use super::proposals::{ENTRY_BYTES_MAX, PROPOSALS_MAX, propose_error};

/// The largest encoded request. A request above [`ENTRY_BYTES_MAX`] gets a log entry of its own.
const REQUEST_BYTES_MAX: usize = 2 * ENTRY_BYTES_MAX;
/// The most bytes of requests that wait for the log.
const WAITING_BYTES_MAX: usize = 32 << 20;
/// The most log entries with records that are under way.
const IN_FLIGHT_MAX: usize = 2;
/// The longest time for which new writes wait for the entry that is under way, so that they can
/// share the next entry. Each entry costs each replica a sync. A second entry starts concurrently
/// only if the first takes longer than this, as it does when voters are distant or slow.
const GATHER_MAX: Duration = Duration::from_millis(10);
/// The most reads that run or wait for a thread.
const READS_MAX: usize = 4;
/// The interval at which the queue checks whether the disks have caught up.
const BEHIND_PAUSE: Duration = Duration::from_millis(5);

type RecordResult = Result<RecordAnswer, ProposeError>;

impl Replica {
    /// Answers `request` as the region's leader. A read is answered from the applied state. The
    /// answer names the log position of that state, because this leader may have been replaced
    /// without knowing it.
    ///
    /// # Errors
    ///
    /// [`ProposeError`] says whether the request may still be applied.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the request may have reached the log or not.
    pub async fn handle_records(
        &self,
        mut request: RecordRequest,
        timeout: Duration,
    ) -> Result<RecordAnswer, ProposeError> {
        let (inner, deadline) = (&self.inner, Instant::now() + timeout);
        self.check_leads()?;
        // A replica may have lost log entries with records or with the epoch of a later holder, so
        // answer nothing until the region has begun a recovery.
        if !self.doubted_starts().is_empty() {
            return Err(ProposeError::Doubtful);
        }
        if request.ops.len() > OPS_MAX {
            return Err(ProposeError::TooMany(request.ops.len()));
        }
        let fullness = inner.rpc_server.region_load().fullness;
        let mut refused = Vec::new();
        if fullness == Fullness::Full {
            refused.extend((0..request.ops.len()).filter(|at| needs_room(&request.ops[*at])));
            request.ops.retain(|op| !needs_room(op));
        }
        let mut answer = if request.is_write() {
            inner.records.write(request, deadline).await?
        } else {
            inner
                .records
                .ordering
                .note_read(&request, self.format_version());
            let read = timeout_at(deadline, self.read_records(request));
            read.await.map_err(|_| ProposeError::TimedOut)??
        };
        if !self.doubted_starts().is_empty() {
            return Err(ProposeError::Unknown);
        }
        answer.lacks_room = fullness >= Fullness::Low;
        if let Ok(replies) = &mut answer.replies {
            for at in refused {
                replies.insert(at, RecordReply::Refused);
            }
        }
        Ok(answer)
    }

    /// Returns how full the disk of this replica is. Waits for no write.
    pub fn room(&self) -> DiskRoom {
        self.inner.writer.records().room()
    }

    async fn read_records(&self, request: RecordRequest) -> RecordResult {
        let permit = Arc::clone(&self.inner.records.reads).acquire_owned().await;
        let answer = self.inner.state.read_records(request, permit).await;
        answer.map_err(|error| ProposeError::Stopped(StopCause::Disk(error.to_string().into())))
    }
}

/// Returns whether the operation saves data. An empty record does not count, because it stands for
/// a delete while records move to another store.
fn needs_room(op: &RecordOp) -> bool {
    let has_data = |record: &Option<Record>| record.iter().any(|it| it.size() > 0);
    match op {
        RecordOp::Write(_, _, ShardOp::Save { record, .. }) => has_data(record),
        RecordOp::Write(_, _, ShardOp::SaveMany(all)) => all.iter().any(|it| has_data(&it.record)),
        _ => false,
    }
}

/// The record requests that wait.
pub(in crate::replica) struct RecordQueue {
    writes: mpsc::Sender<WaitingWrite>,
    bytes: Arc<Semaphore>,
    reads: Arc<Semaphore>,
    ordering: EntryOrdering,
}

struct WaitingWrite {
    request: RecordRequest,
    /// One permit for each byte of the request.
    bytes: OwnedSemaphorePermit,
    deadline: Instant,
    answer: oneshot::Sender<RecordResult>,
}

impl RecordQueue {
    /// Starts the submitting task in `tasks`.
    pub(in crate::replica) fn start(
        raft: Raft,
        server: Arc<RpcServer>,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (writes, waiting) = mpsc::channel(PROPOSALS_MAX);
        let ordering = EntryOrdering::start(raft.clone(), Arc::clone(&server), tasks);
        tasks.spawn(erased(submit_all(raft, server, waiting)));
        Self {
            writes,
            bytes: Arc::new(Semaphore::new(WAITING_BYTES_MAX)),
            reads: Arc::new(Semaphore::new(READS_MAX)),
            ordering,
        }
    }

    async fn write(&self, request: RecordRequest, deadline: Instant) -> RecordResult {
        let size = postcard::ser_flavors::Size::default();
        let size = postcard::serialize_with_flavor(&request, size).unwrap_or(usize::MAX);
        if size > REQUEST_BYTES_MAX {
            return Err(ProposeError::TooLong(size));
        }
        let bytes = Arc::clone(&self.bytes).try_acquire_many_owned(size as u32);
        let bytes = bytes.map_err(|_| ProposeError::Overloaded)?;
        let (answer, answered) = oneshot::channel();
        let write = WaitingWrite {
            request,
            bytes,
            deadline,
            answer,
        };
        self.writes
            .try_send(write)
            .map_err(|_| ProposeError::Overloaded)?;
        match timeout_at(deadline, answered).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
        }
    }
}

async fn submit_all(raft: Raft, server: Arc<RpcServer>, mut waiting: mpsc::Receiver<WaitingWrite>) {
    let (mut in_flight, mut next) = (JoinSet::new(), None);
    let mut submitted_at = Instant::now();
    loop {
        if next.is_none() {
            let Some(first) = waiting.recv().await else {
                return;
            };
            next = Some(first);
        }
        let all_written = async { while in_flight.join_next().await.is_some() {} };
        drop(timeout_at(submitted_at + GATHER_MAX, all_written).await);
        while in_flight.len() >= IN_FLIGHT_MAX {
            in_flight.join_next().await;
        }
        while server.region_load().is_behind && next.iter().any(|it| !it.answer.is_closed()) {
            tokio::time::sleep(BEHIND_PAUSE).await;
        }
        if next.take_if(|it| it.answer.is_closed()).is_some() {
            continue;
        }
        let (mut batch, mut ops, mut bytes) = (Vec::new(), 0, 0);
        while let Some(write) = next.take_if(|write| {
            ops += write
                .request
                .ops
                .iter()
                .map(RecordOp::weight)
                .sum::<usize>();
            bytes += write.bytes.num_permits();
            batch.is_empty() || (ops <= OPS_MAX && bytes <= ENTRY_BYTES_MAX)
        }) {
            batch.push(write);
            next = waiting.try_recv().ok();
        }
        submitted_at = Instant::now();
        in_flight.spawn(erased(submit(raft.clone(), batch)));
    }
}

async fn submit(raft: Raft, batch: Vec<WaitingWrite>) {
    let deadline = batch
        .iter()
        .map(|it| it.deadline)
        .fold(Instant::now(), Ord::max);
    let parts = batch.into_iter().map(|it| (it.request, it.answer));
    let (requests, callers): (Vec<_>, Vec<_>) = parts.unzip();
    let written = quietly(raft.client_write(Batch::Records(requests.into())));
    // On a leader without a connection to its followers, the write never completes.
    let answers = match timeout_at(deadline, written).await {
        Ok(Ok(written)) => written.data.records.into_iter().map(Ok).collect(),
        Ok(Err(error)) => vec![Err(propose_error(error)); callers.len()],
        Err(_) => return,
    };
    for (caller, answer) in callers.into_iter().zip(answers) {
        // The caller may have stopped waiting.
        drop(caller.send(answer));
    }
}
