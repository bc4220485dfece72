//! Nodes of 0.1.4 keep no journal for a backup. Beside them, the command pauses the cluster, so
//! that all holders take (*mark*) their snapshots at one moment (B17). Nor can they refuse calls
//! for a restore. The next release deletes this folder, which also declares the option
//! `--pause-limit`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use quorate::host::RecordFormat;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout};

use super::arguments::BackupArguments;
use super::holders::{AskedNode, ClusterData, Holders, SURVEY_TIMEOUT};
use super::plan::BackupPlan;
use super::take::{Taken, jobs, take};
use crate::backup::format::lines::FileHeader;
use crate::backup::format::writer::BackupWriter;
use crate::backup::protocol::{
    BackupError, BackupRequest, BusyActor, PAUSE_MAX, PageRequest, Part, PauseStep,
};
use crate::journal::{JournalPage, JournalRequest};
use crate::os::random;
use crate::terminal::Printer;

/// The default of `--pause-limit`.
const PAUSE_LIMIT: Duration = Duration::from_secs(2);

/// The most pauses of one backup.
const ATTEMPTS_MAX: u32 = 3;

/// The time for the answers to a step, beyond the limit of the pause.
const ANSWER_TIME: Duration = Duration::from_secs(2);

#[derive(Args)]
pub(super) struct PauseArguments {
    /// Take the moment by a pause of at most this time, as nodes of 0.1.4 need
    #[arg(long, hide = true, value_name = "TIME", value_parser = pause_limit)]
    #[arg(conflicts_with = "any_moment")]
    pause_limit: Option<Duration>,
}

/// The number that identifies the snapshots of one pause.
#[derive(Clone, Copy)]
pub(super) struct MarkedMoment(u64);

/// One attempt to pause the cluster and mark the snapshots.
struct Attempt {
    number: u64,
    limit: Duration,
    nodes: BTreeMap<String, (AskedNode, Vec<Part>)>,
}

/// The pause of an exact backup.
struct PausePlan {
    /// The shards and singletons to pause. Names that are not backed up are paused too, unless they
    /// are skipped, because their handlers may be changing actors that are backed up.
    parts: BTreeSet<Part>,
    limit: Duration,
}

fn pause_limit(text: &str) -> Result<Duration, String> {
    let limit = humantime::parse_duration(text).map_err(|it| it.to_string())?;
    (!limit.is_zero() && limit <= PAUSE_MAX)
        .then_some(limit)
        .ok_or_else(|| format!("the limit must be above zero, and at most {PAUSE_MAX:?}"))
}

/// Takes the backup by a pause, if the operator has asked for one, or a node refuses to keep a
/// journal. Otherwise returns `None`, and writes nothing.
pub(super) async fn take_paused(
    plan: &BackupPlan<'_>,
    survey: &ClusterData,
    writer: &mut BackupWriter<'_, '_>,
) -> Result<Option<Taken>, String> {
    let (holders, arguments, header) = (plan.holders, plan.arguments, &plan.header);
    if !arguments.pause.is_asked() && !has_old_node(survey).await {
        return Ok(None);
    }
    let mut pause = pause_plan(arguments, survey, header);
    let (moment, time) = mark(holders, &pause, writer.printer).await?;
    for (part, _) in jobs(header) {
        pause.parts.remove(&part);
    }
    let unread = pause.parts.iter();
    join_all(unread.map(|it| MarkedMoment::close(holders, it))).await;
    writer.printer.progress(format_args!(
        "the moment is marked; calls were held for at most {} ms",
        time.as_millis()
    ));
    let taken = take(holders, header, Some(moment), arguments.max_rate, writer).await;
    taken.map(Some)
}

impl PauseArguments {
    pub(super) fn is_asked(&self) -> bool {
        self.pause_limit.is_some()
    }
}

impl MarkedMoment {
    pub(super) fn first_page(self) -> PageRequest {
        PageRequest {
            snapshot: Some(self.0),
            is_exact: true,
            ..PageRequest::default()
        }
    }

    /// Fails if an error means that the marked snapshot of a part is gone.
    pub(super) fn check_kept(part: &Part, error: &BackupError) -> Result<(), String> {
        match error {
            BackupError::NotHeld | BackupError::Lost(_) => Err(format!(
                "{} has lost the moment of the backup, because {error}; take another backup, or add --any-moment",
                part.name
            )),
            BackupError::Transient(_) | BackupError::Refused(_) => Ok(()),
        }
    }

    /// Drops the snapshot of a part. If this request fails, the node drops the snapshot when the
    /// command ends.
    pub(super) async fn close(holders: &Holders, part: &Part) {
        let request = &BackupRequest::Close(part.clone());
        if let Some(holder) = holders.last_known(part) {
            drop(timeout(SURVEY_TIMEOUT, holder.ask::<()>(request)).await);
        }
    }
}

/// Sends a request that begins or ends a hold. A holder of 0.1.4 gets the plain hold instead of one
/// that refuses calls.
pub(super) async fn ask_for_hold<T: DeserializeOwned>(
    holders: &Holders,
    part: &Part,
    request: BackupRequest,
) -> Result<T, String> {
    match (holders.ask(part, &request).await, request) {
        (Err(why), BackupRequest::ReplacingHold { part, is_total, .. })
            if why.ends_with("has an earlier release than this command") =>
        {
            let asked = part.clone();
            holders
                .ask(&asked, &BackupRequest::Hold { part, is_total })
                .await
        }
        (answer, _) => answer,
    }
}

/// Refuses to restore records that a node of the cluster could not read.
pub(super) async fn check_readable(
    records: RecordFormat,
    survey: &ClusterData,
) -> Result<(), String> {
    if records == RecordFormat::Typed && !has_format_7(survey).await {
        let why = "the backup has records of format 7, and the cluster still writes format 6; \
                   upgrade all nodes first";
        return Err(why.to_owned());
    }
    Ok(())
}

/// Gives the backup of a cluster with format 6 a version that the command of 0.1.4 accepts. That
/// version is 2 with a confined place, which still older commands would restore in any region.
pub(super) async fn for_way_back(mut header: FileHeader, survey: &ClusterData) -> FileHeader {
    if !has_format_7(survey).await {
        header.quorate_backup = if header.confined.is_empty() { 1 } else { 2 };
    }
    header
}

/// A node of 0.1.4 refuses this question.
async fn has_format_7(survey: &ClusterData) -> bool {
    let mut asked = Vec::new();
    for (node, _) in survey.answers() {
        asked.push(timeout(
            SURVEY_TIMEOUT,
            node.ask::<bool>(&BackupRequest::HasFormat7),
        ));
    }
    let answers = join_all(asked).await;
    answers.iter().any(|it| matches!(it, Ok(Ok(true))))
}

async fn has_old_node(survey: &ClusterData) -> bool {
    // A request for a tick that has ended is answered at once.
    let request = BackupRequest::BackupJournal(JournalRequest {
        names: BTreeSet::new(),
        from: Some(0),
        after: None,
    });
    let mut asked = Vec::new();
    for (node, _) in survey.answers() {
        asked.push(timeout(SURVEY_TIMEOUT, node.ask::<JournalPage>(&request)));
    }
    let answers = join_all(asked).await;
    (answers.iter()).any(|it| matches!(it, Ok(Err(BackupError::Refused(_)))))
}

fn pause_plan(arguments: &BackupArguments, survey: &ClusterData, header: &FileHeader) -> PausePlan {
    let served = survey.answers().flat_map(|(_, it)| &it.names);
    let running =
        served.filter(|(name, it)| !it.held.is_empty() && !arguments.selection.skips(name));
    let names = running
        .map(|(name, it)| (name, &it.kind))
        .chain(&header.names);
    let parts = names.flat_map(|(name, kind)| {
        (0..kind.parts()).map(|shard| Part {
            name: name.clone(),
            shard,
        })
    });
    PausePlan {
        parts: parts.collect(),
        limit: arguments.pause.pause_limit.unwrap_or(PAUSE_LIMIT),
    }
}

/// Pauses the cluster, and marks the snapshots. Returns their moment, and an upper bound on how
/// long calls have waited.
async fn mark(
    holders: &Holders,
    plan: &PausePlan,
    printer: &mut Printer<'_>,
) -> Result<(MarkedMoment, Duration), String> {
    let (parts, limit) = (&plan.parts, plan.limit);
    let mut failure = String::new();
    for count in 0..ATTEMPTS_MAX {
        if count > 0 {
            printer.progress(format_args!("a pause has found no moment. {failure}"));
            // Let the calls that the last pause has delayed finish before the next pause.
            sleep(2 * limit).await;
            holders.survey().await;
        }
        let mut attempt = Attempt {
            number: random::u64(),
            limit,
            nodes: BTreeMap::new(),
        };
        for part in parts {
            let node = holders.of(part).await?;
            attempt
                .nodes
                .entry(node.name.clone())
                .or_insert((node, Vec::new()))
                .1
                .push(part.clone());
        }
        let (began, mut busy) = (Instant::now(), None);
        let marked = attempt.mark(&mut busy).await;
        failure = match (marked.and(attempt.step(PauseStep::Resume).await), busy) {
            (Ok(_), _) => return Ok((MarkedMoment(attempt.number), began.elapsed())),
            (Err(BackupError::Refused(why)), _) => return Err(why),
            (Err(why), Some(busy)) => format!("{why}; {busy} was still busy"),
            (Err(why), None) => why.to_string(),
        };
    }
    Err(format!(
        "the actors were not all at rest in any of {ATTEMPTS_MAX} pauses of {limit:?}, and have gone on. {failure}. Try again, perhaps with a longer --pause-limit, or with --any-moment"
    ))
}

impl Attempt {
    /// Repeats the steps until all nodes have marked their snapshots in the same step. The loop
    /// needs no limit, because the nodes fail each step once the pause's time limit has passed.
    async fn mark(&self, busy: &mut BusyActor) -> Result<(), BackupError> {
        *busy = self
            .ask_all(|parts| BackupRequest::Pause(self.number, parts.to_vec(), self.limit))
            .await?;
        loop {
            *busy = self.step(PauseStep::Hold).await?;
            // All nodes must have frozen all work (the step `Hold`) before any node takes its
            // snapshots (`Mark`). Otherwise a `#[stopped]` hook that runs after one node's snapshot
            // could call a node that still handles calls, and the snapshots would show the result
            // of that call without its cause.
            if busy.is_none() {
                *busy = self.step(PauseStep::Mark).await?;
            }
            if busy.is_none() {
                return Ok(());
            }
            // The busy actor may be waiting for a call that the last step has frozen.
            self.step(PauseStep::Drain).await?;
        }
    }

    async fn step(&self, step: PauseStep) -> Result<BusyActor, BackupError> {
        self.ask_all(|_| BackupRequest::Step(self.number, step))
            .await
    }

    async fn ask_all(
        &self,
        request: impl Fn(&[Part]) -> BackupRequest,
    ) -> Result<BusyActor, BackupError> {
        let asked = self
            .nodes
            .values()
            .map(|(node, parts)| self.ask(node, request(parts)));
        let answers: Result<Vec<_>, _> = join_all(asked).await.into_iter().collect();
        Ok(answers?.into_iter().flatten().next())
    }

    async fn ask(
        &self,
        node: &AskedNode,
        request: BackupRequest,
    ) -> Result<BusyActor, BackupError> {
        let why = match timeout(self.limit + ANSWER_TIME, node.ask(&request)).await {
            Ok(answer @ (Ok(_) | Err(BackupError::Refused(_)))) => return answer,
            Ok(Err(error)) => format!("On {}: {error}", node.name),
            Err(_) => format!("{} does not answer", node.name),
        };
        Err(BackupError::Transient(why))
    }
}
