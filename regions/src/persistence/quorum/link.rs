//! Carries operations on records to one region. Those that wait at the same time share a request.

use std::collections::VecDeque;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use quorate::host::{Mutex, erased};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::id::RegionName;
use crate::lease::{Binding, Distance, OPS_MAX, Refusal, RegionSet, STATE_BYTES_MAX};
use crate::records::{OpAnswer, RecordAnswer, RecordOp, RecordReply, RecordRequest};
use crate::rpc::RemoteRegions;

use super::spare::{DELAY_MAX, SpareRegions};

/// The most requests under way for each queue, plus an allowance for the distance to the region
/// (`Distance::on_the_wire`). A lower limit makes larger batches, but longer waits.
const REQUESTS_MAX: usize = 4;
/// The most bytes of operations that wait in one queue. Further operations fail at once.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// A callback for the answer to an operation. It gets `None` if no answer has arrived.
pub(super) type OnAnswer = Box<dyn FnOnce(Option<OpAnswer>) + Send>;

/// The queues of operations for one region. Tasks called senders empty them in batches.
pub(super) struct RegionLink {
    region: RegionName,
    remotes: Arc<RemoteRegions>,
    /// The time for which an operation may wait, and for which a request may be under way.
    timeout: Duration,
    /// The newest configuration that any region has named.
    config: watch::Sender<Option<RegionSet>>,
    runtime: Handle,
    /// `None` if the operations of this link never wait for further ones.
    spare: Option<Arc<SpareRegions>>,
    /// The reads, then the writes.
    queues: [Mutex<Queue>; 2],
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Waiting>,
    bytes: usize,
    senders: usize,
    distance: Distance,
    /// The time of the last request.
    sent_at: Option<Instant>,
}

struct Waiting {
    binding: Binding,
    op: RecordOp,
    deadline: Instant,
    on_answer: OnAnswer,
}

impl RegionLink {
    pub(super) fn new(
        runtime: Handle,
        region: RegionName,
        remotes: Arc<RemoteRegions>,
        timeout: Duration,
        config: watch::Sender<Option<RegionSet>>,
        spare: Option<Arc<SpareRegions>>,
    ) -> Self {
        Self {
            region,
            remotes,
            timeout,
            config,
            runtime,
            spare,
            queues: Default::default(),
        }
    }

    /// Sends an operation. `on_answer` is called once, and perhaps before this returns.
    pub(super) fn send(self: &Arc<Self>, binding: Binding, op: RecordOp, on_answer: OnAnswer) {
        let deadline = Instant::now() + self.timeout;
        self.enqueue(Waiting {
            binding,
            op,
            deadline,
            on_answer,
        });
    }

    fn enqueue(self: &Arc<Self>, waiting: Waiting) {
        let is_write = waiting.op.is_write();
        let mut queue = self.queue(is_write);
        if queue.bytes >= WAITING_BYTES_MAX {
            drop(queue);
            return (waiting.on_answer)(None);
        }
        queue.bytes += waiting.op.size();
        queue.waiting.push_back(waiting);
        // If other operations wait already, the sender that takes them takes this one too.
        if queue.waiting.len() == 1 || queue.senders == 0 {
            self.add_sender(&mut queue, is_write);
        }
    }

    fn add_sender(self: &Arc<Self>, queue: &mut Queue, is_write: bool) {
        if queue.senders < REQUESTS_MAX + queue.distance.on_the_wire() {
            let is_spaced = queue.senders >= REQUESTS_MAX;
            let not_before = queue
                .sent_at
                .filter(|_| is_spaced)
                .map(|at| at + Distance::SPACING);
            queue.senders += 1;
            self.runtime
                .spawn(erased(Arc::clone(self).send_all(is_write, not_before)));
        }
    }

    async fn send_all(self: Arc<Self>, is_write: bool, not_before: Option<Instant>) {
        // Space the requests out. Otherwise the start of a burst would use up all allowed requests,
        // and the rest of the burst would wait for a whole round trip.
        if let Some(at) = not_before.filter(|at| *at > Instant::now()) {
            tokio::time::sleep_until(at).await;
        }
        while let Some(mut batch) = self.gather(is_write).await {
            let now = Instant::now();
            for waiting in batch.extract_if(.., |it| it.deadline <= now) {
                (waiting.on_answer)(None);
            }
            if let Some(binding) = batch.first().map(|it| it.binding) {
                let parts = batch
                    .into_iter()
                    .map(|it| (it.op, (it.deadline, it.on_answer)));
                let (ops, callers) = parts.unzip();
                let request = RecordRequest { binding, ops };
                let answer = match self.remotes.get(&self.region) {
                    Some(remote) => remote.records(&request, self.timeout).await,
                    None => None,
                };
                if answer.is_some() {
                    self.queue(is_write).distance.answered(now.elapsed());
                    if let Some(spare) = self.spare.as_ref().filter(|_| is_write) {
                        spare.note_answer(&self.region, now, Instant::now());
                    }
                }
                self.pass_on(request, callers, answer);
            }
        }
    }

    /// Returns the [next batch](Self::next_batch), once it need not wait for further operations.
    async fn gather(self: &Arc<Self>, is_write: bool) -> Option<Vec<Waiting>> {
        while is_write && let Some(due) = self.end_of_gathering() {
            tokio::time::sleep_until(due).await;
        }
        self.next_batch(is_write)
    }

    /// Returns the time until which the waiting saves stay in their queue, if the region is spare.
    /// Saves that fill half a request do not wait, or the region would fall behind.
    fn end_of_gathering(&self) -> Option<Instant> {
        let due = {
            let queue = self.queue(true);
            let has_room = (1..OPS_MAX / 2).contains(&queue.waiting.len())
                && queue.bytes < STATE_BYTES_MAX / 2;
            queue.sent_at.filter(|_| has_room)? + DELAY_MAX
        };
        let regions = self.config.borrow().as_ref()?.regions.len();
        let now = Instant::now();
        (now < due && self.spare.as_ref()?.is_spare(&self.region, regions, now)).then_some(due)
    }

    /// Returns the operations of the next request. On `None` the sender must end, because it is no
    /// longer counted in `senders`.
    fn next_batch(self: &Arc<Self>, is_write: bool) -> Option<Vec<Waiting>> {
        let mut queue = self.queue(is_write);
        let Some(binding) = queue.waiting.front().map(|it| it.binding) else {
            queue.senders -= 1;
            return None;
        };
        let (mut batch, mut bytes, mut weight) = (Vec::new(), 0, 0);
        while let Some(next) = queue.waiting.pop_front_if(|it| {
            let fits =
                weight + it.op.weight() <= OPS_MAX && bytes + it.op.size() <= STATE_BYTES_MAX;
            batch.is_empty() || (fits && it.binding == binding)
        }) {
            bytes += next.op.size();
            weight += next.op.weight();
            batch.push(next);
        }
        queue.bytes -= bytes;
        queue.sent_at = Some(Instant::now());
        if !queue.waiting.is_empty() {
            self.add_sender(&mut queue, is_write);
        }
        Some(batch)
    }

    fn pass_on(
        self: &Arc<Self>,
        RecordRequest { binding, ops }: RecordRequest,
        callers: Vec<(Instant, OnAnswer)>,
        answer: Option<RecordAnswer>,
    ) {
        let answers = answer.map(RecordAnswer::split);
        if let Some(Err(Refusal::OutdatedConfig(newer))) = &answers {
            adopt(&self.config, newer);
        }
        let mut answers = answers.into_iter().flatten().flatten();
        for (op, (deadline, on_answer)) in ops.into_iter().zip(callers) {
            match answers.next() {
                Some(answer) if answer.reply == RecordReply::Postponed => self.enqueue(Waiting {
                    binding,
                    op,
                    deadline,
                    on_answer,
                }),
                answer => on_answer(answer),
            }
        }
    }

    fn queue(&self, is_write: bool) -> MutexGuard<'_, Queue> {
        self.queues[usize::from(is_write)].lock()
    }
}

/// Replaces the known configuration by a newer one.
pub(super) fn adopt(known: &watch::Sender<Option<RegionSet>>, config: &RegionSet) {
    known.send_if_modified(|known| {
        let is_newer = known.as_ref().is_none_or(|it| it.version < config.version);
        if is_newer {
            *known = Some(config.clone());
        }
        is_newer
    });
}
