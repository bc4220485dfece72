//! Imports the records of the other regions into a region that *recovers* because it may have lost
//! writes (K5), or that *settles* after the set of regions has changed (L39).
//!
//! ```text
//!  wait --> write a barrier in each other region --> list shards --> import each --> complete
//!                                                         ^-- more shards --+
//! ```
//!
//! A recovering region first waits until all old leases and rounds have ended (L26). A settling
//! region does not wait. A *barrier* is an empty entry in a region's log: a replica that has
//! applied it has everything that its region had confirmed before.
//!
//! The leader of the region runs the import, and keeps its progress only in memory. A new leader
//! starts again, but skips the buckets that are already equal. `shard_import` has the steps for one
//! shard.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{ConfigVersion, RegionName, ResourceId, Scope};
use crate::lease::{Acceptor, Binding, OpIndex, RegionSet, SettleAttempt, Time, majority};
use crate::mutations::Mutation;

use super::message::{LogPosition, RecordAnswer, RecordOp, RecordReply, RecordRequest};
use super::shard_import::{ImportOps, OWN, ShardImport};

/// The most shards, or buckets of large shards, that are imported at once.
const SHARDS_MAX: usize = 16;
/// The pause before a request is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The import of one recovery, or of one attempt to settle.
#[derive(Debug, Default)]
pub struct RecordImport {
    is_for_settling: bool,
    /// The recovery or the attempt to which the other fields belong.
    subject: Option<ImportSubject>,
    /// The importing region first, then the other regions from which it reads.
    regions: Vec<ImportRegion>,
    /// The present set of regions and, for settling, the set before the change. The regions from
    /// which the import reads must be a majority of one of these sets.
    sets: Vec<RegionSet>,
    /// The number of regions that must have the same row to prove that a majority has stored it.
    quorum: usize,
    /// The time for which a region must fail before the import goes on without it.
    patience: Duration,
    steps: BTreeMap<u64, Step>,
    /// The listed shards whose import has not begun.
    waiting: BTreeSet<ResourceId>,
    /// The last listed shard, while more may follow.
    listed: Option<ResourceId>,
    /// The buckets of large shards whose import has not begun. They are imported before any waiting
    /// shard.
    parts: Vec<ShardImport>,
    /// The number of shards whose import has begun.
    begun: u64,
    /// The number of shards and buckets whose import has ended.
    ended: u64,
    last_request: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ImportSubject {
    Recovery(OpIndex, Binding),
    Settling(SettleAttempt),
}

#[derive(Debug)]
struct ImportRegion {
    name: RegionName,
    binding: Binding,
    /// The position of the barrier in the region's log. Answers from earlier positions are ignored,
    /// because they may come from a leader that was replaced.
    least: LogPosition,
    failing_since: Option<Time>,
}

/// Requests whose replies are all needed for the next piece of work.
#[derive(Debug)]
struct Step {
    work: Work,
    requests: BTreeMap<usize, StepRequest>,
}

#[derive(Debug)]
enum Work {
    Barrier,
    Listing,
    Shard(Box<ShardImport>),
}

#[derive(Debug)]
struct StepRequest {
    ops: Vec<RecordOp>,
    /// The request is sent at this time. `None` while it is under way.
    due: Option<Time>,
    replies: Option<Vec<RecordReply>>,
}

/// A request that the driver must send. The result goes to [`RecordImport::handle_answer`].
#[derive(Debug)]
pub struct ImportRequest {
    /// The receiver. A request to the importing region must go straight to the local replica. Over
    /// the network, it could arrive during a later recovery, after the rows that it relies on were
    /// lost.
    pub region: RegionName,
    /// The request.
    pub request: RecordRequest,
    /// Identifies the request when its answer is passed back.
    pub tag: ImportTag,
}

/// Identifies the step and the region to which an answer belongs.
#[derive(Debug, Clone, Copy)]
pub struct ImportTag {
    step: u64,
    region: usize,
    sent: Time,
}

impl ImportTag {
    /// Returns whether the request was for the region that imports.
    pub fn is_own(self) -> bool {
        self.region == OWN
    }
}

/// The result of an [`ImportRequest`].
#[derive(Debug)]
pub enum ImportAnswer {
    /// The region's answer.
    Answered(RecordAnswer),
    /// There was no answer in time.
    Silent,
}

impl RecordImport {
    /// Creates the import for a region that settles. `default` creates the import for a recovery.
    pub fn for_settling() -> Self {
        Self {
            is_for_settling: true,
            ..Self::default()
        }
    }

    /// Returns the next requests. `elapsed` is the time since the recovery in progress began.
    pub fn advance(
        &mut self,
        now: Time,
        acceptor: &Acceptor,
        elapsed: Duration,
    ) -> Vec<ImportRequest> {
        if self.subject != self.subject_of(acceptor) {
            self.begin(now, acceptor, elapsed);
        }
        let mut requests = Vec::new();
        for (number, step) in &mut self.steps {
            for (index, request) in &mut step.requests {
                if request.due.take_if(|at| *at <= now).is_some() {
                    let (region, ops) = (&self.regions[*index], request.ops.clone());
                    let binding = region.binding;
                    requests.push(ImportRequest {
                        region: region.name.clone(),
                        request: RecordRequest { binding, ops },
                        tag: ImportTag {
                            step: *number,
                            region: *index,
                            sent: now,
                        },
                    });
                }
            }
        }
        requests
    }

    /// Returns the number of imported shards, and of all that are listed so far.
    pub fn shards(&self) -> (u64, u64) {
        let running = self.steps.values().filter_map(|step| match &step.work {
            Work::Shard(import) => Some(&**import),
            _ => None,
        });
        let unfinished: BTreeSet<_> = running.chain(&self.parts).map(|it| &it.shard).collect();
        (
            self.begun - unfinished.len() as u64,
            self.begun + self.waiting.len() as u64,
        )
    }

    /// Estimates the remaining time of an import that has taken `spent` so far.
    pub fn remaining(&self, spent: Duration) -> Option<Duration> {
        let pieces = (self.ended + (self.steps.len() + self.parts.len()) as u64) as f64;
        let unknown = self.waiting.len() as f64 * pieces / self.begun as f64;
        Duration::try_from_secs_f64(
            spent.as_secs_f64() * ((pieces + unknown) / self.ended as f64 - 1.0),
        )
        .ok()
    }

    /// Returns whether the region has all records, so that its recovery or settling may end.
    pub fn is_complete(&self, acceptor: &Acceptor) -> bool {
        self.subject.is_some() && self.subject == self.subject_of(acceptor) && self.steps.is_empty()
    }

    /// Forgets the import. Answers that are still under way are ignored.
    pub fn reset(&mut self) {
        *self = Self {
            is_for_settling: self.is_for_settling,
            last_request: self.last_request,
            ..Self::default()
        };
    }

    /// Handles the result of a request. Call [`advance`](Self::advance) afterwards.
    pub fn handle_answer(&mut self, now: Time, tag: ImportTag, answer: ImportAnswer) {
        let Some(step) = self.steps.get_mut(&tag.step) else {
            return;
        };
        let (region, request) = (
            &mut self.regions[tag.region],
            step.requests.get_mut(&tag.region),
        );
        let Some(request) = request.filter(|it| it.replies.is_none()) else {
            return;
        };
        request.replies = match (answer, &step.work) {
            // A recovering region may lack records that the settling needs, so ask it again later.
            (ImportAnswer::Answered(answer), _)
                if self.is_for_settling && answer.is_recovering && tag.region != OWN =>
            {
                None
            }
            (ImportAnswer::Answered(answer), Work::Barrier) => {
                region.least = answer.position;
                answer.replies.ok()
            }
            (ImportAnswer::Answered(answer), _)
                if answer.position >= region.least || Mutation::ReadsStaleReplicas.is_planted() =>
            {
                let is_whole = |all: &Vec<_>| {
                    all.len() == request.ops.len() && !all.contains(&RecordReply::Refused)
                };
                answer.replies.ok().filter(is_whole)
            }
            _ => None,
        };
        if request.replies.is_none() {
            request.due = Some(now.after(RETRY_PAUSE));
            let since = *region.failing_since.get_or_insert(tag.sent);
            if now.since(since) >= self.patience && tag.region != OWN {
                self.give_up(now, tag.region);
            }
            return;
        }
        region.failing_since = None;
        if step.requests.values().all(|it| it.replies.is_some())
            && let Some(step) = self.steps.remove(&tag.step)
        {
            self.end_step(now, step);
        }
    }

    fn begin(&mut self, now: Time, acceptor: &Acceptor, elapsed: Duration) {
        self.reset();
        let (Some(config), Some(own)) = (acceptor.config(), acceptor.region()) else {
            return;
        };
        self.patience = config.drift.stretch(config.term_max);
        let has_waited = elapsed >= self.patience || Mutation::ImportsEarly.is_planted();
        if self.subject_of(acceptor).is_none() || !(has_waited || self.is_for_settling) {
            return;
        }
        let sets = acceptor.source_sets().cloned();
        self.sets = sets.take(1 + usize::from(self.is_for_settling)).collect();
        let regions: BTreeMap<_, _> = self.sets.iter().flat_map(|it| &it.regions).collect();
        let regions = regions.into_iter().map(|(name, group)| ImportRegion {
            name: name.clone(),
            binding: Binding {
                config: config.version,
                group: *group,
            },
            least: LogPosition::default(),
            failing_since: None,
        });
        self.regions = regions.collect();
        self.regions.sort_by_key(|it| it.name != *own);
        // A row in a removed region does not count towards a majority of the present regions, so
        // each removed region raises the number of equal rows that are needed.
        let removed = self.regions.len() - config.regions.len();
        self.quorum = majority(config.regions.len()) + removed;
        // When a cluster gets its second region, the first region has been part of every majority
        // so far. So each of its rows is known to be stored in a majority.
        let is_second = acceptor.is_new()
            && config.regions.len() == 2
            && config.version.0 == ConfigVersion::FIRST.0 + 1;
        if self.is_for_settling && (is_second || Mutation::TrustsOneRegion.is_planted()) {
            self.quorum = 1;
        }
        if Mutation::ImportsFromTooFew.is_planted() {
            self.regions.truncate(self.regions.len() - self.quorum + 2);
        } else if Mutation::ImportsNothing.is_planted() {
            self.regions.truncate(1);
        }
        self.subject = self.subject_of(acceptor);
        self.begin_barrier(now);
    }

    fn subject_of(&self, acceptor: &Acceptor) -> Option<ImportSubject> {
        if self.is_for_settling {
            // If a recovery is under way and imports from the same regions, wait until it has
            // ended. Otherwise both imports would load each record.
            let must_wait = acceptor.recovery().is_some() && acceptor.source_sets().count() == 1;
            return acceptor
                .settling()
                .filter(|_| !must_wait)
                .map(ImportSubject::Settling);
        }
        // A removed region is not among `regions`, so it would write into another region.
        if acceptor.is_removed() && !Mutation::ImportsWhenRemoved.is_planted() {
            return None;
        }
        Some(ImportSubject::Recovery(
            acceptor.recovery()?,
            acceptor.binding()?,
        ))
    }

    /// Goes on without a region that has failed for long, if the remaining regions are a majority.
    /// If they are not, and a region was left out earlier, starts again with all regions, because
    /// that region may be back.
    fn give_up(&mut self, now: Time, region: usize) {
        let failed = &self.regions[region].name;
        let is_read = |name: &RegionName| self.regions.iter().any(|it| it.name == *name);
        let stays = |name: &RegionName| name != failed && is_read(name);
        if self.sets.iter().any(|set| set.has_majority(stays)) {
            self.leave_out(now, region);
        } else if !self
            .sets
            .iter()
            .flat_map(|it| it.regions.keys())
            .all(is_read)
        {
            self.reset();
        }
    }

    /// Starts the import again without a region. It cannot simply go on, because it may already
    /// have read the region's *floors*, below which keys without a row count as deleted. Those
    /// floors would delete the keys whose rows have not been imported from the region yet.
    fn leave_out(&mut self, now: Time, region: usize) {
        self.regions.remove(region);
        self.steps.clear();
        self.waiting.clear();
        self.parts.clear();
        (self.listed, self.begun, self.ended) = (None, 0, 0);
        self.begin_barrier(now);
    }

    fn begin_barrier(&mut self, now: Time) {
        let others = OWN + 1..self.regions.len();
        let ops = others.map(|region| (region, vec![RecordOp::Barrier]));
        self.begin_step(now, Work::Barrier, ops.collect());
    }

    fn begin_listing(&mut self, now: Time, after: Option<&ResourceId>) {
        let others = OWN + 1..self.regions.len();
        let ops = others.map(|region| (region, vec![RecordOp::Shards(after.cloned())]));
        self.begin_step(now, Work::Listing, ops.collect());
    }

    fn begin_step(&mut self, now: Time, work: Work, ops: ImportOps) {
        let request = |ops| StepRequest {
            ops,
            due: Some(now),
            replies: None,
        };
        let requests = ops.into_iter().map(|(region, ops)| (region, request(ops)));
        let requests: BTreeMap<_, _> = requests.collect();
        if !requests.is_empty() {
            self.last_request += 1;
            let step = Step { work, requests };
            self.steps.insert(self.last_request, step);
        }
    }

    fn end_step(&mut self, now: Time, Step { work, requests }: Step) {
        let replies = requests.into_iter();
        let replies = replies.map(|(region, it)| (region, it.replies.unwrap_or_default()));
        match work {
            Work::Barrier => self.begin_listing(now, None),
            Work::Listing => self.note_shards(replies.flat_map(|(_, all)| all)),
            Work::Shard(mut shard) => {
                let ops = shard.handle_replies(replies.collect());
                self.ended += u64::from(ops.is_empty());
                self.parts.append(&mut shard.parts);
                self.begin_step(now, Work::Shard(shard), ops);
            }
        }
        while self.steps.len() < SHARDS_MAX
            && let Some(mut part) = self.parts.pop()
        {
            let ops = part.handle_replies(BTreeMap::new());
            self.begin_step(now, Work::Shard(Box::new(part)), ops);
        }
        while self.steps.len() < SHARDS_MAX
            && let Some(shard) = self.waiting.pop_first()
        {
            self.begun += 1;
            let regions = self.regions.len();
            let (shard, ops) = ShardImport::new(shard, regions, self.quorum);
            self.begin_step(now, Work::Shard(Box::new(shard)), ops);
        }
        if self.steps.is_empty()
            && let Some(last) = self.listed.take()
        {
            self.begin_listing(now, Some(&last));
        }
    }

    /// Notes the listed shards, up to the end of the shortest page. Regions list shards in the
    /// order of their ids as text.
    fn note_shards(&mut self, replies: impl Iterator<Item = RecordReply>) {
        let pages = replies.filter_map(|reply| match reply {
            RecordReply::Shards(page) => Some(page),
            _ => None,
        });
        let pages: Vec<_> = pages.collect();
        let ends = pages.iter().filter_map(|page| page.last());
        self.listed = ends.min_by_key(ToString::to_string).cloned();
        let end = self.listed.as_ref().map(ToString::to_string);
        let is_next = |it: &ResourceId| it.scope == Scope::Global && Some(it.to_string()) <= end;
        self.waiting = pages.into_iter().flatten().filter(is_next).collect();
    }
}
