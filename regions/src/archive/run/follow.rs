//! Asks the cluster for its names, and each node for its journal of recent saves (H4).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate::host::erased;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

use super::segments::SegmentInput;
use super::{Archiver, Purpose, REVIEW_EVERY};
use crate::archive::arguments::RunArguments;
use crate::archive::coverage::ClusterFacts;
use crate::backup::client::arguments::Selection;
use crate::backup::client::confined::confined_place;
use crate::backup::client::holders::{AskedNode, ClusterData, Holders};
use crate::backup::client::take::{self, names_with_data};
use crate::backup::protocol::{BackupError, BackupRequest, NameKind};
use crate::journal::{JournalPage, JournalRequest, Tick, TickSet};
use crate::lease::RegionSet;

impl Archiver {
    /// Keeps the list of names up to date, and runs one task for each node. Returns if the nodes
    /// turn out to belong to another cluster, whose notes must not continue this history.
    pub(super) async fn follow_cluster(self: Arc<Self>) {
        let (mut tasks, mut followed) = (JoinSet::new(), BTreeMap::<String, AbortHandle>::new());
        // The last tick at which the list of names is known to have been complete.
        let mut checked = self.state.lock().coverage().followed().last();
        loop {
            let before = self.state.lock().positions.values().max().map(|it| it - 1);
            let survey = self.holders.survey().await;
            let Some(regions) = survey.regions() else {
                sleep(REVIEW_EVERY).await;
                continue;
            };
            let groups = cluster_facts(&self.holders, regions).groups;
            if groups.is_disjoint(&self.state.lock().cluster.groups) {
                self.state.lock().is_replaced = true;
                return;
            }
            let updated = self.update_names(&survey, regions, checked).await;
            if self.note("the search for names", updated).is_some() {
                checked = before.max(checked);
            }
            while tasks.try_join_next().is_some() {}
            followed.retain(|_, task| !task.is_finished());
            for (node, _) in survey.answers() {
                (followed.entry(node.name.clone())).or_insert_with(|| {
                    tasks.spawn(erased(Arc::clone(&self).follow_node(node.clone())))
                });
            }
            (self.state.lock().failures).retain(|work, _| {
                work.strip_prefix(JOURNAL_OF)
                    .is_none_or(|it| followed.contains_key(it))
            });
            sleep(self.pace()).await;
        }
    }

    /// Updates the list of names. `checked` is the last tick at which the list was known to be
    /// complete. A new name may have had actors at any later tick, so it is recorded as required
    /// from then on. Otherwise those ticks would seem restorable without its data.
    async fn update_names(
        &self,
        survey: &ClusterData,
        regions: &RegionSet,
        checked: Option<Tick>,
    ) -> Result<(), String> {
        let Purpose::Archive(arguments) = &self.purpose else {
            return Ok(());
        };
        let mut input = SegmentInput::default();
        {
            let mut state = self.state.lock();
            state.cluster = cluster_facts(&self.holders, regions).max(state.cluster.clone());
            let names = wanted_names(&self.holders, arguments, (survey, regions), &state.names)?;
            let last = state.positions.values().max().map_or(0, |it| it - 1);
            for (name, kind) in names.iter().filter(|it| !state.names.contains_key(it.0)) {
                let ticks = TickSet::of(checked.map_or(Tick::MAX, |it| it + 1), last);
                input.coverage.add_name(name, *kind, &ticks);
            }
            state.names = names;
        }
        if !input.coverage.names.is_empty() {
            let _ = self.inputs.send(input).await;
        }
        Ok(())
    }

    /// Passes the journal of a node on to the writer of segments, until the node fails to answer.
    /// It does not stop when the node leaves the member list, because such a node still has notes.
    async fn follow_node(self: Arc<Self>, node: AskedNode) {
        let mut request = JournalRequest {
            names: BTreeSet::new(),
            from: None,
            after: None,
        };
        // The items of a tick that continues on the next page. They wait here, because a segment
        // has only complete ticks.
        let mut unfinished = Vec::new();
        loop {
            if request.after.is_none() {
                let state = self.state.lock();
                let first = state.newest.map(|it| it + 1).or(state
                    .positions
                    .values()
                    .min()
                    .copied());
                request.from = state.positions.get(&node.name).copied().or(first);
                request.names = state.names.keys().cloned().collect();
            }
            let asked = match self.purpose {
                Purpose::Archive(_) => BackupRequest::Journal(request.clone()),
                Purpose::Backup(_) => BackupRequest::BackupJournal(request.clone()),
            };
            let page = node.ask(&asked).await;
            let page: JournalPage = match page {
                Err(BackupError::Transient(_)) => return,
                page => match self.note(&format!("{JOURNAL_OF}{}", node.name), page) {
                    Some(page) => page,
                    None => return,
                },
            };
            unfinished.retain(|_| Some(page.from) == request.from);
            let mut items = std::mem::take(&mut unfinished);
            items.extend(page.items);
            unfinished = items.split_off(items.partition_point(|it| it.0.tick < page.next));
            (request.from, request.after) = (Some(page.next), page.after);
            let mut input = SegmentInput {
                items,
                ticks: Some((page.from, page.next, page.time)),
                ..SegmentInput::default()
            };
            input.coverage.leases.extend(page.leases);
            let _ = self.inputs.send(input).await;
            self.state
                .lock()
                .positions
                .insert(node.name.clone(), page.next);
        }
    }
}

/// The prefix of the subject under which a failure to read a node's journal is reported.
const JOURNAL_OF: &str = "the journal of ";

pub(super) fn cluster_facts(holders: &Holders, regions: &RegionSet) -> ClusterFacts {
    let header = take::header(&holders.config, regions, BTreeMap::new(), BTreeSet::new());
    ClusterFacts {
        config_version: header.config_version,
        groups: header.groups,
        name: header.cluster,
    }
}

/// Returns the names that the archive must have, by the same rule as for a backup (B3). A `known`
/// name is dropped only when all nodes answer, and none of them runs it or has data for it.
pub(super) fn wanted_names(
    holders: &Holders,
    arguments: &RunArguments,
    (survey, regions): (&ClusterData, &RegionSet),
    known: &BTreeMap<String, NameKind>,
) -> Result<BTreeMap<String, NameKind>, String> {
    let mut all = names_with_data(&holders.config, survey, regions);
    let is_whole = survey.silent.is_empty()
        && regions
            .regions
            .keys()
            .all(|it| survey.has_region(it.as_str()));
    all.extend(
        known
            .keys()
            .filter(|it| !is_whole || survey.kind(it).is_some())
            .cloned(),
    );
    // A name that is to be left out need not exist.
    let selection = Selection::of_names(arguments.names.clone(), Vec::new());
    let skipped = Selection::of_names(Vec::new(), arguments.skip.clone());
    let place = arguments.place(&holders.config)?;
    all.retain(|it| !skipped.skips(it) && confined_place(&holders.config, it) == place);
    let chosen = arguments.scope.choose(&selection, &all, &holders.config)?;
    let kinds =
        chosen.into_iter().map(
            |name| match survey.kind(&name).or(known.get(&name).copied()) {
                Some(kind) => Ok((name, kind)),
                None => Err(take::unserved(&name, survey)),
            },
        );
    kinds.collect()
}
