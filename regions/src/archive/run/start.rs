//! The start of `quorate archive run`: checks that all nodes keep a journal, and finds the
//! *history* (the folder in the archive) that belongs to their cluster.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::follow::{cluster_facts, wanted_names};
use super::{ArchiverState, REVIEW_EVERY};
use crate::archive::arguments::RunArguments;
use crate::archive::catalog::Catalog;
use crate::archive::{ArchiveError, ArchiveStore};
use crate::backup::client::holders::{ClusterData, Holders, SURVEY_TIMEOUT};
use crate::backup::protocol::{BackupError, BackupRequest};
use crate::id::hash;
use crate::records::WallTime;
use crate::terminal::Printer;

/// The longest wait for the first holders of a cluster that has just formed.
const HOLDERS_WAIT: Duration = Duration::from_secs(30);

pub(super) async fn check(
    holders: &Holders,
    store: &Arc<ArchiveStore>,
    arguments: &RunArguments,
    printer: &mut Printer<'_>,
) -> Result<ArchiverState, ArchiveError> {
    let mut catalogs = Catalog::load_all(store, WallTime(0)).await?;
    let (mut survey, mut regions) = holders.full_survey().await?;
    check_nodes(&survey).await?;
    let cluster = cluster_facts(holders, &regions);
    catalogs.retain(|it| !it.coverage.cluster.groups.is_disjoint(&cluster.groups));
    // A new, paused cluster is about to be restored. Archiving it now would make its empty state
    // the latest moment.
    if catalogs.is_empty() && is_paused(&survey) {
        printer.line("the cluster is new and paused; its history begins when it runs");
        while is_paused(&survey) {
            sleep(REVIEW_EVERY).await;
            (survey, regions) = holders.full_survey().await.unwrap_or((survey, regions));
        }
    }
    let groups: Vec<_> = cluster.groups.iter().map(String::as_str).collect();
    let catalog = catalogs.pop().unwrap_or_else(|| Catalog {
        history: format!("{}-{:016x}", cluster.name, hash(&groups)),
        ..Catalog::default()
    });
    for error in catalog.unreadable.values() {
        printer.line(format_args!("warning: {error}"));
    }
    let (coverage, last) = (&catalog.coverage, catalog.coverage.followed().last());
    let mut known: BTreeMap<_, _> = coverage
        .names
        .iter()
        .map(|(name, it)| (name.clone(), it.0))
        .collect();
    known.retain(|name, _| last.is_some_and(|it| coverage.has_name_at(name, it)));
    let deadline = Instant::now() + HOLDERS_WAIT;
    let names = loop {
        match wanted_names(holders, arguments, (&survey, &regions), &known) {
            Err(_) if has_unheld_name(&survey) && Instant::now() < deadline => {
                sleep(REVIEW_EVERY).await;
                survey = holders.survey().await;
            }
            names => break names?,
        }
    };
    for name in known.keys().filter(|it| !names.contains_key(*it)) {
        printer.line(format_args!("warning: {name} is not archived any more"));
    }
    if let Some(endpoint) = &store.config.endpoint {
        printer.line(format_args!("the server of the archive is {endpoint}"));
    }
    printer.line(format_args!(
        "the history of this cluster is {}/{}",
        store.config.url.trim_end_matches('/'),
        catalog.history
    ));
    Ok(ArchiverState {
        catalog,
        cluster,
        names,
        ..ArchiverState::default()
    })
}

/// Fails with a line for each node that keeps no journal.
async fn check_nodes(survey: &ClusterData) -> Result<(), String> {
    let (request, mut asked) = (BackupRequest::Archived(None), Vec::new());
    for (node, _) in survey.answers() {
        asked.push(timeout(SURVEY_TIMEOUT, node.ask::<()>(&request)));
    }
    let mut refusals = if survey.is_refused {
        survey.silent.clone()
    } else {
        String::new()
    };
    for ((node, _), answer) in survey.answers().zip(join_all(asked).await) {
        if let Ok(Err(BackupError::Refused(why))) = answer {
            let _ = write!(refusals, "\n{}: {why}", node.name);
        }
    }
    if refusals.is_empty() {
        return Ok(());
    }
    Err(format!(
        "each node needs this release of Quorate, and the section [archive] in its file; upgrade these nodes first, and then add the section:{refusals}"
    ))
}

/// Returns whether some name is registered on the nodes, and has no holder yet.
fn has_unheld_name(survey: &ClusterData) -> bool {
    let names = || survey.answers().flat_map(|(_, it)| &it.names);
    names().any(|(name, _)| names().all(|(other, it)| other != name || it.held.is_empty()))
}

fn is_paused(survey: &ClusterData) -> bool {
    survey
        .answers()
        .flat_map(|(_, it)| it.names.values())
        .all(|it| it.is_paused)
}
