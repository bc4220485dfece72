//! A round sends one operation to the regions, and collects their answers.
//!
//! Only answers from the same round may add up to a majority, and a round lasts one lease term at
//! most. A region that has lost data waits longer than that before it imports the records of the
//! other regions. By then, each round that has counted a lost answer of that region has ended. So
//! the import finds each confirmed save in the other regions (K5).
//!
//! The keys of a shard are divided into *buckets*. A *source* of a bucket is a region that is known
//! to be up to date in it, and can answer a load alone. A region is *open* once it knows the
//! holder's epoch. The *near* region is the holder's own. `comparison.rs` explains comparisons and
//! scans.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::id::ConfigVersion;
use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::message::{LogPosition, RecordOp, RecordReply, ShardOp, ShardRead};
use crate::records::record::BucketSet;

use super::page_reads::PageRead;
use super::page_saves::LINGERING_TERMS;
use super::{RecordFailure, RecordTicket, ShardCommand, ShardHolder};

/// The most rounds of one shard. Further requests are refused.
const ROUNDS_MAX: usize = 16_384;

/// Identifies the round and the region to which the answer to an operation belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpTag {
    pub(super) round: u64,
    pub(super) config: ConfigVersion,
    pub(super) region: usize,
    /// The position that a replica must have applied for its answer to count (K10).
    pub(super) least: Option<LogPosition>,
    /// Whether the operation carries a page of a repair, for which no caller waits.
    pub is_repair: bool,
}

/// One operation, with its progress in each region.
#[derive(Debug)]
pub(super) struct Round {
    pub(super) purpose: RoundPurpose,
    pub(super) op: RecordOp,
    since: Time,
    slots: Vec<RoundSlot>,
    /// For each region, the buckets of which it was a source when the round began.
    pub(super) sources: SmallVec<[BucketSet; 3]>,
}

/// The work that a round serves.
#[derive(Debug, Clone)]
pub(super) enum RoundPurpose {
    Load(Arc<str>),
    Save(Arc<str>),
    List(RecordTicket),
    /// The first step of a comparison.
    Open,
    /// The first step of a scan: asks which regions were just added.
    NewRegions,
    /// Lists the keys that a repair compares, each with a description of its row (its *head*).
    Heads,
    /// Loads the records for a repair from the region with this index.
    RepairLoad(usize),
    SavePage {
        page: u64,
        is_repair: bool,
    },
    ReadPage(Arc<PageRead>),
}

impl RoundPurpose {
    /// Returns whether the round belongs to a scan, and so is dropped when the scan ends.
    pub(super) fn is_scan(&self) -> bool {
        matches!(self, Self::NewRegions | Self::Heads | Self::RepairLoad(_))
    }

    fn is_repair(&self) -> bool {
        matches!(
            self,
            Self::Heads
                | Self::RepairLoad(_)
                | Self::SavePage {
                    is_repair: true,
                    ..
                }
        )
    }

    /// For a read that a single source can answer, returns the buckets that it concerns.
    fn read_buckets(&self) -> Option<BucketSet> {
        match self {
            Self::Load(key) => Some(BucketSet::of_key(key)),
            Self::ReadPage(read) => Some(read.buckets),
            _ => None,
        }
    }
}

#[derive(Debug, Clone)]
enum RoundSlot {
    Unsent,
    Sent,
    Failed,
    Answered(RecordReply),
}

impl Round {
    /// Returns the regions that have answered, by their index, with their replies.
    pub(super) fn replies(&self) -> impl Iterator<Item = (usize, &RecordReply)> + Clone {
        let slots = self.slots.iter().enumerate();
        slots.filter_map(|(region, slot)| match slot {
            RoundSlot::Answered(reply) => Some((region, reply)),
            _ => None,
        })
    }

    /// Returns the operation, and the [`replies`](Self::replies).
    pub(super) fn into_replies(self) -> (RecordOp, impl Iterator<Item = (usize, RecordReply)>) {
        let slots = self.slots.into_iter().enumerate();
        let replies = slots.filter_map(|(region, slot)| match slot {
            RoundSlot::Answered(reply) => Some((region, reply)),
            _ => None,
        });
        (self.op, replies)
    }

    /// Returns whether a region has neither answered nor failed.
    pub(super) fn expects(&self, region: usize) -> bool {
        matches!(self.slots[region], RoundSlot::Unsent | RoundSlot::Sent)
    }

    pub(super) fn has_answer_of(&self, region: usize) -> bool {
        matches!(self.slots[region], RoundSlot::Answered(_))
    }

    /// Returns whether an answer is still expected.
    pub(super) fn is_waiting(&self) -> bool {
        self.slots.iter().any(|it| matches!(it, RoundSlot::Sent))
    }

    fn has_failure(&self) -> bool {
        self.slots.iter().any(|it| matches!(it, RoundSlot::Failed))
    }
}

impl ShardHolder {
    pub(super) fn read_op(&self, question: ShardRead) -> RecordOp {
        RecordOp::Read(self.shard.clone(), Some(self.epoch), question)
    }

    pub(super) fn write_op(&self, op: ShardOp) -> RecordOp {
        RecordOp::Write(self.shard.clone(), self.epoch, op)
    }

    pub(super) fn has_room(&self) -> bool {
        self.rounds.len() < ROUNDS_MAX
    }

    /// Refuses a request if the shard has too many. Returns whether the request may go on.
    pub(super) fn check_room(&mut self, ticket: RecordTicket) -> bool {
        let has_room = self.has_room();
        if !has_room {
            self.complete(ticket, Err(RecordFailure::Overloaded));
        }
        has_room
    }

    /// Begins a round, and returns its number.
    pub(super) fn begin_round(&mut self, now: Time, purpose: RoundPurpose, op: RecordOp) -> u64 {
        self.last_round += 1;
        let round = Round {
            purpose,
            op,
            since: now,
            slots: vec![RoundSlot::Unsent; self.regions.len()],
            sources: self.regions.iter().map(|it| it.sources).collect(),
        };
        self.rounds.insert(self.last_round, round);
        self.ask(self.last_round, false);
        self.tick_soon(now);
        self.last_round
    }

    /// Replaces a round by one with the same operation and without answers.
    pub(super) fn restart_round(&mut self, now: Time, round: u64) {
        let Some(Round { purpose, op, .. }) = self.rounds.remove(&round) else {
            return;
        };
        match &purpose {
            RoundPurpose::Save(key) if self.is_earlier_save(key, round) => {
                self.drop_earlier_saves(key, round);
            }
            RoundPurpose::Load(key) | RoundPurpose::Save(key) => {
                let round = self.begin_round(now, purpose.clone(), op);
                self.note_restart(key, round);
            }
            RoundPurpose::List(_) | RoundPurpose::SavePage { .. } => {
                self.begin_round(now, purpose, op);
            }
            RoundPurpose::ReadPage(read) => self.begin_read(now, read.ticket, op),
            RoundPurpose::Open
            | RoundPurpose::NewRegions
            | RoundPurpose::Heads
            | RoundPurpose::RepairLoad(_) => {}
        }
    }

    /// Sends the operation again to the regions that have failed, or ends a round that has lasted
    /// for a lease term.
    pub(super) fn repeat_round(&mut self, now: Time, round: u64) {
        let Some(found) = self.rounds.get(&round) else {
            return;
        };
        if !self.is_expired(now, found) {
            // A save that a later save has replaced is not sent again, because the confirmation of
            // the later save covers it.
            let is_replaced = matches!(&found.purpose, RoundPurpose::Save(key) if self.is_earlier_save(key, round));
            return self.ask(round, !is_replaced);
        }
        match found.purpose.clone() {
            RoundPurpose::Load(key) | RoundPurpose::Save(key) => self.expire_key(now, round, &key),
            RoundPurpose::List(ticket) => {
                self.rounds.remove(&round);
                self.complete(ticket, Err(RecordFailure::Unconfirmed));
            }
            RoundPurpose::Open => self.end_open(now, round),
            RoundPurpose::NewRegions | RoundPurpose::Heads | RoundPurpose::RepairLoad(_) => {
                self.end_comparison(now);
            }
            RoundPurpose::SavePage { page, .. } => self.expire_page(now, round, page),
            RoundPurpose::ReadPage(read) => {
                self.rounds.remove(&round);
                self.complete(read.ticket, Err(RecordFailure::Unconfirmed));
            }
        }
    }

    /// Notes the reply of a region. Returns false if the round has no use for it.
    pub(super) fn note_reply(&mut self, now: Time, tag: OpTag, reply: Option<RecordReply>) -> bool {
        let is_late = self.rounds.get(&tag.round);
        let is_late = is_late.is_none_or(|round| self.is_expired(now, round));
        let Some(round) = self.rounds.get_mut(&tag.round).filter(|_| !is_late) else {
            return false;
        };
        if round.has_answer_of(tag.region) {
            return false;
        }
        round.slots[tag.region] = match reply {
            None | Some(RecordReply::Refused | RecordReply::Postponed) => RoundSlot::Failed,
            Some(reply) => RoundSlot::Answered(reply),
        };
        true
    }

    /// Restarts each load that the near region can now answer alone, because it has become a source
    /// since the load began. Otherwise the first loads after a move would wait for a far region.
    pub(super) fn restart_near_loads(&mut self, now: Time) {
        let Some(near) = self.near_region() else {
            return;
        };
        let gains = |round: &Round| {
            round.purpose.read_buckets().is_some_and(|it| {
                it.without(self.regions[near].sources).is_empty()
                    && !self.is_source(round, near, it)
            })
        };
        let loads = self.rounds.iter().filter(|(_, round)| gains(round));
        for round in loads.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.restart_round(now, round);
        }
    }

    /// Sends the reads that have waited for a region to open.
    pub(super) fn ask_opened(&mut self) {
        let rounds: Vec<_> = self.rounds.keys().copied().collect();
        for round in rounds {
            self.ask(round, false);
        }
    }

    /// Sends the operation to the regions that the round needs. Only a repetition asks a region
    /// that has failed, so that a refusal causes no busy loop.
    pub(super) fn ask(&mut self, number: u64, is_repetition: bool) {
        for index in 0..self.regions.len() {
            let (round, region) = (&self.rounds[&number], &self.regions[index]);
            let is_due = match round.slots[index] {
                RoundSlot::Unsent => true,
                // A full region would refuse the same bytes again. The next round asks it.
                RoundSlot::Failed => is_repetition && !(region.lacks_room && round.op.is_write()),
                RoundSlot::Sent | RoundSlot::Answered(_) => false,
            };
            if is_due
                && (region.is_open || round.op.is_write())
                && self.needs(round, index, is_repetition)
            {
                self.send(index, number, round.op.clone());
                if let Some(round) = self.rounds.get_mut(&number) {
                    round.slots[index] = RoundSlot::Sent;
                }
            }
        }
    }

    pub(super) fn send(&mut self, index: usize, round: u64, op: RecordOp) {
        let region = &self.regions[index];
        self.commands.push_back(ShardCommand::Send {
            region: region.name.clone(),
            binding: region.binding,
            op,
            tag: OpTag {
                round,
                config: self.config,
                region: index,
                least: region.answered,
                is_repair: self
                    .rounds
                    .get(&round)
                    .is_some_and(|it| it.purpose.is_repair()),
            },
        });
    }

    /// Returns whether the answer of a region alone is enough for a load: the region was a source
    /// when the round began, and still is. A region that became a source only later may have
    /// answered before a late save reached it.
    pub(super) fn is_source(&self, round: &Round, region: usize, buckets: BucketSet) -> bool {
        let was_source = buckets.without(round.sources[region]).is_empty();
        buckets.without(self.regions[region].sources).is_empty()
            && (was_source || Mutation::TrustsLaterSources.is_planted())
    }

    /// Returns the lowest version of any save that the holder may still send to a region.
    pub(super) fn oldest_version(&self) -> u64 {
        let versions = self.rounds.values().filter_map(|round| match round.op {
            RecordOp::Write(_, _, ShardOp::Save { version, .. }) => Some(version),
            _ => None,
        });
        versions
            .chain(self.pages.oldest())
            .min()
            .unwrap_or(self.last_version + 1)
    }

    fn needs(&self, round: &Round, index: usize, is_repetition: bool) -> bool {
        let region = &self.regions[index];
        let answers = round.replies().count();
        match &round.purpose {
            RoundPurpose::Load(_) | RoundPurpose::ReadPage(_) => {
                let buckets = round.purpose.read_buckets().unwrap_or(BucketSet::ALL);
                let is_near_source = |it: usize| {
                    self.regions[it].name == self.near && self.is_source(round, it, buckets)
                };
                let is_near_enough = !is_repetition && answers == 0 && !round.has_failure();
                region.name == self.near
                    || !(is_near_enough && (0..self.regions.len()).any(is_near_source))
            }
            RoundPurpose::Save(_) => answers < self.quorum(),
            RoundPurpose::List(_) => true,
            // Retry only the regions that are not open. The regions that are up to date are asked
            // only once another region has answered, and there is something to compare.
            RoundPurpose::Open if is_repetition => !region.is_open,
            RoundPurpose::Open => region.is_behind() || region.lacks_room || answers > 0,
            RoundPurpose::NewRegions | RoundPurpose::Heads => self.comparison.scans(index),
            RoundPurpose::RepairLoad(asked) => *asked == index,
            // Wait until the region is open: the answers to the first `Open` have a hash of each
            // bucket, and a page has keys of nearly all buckets. If a page overtook the `Open` in
            // some regions, nearly all hashes would differ.
            RoundPurpose::SavePage { .. } if round.expects(index) => {
                region.is_open || is_repetition
            }
            RoundPurpose::SavePage { .. } => answers < self.quorum() || self.keeps_up(index),
        }
    }

    fn is_expired(&self, now: Time, round: &Round) -> bool {
        // A confirmed page may outlast a lease term, because its late answers are not needed for a
        // majority.
        let lingers = matches!(round.purpose, RoundPurpose::SavePage { .. })
            && round.replies().count() >= self.quorum()
            && (0..self.regions.len()).any(|it| !round.has_answer_of(it) && self.keeps_up(it));
        let terms = if lingers { LINGERING_TERMS } else { 1 };
        now >= round.since.after(terms * self.timing.term) && !Mutation::EndlessRounds.is_planted()
    }
}
