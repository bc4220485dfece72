//! Takes a backup from snapshots: reads the parts (shards and singletons) of some names from their
//! holders, a few at a time, and writes them as one file (B1 to B3).

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Seek as _, Write as _};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::PROGRESS_EVERY;
use super::holders::{ClusterData, Failures, Holders};
use super::upgrade::MarkedMoment;
use crate::Config;
use crate::backup::format::SealedFile;
use crate::backup::format::lines::{Counts, FileHeader, Line, VERSION, write_line};
use crate::backup::format::reader::{ItemCheck, no_temporary};
use crate::backup::format::writer::BackupWriter;
use crate::backup::protocol::{
    BackupError, BackupItem, BackupRequest, ItemPage, NameKind, PageRequest, Part,
};
use crate::id::SingletonScope;
use crate::lease::RegionSet;
use crate::os::wall_clock;
use crate::terminal::size;

/// The most parts that are read at once.
pub(super) const READERS_MAX: usize = 8;

/// The size at which a `Segment` spills from memory into a temporary file.
const SEGMENT_BYTES_MAX: usize = 4 << 20;

/// A buffer with the lines of complete actors. If the holder changes in the middle of an actor, the
/// buffer is discarded and read again, so the backup never gets half an actor.
struct Segment(SealedFile, ItemCheck);

/// The result of writing all actors of a backup, whose final lines are still to be written.
pub(crate) struct Taken {
    pub(crate) counts: Counts,
    /// The keys that the operator has asked for, and that were not found under any name.
    pub(crate) missing: BTreeSet<String>,
}

/// Reads one part.
struct PartReader {
    holders: Arc<Holders>,
    part: Part,
    kind: NameKind,
    moment: Option<MarkedMoment>,
    segments: mpsc::Sender<Segment>,
}

pub(crate) fn unserved(name: &str, survey: &ClusterData) -> String {
    format!(
        "{name} may have saved data, and no live node runs it; start such a node, list it in node.retired, or add --skip {name}{}",
        survey.silent
    )
}

pub(crate) fn header(
    config: &Config,
    regions: &RegionSet,
    names: BTreeMap<String, NameKind>,
    keys: BTreeSet<String>,
) -> FileHeader {
    FileHeader {
        quorate_backup: VERSION,
        cluster: config.cluster.name.to_string(),
        config_version: regions.version.0,
        groups: regions.regions.values().map(ToString::to_string).collect(),
        began_at: wall_clock::now().into(),
        exact: false,
        names,
        keys,
        confined: BTreeMap::new(),
    }
    .with_confinements(config)
}

/// Writes the header of a backup, and the actors that it describes.
pub(super) async fn take(
    holders: &Arc<Holders>,
    header: &FileHeader,
    moment: Option<MarkedMoment>,
    max_rate: u32,
    writer: &mut BackupWriter<'_, '_>,
) -> Result<Taken, String> {
    let mut jobs = jobs(header);
    write_line(writer, header).map_err(unwritten)?;
    let (mut readers, (segments, mut finished)) = (JoinSet::new(), mpsc::channel(1));
    let (mut counts, all, mut shown) = (Counts::default(), jobs.len(), Instant::now());
    let (mut next_write, mut missing) = (Instant::now(), header.keys.clone());
    while !jobs.is_empty() || !readers.is_empty() || !finished.is_empty() {
        while readers.len() < READERS_MAX
            && let Some((part, keys)) = jobs.pop()
        {
            readers.spawn(
                PartReader {
                    holders: Arc::clone(holders),
                    kind: header.names[&part.name],
                    part,
                    moment,
                    segments: segments.clone(),
                }
                .run(keys),
            );
        }
        tokio::select! {
            biased;
            () = sleep_until(shown + PROGRESS_EVERY) => {
                let (done, amounts) = (all - jobs.len() - readers.len(), amounts(counts, writer.bytes));
                writer.printer.progress(format_args!("read {done} of {all} shards and singletons: {amounts}"));
                shown = Instant::now();
            }
            Some(ended) = readers.join_next() => ended.map_err(|it| it.to_string())??,
            Some(Segment(mut lines, items)) = segment_at(next_write, &mut finished) => {
                let bytes = lines.rewind().and_then(|()| io::copy(&mut lines, writer)).map_err(unwritten)?;
                next_write = Instant::now() + time_for(bytes, max_rate);
                counts.actors += items.counts.actors;
                counts.entries += items.counts.entries;
                // Each key that the operator has named is read into a segment of its own, so
                // looking at the last key of each segment finds them all.
                for key in items.last_keys.values() {
                    missing.remove(key);
                }
            }
        }
    }
    Ok(Taken { counts, missing })
}

impl Taken {
    /// Writes the final lines of the backup, and returns a summary of its size.
    pub(super) fn finish(self, mut writer: BackupWriter<'_, '_>) -> Result<String, String> {
        let (counts, ended_at) = (self.counts, wall_clock::now().into());
        write_line(&mut writer, &Line::End { counts, ended_at }).map_err(unwritten)?;
        Ok(amounts(counts, writer.finish().map_err(unwritten)?))
    }
}

#[allow(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
fn unwritten(error: io::Error) -> String {
    format!("it cannot be written: {error}")
}

/// Returns the next segment, but not before this time. Meanwhile the readers wait.
async fn segment_at(time: Instant, finished: &mut mpsc::Receiver<Segment>) -> Option<Segment> {
    if time > Instant::now() {
        sleep_until(time).await;
    }
    finished.recv().await
}

/// Returns how long `bytes` take at `rate` MiB a second. A rate of 0 means no limit.
pub(crate) fn time_for(bytes: u64, rate: u32) -> Duration {
    (Duration::from_secs(bytes) / (1 << 20))
        .checked_div(rate)
        .unwrap_or_default()
}

impl PartReader {
    /// Reads these keys, or all keys if there are none.
    async fn run(self, keys: Vec<String>) -> Result<(), String> {
        let first = PageRequest {
            is_one_key: !keys.is_empty(),
            ..self
                .moment
                .map(MarkedMoment::first_page)
                .unwrap_or_default()
        };
        for key in keys
            .into_iter()
            .chain((!first.is_one_key).then(String::new))
        {
            let mut next = Some(PageRequest {
                key,
                ..first.clone()
            });
            while let Some(start) = next {
                next = self.read_segment(start).await?;
            }
        }
        if self.moment.is_some() {
            MarkedMoment::close(&self.holders, &self.part).await;
        }
        Ok(())
    }

    /// Reads pages into one segment until a page ends at the end of an actor. Returns the start of
    /// the next page.
    async fn read_segment(&self, start: PageRequest) -> Result<Option<PageRequest>, String> {
        let (mut segment, mut request) = (Segment::new(), start.clone());
        let (mut failures, mut restarts) = (Failures::default(), Failures::default());
        loop {
            let holder = self.holders.of(&self.part).await?;
            match holder
                .ask(&BackupRequest::Read(self.part.clone(), request.clone()))
                .await
            {
                Ok(ItemPage { items, next }) => {
                    segment.add(&self.part, self.kind, items)?;
                    failures = Failures::default();
                    match next {
                        Some(next) if next.entry.is_some() => request = next,
                        next => return Ok(self.segments.send(segment).await.ok().and(next)),
                    }
                }
                Err(error @ BackupError::Transient(_)) => {
                    self.holders
                        .recover(&self.part, &error, &mut failures)
                        .await?;
                }
                Err(error) => {
                    if self.moment.is_some() {
                        MarkedMoment::check_kept(&self.part, &error)?;
                    }
                    self.holders
                        .recover(&self.part, &error, &mut restarts)
                        .await?;
                    (segment, request) = (Segment::new(), start.clone());
                }
            }
        }
    }
}

impl Segment {
    fn new() -> Self {
        Self(SealedFile::new(SEGMENT_BYTES_MAX), ItemCheck::default())
    }

    fn add(&mut self, part: &Part, kind: NameKind, items: Vec<BackupItem>) -> Result<(), String> {
        let mut lines = Vec::new();
        for item in items {
            // Check each item now. Otherwise the backup would seem complete, but every restore
            // would refuse it.
            if !self.1.admit(part, kind, &item) {
                return Err(format!(
                    "the data of {} {:?} is damaged",
                    part.name,
                    self.1.last_key(part)
                ));
            }
            write_line(&mut lines, &Line::of(&part.name, item)).map_err(|it| it.to_string())?;
        }
        self.0
            .write_all(&lines)
            .map_err(|it| no_temporary(&it).to_string())
    }
}

/// Returns the names that have a holder or saved data, and the regional names of the regions that
/// do not answer.
pub(crate) fn names_with_data(
    config: &Config,
    survey: &ClusterData,
    regions: &RegionSet,
) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (_, node) in &survey.nodes {
        names.extend(node.stored.iter().cloned());
        names.extend(
            node.names
                .iter()
                .filter(|(_, it)| !it.held.is_empty())
                .map(|(name, _)| name.clone()),
        );
    }
    for (name, section) in config
        .singletons
        .iter()
        .filter(|(_, it)| it.scope == SingletonScope::Regional)
    {
        let silent = section
            .home
            .iter()
            .filter(|it| regions.regions.contains_key(*it) && !survey.has_region(it.as_str()));
        names.extend(silent.map(|region| format!("region:{region}/{name}")));
    }
    names
}

/// Returns the parts with their chosen keys. Singletons come last, so that they are popped and read
/// first. Data can be read only from a lease holder, and a node whose singleton fails to start
/// keeps that lease only briefly.
pub(crate) fn jobs(header: &FileHeader) -> Vec<(Part, Vec<String>)> {
    let mut jobs = Vec::new();
    for (name, kind) in &header.names {
        for shard in 0..kind.parts() {
            let is_own = |key: &&String| kind.can_have_key(key) && kind.shard_of(key) == shard;
            let keys: Vec<_> = header.keys.iter().filter(is_own).cloned().collect();
            if header.keys.is_empty() || !keys.is_empty() {
                jobs.push((
                    Part {
                        name: name.clone(),
                        shard,
                    },
                    keys,
                ));
            }
        }
    }
    jobs.sort_by_key(|(part, _)| header.names[&part.name] == NameKind::Singleton);
    jobs
}

fn amounts(counts: Counts, bytes: u64) -> String {
    format!(
        "{} actors, {} entries, {}",
        counts.actors,
        counts.entries,
        size(bytes)
    )
}
