//! The time of the regions, from the wall clocks of their voters (K12). Pure: the caller says the
//! time of its own monotonic clock.
//!
//! A region has passed the time that a majority of its voters has passed. The cluster has passed
//! the time that a majority of the regions has passed. An answer is under way for a while, so each
//! time is known only as an interval. A clock that was never heard may show anything.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::RegionName;
use crate::records::WallTime;

/// Two clocks differ by at most one part in so many: 500 ppm, the greatest slew of NTP.
const DRIFT_PARTS: u64 = 2_000;
/// Times that differ by at most so many milliseconds count as equal.
const TOLERANCE: u64 = 1_000;

/// The last answers of all voters. A scope is one region, or `None` for all.
#[derive(Debug)]
pub(super) struct ClockTable {
    regions: BTreeMap<RegionName, BTreeMap<String, Option<ClockSample>>>,
    /// The last results for each scope, behind which its time does not go back.
    told: BTreeMap<Option<RegionName>, Interval>,
}

/// A voter's clock has shown `time` between the instants `asked` and `answered`.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockSample {
    pub(super) time: WallTime,
    pub(super) asked: Duration,
    pub(super) answered: Duration,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Interval {
    earliest: u64,
    latest: u64,
}

impl ClockTable {
    pub(super) fn new(regions: impl IntoIterator<Item = RegionName>) -> Self {
        let regions = regions.into_iter().map(|name| (name, BTreeMap::new()));
        Self {
            regions: regions.collect(),
            told: BTreeMap::new(),
        }
    }

    /// Changes the regions whose clocks count.
    pub(super) fn set_regions(&mut self, regions: impl IntoIterator<Item = RegionName>) {
        let mut before = std::mem::take(&mut self.regions);
        for name in regions {
            let voters = before.remove(&name).unwrap_or_default();
            self.regions.insert(name, voters);
        }
    }

    /// Notes the answer of a node, which names the voters of its region. Returns whether the answer
    /// is news: it does not follow from the node's earlier ones.
    pub(super) fn handle_answer(
        &mut self,
        region: &RegionName,
        node: &str,
        voters: impl IntoIterator<Item = String>,
        sample: ClockSample,
    ) -> bool {
        let Some(known) = self.regions.get_mut(region) else {
            return false;
        };
        let mut before = std::mem::take(known);
        for voter in voters {
            let sample = before.remove(&voter).flatten();
            known.insert(voter, sample);
        }
        let is_news = known.get_mut(node).is_some_and(|last| {
            let expected = Interval::of(last.replace(sample), sample.answered);
            expected.earliest.abs_diff(sample.time.0) > TOLERANCE
        });
        is_news || !before.is_empty()
    }

    /// Returns the time that has surely passed; 0 until a majority was heard. It never goes back.
    pub(super) fn passed(&mut self, now: Duration, scope: Option<&RegionName>) -> WallTime {
        let earliest = self.interval(now, scope).earliest;
        let told = self.told.entry(scope.cloned()).or_default();
        told.earliest = told.earliest.max(earliest);
        WallTime(told.earliest)
    }

    /// Returns the latest time that it may be, or the `own` time until a majority was heard.
    pub(super) fn latest(
        &mut self,
        now: Duration,
        scope: Option<&RegionName>,
        own: WallTime,
    ) -> WallTime {
        let latest = match self.interval(now, scope).latest {
            u64::MAX => own.0,
            latest => latest,
        };
        let told = self.told.entry(scope.cloned()).or_default();
        // A faster answer must not reorder two reminders. A guess that was far off must not last.
        if latest > told.latest || told.latest - latest > TOLERANCE {
            told.latest = latest;
        }
        WallTime(told.latest.max(told.earliest))
    }

    /// Returns whether further answers would hardly change the time.
    pub(super) fn is_settled(&self, now: Duration, scope: Option<&RegionName>) -> bool {
        let interval = self.interval(now, scope);
        interval.latest - interval.earliest <= TOLERANCE
    }

    fn interval(&self, now: Duration, scope: Option<&RegionName>) -> Interval {
        let regions = self.regions.iter();
        let regions = regions.filter(|(name, _)| scope.is_none_or(|only| only == *name));
        Interval::of_majority(regions.map(|(_, voters)| {
            Interval::of_majority(voters.values().map(|sample| Interval::of(*sample, now)))
        }))
    }
}

impl Interval {
    const UNKNOWN: Self = Self {
        earliest: 0,
        latest: u64::MAX,
    };

    fn of(sample: Option<ClockSample>, now: Duration) -> Self {
        let since = |then| now.saturating_sub(then).as_millis() as u64;
        sample.map_or(Self::UNKNOWN, |sample| {
            let (least, most) = (since(sample.answered), since(sample.asked));
            Self {
                earliest: sample.time.0.saturating_add(least - least / DRIFT_PARTS),
                // The time and the duration were both rounded down.
                latest: sample.time.0.saturating_add(most + most / DRIFT_PARTS + 2),
            }
        })
    }

    /// Returns the time that a majority of these clocks has passed.
    fn of_majority(clocks: impl Iterator<Item = Self>) -> Self {
        let mut clocks: Vec<_> = clocks.collect();
        let Some(minority) = clocks.len().checked_sub(1).map(|others| others / 2) else {
            return Self::UNKNOWN;
        };
        let mut median =
            |end: fn(&Self) -> u64| end(clocks.select_nth_unstable_by_key(minority, end).1);
        Self {
            earliest: median(|it| it.earliest),
            latest: median(|it| it.latest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_800_000_000_000;
    const YEAR: u64 = 365 * 24 * 3_600_000;
    const ANSWERED: Duration = Duration::from_millis(100);

    fn region(index: usize) -> RegionName {
        RegionName::new(&format!("r{index}")).expect("a valid name")
    }

    /// Returns a table that has heard these clocks of each region's voters. 0 is no answer.
    fn table(clocks: &[&[u64]]) -> ClockTable {
        let mut table = ClockTable::new((0..clocks.len()).map(region));
        hear(&mut table, clocks);
        table
    }

    fn hear(table: &mut ClockTable, clocks: &[&[u64]]) -> bool {
        let mut is_news = false;
        for (index, times) in clocks.iter().enumerate() {
            for (voter, time) in times.iter().enumerate().filter(|(_, time)| **time > 0) {
                let sample = ClockSample {
                    time: WallTime(*time),
                    asked: Duration::ZERO,
                    answered: ANSWERED,
                };
                let voters = (0..times.len()).map(|it| it.to_string());
                is_news |= table.handle_answer(&region(index), &voter.to_string(), voters, sample);
            }
        }
        is_news
    }

    fn read(table: &mut ClockTable, scope: Option<&RegionName>) -> (u64, u64) {
        let latest = table.latest(ANSWERED, scope, WallTime(7));
        (table.passed(ANSWERED, scope).0, latest.0)
    }

    #[test]
    fn one_clock_or_region_that_is_wrong_or_silent_changes_nothing() {
        for odd in [NOON, NOON + YEAR, NOON - YEAR, u64::MAX, 0] {
            let one_region = table(&[&[NOON, odd, NOON]]);
            let three = table(&[&[odd, odd, odd], &[NOON], &[NOON, NOON, odd]]);
            for mut table in [one_region, three] {
                assert_eq!(read(&mut table, None), (NOON, NOON + 102));
                assert!(table.is_settled(ANSWERED, None));
            }
        }
    }

    #[test]
    fn half_of_the_regions_is_no_majority() {
        let mut table = table(&[&[NOON + YEAR], &[NOON + YEAR], &[NOON], &[NOON]]);
        assert_eq!(read(&mut table, None).0, NOON);
    }

    #[test]
    fn a_region_that_is_alone_knows_only_its_own_time() {
        let mut table = table(&[&[NOON, NOON, 0], &[0], &[0]]);
        assert_eq!(read(&mut table, None), (0, 7));
        assert_eq!(read(&mut table, Some(&region(0))), (NOON, NOON + 102));
    }

    #[test]
    fn two_clocks_that_disagree_make_nothing_early_and_the_third_decides() {
        let mut table = table(&[&[NOON], &[NOON + YEAR], &[0]]);
        assert_eq!(read(&mut table, None), (NOON, NOON + YEAR + 102));
        assert!(!table.is_settled(ANSWERED, None));
        assert!(hear(&mut table, &[&[0], &[0], &[NOON]]));
        assert_eq!(read(&mut table, None), (NOON, NOON + 102));
    }

    #[test]
    fn time_goes_on_without_answers_and_never_goes_back() {
        let mut table = table(&[&[NOON]]);
        let before = read(&mut table, None);
        assert!(!hear(&mut table, &[&[NOON - 50]]));
        assert_eq!(read(&mut table, None), before);

        let later = table.passed(ANSWERED + Duration::from_secs(2_000), None);
        assert_eq!(later.0, NOON - 50 + 1_999_000);
        assert!(hear(&mut table, &[&[NOON - YEAR]]));
        assert_eq!(read(&mut table, None), (later.0, later.0));
    }
}
