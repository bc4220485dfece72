//! Combines small proposals into few log entries.
//!
//! Proposals wait in one bounded queue. While [`IN_FLIGHT_MAX`] entries are under way, waiting
//! proposals are combined into the next entry, up to [`OPS_MAX`] operations and
//! [`ENTRY_BYTES_MAX`]. A proposal is never split.
//!
//! Most proposals of an idle region are lease renewals, which are not urgent. A renewal waits up to
//! one heartbeat for other proposals, so that the renewals of all nodes share few entries. Just
//! after an election renewals do not wait, because the election has used up most of the leases'
//! time.
//!
//! Each proposal has a deadline. At the deadline its caller learns for certain whether the proposal
//! reached the log: the caller and the submitting task compete for one flag, and the first to set
//! it decides.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use quorate::host::erased;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::format::{self, FormatVersion};
use crate::lease::{OPS_MAX, Op, OpKind, Outcome, STATE_BYTES_MAX};
use crate::replica::error::ProposeError;
use crate::replica::handle::stop_cause;
use crate::replica::raft::{Batch, Raft, Types, quietly};
use crate::replica::settings::RaftTiming;
use quorate_protocol::controller::StopCause;

/// The most proposals that wait for the log.
pub const PROPOSALS_MAX: usize = 1_024;
/// The most bytes of operations in one log entry: the largest saved state, with its name.
pub const ENTRY_BYTES_MAX: usize = STATE_BYTES_MAX + (1 << 16);
/// The most log entries that are under way at the same time. An entry costs far more than an
/// operation in it, so a slow region does better with few large ones.
const IN_FLIGHT_MAX: usize = 2;

/// The most renewals that wait for further proposals. This many always fit into one entry.
const RENEWALS_MAX: usize = 64;

type ProposeResult = Result<Vec<Outcome>, ProposeError>;

/// The operations of one caller.
struct Proposal {
    ops: Vec<Op>,
    /// The size of their encoding.
    bytes: usize,
    deadline: Instant,
    /// Set by whichever comes first: the caller when it times out, or the submitting task when it
    /// takes the proposal.
    claimed: Arc<AtomicBool>,
    answer: oneshot::Sender<ProposeResult>,
}

impl Proposal {
    fn is_renewal(&self) -> bool {
        matches!(&self.ops[..], [op] if op.kind == OpKind::Renew)
    }
}

/// The queue of proposals. Clones share the same queue.
#[derive(Clone)]
pub(in crate::replica) struct ProposalQueue {
    queue: mpsc::Sender<Proposal>,
}

impl ProposalQueue {
    /// Starts the submitting task. It ends when all clones of the queue are dropped.
    pub(in crate::replica) fn start(raft: Raft, timing: &RaftTiming) -> Self {
        let (queue, waiting) = mpsc::channel(PROPOSALS_MAX);
        tokio::spawn(erased(submit_all(raft, waiting, *timing)));
        Self { queue }
    }

    pub(in crate::replica) async fn propose(
        &self,
        ops: Vec<Op>,
        timeout: Duration,
    ) -> ProposeResult {
        if ops.is_empty() {
            return Ok(Vec::new());
        }
        if ops.len() > OPS_MAX {
            return Err(ProposeError::TooMany(ops.len()));
        }
        let bytes = format::encode(FormatVersion::newest(), &ops);
        let bytes = bytes.map_or(usize::MAX, |bytes| bytes.len());
        if bytes > ENTRY_BYTES_MAX {
            return Err(ProposeError::TooLong(bytes));
        }
        let deadline = Instant::now() + timeout;
        let claimed = Arc::new(AtomicBool::new(false));
        let (answer, answered) = oneshot::channel();
        let proposal = Proposal {
            ops,
            bytes,
            deadline,
            claimed: claimed.clone(),
            answer,
        };
        self.queue.try_send(proposal).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ProposeError::Overloaded,
            mpsc::error::TrySendError::Closed(_) => ProposeError::Stopped(StopCause::ShutDown),
        })?;
        match timeout_at(deadline, answered).await {
            Ok(Ok(answer)) => answer,
            // The submitting task has ended.
            Ok(Err(_)) => Err(ProposeError::Stopped(StopCause::ShutDown)),
            Err(_) if claim(&claimed) => Err(ProposeError::TimedOut),
            Err(_) => Err(ProposeError::Unknown),
        }
    }
}

/// Sets the flag, and returns whether this call was the first to do so. Only the order of the two
/// swaps counts: the flag publishes no other memory.
fn claim(claimed: &AtomicBool) -> bool {
    !claimed.swap(true, Ordering::AcqRel)
}

async fn submit_all(raft: Raft, mut waiting: mpsc::Receiver<Proposal>, timing: RaftTiming) {
    // The Raft term, and when this task first saw it.
    let (mut term, mut elected_at) = (0, Instant::now());
    let mut in_flight = JoinSet::new();
    let mut held_back = None;
    loop {
        while in_flight.len() >= IN_FLIGHT_MAX {
            in_flight.join_next().await;
        }
        let next = match held_back.take() {
            Some(proposal) => Some(proposal),
            None => waiting.recv().await,
        };
        let Some(first) = next else { break };
        let present = raft.metrics().borrow_watched().current_term;
        if present != term {
            (term, elected_at) = (present, Instant::now());
        }
        let patience = if elected_at.elapsed() < timing.election_max {
            Duration::ZERO
        } else {
            timing.heartbeat
        };
        let gathered = gather_renewals(first, &mut waiting, patience).await;
        while in_flight.try_join_next().is_some() {}
        let (batch, left) = next_batch(gathered, &mut waiting);
        held_back = left;
        if !batch.is_empty() {
            in_flight.spawn(erased(submit(raft.clone(), batch)));
        }
    }
}

/// Collects proposals for up to `patience`, as long as all of them are renewals.
async fn gather_renewals(
    first: Proposal,
    waiting: &mut mpsc::Receiver<Proposal>,
    patience: Duration,
) -> VecDeque<Proposal> {
    let until = Instant::now() + patience;
    let mut gathered = VecDeque::from([first]);
    while gathered.len() < RENEWALS_MAX && gathered.back().is_some_and(Proposal::is_renewal) {
        match timeout_at(until, waiting.recv()).await {
            Ok(Some(next)) => gathered.push_back(next),
            Ok(None) | Err(_) => break,
        }
    }
    gathered
}

/// Takes the proposals for one entry, first from `gathered` and then from `waiting`. Skips those
/// whose callers have timed out. Also returns the first proposal that does not fit, if any.
fn next_batch(
    mut gathered: VecDeque<Proposal>,
    waiting: &mut mpsc::Receiver<Proposal>,
) -> (Vec<Proposal>, Option<Proposal>) {
    let mut batch = Vec::new();
    let (mut ops, mut bytes) = (0, 0);
    let mut next = gathered.pop_front();
    while let Some(proposal) = next {
        if ops + proposal.ops.len() > OPS_MAX || bytes + proposal.bytes > ENTRY_BYTES_MAX {
            return (batch, Some(proposal));
        }
        if claim(&proposal.claimed) {
            ops += proposal.ops.len();
            bytes += proposal.bytes;
            batch.push(proposal);
        }
        next = gathered.pop_front().or_else(|| waiting.try_recv().ok());
    }
    (batch, None)
}

async fn submit(raft: Raft, batch: Vec<Proposal>) {
    let mut ops = Vec::new();
    let mut askers = Vec::new();
    let mut deadline = Instant::now();
    for proposal in batch {
        askers.push((proposal.ops.len(), proposal.answer));
        ops.extend(proposal.ops);
        deadline = deadline.max(proposal.deadline);
    }
    // On a leader without a connection to its followers, this write never completes. So give it up
    // at the latest deadline of its callers.
    let write = raft.client_write(Batch::Leases(ops.into()));
    let written = timeout_at(deadline, quietly(write)).await;
    let outcome = match written {
        Err(_) => Err(ProposeError::Unknown),
        Ok(Ok(written)) => Ok(written.data.leases),
        Ok(Err(error)) => Err(propose_error(error)),
    };
    let mut outcomes = outcome.map(Vec::into_iter);
    for (ops, answer) in askers {
        let share = match &mut outcomes {
            Ok(outcomes) => Ok(outcomes.by_ref().take(ops).collect()),
            Err(error) => Err(error.clone()),
        };
        // The caller may have stopped waiting.
        drop(answer.send(share));
    }
}

pub(in crate::replica) fn propose_error(
    error: RaftError<Types, ClientWriteError<Types>>,
) -> ProposeError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => {
            ProposeError::NotLeader(to.leader_node)
        }
        RaftError::APIError(_) => ProposeError::Unknown,
        RaftError::Fatal(fatal) => ProposeError::Stopped(stop_cause(&fatal)),
    }
}
