//! The means of every department: the time, the holder, random numbers, and the way out.

use std::cell::Cell;
use std::collections::VecDeque;

use crate::id::{RegionName, ResourceId, TextHash};
use crate::lease::{Answer, Holder, RegionSet, Request, RequestKind, Time};
use crate::report::{ShardEvent, ShardLog};

use super::message::{HostCommand, ManagerCommand, Responder};
use super::request_queue::{Receipt, RequestQueue, Requester};

pub(super) struct ManagerContext {
    now: Time,
    holder: Holder,
    /// The revision of the holder whose validities the driver has.
    published: u64,
    requests: RequestQueue,
    /// The commands since the driver last polled. It polls after a bounded number of inputs.
    commands: VecDeque<ManagerCommand>,
    shard_log: ShardLog,
    entropy: Cell<u64>,
}

impl ManagerContext {
    pub(super) fn new(now: Time, holder: Holder, entropy: u64) -> Self {
        Self {
            now,
            holder,
            published: 0,
            requests: RequestQueue::default(),
            commands: VecDeque::new(),
            shard_log: ShardLog::default(),
            entropy: Cell::new(entropy),
        }
    }

    pub(super) fn now(&self) -> Time {
        self.now
    }

    pub(super) fn set_now(&mut self, now: Time) {
        self.now = now;
    }

    pub(super) fn holder(&self) -> &Holder {
        &self.holder
    }

    pub(super) fn holder_mut(&mut self) -> &mut Holder {
        &mut self.holder
    }

    pub(super) fn region_set(&self) -> &RegionSet {
        self.holder.config()
    }

    /// Returns a number that is random enough to spread attempts in time.
    pub(super) fn random(&self) -> u64 {
        self.entropy.update(|it| it.wrapping_add(1));
        TextHash::of(self.entropy.get()).finish_with(&[])
    }

    pub(super) fn command(&mut self, command: ManagerCommand) {
        self.commands.push_back(command);
    }

    pub(super) fn host(&mut self, resource: &ResourceId, command: HostCommand) {
        self.command(ManagerCommand::Host(resource.clone(), command));
    }

    pub(super) fn respond<T: Send + 'static>(&mut self, to: Responder<T>, response: T) {
        self.command(ManagerCommand::Respond(Box::new(|| to.send(response))));
    }

    /// Sends a request of a state machine to a region.
    pub(super) fn send(&mut self, region: RegionName, requester: Requester, request: Request) {
        self.requests.add(region, requester, request);
    }

    /// Sends a request of a department to a region, if that region votes.
    pub(super) fn ask(&mut self, region: RegionName, requester: Requester, kind: RequestKind) {
        if let Some(request) = self.holder.request(&region, kind) {
            self.send(region, requester, request);
        }
    }

    /// Handles the end of a call. Returns each of its answers with the part that has asked.
    pub(super) fn call_ended(
        &mut self,
        receipt: &Receipt,
        answers: Vec<Option<Answer>>,
    ) -> Vec<(Requester, Answer)> {
        let answers = self.requests.ended(receipt, answers);
        if let Some(sent_at) = receipt.timed_from().filter(|_| !answers.is_empty()) {
            self.requests
                .answered(receipt.region(), self.now.since(sent_at));
        }
        answers
    }

    /// Counts a shard for the one line that all shards of its name share.
    pub(super) fn log_shard(&mut self, shard: &ResourceId, event: ShardEvent, reason: &str) {
        self.shard_log.count(self.now, shard, event, reason);
    }

    /// Ends a pass of the manager. Requests come last, so that many share a call, and so that the
    /// validity of a lease ends before its Release leaves.
    pub(super) fn flush(&mut self) {
        self.shard_log.write_due(self.now);
        if self.published != self.holder.revision() {
            self.published = self.holder.revision();
            self.command(ManagerCommand::PublishValidities);
        }
        let calls = self.requests.take_messages(self.now).into_iter();
        self.commands.extend(calls.map(ManagerCommand::Call));
    }

    pub(super) fn poll_command(&mut self) -> Option<ManagerCommand> {
        self.commands.pop_front()
    }
}
