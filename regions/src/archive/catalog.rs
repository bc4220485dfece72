//! [`Catalog`]: the list of the segments of one history, and their combined coverage, which says
//! what can be restored from them. `archive/mod.rs` defines the terms.
//!
//! A *history* has the objects of one cluster. A cluster that replaces a lost one begins a new
//! history. The objects have these names:
//!
//! ```text
//! HISTORY/segments/LEVEL-TIME-ID     a segment: the saves of a period
//! HISTORY/bases/TICK-ID              a base: a full copy of a shard or a singleton
//! HISTORY/keep                       the seconds for which the history is kept after its end
//! erased/..                          an erased key; see `erasures`
//! ```
//! `LEVEL` is 0 for a new segment, and rises when segments are merged. `TIME` is the wall-clock
//! time at which `quorate archive run` wrote the segment's newest item. `TICK` is the tick at which
//! the copy began, and `ID` is random.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use tokio::time::sleep;

use super::coverage::{ArchiveBase, Coverage};
use super::error::{ATTEMPTS_MAX, ArchiveError, LIST_PAUSE};
use super::objects::{ArchiveStore, REQUESTS_MAX, StoredObject};
use crate::journal::Tick;
use crate::os::random;
use crate::records::WallTime;

#[derive(Default)]
pub(super) struct Catalog {
    pub(super) history: String,
    pub(super) coverage: Coverage,
    pub(super) segments: BTreeMap<String, SegmentTicks>,
    /// The segments whose summaries cannot be read, with the reasons.
    pub(super) unreadable: BTreeMap<String, ArchiveError>,
}

#[derive(Clone, Copy)]
pub(super) struct SegmentTicks {
    items: Option<(Tick, Tick)>,
    /// The last tick of which the segment says anything.
    pub(super) last: Tick,
}

/// The parts of the name of a segment.
#[derive(Clone, Copy)]
pub(super) struct SegmentName {
    /// The number of merges that its items have been through.
    pub(super) level: u8,
    pub(super) time: WallTime,
}

impl Catalog {
    /// Reads all histories, oldest first, without the segments that were written before `since`.
    pub(super) async fn load_all(
        store: &Arc<ArchiveStore>,
        since: WallTime,
    ) -> Result<Vec<Self>, ArchiveError> {
        let mut all = Vec::new();
        for history in histories(store).await? {
            all.push(Self::load(store, history, since).await?);
        }
        all.retain(|it| !it.segments.is_empty() || !it.unreadable.is_empty());
        // If no segment at all can be read, the encryption key is most likely wrong.
        if all.iter().all(|it| it.segments.is_empty())
            && let Some(error) = all.iter().flat_map(|it| it.unreadable.values()).next()
        {
            return Err(error.clone());
        }
        all.sort_by_key(|it| {
            it.coverage
                .followed()
                .last()
                .map(|tick| it.coverage.time_of(tick))
        });
        Ok(all)
    }

    pub(super) async fn load(
        store: &Arc<ArchiveStore>,
        history: String,
        since: WallTime,
    ) -> Result<Self, ArchiveError> {
        let mut catalog = Self {
            history,
            ..Self::default()
        };
        catalog.read_listed(store, since).await?;
        Ok(catalog)
    }

    /// Reads the summaries of the segments written since `since`, except those known to be
    /// unreadable.
    pub(super) async fn read_listed(
        &mut self,
        store: &Arc<ArchiveStore>,
        since: WallTime,
    ) -> Result<(), ArchiveError> {
        for _ in 0..ATTEMPTS_MAX {
            let mut listed = list_segments(store, &self.history).await?;
            (self.segments, self.coverage) = Default::default();
            self.unreadable.retain(|name, _| listed.contains_key(name));
            listed.retain(|name, it| it.time >= since && !self.unreadable.contains_key(name));
            // A segment that has vanished since the listing was merged into another segment, which
            // the next listing will show.
            if self.read(store, listed.into_keys().collect()).await? {
                return Ok(());
            }
            sleep(LIST_PAUSE).await;
        }
        Err(
            "the segments of the archive keep changing while they are read; try again"
                .to_owned()
                .into(),
        )
    }

    /// Adds the summaries of these segments. Returns whether all of them were there.
    pub(super) async fn read(
        &mut self,
        store: &Arc<ArchiveStore>,
        names: Vec<String>,
    ) -> Result<bool, ArchiveError> {
        let reading: Vec<_> = names
            .into_iter()
            .map(|it| summary(Arc::clone(store), it))
            .collect();
        let (mut reading, mut is_whole) = (stream::iter(reading).buffered(REQUESTS_MAX), true);
        while let Some((name, summary)) = reading.next().await {
            match summary {
                Ok(coverage) => self.add(name, &coverage),
                Err(ArchiveError::Missing(_)) => is_whole = false,
                Err(error @ ArchiveError::Other(_)) => return Err(error),
                Err(error) => drop(self.unreadable.insert(name, error)),
            }
        }
        Ok(is_whole)
    }

    pub(super) fn add(&mut self, name: String, coverage: &Coverage) {
        self.add_merged(name, coverage, &[]);
        self.coverage.add(coverage);
    }

    /// Records a merged segment, and forgets the `inputs` from which it was made.
    pub(super) fn add_merged(&mut self, name: String, coverage: &Coverage, inputs: &[String]) {
        let leases = coverage
            .leases
            .values()
            .map(|it| it.held_to.max(it.last_note));
        let bases = coverage.bases.values().flatten().map(|it| it.ended);
        let ticks = SegmentTicks {
            items: coverage.item_ticks,
            last: leases
                .chain(bases)
                .chain(coverage.followed().last())
                .max()
                .unwrap_or(0),
        };
        for input in inputs {
            self.segments.remove(input);
        }
        self.segments.insert(name, ticks);
    }

    /// Returns the segments that may have items with ticks from `first` to `last`.
    pub(super) fn segments_with(&self, first: Tick, last: Tick) -> Vec<String> {
        let overlaps = |it: &SegmentTicks| it.items.is_some_and(|it| it.0 <= last && it.1 >= first);
        let segments = self.segments.iter().filter(|it| overlaps(it.1));
        segments.map(|(name, _)| name.clone()).collect()
    }

    /// Returns whether the newest segment is unreadable. Such a loss does not show as a hole
    /// between the ticks of other segments.
    pub(super) fn has_unreadable_end(&self) -> bool {
        let time = |name: &String| SegmentName::parse(name).map(|it| it.time);
        self.unreadable.keys().map(time).max() >= self.segments.keys().map(time).max()
    }

    /// Returns the reason why a segment that was written after this time cannot be read.
    pub(super) fn unreadable_after(&self, time: WallTime) -> Option<&ArchiveError> {
        let is_later = |name: &str| SegmentName::parse(name).is_some_and(|it| it.time > time);
        Some(self.unreadable.iter().find(|it| is_later(it.0))?.1)
    }

    /// Returns whether the object `name` is a base that a restore to this tick can do without,
    /// because another base of the same shard or singleton serves too.
    pub(super) fn can_spare(&self, name: &str, tick: Tick) -> bool {
        self.coverage.bases.iter().any(|(part, bases)| {
            let is_named = |it: &ArchiveBase| self.base_name(*it) == name;
            let mut serving = self.coverage.bases_for(part, tick);
            bases.iter().any(is_named) && serving.any(|it| !is_named(&it.0))
        })
    }

    /// Forgets each base for whose object name `fits` returns false.
    pub(super) fn retain_bases(&mut self, fits: impl Fn(&str) -> bool) {
        for bases in self.coverage.bases.values_mut() {
            bases.retain(|it| fits(&base_name(&self.history, *it)));
        }
    }

    pub(super) fn base_names(&self) -> BTreeSet<String> {
        let bases = self.coverage.bases.values().flatten();
        bases.map(|it| self.base_name(*it)).collect()
    }

    pub(super) fn base_name(&self, base: ArchiveBase) -> String {
        base_name(&self.history, base)
    }
}

impl SegmentName {
    /// Returns a name that no other segment has.
    pub(super) fn in_history(self, history: &str) -> String {
        let (level, time, id) = (self.level, self.time.0, random::u64());
        format!("{history}/segments/{level}-{time:013}-{id:016x}")
    }

    fn parse(name: &str) -> Option<Self> {
        let mut parts = name.rsplit('/').next()?.splitn(3, '-');
        let (level, time) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        // An interrupted copy may leave a file whose name has a further ending.
        let time = WallTime(time);
        is_id(parts.next()?).then_some(Self { level, time })
    }
}

pub(super) async fn histories(store: &ArchiveStore) -> Result<Vec<String>, ArchiveError> {
    let mut folders = store.folders().await?;
    // The root of a volume may have folders such as `lost+found`.
    folders.retain(|it| it.rsplit_once('-').is_some_and(|it| is_id(it.1)));
    Ok(folders)
}

/// Returns the name of the cluster whose history this is. A history is called `CLUSTER-ID`.
pub(super) fn cluster_of(history: &str) -> &str {
    history.rsplit_once('-').map_or(history, |it| it.0)
}

pub(super) async fn list_segments(
    store: &ArchiveStore,
    history: &str,
) -> Result<BTreeMap<String, SegmentName>, ArchiveError> {
    let names = store
        .list(&format!("{history}/segments"))
        .await?
        .into_iter();
    Ok(names
        .filter_map(|it| SegmentName::parse(&it).map(|parts| (it, parts)))
        .collect())
}

/// Lists the bases in the store with their first ticks, including those that no segment mentions.
pub(super) async fn list_bases(
    store: &ArchiveStore,
    history: &str,
) -> Result<BTreeMap<String, Tick>, ArchiveError> {
    let began = |name: &str| {
        let (tick, id) = name.rsplit('/').next()?.split_once('-')?;
        tick.parse().ok().filter(|_| is_id(id))
    };
    let names = store.list(&format!("{history}/bases")).await?.into_iter();
    Ok(names
        .filter_map(|it| began(&it).map(|tick| (it, tick)))
        .collect())
}

pub(super) fn base_name(history: &str, base: ArchiveBase) -> String {
    format!("{history}/bases/{:013}-{:016x}", base.began, base.id)
}

fn is_id(text: &str) -> bool {
    text.len() == 16 && text.bytes().all(|it| it.is_ascii_hexdigit())
}

async fn summary(
    store: Arc<ArchiveStore>,
    name: String,
) -> (String, Result<Coverage, ArchiveError>) {
    let read = async {
        StoredObject::open(store, name.clone())
            .await?
            .summary()
            .await
    };
    let summary = read.await;
    (name, summary)
}
