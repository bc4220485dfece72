//! Imports the records of one shard from the other regions (K5).
//!
//! ```text
//!  read summaries --> list heads --> load later rows --> write them --> write floors
//!    ^        |           ^--------- more heads follow -------+
//!    |        v
//!  write a higher fence
//! ```
//!
//! A *head* describes a row without its record. The *floor* of a bucket is a label (an epoch and a
//! version): every key without a row counts as deleted by a save with that label. The *fence* is
//! the lowest epoch that may still write the shard. A large shard is divided once its summaries are
//! read, and its buckets are imported side by side.
//!
//! The fence is written before the rows are compared. Otherwise a late save of an old holder could
//! add a row after the comparison, and that row would outlive the deletion of its key.
//!
//! The floors are read before the rows, and written after them. Otherwise a floor could hide a
//! record that was saved meanwhile, or one that an interrupted import has not copied yet.

use std::collections::BTreeMap;

use crate::id::{Epoch, ResourceId};
use crate::lease::{OPS_MAX, STATE_BYTES_MAX, SaveLabel};
use crate::mutations::Mutation;

use super::merge::{self, MergedHeads};
use super::message::{Order, PAGE_KEYS_MAX, RecordOp, RecordReply, ShardOp, ShardRead};
use super::record::{BucketSet, BucketSummary, Head, Versioned, bucket_of};

/// The index of the region that imports.
pub(super) const OWN: usize = 0;
/// A shard with at least this many records is divided into one import for each bucket.
const DIVIDED_RECORDS_MIN: u64 = 2 * PAGE_KEYS_MAX as u64;

/// The operations to send, by the index of their region. Empty when the import is complete.
pub(super) type ImportOps = BTreeMap<usize, Vec<RecordOp>>;

/// The import of one shard.
#[derive(Debug)]
pub(super) struct ShardImport {
    pub(super) shard: ResourceId,
    /// The imports of single buckets that were split off from this import. The caller starts each
    /// by calling `handle_replies` without replies.
    pub(super) parts: Vec<Self>,
    regions: usize,
    quorum: usize,
    stage: ImportStage,
    fence: Epoch,
    floors: BTreeMap<u8, SaveLabel>,
    /// The buckets in which another region differs.
    buckets: BucketSet,
    /// The keys of the page that are still to be loaded.
    wanted: Vec<Wanted>,
    /// The rows that are still to be written.
    loaded: Vec<(String, Versioned)>,
    /// The first key of the next page.
    next: Option<String>,
}

#[derive(Debug)]
enum ImportStage {
    Summaries,
    Fence,
    Heads,
    Loads(Vec<Wanted>),
    Rows,
    Floors,
}

/// A key for which another region has a later row.
#[derive(Debug)]
struct Wanted {
    key: String,
    region: usize,
    /// The latest label, if a majority of the regions has it. A row that is loaded with any other
    /// label is marked as a copy, which a majority may never have stored (K4).
    proven: Option<SaveLabel>,
}

impl ShardImport {
    pub(super) fn new(shard: ResourceId, regions: usize, quorum: usize) -> (Self, ImportOps) {
        let import = Self {
            shard,
            parts: Vec::new(),
            regions,
            quorum,
            stage: ImportStage::Summaries,
            fence: Epoch(0),
            floors: BTreeMap::new(),
            buckets: BucketSet::default(),
            wanted: Vec::new(),
            loaded: Vec::new(),
            next: None,
        };
        let ops = import.ask_all(&ShardRead::Summary);
        (import, ops)
    }

    /// Handles the replies to the last operations, and returns the next ones.
    pub(super) fn handle_replies(
        &mut self,
        replies: BTreeMap<usize, Vec<RecordReply>>,
    ) -> ImportOps {
        let replies: Vec<_> = replies.into_values().flatten().collect();
        match std::mem::replace(&mut self.stage, ImportStage::Rows) {
            ImportStage::Summaries if self.note_fences(&replies) => {
                self.stage = ImportStage::Fence;
                return self.write_floors(BTreeMap::new());
            }
            ImportStage::Summaries => self.note_summaries(&replies),
            ImportStage::Fence => {
                self.stage = ImportStage::Summaries;
                return self.ask_all(&ShardRead::Summary);
            }
            ImportStage::Heads => self.note_heads(&replies),
            ImportStage::Loads(asked) => self.note_loads(asked, replies),
            ImportStage::Rows => {}
            ImportStage::Floors => return ImportOps::new(),
        }
        if !self.loaded.is_empty() {
            self.write_rows()
        } else if !self.wanted.is_empty() {
            self.load_rows()
        } else if self.buckets != BucketSet::default() {
            self.stage = ImportStage::Heads;
            let (order, from) = (Order::Buckets(self.buckets), self.next.take());
            self.ask_all(&ShardRead::Heads(order, from, PAGE_KEYS_MAX as u16))
        } else {
            self.stage = ImportStage::Floors;
            let floors = std::mem::take(&mut self.floors);
            self.write_floors(floors)
        }
    }

    /// Notes the highest fence, and returns whether the region that imports has a lower one.
    fn note_fences(&mut self, replies: &[RecordReply]) -> bool {
        let fences = replies.iter().map(|reply| match reply {
            RecordReply::Summary(summary) => summary.fence.unwrap_or(Epoch(0)),
            _ => Epoch(0),
        });
        let fences: Vec<_> = fences.collect();
        if !Mutation::ImportsNoFence.is_planted() {
            self.fence = fences.iter().copied().fold(self.fence, Ord::max);
        }
        fences.get(OWN).is_some_and(|own| *own < self.fence)
            && !Mutation::ImportsFenceLate.is_planted()
    }

    fn note_summaries(&mut self, replies: &[RecordReply]) {
        let summaries = replies.iter().filter_map(|reply| match reply {
            RecordReply::Summary(summary) => Some(summary),
            _ => None,
        });
        for (bucket, summary) in summaries.clone().flat_map(|it| &it.buckets) {
            if let Some(floor) = summary.floor
                && !Mutation::ImportsNoFloors.is_planted()
            {
                let known = self.floors.entry(*bucket).or_insert(floor);
                *known = floor.max(*known);
            }
        }
        self.buckets = BucketSet::of(|bucket| {
            let found = summaries.clone().map(|it| it.buckets.get(&bucket));
            let found: Vec<_> = found.map(|it| it.copied().unwrap_or_default()).collect();
            // A region that has never written the bucket has nothing to import, so it is ignored.
            let mut written = found.iter().filter(|it| **it != BucketSummary::default());
            written.any(|it| it.digest != found[OWN].digest)
        });
        if summaries
            .clone()
            .any(|it| it.totals.records >= DIVIDED_RECORDS_MIN)
        {
            self.divide();
        }
    }

    /// Splits off one import for each differing bucket. Each takes its bucket's floor along,
    /// because the floor must be written after the rows.
    fn divide(&mut self) {
        for bucket in std::mem::take(&mut self.buckets).iter() {
            let (new, _) = Self::new(self.shard.clone(), self.regions, self.quorum);
            self.parts.push(Self {
                stage: ImportStage::Rows,
                fence: self.fence,
                floors: self.floors.remove_entry(&bucket).into_iter().collect(),
                buckets: BucketSet::only(bucket),
                ..new
            });
        }
    }

    fn note_heads(&mut self, replies: &[RecordReply]) {
        let pages = replies.iter().filter_map(|reply| match reply {
            RecordReply::Heads(page) => Some(page),
            _ => None,
        });
        let pages: Vec<_> = pages.collect();
        let MergedHeads { rows, next } = merge::heads(Order::Buckets(self.buckets), &pages);
        for (key, heads) in rows {
            let all = heads.iter().enumerate();
            let Some((region, last)) = all.max_by_key(|(_, it)| it.label) else {
                continue;
            };
            let is_kept = !last.has_row && Mutation::KeepsOwnRows.is_planted();
            // If neither this region nor the latest one has a row, importing the floor is enough,
            // unless the floor has risen since the summaries were read.
            let floor = self.floors.get(&bucket_of(&key)).copied();
            let is_covered = !last.has_row && !heads[OWN].has_row && last.label <= floor;
            if last.label > heads[OWN].label && !is_kept && !is_covered {
                let agreeing = heads
                    .iter()
                    .filter(|it| it.label == last.label && !it.is_copy);
                let proven = last.label.filter(|_| agreeing.count() >= self.quorum);
                self.wanted.push(Wanted {
                    key,
                    region,
                    proven,
                });
            }
        }
        if next.is_none() {
            self.buckets = BucketSet::default();
        }
        self.next = next;
    }

    fn load_rows(&mut self) -> ImportOps {
        let rest = self.wanted.len().saturating_sub(OPS_MAX);
        let mut asked = self.wanted.split_off(rest);
        // The replies come in the order of the regions.
        asked.sort_by_key(|it| it.region);
        let mut ops = ImportOps::new();
        for Wanted { key, region, .. } in &asked {
            let load = self.read_op(ShardRead::Load(key.clone()));
            ops.entry(*region).or_default().push(load);
        }
        self.stage = ImportStage::Loads(asked);
        ops
    }

    fn note_loads(&mut self, asked: Vec<Wanted>, replies: Vec<RecordReply>) {
        for (wanted, reply) in asked.into_iter().zip(replies) {
            match reply {
                RecordReply::Loaded(Versioned { head, record }) => {
                    let is_copy = head.label != wanted.proven;
                    let head = Head { is_copy, ..head };
                    self.loaded.push((wanted.key, Versioned { head, record }));
                }
                _ => self.wanted.push(wanted),
            }
        }
    }

    /// Writes as many rows as fit into a log entry.
    fn write_rows(&mut self) -> ImportOps {
        let (mut ops, mut bytes) = (Vec::new(), 0);
        while bytes < STATE_BYTES_MAX / 2
            && let Some((key, row)) = self.loaded.pop()
        {
            let op = self.write_op(ShardOp::Import(key, row));
            bytes += op.size();
            ops.push(op);
        }
        [(OWN, ops)].into()
    }

    /// Writes floors, and with them the fence.
    fn write_floors(&self, floors: BTreeMap<u8, SaveLabel>) -> ImportOps {
        [(OWN, vec![self.write_op(ShardOp::ImportFloors(floors))])].into()
    }

    fn ask_all(&self, question: &ShardRead) -> ImportOps {
        let ask = |region| (region, vec![self.read_op(question.clone())]);
        (0..self.regions).map(ask).collect()
    }

    fn read_op(&self, question: ShardRead) -> RecordOp {
        RecordOp::Read(self.shard.clone(), None, question)
    }

    fn write_op(&self, op: ShardOp) -> RecordOp {
        RecordOp::Write(self.shard.clone(), self.fence, op)
    }
}
