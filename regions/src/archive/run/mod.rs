//! `quorate archive run`: keeps an archive up to date, until it is killed. `archive/mod.rs` defines
//! the terms.
//!
//! - `start`: checks the nodes, and finds the history of their cluster.
//! - `follow`: asks the cluster for its names, and each node for its journal.
//! - `segments`: writes what has arrived, each second.
//! - `bases`: copies each part once a day, and after a gap in its notes. `schedule` decides when.
//! - `backup`: runs these tasks on a temporary archive, until that has one moment.
//! - `upkeep`: merges segments, and deletes what is older than `keep`.
//! - `other_histories`: deletes the histories of earlier clusters.
//! - `versions`: notices a bucket that keeps what is deleted.
//!
//! All lasting state is in the store, and each object is either complete or absent. So the command
//! may be killed at any time, and several commands may run at once.

mod backup;
mod bases;
mod follow;
mod other_histories;
mod schedule;
mod segments;
mod start;
mod upkeep;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Mutex, erased};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use self::backup::BackupWork;
pub(crate) use self::backup::take_moment;
use self::segments::SegmentInput;
use super::arguments::RunArguments;
use super::catalog::Catalog;
use super::coverage::{ClusterFacts, Coverage};
use super::error::ArchiveError;
use super::objects::ArchiveStore;
use crate::backup::client::holders::Holders;
use crate::backup::protocol::{BackupRequest, NameKind};
use crate::journal::{ArchiveReport, Tick};
use crate::os::wall_clock;
use crate::records::WallTime;
use crate::terminal::{Printer, time};

/// The time between two looks at the state of the archive.
const REVIEW_EVERY: Duration = Duration::from_secs(1);
/// The command reports a gap if the newest moment is further than this behind the newest notes.
/// Ticks count milliseconds.
const BEHIND_MAX: Tick = 5_000;
/// How long some work may keep failing before the nodes report a problem, even if new moments still
/// appear. The upkeep, which runs once a minute, gets two attempts in this time.
const FAILURE_TIME_MAX: Duration = Duration::from_secs(90);

/// The handles and the state that the tasks of the command share.
struct Archiver {
    holders: Arc<Holders>,
    store: Arc<ArchiveStore>,
    purpose: Purpose,
    history: String,
    inputs: mpsc::Sender<SegmentInput>,
    state: Mutex<ArchiverState>,
}

enum Purpose {
    Archive(Arc<RunArguments>),
    Backup(BackupWork),
}

#[derive(Default)]
struct ArchiverState {
    catalog: Catalog,
    /// The segments that were written since the catalog was last read from the store.
    written: Catalog,
    cluster: ClusterFacts,
    names: BTreeMap<String, NameKind>,
    /// The first tick that each node has not delivered yet.
    positions: BTreeMap<String, Tick>,
    newest: Option<Tick>,
    /// For each kind of work that fails, the time of its first failure and the last reason.
    failures: BTreeMap<String, (Instant, String)>,
    /// The lines that the command prints once, each with whether it has done so.
    announcements: BTreeMap<String, bool>,
    /// Whether the nodes that answer are those of another cluster.
    is_replaced: bool,
}

pub(crate) async fn run(
    holders: &Arc<Holders>,
    store: Arc<ArchiveStore>,
    arguments: RunArguments,
    printer: &mut Printer<'_>,
) -> Result<(), ArchiveError> {
    let arguments = Arc::new(arguments);
    loop {
        let state = start::check(holders, &store, &arguments, printer).await?;
        let (inputs, arrived) = mpsc::channel(1);
        let archiver = Arc::new(Archiver {
            holders: Arc::clone(holders),
            store: Arc::clone(&store),
            purpose: Purpose::Archive(Arc::clone(&arguments)),
            history: state.catalog.history.clone(),
            inputs,
            state: Mutex::new(state),
        });
        keep_history(&archiver, arrived, printer).await;
        if !archiver.state.lock().is_replaced {
            let why =
                "a task of the command has failed; please report it, and start the command again";
            return Err(why.to_owned().into());
        }
        printer.line("another cluster has taken the place of this one, whose history ends here");
    }
}

/// Runs the tasks, and prints each change of their status, until one task ends.
async fn keep_history(
    archiver: &Arc<Archiver>,
    arrived: mpsc::Receiver<SegmentInput>,
    printer: &mut Printer<'_>,
) {
    archiver.state.lock().update_newest();
    let mut tasks = archiver.spawn_tasks(arrived);
    tasks.spawn(erased(Arc::clone(archiver).tell_nodes()));
    let mut shown = BTreeMap::new();
    while tasks.try_join_next().is_none() {
        sleep(REVIEW_EVERY).await;
        let lines = archiver.state.lock().lines();
        let now = time(WallTime::from(wall_clock::now()).0);
        for (subject, line) in &lines {
            // Print a failure only once, although its text may differ with each attempt. The
            // progress line, whose subject is empty, is printed at each change.
            if shown
                .get(subject)
                .is_none_or(|it| subject.is_empty() && it != line)
            {
                printer.line(format_args!("{now} {line}"));
            }
        }
        for subject in shown.keys().filter(|it| !lines.contains_key(*it)) {
            printer.line(format_args!("{now} {subject} works again"));
        }
        shown = lines;
        for (line, is_printed) in &mut archiver.state.lock().announcements {
            if !std::mem::replace(is_printed, true) {
                printer.line(format_args!("{now} {line}"));
            }
        }
    }
}

impl Archiver {
    fn spawn_tasks(self: &Arc<Self>, arrived: mpsc::Receiver<SegmentInput>) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        tasks.spawn(erased(Arc::clone(self).follow_cluster()));
        tasks.spawn(erased(Arc::clone(self).write_segments(arrived)));
        tasks.spawn(erased(Arc::clone(self).take_bases()));
        tasks.spawn(erased(Arc::clone(self).keep_in_order()));
        tasks
    }

    fn backup(&self) -> Option<&BackupWork> {
        match &self.purpose {
            Purpose::Archive(_) => None,
            Purpose::Backup(work) => Some(work),
        }
    }

    /// Returns the time between two looks at the nodes and at the need for bases.
    fn pace(&self) -> Duration {
        self.backup().map_or(REVIEW_EVERY, |_| backup::PACE)
    }

    /// Records the outcome of some work. The command prints one line when the work begins to fail,
    /// and another when it recovers.
    fn note<T>(&self, work: &str, outcome: Result<T, impl ToString>) -> Option<T> {
        let failures = &mut self.state.lock().failures;
        let since = failures.remove(work).map_or_else(Instant::now, |it| it.0);
        if let Err(why) = &outcome {
            failures.insert(work.to_owned(), (since, why.to_string()));
        }
        outcome.ok()
    }

    /// Lets the command print a line, unless it has printed that line before.
    fn announce(&self, line: String) {
        self.state.lock().announcements.entry(line).or_default();
    }

    async fn tell_nodes(self: Arc<Self>) {
        loop {
            let report = self.state.lock().report(&self.store.config.url);
            self.holders
                .tell_all(&BackupRequest::Archived(Some(report)))
                .await;
            sleep(REVIEW_EVERY).await;
        }
    }
}

impl ArchiverState {
    fn coverage(&self) -> &Coverage {
        &self.catalog.coverage
    }

    fn add_segment(&mut self, name: String, coverage: &Coverage) {
        self.written.add(name.clone(), coverage);
        self.catalog.add(name, coverage);
        self.update_newest();
    }

    fn update_newest(&mut self) {
        self.newest = self.coverage().moments(&self.coverage().parts()).last();
    }

    /// Returns the names whose gaps keep the newest moment behind the newest notes, if there are
    /// any.
    fn names_behind(&self) -> Option<String> {
        let coverage = self.coverage();
        let last = coverage.followed().last().unwrap_or(0);
        if self
            .newest
            .is_some_and(|it| it.saturating_add(BEHIND_MAX) >= last)
        {
            return None;
        }
        let since = last.saturating_sub(BEHIND_MAX / 2);
        let mut parts = coverage.parts();
        parts.retain(|it| {
            self.newest.is_none() || coverage.gaps(it).within(since, since).first().is_some()
        });
        let names: BTreeSet<_> = parts.into_iter().map(|it| it.name).collect();
        Some(Vec::from_iter(names).join(", ")).filter(|it| !it.is_empty())
    }

    /// Returns the current status lines by subject. The subject is a kind of work that fails, or is
    /// empty for the progress line.
    fn lines(&self) -> BTreeMap<String, String> {
        let mut lines = BTreeMap::new();
        for (work, (_, why)) in &self.failures {
            lines.insert(
                work.clone(),
                format!("warning: {work} fails, and is tried again: {why}"),
            );
        }
        let names: Vec<_> = self.names.keys().map(String::as_str).collect();
        let names = names.join(", ");
        let progress = match (self.newest, self.names_behind()) {
            (None, _) => format!("copies {names} for the first moment"),
            (Some(_), None) => format!("the archive is up to date for {names}"),
            (Some(tick), Some(behind)) => format!(
                "the archive has a gap in {behind}; its newest moment is {}",
                time(self.coverage().time_of(tick).0)
            ),
        };
        lines.insert(String::new(), progress);
        lines
    }

    fn report(&self, url: &str) -> ArchiveReport {
        let oldest = self.failures.iter().min_by_key(|it| it.1.0);
        let failure = self.failures.get_key_value(segments::WRITING).or(oldest);
        let obstacle = match (failure, self.names_behind()) {
            (Some((work, (_, why))), _) => format!("{work} fails: {why}"),
            (None, Some(names)) => format!(
                "it waits for the holders of {names}, or copies their data; a name that no node runs any more needs `--skip`"
            ),
            (None, None) => {
                "`quorate archive run` gets no answers, or is too slow; read its output".to_owned()
            }
        };
        let newest = self.newest.map(|it| self.coverage().time_of(it));
        ArchiveReport {
            url: url.to_owned(),
            // Round down to the whole second, at which the notes end. The newest tick may be up to
            // a second later than that, which would make the archive seem more up to date than it
            // is.
            newest: newest.map(|it| WallTime(it.0 - it.0 % 1_000)),
            obstacle,
            keeps_failing: failure.is_some_and(|it| it.1.0.elapsed() >= FAILURE_TIME_MAX),
        }
    }
}
