//! Takes a backup at one moment (B4). The command keeps a temporary archive until that has a moment
//! of all parts, and then extracts that moment. A gap costs a further copy of its parts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Archiver, ArchiverState, Purpose};
use crate::archive::catalog::Catalog;
use crate::archive::coverage::ClusterFacts;
use crate::archive::extract::write_moment;
use crate::archive::moment::ChosenMoment;
use crate::archive::{ArchiveError, ArchiveStore};
use crate::backup::client::PROGRESS_EVERY;
use crate::backup::client::holders::Holders;
use crate::backup::client::plan::BackupPlan;
use crate::backup::client::take::{Taken, jobs, time_for};
use crate::backup::format::is_standard;
use crate::backup::format::writer::{BackupWriter, folder_of};
use crate::backup::protocol::{BackupRequest, BasePage, BasePosition};
use crate::id::Part;
use crate::journal::Tick;
use crate::records::WallTime;
use crate::terminal::Printer;

/// The time between two looks at the nodes and at the progress. A node that has just started takes
/// notes only once the command has found it, and each shard that it gets before needs a new copy.
pub(super) const PACE: Duration = Duration::from_millis(100);
/// The most copies of one part.
const COPIES_MAX: usize = 10;
/// The most beginnings of one backup.
const PLANS_MAX: usize = 4;
/// The time without a moment after which the command gives up, if nothing is copied meanwhile.
const IDLE_MAX: Duration = Duration::from_secs(90);
const HISTORY: &str = "backup";

/// The parts of a backup, and the progress of their copies.
pub(super) struct BackupWork {
    /// Each part with its chosen keys. Without any, the backup has all its keys.
    jobs: BTreeMap<Part, Vec<String>>,
    max_rate: u32,
    progress: Mutex<CopyProgress>,
}

struct CopyProgress {
    copies: BTreeMap<Part, usize>,
    /// The earliest time of the next read, which keeps the rate. It also shows the last activity.
    next_read: Instant,
    failure: Option<String>,
}

/// Writes the header and the actors of a backup. If a further name gets data meanwhile, this begins
/// again with a new plan.
pub(crate) async fn take_moment(
    plan: &mut BackupPlan<'_>,
    writer: &mut BackupWriter<'_, '_>,
) -> Result<Taken, String> {
    for _ in 0..PLANS_MAX {
        let (store, moment) = find_moment(plan, writer.printer).await?;
        if let Some(name) = plan.new_name().await? {
            (writer.printer).line(format_args!("{name} is new, so the backup begins again"));
            *plan = BackupPlan::new(plan.holders, plan.arguments).await?;
            continue;
        }
        plan.holders.end(BTreeSet::new()).await;
        let catalog = Catalog::load(&store, HISTORY.to_owned(), WallTime(0)).await?;
        return Ok(write_moment(&store, &catalog, &moment, writer).await?);
    }
    Err(no_moment("further names keep getting their first data"))
}

fn no_moment(why: &str) -> String {
    format!(
        "it has found no moment for all actors: {why}\nTry again, or add --any-moment to take each actor at a moment of its own."
    )
}

/// Fills a temporary archive until it has a moment of all parts of the plan.
async fn find_moment(
    plan: &BackupPlan<'_>,
    printer: &mut Printer<'_>,
) -> Result<(Arc<ArchiveStore>, ChosenMoment), String> {
    let (header, jobs) = (&plan.header, BTreeMap::from_iter(jobs(&plan.header)));
    // A singleton whose start fails keeps its lease only while a command asks for it (B9).
    for part in jobs.keys() {
        plan.holders.of(part).await?;
    }
    let store = ArchiveStore::temporary(&scratch_prefix(plan))?;
    let (inputs, arrived) = mpsc::channel(1);
    let archiver = Arc::new(Archiver {
        holders: Arc::clone(plan.holders),
        store: Arc::clone(&store),
        purpose: Purpose::Backup(BackupWork::new(jobs.clone(), plan.arguments.max_rate)),
        history: HISTORY.to_owned(),
        inputs,
        state: Mutex::new(ArchiverState {
            cluster: ClusterFacts {
                config_version: header.config_version,
                groups: header.groups.clone(),
                name: header.cluster.clone(),
            },
            names: header.names.clone(),
            ..ArchiverState::default()
        }),
    });
    let mut tasks = archiver.spawn_tasks(arrived);
    let found = archiver.first_moment(printer).await;
    tasks.shutdown().await;
    let moment = ChosenMoment {
        history: HISTORY.to_owned(),
        tick: found.map_err(|why| no_moment(&why))?,
        header: header.clone(),
        jobs: jobs.into_iter().collect(),
        remark: None,
    };
    Ok((store, moment))
}

/// Returns the beginning of the path of the temporary archive. It lies beside the file, whose disk
/// is meant for that much data.
fn scratch_prefix(plan: &BackupPlan<'_>) -> PathBuf {
    let file = &plan.arguments.file;
    if is_standard(file) || file.metadata().is_ok_and(|it| !it.is_file()) {
        return std::env::temp_dir().join("quorate-backup.partial-");
    }
    let mut name = file.file_name().unwrap_or_default().to_owned();
    name.push(".partial-");
    folder_of(file).join(name)
}

impl Archiver {
    async fn first_moment(&self, printer: &mut Printer<'_>) -> Result<Tick, String> {
        let work = self.backup().expect("only a backup asks for this");
        let parts: Vec<_> = work.jobs.keys().cloned().collect();
        let mut shown = Instant::now();
        loop {
            sleep(PACE).await;
            let (state, progress) = (self.state.lock(), work.progress.lock());
            if let Some(tick) = state.coverage().moments(&parts).last() {
                return Ok(tick);
            }
            let writing = state.failures.get(super::segments::WRITING);
            let lasting = writing
                .filter(|it| it.0.elapsed() >= IDLE_MAX)
                .map(|it| &it.1);
            if let Some(why) = progress.failure.as_ref().or(lasting) {
                return Err(why.clone());
            }
            if progress.next_read.elapsed() >= IDLE_MAX {
                return Err(state.backup_obstacle());
            }
            if shown.elapsed() >= PROGRESS_EVERY {
                let (done, all) = (progress.copies.len(), parts.len());
                printer.progress(format_args!("read {done} of {all} shards and singletons"));
                shown = Instant::now();
            }
        }
    }
}

impl ArchiverState {
    fn backup_obstacle(&self) -> String {
        match self.failures.iter().next() {
            Some((work, (_, why))) => format!("{work} fails: {why}"),
            None => "some saves or their holders stay missing; see `quorate status`".to_owned(),
        }
    }
}

impl BackupWork {
    fn new(jobs: BTreeMap<Part, Vec<String>>, max_rate: u32) -> Self {
        let progress = Mutex::new(CopyProgress {
            copies: BTreeMap::new(),
            next_read: Instant::now(),
            failure: None,
        });
        Self {
            jobs,
            max_rate,
            progress,
        }
    }

    pub(super) fn has(&self, part: &Part) -> bool {
        self.jobs.contains_key(part)
    }

    pub(super) fn keys(&self, part: &Part) -> &[String] {
        &self.jobs[part]
    }

    /// Reads a page of a base, and waits as long as `--max-rate` demands.
    pub(super) async fn read(
        &self,
        holders: &Holders,
        part: &Part,
        position: BasePosition,
    ) -> Result<BasePage, String> {
        let request = BackupRequest::BackupBase {
            part: part.clone(),
            position,
            is_one_key: !self.keys(part).is_empty(),
        };
        let page: BasePage = holders.ask(part, &request).await?;
        let bytes: usize = page.items.iter().map(|(id, it)| id.size_with(it)).sum();
        let next_read = {
            let next = &mut self.progress.lock().next_read;
            *next = Instant::now().max(*next) + time_for(bytes as u64, self.max_rate);
            *next
        };
        if next_read > Instant::now() {
            sleep_until(next_read).await;
        }
        Ok(page)
    }

    /// Notes the end of a copy. A failed copy has already repeated its requests for long.
    pub(super) fn note_copy(&self, part: &Part, error: Option<&ArchiveError>) {
        let progress = &mut *self.progress.lock();
        let copies = progress.copies.entry(part.clone()).or_default();
        *copies += 1;
        if let Some(error) = error {
            progress.failure = Some(error.to_string());
        } else if *copies > COPIES_MAX {
            progress.failure = Some(format!(
                "{} was copied {COPIES_MAX} times, but its nodes keep failing or save faster than the command reads",
                part.name
            ));
        }
    }
}
