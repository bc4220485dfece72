//! The records of one shard, as the holder of its lease reads and writes them (K7 to K11).
//!
//! - `rounds`: sends one operation to the regions, and collects their answers.
//! - `keys`: loads and saves; `lists` lists keys and agendas.
//! - `page_saves`, `page_reads`: save and read many keys in one round.
//! - `comparison`: finds the sources of each bucket; `repairs` updates the other regions.
//! - `sweeps`: drops *tombstones*, the rows of deleted keys; `budget` bounds the repairs and sweeps
//!   of a node.
//!
//! The keys of a shard are hashed into 64 *buckets*. A *source* of a bucket is a region that is
//! known to be up to date in that bucket, and so can answer a load alone. The holder remembers only
//! keys that are in use, so taking over a shard has no cost per key.

mod budget;
mod comparison;
mod keys;
mod lists;
mod page_reads;
mod page_saves;
mod repairs;
mod rounds;
mod sweeps;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

use crate::id::{ConfigVersion, Epoch, RegionName, ResourceId};
use crate::lease::{Binding, RegionSet, Time, Timing, majority};
use crate::mutations::Mutation;

pub use self::budget::RepairBudget;
use self::comparison::Comparison;
use self::keys::KeyEntry;
pub use self::lists::ListedKey;
use self::page_saves::PageSaves;
pub use self::rounds::OpTag;
use self::rounds::{Round, RoundPurpose};
use self::sweeps::{SWEEP_ROUND, Sweeps};
use super::message::{DuePage, LogPosition, OpAnswer, RecordOp, RecordReply};
use super::range::RecordPage;
use super::record::{BucketSet, Record, SavedShapes};

/// The number by which a caller recognises the result of its request.
pub type RecordTicket = u64;

/// Reads and writes the records of one shard under one lease.
///
/// A result counts only if the lease is valid when the caller gets it.
#[derive(Debug)]
pub struct ShardHolder {
    shard: ResourceId,
    epoch: Epoch,
    /// The region that is asked first.
    near: RegionName,
    timing: Timing,
    has_open_effect: fn(&Record) -> bool,
    config: ConfigVersion,
    /// Empty until the configuration is known.
    regions: Vec<KnownRegion>,
    rounds: BTreeMap<u64, Round>,
    /// The keys that are in use. Nothing iterates over this map, whose order is random.
    keys: HashMap<Arc<str>, Box<KeyEntry>>,
    comparison: Comparison,
    pages: PageSaves,
    sweeps: Sweeps,
    budget: RepairBudget,
    shapes: SavedShapes,
    last_round: u64,
    last_version: u64,
    tick_at: Option<Time>,
    commands: VecDeque<ShardCommand>,
}

/// The holder's knowledge of one region.
#[derive(Debug)]
struct KnownRegion {
    name: RegionName,
    binding: Binding,
    /// The latest position in the region's log that any of its answers has named. An answer from an
    /// earlier position is stale (K10).
    answered: Option<LogPosition>,
    /// Whether the region has raised its *fence*, the lowest epoch that may write, to this holder's
    /// epoch. The region refuses reads until then.
    is_open: bool,
    lacks_room: bool,
    /// The buckets of which the region is a source: it has the latest record of each key in them,
    /// except for keys that are being saved (K7).
    sources: BucketSet,
    /// The buckets in which the region has missed no save since the comparison began.
    candidates: BucketSet,
    /// The number of sweeps that the region has not answered.
    sweeps: usize,
    /// Set to the latest round number when the region fails to confirm a sweep. Cleared when a
    /// later `Open` round has counted the region's tombstones again.
    lost_sweep: Option<u64>,
}

/// A command to the driver.
#[derive(Debug)]
pub enum ShardCommand {
    /// Send an operation, and pass the result to [`ShardHolder::handle_answer`] with the tag.
    Send {
        /// The receiver.
        region: RegionName,
        /// The Raft group and the configuration that the request is for.
        binding: Binding,
        /// The operation.
        op: RecordOp,
        /// Identifies the operation when its answer is passed back.
        tag: OpTag,
    },
    /// A request has ended.
    Complete(RecordTicket, Result<RecordOutcome, RecordFailure>),
}

/// The result of a request.
#[derive(Debug, PartialEq, Eq)]
pub enum RecordOutcome {
    /// The record of a key. It stays the same until [`ShardHolder::unpin`], or the next save.
    Loaded(Option<Record>),
    /// A majority of the regions has the record, or a later one.
    Saved,
    /// A page of keys, and the first key of the next page.
    Keys(Vec<ListedKey>, Option<String>),
    /// A page of an agenda.
    Due(DuePage),
    /// The records of the first keys that were asked for. There is at least one.
    LoadedMany(Vec<Option<Record>>),
    /// A page of a range.
    Range(RecordPage),
}

/// Reasons why a request has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordFailure {
    /// No majority has answered within a lease term. A save may still be applied later.
    Unconfirmed,
    /// The record would grow, and no majority of the regions has room. Nothing was sent.
    Full,
    /// Too many requests are under way. Nothing was sent.
    Overloaded,
}

impl ShardHolder {
    /// Creates the holder of a shard. Requests wait for [`adopt_config`](Self::adopt_config).
    /// `has_open_effect` says whether the actor of a record awaits the answer of an effect.
    pub fn new(
        shard: ResourceId,
        epoch: Epoch,
        near: RegionName,
        timing: Timing,
        has_open_effect: fn(&Record) -> bool,
    ) -> Self {
        Self {
            shard,
            epoch,
            near,
            timing,
            has_open_effect,
            config: ConfigVersion::LOCAL,
            regions: Vec::new(),
            rounds: BTreeMap::new(),
            keys: HashMap::new(),
            comparison: Comparison::default(),
            pages: PageSaves::default(),
            sweeps: Sweeps::default(),
            budget: RepairBudget::default(),
            shapes: SavedShapes::default(),
            last_round: 0,
            last_version: 0,
            tick_at: None,
            commands: VecDeque::new(),
        }
    }

    /// Lets this holder share a budget with the other holders of its node.
    #[must_use]
    pub fn with_budget(self, budget: RepairBudget) -> Self {
        Self { budget, ..self }
    }

    /// Changes to a newer configuration, and opens the shard in its regions (K6, K7).
    pub fn adopt_config(&mut self, now: Time, config: &RegionSet) {
        if config.version <= self.config {
            return;
        }
        self.config = config.version;
        let regions = config.voters(&self.shard).map(|(name, group)| KnownRegion {
            name: name.clone(),
            binding: Binding {
                config: config.version,
                group,
            },
            answered: None,
            is_open: false,
            lacks_room: false,
            sources: BucketSet::default(),
            candidates: BucketSet::default(),
            sweeps: 0,
            lost_sweep: None,
        });
        self.regions = regions.collect();
        self.start_over(now);
    }

    /// Handles the answer to an operation; `None` if there is none in time.
    pub fn handle_answer(&mut self, now: Time, tag: OpTag, mut answer: Option<OpAnswer>) {
        let Some(region) = self.regions.get_mut(tag.region) else {
            return;
        };
        if tag.config != self.config {
            return;
        }
        let was_open = region.is_open;
        if let Some(OpAnswer {
            position,
            lacks_room,
            reply,
            ..
        }) = &answer
        {
            let known = region.answered.unwrap_or(*position);
            region.answered = Some(known.max(*position));
            region.lacks_room = *lacks_room;
            region.is_open |= matches!(reply, RecordReply::Summary(_) | RecordReply::Done);
            if position.generation > known.generation && !Mutation::IgnoresGenerations.is_planted()
            {
                // The region has recovered, so its earlier answers say nothing about it now.
                region.sources = BucketSet::default();
                return self.start_over(now);
            }
            let is_stale = position.generation < known.generation || Some(*position) < tag.least;
            if is_stale && !Mutation::ReadsStaleReplicas.is_planted() {
                answer = None;
            }
        }
        let has_opened = region.is_open && !was_open;
        let reply = answer.map(|it| it.reply);
        if tag.round == SWEEP_ROUND {
            self.end_sweep(now, tag.region, reply == Some(RecordReply::Done));
        }
        if self.note_reply(now, tag, reply) {
            self.advance_round(now, tag.round);
        }
        if has_opened {
            self.ask_opened();
        }
    }

    /// Repeats operations, ends requests that have taken too long, and does the background work.
    pub fn handle_timeout(&mut self, now: Time) {
        if self.tick_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        self.expire_waiters(now);
        let rounds: Vec<_> = self.rounds.keys().copied().collect();
        for round in rounds {
            self.repeat_round(now, round);
        }
        self.compare_if_due(now);
        self.sweep(now);
        if !self.rounds.is_empty() {
            self.tick_soon(now);
        }
    }

    /// Returns when [`Self::handle_timeout`] must be called; `None` while there is nothing to do.
    pub fn next_deadline(&self) -> Option<Time> {
        self.tick_at
    }

    /// Returns the next command. Call it until it returns `None` after each other method.
    pub fn poll_command(&mut self) -> Option<ShardCommand> {
        self.commands.pop_front()
    }

    /// Returns the shapes of all records, and perhaps more. The result is complete only after a
    /// majority of the regions has answered.
    pub fn shapes(&self) -> &SavedShapes {
        &self.shapes
    }

    /// Returns whether no request is under way, and all regions have all records.
    pub fn is_settled(&self) -> bool {
        self.rounds.is_empty() && !self.regions.iter().any(KnownRegion::is_behind)
    }

    /// Discards the answers of all rounds, sends their operations again, and begins a new
    /// comparison of the regions.
    fn start_over(&mut self, now: Time) {
        let rounds: Vec<_> = self.rounds.keys().copied().collect();
        for round in rounds {
            self.restart_round(now, round);
        }
        self.restart_comparison(now);
    }

    fn advance_round(&mut self, now: Time, round: u64) {
        match self.rounds[&round].purpose.clone() {
            RoundPurpose::Load(key) => self.advance_load(now, round, &key),
            RoundPurpose::Save(key) => self.advance_save(now, round, &key),
            RoundPurpose::List(ticket) => self.advance_list(round, ticket),
            RoundPurpose::Open => self.advance_open(now, round),
            RoundPurpose::NewRegions => self.advance_new_regions(now, round),
            RoundPurpose::Heads => self.advance_heads(now, round),
            RoundPurpose::RepairLoad(_) => self.advance_repair_load(now, round),
            RoundPurpose::SavePage { page, .. } => self.advance_page(now, round, page),
            RoundPurpose::ReadPage(read) => self.advance_read(round, &read),
        }
    }

    fn near_region(&self) -> Option<usize> {
        self.regions.iter().position(|it| it.name == self.near)
    }

    fn quorum(&self) -> usize {
        majority(self.regions.len())
    }

    fn next_version(&mut self) -> u64 {
        self.last_version += 1;
        self.last_version
    }

    fn tick_soon(&mut self, now: Time) {
        self.tick_by(now.after(self.timing.retry_interval()));
    }

    fn tick_by(&mut self, time: Time) {
        self.tick_at = Some(self.tick_at.map_or(time, |at| at.min(time)));
    }

    fn complete(&mut self, ticket: RecordTicket, result: Result<RecordOutcome, RecordFailure>) {
        self.commands
            .push_back(ShardCommand::Complete(ticket, result));
    }
}

impl KnownRegion {
    fn is_behind(&self) -> bool {
        self.sources != BucketSet::ALL || self.lost_sweep.is_some()
    }
}
