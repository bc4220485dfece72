//! The upkeep of an archive: merges small segments, deletes what is older than the setting `keep`,
//! and notices lost objects (H8). `archive/mod.rs` defines the terms.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use super::Archiver;
use crate::archive::ArchiveError;
use crate::archive::catalog::{Catalog, SegmentName, list_bases, list_segments};
use crate::archive::erasures::Erasures;
use crate::journal::{Tick, TickSet};
use crate::os::{random, wall_clock};
use crate::records::WallTime;
use crate::terminal::time;

/// The periods whose segments are merged into one: first those of a minute, then those of an hour.
const MINUTE: Duration = Duration::from_mins(1);
const HOUR: Duration = Duration::from_hours(1);
const LEVEL_MAX: u8 = 2;
/// The most segments of one merge.
const INPUTS_MAX: usize = 64;

/// The state that the upkeep keeps from one round to the next.
#[derive(Default)]
struct UpkeepNotes {
    reloaded: Option<Instant>,
    /// The segments that a merge could not read, with the number of failed attempts. One failure
    /// does not prove damage, because an erasure may have replaced the segment during the read.
    damaged: BTreeMap<String, usize>,
    /// The ticks within `keep` whose segments have vanished while this command ran.
    lost: TickSet,
}

impl Archiver {
    pub(super) async fn keep_in_order(self: Arc<Self>) {
        let mut notes = UpkeepNotes::default();
        loop {
            let done = self.upkeep(&mut notes).await;
            self.note("the upkeep of the archive", done);
            if self.store.config.url.starts_with("s3://") {
                let checked = self.check_versions(wall_clock::now().into()).await;
                self.note("the freeing of old objects", checked);
            }
            // Wait for a random extra time, so that two commands seldom do the same work.
            let now = WallTime::from(wall_clock::now()).0;
            let next_minute = now.next_multiple_of(60_000) - now;
            sleep(Duration::from_millis(
                next_minute + 2_000 + random::u64() % 10_000,
            ))
            .await;
        }
    }

    async fn upkeep(&self, notes: &mut UpkeepNotes) -> Result<(), ArchiveError> {
        let known: BTreeSet<_> = self.state.lock().catalog.segments.keys().cloned().collect();
        let mut listed = list_segments(&self.store, &self.history).await?;
        listed.retain(|name, _| notes.damaged.get(name) <= Some(&1));
        let is_due = notes
            .reloaded
            .is_none_or(|it| it.elapsed() >= self.long_period());
        // Reload the catalog if it may be out of date: another command may have merged or written
        // segments, or some may be lost.
        let has_lost = notes.lost.first().is_some();
        if is_due || has_lost || known.iter().any(|it| !listed.contains_key(it)) {
            self.reload(notes).await?;
        }
        // Merge even if the deletion of old objects fails, because each segment costs its readers
        // memory.
        let expired = if is_due {
            self.expire().await
        } else {
            Ok(false)
        };
        if matches!(expired, Ok(true)) {
            self.reload(notes).await?;
        }
        if is_due && expired.is_ok() {
            notes.reloaded = Some(Instant::now());
        }
        listed.retain(|name, _| self.state.lock().catalog.segments.contains_key(name));
        for (output, inputs) in self.due_merges(listed) {
            match self.merge(output, inputs).await {
                Err(ArchiveError::Missing(_)) => {}
                Err(ArchiveError::Damaged(name)) => *notes.damaged.entry(name).or_default() += 1,
                merged => merged?,
            }
        }
        let catalog = &self.state.lock().catalog;
        if let Some(error) = catalog.unreadable.values().next() {
            return Err(error.clone());
        }
        let Some(span) = notes.lost.first().zip(notes.lost.last()) else {
            return expired.map(drop);
        };
        let [first, last] = <[Tick; 2]>::from(span).map(|it| time(catalog.coverage.time_of(it).0));
        Err(format!(
            "the objects from {first} to {last} have vanished from the store; check its volume or the rules of its bucket, and put them back or restart the command"
        ).into())
    }

    /// Reads the catalog from the store again. A lost object then shows as a gap, which causes new
    /// bases to be taken.
    async fn reload(&self, notes: &mut UpkeepNotes) -> Result<(), ArchiveError> {
        self.state.lock().written = Catalog::default();
        let damaged = notes
            .damaged
            .iter()
            .filter(|it| *it.1 > 1)
            .map(|it| it.0.clone());
        let damaged = damaged
            .map(|it| (it.clone(), ArchiveError::Damaged(it)))
            .collect();
        let mut catalog = Catalog {
            history: self.history.clone(),
            unreadable: damaged,
            ..Catalog::default()
        };
        catalog.read_listed(&self.store, WallTime(0)).await?;
        let bases = list_bases(&self.store, &self.history).await?;
        catalog.retain_bases(|it| bases.contains_key(it));
        let mut state = self.state.lock();
        catalog.coverage.add(&state.written.coverage);
        catalog.segments.extend(state.written.segments.clone());
        let horizon = WallTime::from(wall_clock::now()).before(self.store.config.keep);
        notes.lost.add(&state.coverage().followed());
        let kept = notes
            .lost
            .within(state.coverage().tick_at(horizon), Tick::MAX);
        notes.lost = kept.without(&catalog.coverage.followed());
        state.catalog = catalog;
        state.update_newest();
        Ok(())
    }

    /// Returns the merges that are due, each as its output and its inputs. A merge combines the
    /// segments of one period that is over.
    fn due_merges(
        &self,
        segments: BTreeMap<String, SegmentName>,
    ) -> Vec<(SegmentName, Vec<String>)> {
        let (now, mut groups) = (
            WallTime::from(wall_clock::now()),
            BTreeMap::<_, Vec<_>>::new(),
        );
        for (name, SegmentName { level, time }) in segments {
            let (period, wait) = if level == 0 {
                (MINUTE, Duration::ZERO)
            } else {
                (self.long_period(), MINUTE)
            };
            let end = (time.0 + 1).next_multiple_of(WallTime(0).after(period).0);
            if WallTime(end).after(wait) <= now {
                groups.entry((level, end)).or_default().push((time, name));
            }
        }
        let mut merges = Vec::new();
        for ((level, _), group) in groups {
            for inputs in group
                .chunks(INPUTS_MAX)
                .filter(|it| level < LEVEL_MAX || it.len() > 1)
            {
                let time = inputs.iter().map(|it| it.0).max().unwrap_or(now);
                let output = SegmentName {
                    level: LEVEL_MAX.min(level + 1),
                    time,
                };
                merges.push((output, inputs.iter().map(|it| it.1.clone()).collect()));
            }
        }
        merges
    }

    async fn merge(&self, output: SegmentName, inputs: Vec<String>) -> Result<(), ArchiveError> {
        let (store, name, mut sum) = (
            &self.store,
            output.in_history(&self.history),
            Catalog::default(),
        );
        let are_all_there = sum.read(store, inputs.clone()).await?;
        if let Some((_, error)) = sum.unreadable.pop_first() {
            return Err(error);
        } else if !are_all_there {
            return Ok(());
        }
        let erasures = Erasures::load(store).await?;
        erasures
            .copy(inputs.clone(), &name, &sum.coverage, 0)
            .await?;
        // Remove the keys that were erased during the merge. An `erase` command that begins from
        // now on will find the new segment in the store, and rewrite it.
        let later = Erasures::load(store).await?;
        if later.names != erasures.names {
            later.rewrite(&name, 0).await?;
        }
        self.state
            .lock()
            .catalog
            .add_merged(name, &sum.coverage, &inputs);
        // Deletes all inputs at once, because a reader that misses an input must begin again.
        try_join_all(inputs.iter().map(|it| store.delete(it))).await?;
        Ok(())
    }

    /// Deletes the objects that no moment within `keep` needs. Returns whether there were any.
    async fn expire(&self) -> Result<bool, ArchiveError> {
        self.store_keep().await?;
        let Some((now, first)) = self.first_needed() else {
            return Ok(false);
        };
        let (store, listed) = (
            &self.store,
            list_segments(&self.store, &self.history).await?,
        );
        let mut old = Vec::new();
        for (name, it) in listed {
            let last = self
                .state
                .lock()
                .catalog
                .segments
                .get(&name)
                .map(|it| it.last);
            old.extend(Some((last.unwrap_or(it.time.0), name)).filter(|it| it.0 < first));
        }
        // Delete the oldest segment first, so that the rest has no hole if the command is killed.
        old.sort();
        for (_, name) in &old {
            store.delete(name).await?;
        }
        let rest = Catalog::load(store, self.history.clone(), WallTime(0)).await?;
        let named = rest.base_names();
        for (name, began) in list_bases(store, &self.history).await? {
            if began < first && !named.contains(&name) {
                store.delete(&name).await?;
            }
        }
        if self.expire_other_histories(now).await? {
            let oldest = rest.coverage.followed().first().unwrap_or(0).min(first);
            for (name, _) in Erasures::load(store)
                .await?
                .names
                .iter()
                .filter(|it| *it.1 < oldest)
            {
                store.delete(name).await?;
            }
        }
        Ok(!old.is_empty())
    }

    /// Returns the end of the period `keep`, and the first tick that the moments in that period
    /// need. The period counts back from the newest moment, or from now if that is earlier. So
    /// neither a long gap nor a clock that is ahead can make the command delete the whole archive.
    fn first_needed(&self) -> Option<(WallTime, Tick)> {
        let state = self.state.lock();
        let (coverage, parts) = (state.coverage(), state.coverage().parts());
        let now = coverage
            .time_of(state.newest?)
            .min(wall_clock::now().into());
        let horizon = now.before(self.store.config.keep);
        let since = coverage.tick_at(horizon);
        let bases = parts.chunks(1).filter_map(|part| {
            let oldest = coverage.moments(part).within(since, Tick::MAX).first()?;
            coverage.bases_for(&part[0], oldest).next()
        });
        let first = bases.map(|(base, _)| base.began).min()?;
        Some((now, first.min(since)))
    }

    fn long_period(&self) -> Duration {
        HOUR.min(self.store.config.keep)
    }
}
