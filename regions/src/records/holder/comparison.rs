//! Finds the sources of each bucket, and repairs the regions that are none (K3, K4, K7).
//!
//! ```text
//!  Idle --> Opening: digests --> Scanning: a page of heads --> repairs --> the next page --> Idle
//! ```
//!
//! Saves go on meanwhile. A region becomes a source of a bucket if a majority has agreed with it
//! about each key that was not saved, and it has confirmed each save since the comparison began.

use std::time::Duration;

use crate::lease::{Mutation, Time};
use crate::records::merge::{self, MergedHeads};
use crate::records::message::{
    Order, PAGE_KEYS_MAX, RecordReply, ShardOp, ShardRead, ShardSummary,
};
use crate::records::record::{BUCKETS, BucketSet, bucket_of};

use super::rounds::RoundPurpose;
use super::{KnownRegion, ShardHolder};

/// The most keys of a shard that are repaired at once, so that the saves of callers go on.
const REPAIRS_MAX: usize = 4;
/// The longest pause between two comparisons, in lease terms. The pause doubles until then.
const PAUSE_TERMS_MAX: u32 = 2;

/// The progress of the comparisons of one shard.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    stage: ComparisonStage,
    pause: Duration,
    /// The number of keys that are being repaired, also for an earlier comparison.
    repairs: usize,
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
    buckets: BucketSet,
    /// The round that reads a page.
    round: Option<u64>,
    /// The keys of the last page that are still to be repaired.
    differing: Vec<String>,
    /// The first key of the next page.
    next: Option<String>,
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
    /// Begins a comparison at once. The rounds of the present one are gone.
    pub(super) fn restart_comparison(&mut self, now: Time) {
        self.comparison.stage = ComparisonStage::Idle(now);
        self.comparison.pause = Duration::ZERO;
        self.compare_if_due(now);
    }

    pub(super) fn compare_if_due(&mut self, now: Time) {
        let ComparisonStage::Idle(at) = self.comparison.stage else {
            return;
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

    /// Shortens the pause. A comparison also tells whether the regions have room again.
    pub(super) fn compare_soon(&mut self, now: Time) {
        let soon = now.after(self.timing.renew_interval());
        if let ComparisonStage::Idle(at) = &mut self.comparison.stage {
            *at = soon.min(*at);
            self.compare_if_due(now);
        }
    }

    /// Notes that a region may lack a save of this bucket.
    pub(super) fn note_missed_save(&mut self, now: Time, region: usize, bucket: u8) {
        if !self.mutations.has(Mutation::KeepsLaggingSources) {
            self.regions[region].sources.remove(bucket);
        }
        if !self.mutations.has(Mutation::CountsLateOpens) {
            self.regions[region].candidates.remove(bucket);
            // Each further repair might wait a term for this region.
            if self.comparison.scans(region) {
                self.end_comparison(now);
            }
        }
        self.tick_soon(now);
    }

    /// Makes the regions sources whose digests agree (K3).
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
        let copies_agree = self.mutations.has(Mutation::CopiesAgree);
        for bucket in 0..BUCKETS {
            let of = |summary: &ShardSummary| {
                let found = summary.buckets.get(&bucket);
                found.copied().unwrap_or_default()
            };
            let digest = |summary: &ShardSummary| {
                Some(of(summary).digest).filter(|_| of(summary).copies == 0 || copies_agree)
            };
            for (region, summary) in &summaries {
                let tombstones = &mut self.tombstones[usize::from(bucket)];
                *tombstones = of(summary).tombstones.max(*tombstones);
                let equal = summaries
                    .iter()
                    .filter(|it| digest(it.1) == digest(summary));
                if digest(summary).is_some() && equal.count() >= quorum {
                    self.regions[*region].add_sources(BucketSet::of(|it| it == bucket));
                }
            }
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
        // A region without room would refuse its repairs.
        let answered = round.replies().map(|(region, _)| region);
        let regions: Vec<_> = answered
            .filter(|it| !self.regions[*it].lacks_room)
            .collect();
        let buckets = BucketSet::of(|bucket| {
            let mut known = regions.iter().map(|it| &self.regions[*it]);
            known.any(|it| it.candidates.has(bucket) && !it.sources.has(bucket))
        });
        if regions.len() < self.quorum() || buckets == BucketSet::default() {
            return self.end_comparison(now);
        }
        self.comparison.stage = ComparisonStage::Scanning(Scan {
            regions,
            buckets,
            round: None,
            differing: Vec::new(),
            next: None,
        });
        self.read_page(now, buckets, None);
    }

    /// Finds the keys of a page about which the regions differ.
    pub(super) fn advance_scan(&mut self, now: Time, round: u64) {
        let (ComparisonStage::Scanning(scan), found) =
            (&mut self.comparison.stage, &self.rounds[&round])
        else {
            return;
        };
        let pages = found.replies().filter_map(|(_, reply)| match reply {
            RecordReply::Heads(page) => Some(page),
            _ => None,
        });
        let pages: Vec<_> = pages.collect();
        if pages.len() < scan.regions.len() {
            return;
        }
        let MergedHeads { rows, next } = merge::heads(Order::Buckets(scan.buckets), &pages);
        let differing = rows.into_iter().filter(|(_, heads)| {
            let mut all = heads.iter();
            all.any(|it| it.is_copy || *it != heads[0])
        });
        scan.differing = differing.map(|(key, _)| key).collect();
        (scan.round, scan.next) = (None, next);
        self.rounds.remove(&round);
        self.continue_scan(now);
    }

    /// Notes that a repaired key has reached the regions, or was saved by a caller.
    pub(super) fn end_repair(&mut self, now: Time) {
        self.comparison.repairs -= 1;
        self.continue_scan(now);
    }

    /// Repairs further keys of the page. After the last one, reads the next page.
    fn continue_scan(&mut self, now: Time) {
        while self.comparison.repairs < REPAIRS_MAX
            && let ComparisonStage::Scanning(scan) = &mut self.comparison.stage
            && let Some(key) = scan.differing.pop()
        {
            self.comparison.repairs += usize::from(self.repair(now, &key));
        }
        let ComparisonStage::Scanning(scan) = &mut self.comparison.stage else {
            return;
        };
        if self.comparison.repairs > 0 || scan.round.is_some() {
            return;
        }
        let (buckets, next) = (scan.buckets, scan.next.take());
        let unfinished = next.as_deref().map_or(BUCKETS, bucket_of);
        let finished = BucketSet::of(|it| buckets.has(it) && it < unfinished);
        for region in &scan.regions {
            self.regions[*region].add_sources(finished);
        }
        match next {
            Some(_) => self.read_page(now, buckets, next),
            None => self.end_comparison(now),
        }
    }

    fn read_page(&mut self, now: Time, buckets: BucketSet, from: Option<String>) {
        let question = ShardRead::Heads(Order::Buckets(buckets), from, PAGE_KEYS_MAX as u16);
        let round = self.begin_round(now, RoundPurpose::Scan, self.read_op(question));
        if let ComparisonStage::Scanning(scan) = &mut self.comparison.stage {
            scan.round = Some(round);
        }
    }

    pub(super) fn end_comparison(&mut self, now: Time) {
        if let ComparisonStage::Scanning(Scan {
            round: Some(round), ..
        }) = &self.comparison.stage
        {
            self.rounds.remove(round);
        }
        let shortest = self.timing.retry_interval();
        // Nothing can be read before a majority is open.
        let is_open = self.regions.iter().filter(|it| it.is_open).count() >= self.quorum();
        let pause = 2 * self.comparison.pause * u32::from(is_open);
        self.comparison.pause = pause.clamp(shortest, PAUSE_TERMS_MAX * self.timing.term);
        self.comparison.stage = ComparisonStage::Idle(now.after(self.comparison.pause));
        self.tick_soon(now);
    }
}

impl KnownRegion {
    /// Makes the region a source of those buckets in which it has missed no save.
    fn add_sources(&mut self, agreed: BucketSet) {
        let is_new = |bucket| agreed.has(bucket) && self.candidates.has(bucket);
        self.sources = BucketSet::of(|bucket| self.sources.has(bucket) || is_new(bucket));
    }
}
