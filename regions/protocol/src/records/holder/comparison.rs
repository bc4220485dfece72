//! Compares the regions, to find those that are up to date and to repair the others (K3, K4, K7).
//!
//! A region is a *source* of a bucket if it is known to be up to date in that bucket, so that it
//! can answer a load alone. A *comparison* first sends `Open`, whose answers have a *digest* (a
//! hash) of each bucket. A *scan* then repairs the buckets whose digests differ, key by key.
//!
//! ```text
//!  Idle -- a region may be behind --> Opening -- digests differ --> Scanning --> Idle
//! ```
//!
//! A scan leaves out the regions that were just added, because they import their records.
//!
//! Saves go on meanwhile. A region becomes a source of a bucket under two conditions. A majority
//! agrees with it about each key that was not saved during the comparison, and the region has
//! confirmed each save since the comparison began.

use std::time::Duration;

use crate::id::RegionName;
use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::message::{PAGE_KEYS_MAX, RecordReply, ShardOp, ShardRead, ShardSummary};
use crate::records::record::{BUCKETS, BucketSet};

use super::repairs::Repair;
use super::rounds::RoundPurpose;
use super::{KnownRegion, ShardHolder};

/// The most repairs of one shard that run side by side. Other shards get the node's other permits.
const REPAIRS_MAX: usize = 6;
/// The longest pause between two comparisons, in lease terms. The pause doubles up to this limit.
const PAUSE_TERMS_MAX: u32 = 2;

/// The progress of the comparisons of one shard.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    stage: ComparisonStage,
    pause: Duration,
    /// The repairs of the present scan.
    pub(super) repairs: Vec<Repair>,
}

#[derive(Debug)]
enum ComparisonStage {
    /// The next comparison begins at this time, if a region needs one.
    Idle(Time),
    Opening,
    Scanning(Scan),
}

#[derive(Debug)]
struct Scan {
    /// The regions that are compared, by their index. They are a majority.
    regions: Vec<usize>,
    /// The buckets whose repair has not begun; `None` until the regions have answered `IsNew`.
    waiting: Option<BucketSet>,
    /// The number of rows in a bucket, roughly.
    bucket_rows: u64,
}

impl Default for ComparisonStage {
    fn default() -> Self {
        Self::Idle(Time::default())
    }
}

impl Comparison {
    pub(super) fn is_scanning(&self) -> bool {
        matches!(self.stage, ComparisonStage::Scanning(_))
    }

    pub(super) fn scans(&self, region: usize) -> bool {
        matches!(&self.stage, ComparisonStage::Scanning(scan) if scan.regions.contains(&region))
    }
}

impl ShardHolder {
    /// Begins a new comparison at once. The caller has already dropped the rounds of the old one.
    pub(super) fn restart_comparison(&mut self, now: Time) {
        self.comparison.repairs.clear();
        self.comparison.stage = ComparisonStage::Idle(now);
        self.comparison.pause = Duration::ZERO;
        self.compare_if_due(now);
    }

    pub(super) fn compare_if_due(&mut self, now: Time) {
        let ComparisonStage::Idle(at) = self.comparison.stage else {
            return self.continue_scan(now);
        };
        if !self
            .regions
            .iter()
            .any(|it| it.is_behind() || it.lacks_room)
        {
            self.comparison.pause = Duration::ZERO;
        } else if now < at {
            self.tick_by(at);
        } else {
            self.comparison.stage = ComparisonStage::Opening;
            for region in &mut self.regions {
                region.candidates = BucketSet::ALL;
            }
            let open = self.write_op(ShardOp::Open(self.oldest_version()));
            self.begin_round(now, RoundPurpose::Open, open);
        }
    }

    /// Shortens the pause before the next comparison, whose answers also tell whether the regions
    /// have disk room again.
    pub(super) fn compare_soon(&mut self, now: Time) {
        let soon = now.after(self.timing.renew_interval());
        if let ComparisonStage::Idle(at) = &mut self.comparison.stage {
            *at = soon.min(*at);
            self.compare_if_due(now);
        }
    }

    /// Notes that a region may lack a save in these buckets. A scan goes on with the other buckets.
    pub(super) fn note_missed_saves(&mut self, now: Time, index: usize, buckets: BucketSet) {
        let region = &mut self.regions[index];
        if !Mutation::KeepsLaggingSources.is_planted() {
            region.sources = region.sources.without(buckets);
        }
        if !Mutation::CountsLateOpens.is_planted() {
            region.candidates = region.candidates.without(buckets);
        }
        let is_useless = region.lacks_room || region.candidates.is_empty();
        if self.comparison.scans(index) && (is_useless || self.scanned_buckets().is_empty()) {
            self.end_comparison(now);
        }
        self.tick_soon(now);
    }

    /// Returns the regions that are being repaired, each with the rows that are left to compare.
    pub fn backlog(&self) -> Vec<(RegionName, u64)> {
        let ComparisonStage::Scanning(
            scan @ Scan {
                waiting: Some(_), ..
            },
        ) = &self.comparison.stage
        else {
            return Vec::new();
        };
        let left = |index: &usize| {
            let region = &self.regions[*index];
            let buckets = BucketSet::ALL.without(region.sources).iter().count() as u64;
            (
                region.name.clone(),
                scan.bucket_rows.saturating_mul(buckets),
            )
        };
        scan.regions.iter().map(left).collect()
    }

    /// Makes a region a source of each bucket in which its digest agrees with a majority (K3).
    pub(super) fn advance_open(&mut self, now: Time, round: u64) {
        let quorum = self.quorum();
        let replies = self.rounds[&round].replies();
        let summaries: Vec<(usize, &ShardSummary)> = replies
            .filter_map(|(region, reply)| match reply {
                RecordReply::Summary(summary) => Some((region, summary)),
                _ => None,
            })
            .collect();
        for (_, summary) in &summaries {
            self.shapes.add_totals(&summary.totals);
        }
        let mut has_new_source = false;
        let copies_agree = Mutation::CopiesAgree.is_planted();
        for bucket in 0..BUCKETS {
            let of = |summary: &ShardSummary| {
                let found = summary.buckets.get(&bucket);
                found.copied().unwrap_or_default()
            };
            let digest = |summary: &ShardSummary| {
                Some(of(summary).digest).filter(|_| of(summary).copies == 0 || copies_agree)
            };
            for (region, summary) in &summaries {
                if let found @ 1.. = of(summary).tombstones {
                    let count = self.sweeps.tombstones.entry(bucket).or_default();
                    // The tombstones of a sweep are subtracted from the count when the sweep is
                    // sent. If the region has not confirmed a sweep, it may still have them, so add
                    // its tombstones again.
                    *count = match self.regions[*region].lost_sweep {
                        Some(_) => found.saturating_add(*count),
                        None => found.max(*count),
                    };
                }
                let equal = summaries
                    .iter()
                    .filter(|it| digest(it.1) == digest(summary));
                if digest(summary).is_some() && equal.count() >= quorum {
                    has_new_source |= self.regions[*region].add_sources(BucketSet::only(bucket));
                }
            }
        }
        for (region, _) in summaries {
            self.regions[region].lost_sweep.take_if(|at| *at < round);
        }
        if has_new_source {
            self.pin_floors();
        }
        self.restart_near_loads(now);
        self.ask(round, false);
        if !self.rounds[&round].is_waiting() {
            self.end_open(now, round);
        }
    }

    /// Begins to scan the buckets in which the regions that have answered still differ.
    pub(super) fn end_open(&mut self, now: Time, round: u64) {
        let Some(round) = self.rounds.remove(&round) else {
            return;
        };
        // Leave out the regions without disk room, which would refuse the saves of a repair.
        let answered = round.replies().map(|(region, _)| region);
        let regions: Vec<_> = answered
            .filter(|it| !self.regions[*it].lacks_room)
            .collect();
        let rows = round.replies().map(|(_, reply)| match reply {
            RecordReply::Summary(summary) => {
                let tombstones = summary.buckets.values().map(|it| it.tombstones);
                tombstones.fold(summary.totals.records, u64::saturating_add)
            }
            _ => 0,
        });
        self.comparison.stage = ComparisonStage::Scanning(Scan {
            regions,
            waiting: None,
            bucket_rows: rows.fold(1, Ord::max).div_ceil(BUCKETS.into()),
        });
        if self.scanned_buckets().is_empty() {
            return self.end_comparison(now);
        }
        self.begin_round(
            now,
            RoundPurpose::NewRegions,
            self.read_op(ShardRead::IsNew),
        );
    }

    /// Leaves out the regions that were just added. They import their records, and a repair would
    /// send each record a second time.
    pub(super) fn advance_new_regions(&mut self, now: Time, round: u64) {
        if self.has_all_answers(round)
            && let Some(round) = self.rounds.remove(&round)
            && let ComparisonStage::Scanning(scan) = &mut self.comparison.stage
        {
            let old = round
                .replies()
                .filter(|it| *it.1 != RecordReply::IsNew(true));
            scan.regions = old.map(|(region, _)| region).collect();
            scan.waiting = Some(BucketSet::ALL);
            self.continue_scan(now);
        }
    }

    /// Returns whether all regions of the scan have answered in a round.
    pub(super) fn has_all_answers(&self, round: u64) -> bool {
        let mut scanned = (0..self.regions.len()).filter(|it| self.comparison.scans(*it));
        scanned.all(|it| self.rounds[&round].has_answer_of(it))
    }

    /// Returns the buckets that are still worth scanning, because a region of the scan can become
    /// their source.
    pub(super) fn scanned_buckets(&self) -> BucketSet {
        match &self.comparison.stage {
            ComparisonStage::Scanning(scan) if scan.regions.len() >= self.quorum() => {
                BucketSet::of(|bucket| {
                    let mut known = scan.regions.iter().map(|it| &self.regions[*it]);
                    known.any(|it| it.candidates.has(bucket) && !it.sources.has(bucket))
                })
            }
            _ => BucketSet::default(),
        }
    }

    /// Makes the regions of the scan sources of these buckets, whose keys are all repaired.
    pub(super) fn finish_buckets(&mut self, buckets: BucketSet) {
        for index in 0..self.regions.len() {
            if self.comparison.scans(index) && self.regions[index].add_sources(buckets) {
                self.pin_floors();
            }
        }
    }

    /// Begins further repairs, each with about one page of rows or one bucket, or ends the scan.
    pub(super) fn continue_scan(&mut self, now: Time) {
        let useful = self.scanned_buckets();
        while let ComparisonStage::Scanning(scan) = &mut self.comparison.stage
            && let Some(waiting) = &mut scan.waiting
            && self.comparison.repairs.len() < REPAIRS_MAX
        {
            if useful.is_empty() {
                return self.end_comparison(now);
            }
            let count = (PAGE_KEYS_MAX as u64 / scan.bucket_rows).max(1) as usize;
            let mut buckets = BucketSet::default();
            for bucket in waiting.iter().filter(|it| useful.has(*it)).take(count) {
                buckets.insert(bucket);
            }
            let Some(permit) = self.budget.take().filter(|_| !buckets.is_empty()) else {
                return self.tick_soon(now);
            };
            *waiting = waiting.without(buckets);
            self.begin_repair(now, buckets, permit);
        }
    }

    pub(super) fn end_comparison(&mut self, now: Time) {
        self.comparison.repairs.clear();
        self.rounds.retain(|_, round| !round.purpose.is_scan());
        let shortest = self.timing.retry_interval();
        // The pause does not grow until a majority has opened the shard, because nothing can be
        // read before then.
        let is_open = self.regions.iter().filter(|it| it.is_open).count() >= self.quorum();
        let pause = 2 * self.comparison.pause * u32::from(is_open);
        self.comparison.pause = pause.clamp(shortest, PAUSE_TERMS_MAX * self.timing.term);
        self.comparison.stage = ComparisonStage::Idle(now.after(self.comparison.pause));
        self.tick_soon(now);
    }
}

impl KnownRegion {
    /// Makes the region a source of those `agreed` buckets in which it has missed no save. Returns
    /// whether the region has gained a bucket.
    fn add_sources(&mut self, agreed: BucketSet) -> bool {
        let before = self.sources;
        self.sources = before.union(agreed.intersection(self.candidates));
        self.sources != before
    }
}
