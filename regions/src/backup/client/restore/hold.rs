//! [`CommandHold`]: the command's side of a *hold*, during which the lease holders keep durable
//! messages and reminders back (B13 to B16). Each *part* (a shard or a singleton) has its own hold.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep_until, timeout};

use crate::backup::client::arguments::Selection;
use crate::backup::client::holders::{ClusterData, Holders, SURVEY_TIMEOUT};
use crate::backup::client::take::jobs;
use crate::backup::client::upgrade;
use crate::backup::format::lines::FileHeader;
use crate::backup::protocol::{BackupError, BackupRequest, BusyActor, HoldReport, Part};
use crate::terminal::Printer;

/// The most parts that are asked at once.
const REQUESTS_MAX: usize = 128;

/// The shortest duration of a hold. After a hold, a receiver refuses the delivery attempts whose
/// timestamps are earlier than the hold's end. The timestamps come from the sender's clock, so the
/// hold must last longer than that clock can be ahead of the receiver's (B15).
const HOLD_MIN: Duration = Duration::from_secs(1);

/// The holds of one restore.
pub(super) struct CommandHold<'a> {
    holders: &'a Holders,
    /// The parts under this command's hold, each with whether the hold was taken over from another
    /// command.
    parts: Vec<(Part, bool)>,
    /// Whether a request has failed, so that a part which is not in `parts` may have a hold too.
    is_in_doubt: bool,
    earliest_end: Instant,
}

impl<'a> CommandHold<'a> {
    pub(super) fn new(holders: &'a Holders) -> Self {
        Self {
            holders,
            parts: Vec::new(),
            is_in_doubt: false,
            earliest_end: Instant::now(),
        }
    }

    /// Begins the hold on all parts of the names and keys in `scope`. Returns an actor whose
    /// handler has not ended in time, if there is one.
    pub(super) async fn begin(
        &mut self,
        scope: &FileHeader,
        replaces: bool,
        is_total: bool,
    ) -> Result<BusyActor, String> {
        let requests = jobs(scope).into_iter().rev().map(|(part, keys)| {
            let asked = part.clone();
            if replaces {
                (
                    asked,
                    BackupRequest::ReplacingHold {
                        part,
                        is_total,
                        keys,
                    },
                )
            } else {
                (asked, BackupRequest::Hold { part, is_total })
            }
        });
        let (reports, outcome) = ask_each(self.holders, requests.collect()).await;
        (self.is_in_doubt, self.earliest_end) = (outcome.is_err(), Instant::now() + HOLD_MIN);
        let mut any_busy = None;
        for (part, HoldReport { is_inherited, busy }) in reports {
            self.parts.push((part, is_inherited));
            any_busy = any_busy.or(busy);
        }
        outcome.map(|()| any_busy)
    }

    pub(super) async fn end(self) -> Result<(), String> {
        sleep_until(self.earliest_end).await;
        let parts = self.parts.into_iter().map(|(part, _)| part).collect();
        end_all(self.holders, parts, false).await.map(drop)
    }

    /// Ends the holds of a restore that has written nothing, except those that it has taken over.
    /// Returns whether no hold is left.
    pub(super) async fn take_back(mut self) -> bool {
        let all = self.parts.len();
        self.parts.retain(|(_, is_inherited)| !is_inherited);
        let ends_all = self.parts.len() == all && !self.is_in_doubt;
        self.end().await.is_ok() && ends_all
    }
}

/// Runs `quorate restore --abandon`.
pub(super) async fn abandon(
    holders: &Holders,
    selection: &Selection,
    printer: &mut Printer<'_>,
) -> Result<(), String> {
    let (survey, _) = holders.full_survey().await?;
    let known = survey.nodes.iter();
    let known = known.flat_map(|(_, it)| it.names.keys().chain(&it.stored));
    let chosen = selection.choose(known, "the cluster")?;
    let mut names = BTreeSet::new();
    for (node, answer) in ask_for_holds(&survey).await {
        match answer {
            Ok(held) => names.extend(held.into_iter().filter(|it| chosen.contains(it))),
            Err(error) => printer.line(format_args!("warning: {node} is left out: {error}")),
        }
    }
    let mut parts = Vec::new();
    for name in &names {
        let kind = survey.kind(name).ok_or_else(|| {
            format!("a restore holds {name}, and no live node runs it; start such a node, or add --skip {name}")
        })?;
        parts.extend((0..kind.parts()).map(|shard| Part {
            name: name.clone(),
            shard,
        }));
    }
    let ended = end_all(holders, parts, true).await?;
    if ended.is_empty() {
        printer.good(format_args!(
            "no restore holds these names{}",
            survey.silent
        ));
        return Ok(());
    }
    printer.good(format_args!(
        "durable messages and reminders of {} go on",
        Vec::from_iter(ended).join(", ")
    ));
    printer.line("warning: each actor is as it was, or as in the backup. Messages between those two kinds may be lost or run twice");
    Ok(())
}

async fn ask_for_holds(survey: &ClusterData) -> Vec<(&str, Result<BTreeSet<String>, BackupError>)> {
    let mut asked = Vec::new();
    for (node, _) in survey.answers() {
        asked.push(async move {
            let answer = timeout(SURVEY_TIMEOUT, node.ask(&BackupRequest::Holds)).await;
            let silent = |_| Err(BackupError::Transient("it does not answer".to_owned()));
            (node.name.as_str(), answer.unwrap_or_else(silent))
        });
    }
    join_all(asked).await
}

/// Ends the holds on these parts, and returns the names for which a hold has really ended.
async fn end_all(
    holders: &Holders,
    parts: Vec<Part>,
    abandons: bool,
) -> Result<BTreeSet<String>, String> {
    let request = |part: Part| (part.clone(), BackupRequest::EndHold { part, abandons });
    let requests = parts.into_iter().map(request).collect();
    let (answers, outcome) = ask_each::<bool>(holders, requests).await;
    let ended = answers.into_iter().filter(|(_, has_ended)| *has_ended);
    outcome.map(|()| ended.map(|(part, _)| part.name).collect())
}

/// Asks the holder of each part, and goes on after a failure. Returns the answers, and the first
/// failure.
async fn ask_each<T: DeserializeOwned>(
    holders: &Holders,
    requests: Vec<(Part, BackupRequest)>,
) -> (Vec<(Part, T)>, Result<(), String>) {
    let mut asked = Vec::new();
    for (part, request) in requests {
        asked.push(async move { (upgrade::ask_for_hold(holders, &part, request).await, part) });
    }
    let mut asked = stream::iter(asked).buffer_unordered(REQUESTS_MAX);
    let (mut answers, mut outcome) = (Vec::new(), Ok(()));
    while let Some((answer, part)) = asked.next().await {
        outcome = outcome.and(answer.map(|it| answers.push((part, it))));
    }
    (answers, outcome)
}
