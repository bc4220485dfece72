//! `quorate restore`: checks the file and the cluster before the first write (B6, B8, B10 to B12).

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::{Arc, Mutex};

use super::arguments::{PendingWork, RestoreArguments};
use super::contents::epochs_after;
use super::holders::{ClusterData, Failures, Holders};
use super::index::{FileIndex, ReminderFilter};
use super::lines::FileHeader;
use super::reader::{from_start, open_for_passes};
use super::selection::receiver_name;
use super::transfer::Transfer;
use super::writer::BackupWriter;
use super::{is_standard, take};
use crate::admin::backup::protocol::{BackupRequest, Part, RestoreRules};
use crate::cli::print::Printer;
use crate::lease::RegionSet;

/// A restore that has passed all checks.
struct RestorePlan {
    arguments: RestoreArguments,
    header: FileHeader,
    keys: BTreeSet<String>,
    index: FileIndex,
    reminders: ReminderFilter,
    regions: RegionSet,
    /// The name in the cluster for each chosen name of the file.
    targets: BTreeMap<String, String>,
    /// The receivers of durable messages whose names change.
    receivers: BTreeMap<String, String>,
}

pub(super) async fn restore(
    holders: &Arc<Holders>,
    arguments: RestoreArguments,
    printer: &mut Printer<'_>,
) -> Result<(), String> {
    let unchanged = |why| format!("{why}\nNothing was restored.");
    let file = open_for_passes(&arguments.file).map_err(unchanged)?;
    let plan = RestorePlan::new(holders, arguments, &file, printer)
        .await
        .map_err(unchanged)?;
    let (arguments, actors) = (&plan.arguments, plan.index.contents.actors());
    if arguments.dry_run {
        let names: Vec<_> = plan.targets.values().cloned().collect();
        printer.good(format_args!(
            "all checks pass for {actors} actors of {}; nothing was written",
            names.join(", ")
        ));
        return Ok(());
    }
    let undo = match &arguments.undo {
        Some(path) => Some(
            plan.write_undo(holders, path, printer)
                .await
                .map_err(|why| unchanged(format!("the undo file has failed: {why}")))?,
        ),
        None => None,
    };
    let transfer = plan.transfer(holders, file, false);
    let chunks = plan
        .index
        .chunks
        .iter()
        .map(|it| it.renamed(&plan.targets[&it.part.name]));
    let (restored, kept) = transfer.run(chunks.collect(), actors, printer).await?;
    printer.good(format_args!("restored {restored} actors"));
    if let Some(file) = undo.filter(|_| arguments.prune) {
        let surplus = plan.surplus(&file)?;
        let (deleted, _) = plan
            .transfer(holders, file, true)
            .run(surplus.chunks, surplus.contents.actors(), printer)
            .await?;
        printer.good(format_args!(
            "deleted {deleted} actors that the backup lacks"
        ));
    }
    if kept > 0 {
        let text = format!(
            "{kept} actors have saved data and stay as they are; `--replace --undo FILE` overwrites them"
        );
        if !arguments.selection.keys.is_empty() {
            return Err(text);
        }
        printer.line(text);
    }
    if arguments.all {
        printer.line("Now remove `paused` from the nodes' files, and restart the nodes.");
    }
    Ok(())
}

impl RestorePlan {
    async fn new(
        holders: &Holders,
        arguments: RestoreArguments,
        file: &File,
        printer: &mut Printer<'_>,
    ) -> Result<Self, String> {
        if let Some(undo) = arguments
            .undo
            .as_ref()
            .filter(|it| it.exists() || is_standard(it))
        {
            return Err(format!(
                "the undo file must be a new file, and {} is not; keep it, and name another",
                undo.display()
            ));
        }
        let (header, keys) = (from_start(file)?.header, arguments.selection.key_set());
        // A damaged header must be reported as such, and not as a wrong name.
        let chosen = arguments
            .selection
            .choose(header.names.keys(), "the backup");
        let (mut missing, reminders) = (keys.clone(), ReminderFilter::of(&arguments));
        let index = FileIndex::of(file, &reminders, arguments.prune, |name, key| {
            let is_chosen = chosen.as_ref().is_ok_and(|it| it.contains(name))
                && (keys.is_empty() || keys.contains(key));
            if is_chosen {
                missing.remove(key);
            }
            is_chosen
        })?;
        let chosen = chosen?;
        let is_known_absent = |key: &String| header.keys.is_empty() || header.keys.contains(key);
        if let Some(key) = missing
            .iter()
            .find(|it| !(arguments.prune && is_known_absent(it)))
        {
            return Err(format!(
                "the backup has no key {key:?}; `quorate export` lists its actors"
            ));
        }
        let (survey, regions) = holders.first_survey().await?;
        let served = survey
            .nodes
            .iter()
            .flat_map(|(_, it)| it.names.keys().cloned())
            .collect();
        let mut targets = arguments.targets(&header.names.keys().cloned().collect(), &served)?;
        let cluster = holders.config.cluster.name.as_str();
        let receivers = targets.iter().map(|(old, new)| {
            (
                receiver_name(&header.cluster, old),
                receiver_name(cluster, new),
            )
        });
        let receivers = receivers.filter(|(old, new)| old != new).collect();
        let has_work = |old: &String, new: &String| {
            index.contents.names.contains_key(old) || (arguments.prune && served.contains(new))
        };
        targets.retain(|old, new| chosen.contains(old) && has_work(old, new));
        let keys = if keys.is_empty() {
            header.keys.clone()
        } else {
            keys
        };
        let plan = Self {
            arguments,
            header,
            keys,
            index,
            reminders,
            regions,
            targets,
            receivers,
        };
        plan.check_nodes(&survey)?;
        plan.check_epochs(printer)?;
        plan.check_pending_work(&survey)?;
        plan.check_types(holders).await?;
        if plan.header.cluster != cluster {
            printer.line(format_args!("warning: the backup is of the cluster {}, so refs in its states lead to no actor here", plan.header.cluster));
        }
        Ok(plan)
    }

    fn check_nodes(&self, survey: &ClusterData) -> Result<(), String> {
        if let Some((node, _)) = survey.nodes.iter().find(|(_, it)| !it.allows_restore) {
            return Err(format!(
                "{} has `allow_restore = false` in [cluster]",
                node.name
            ));
        }
        let mut sources = BTreeMap::new();
        for (source, target) in &self.targets {
            let kind = self.header.names[source];
            match survey.kind(target) {
                None => {
                    return Err(format!(
                        "no live node runs {target}; add --skip {source}, or give it a name of this cluster with --region OLD=NEW or --rename OLD=NEW{}",
                        survey.silent
                    ));
                }
                Some(other) if other != kind => {
                    return Err(format!(
                        "{source} has the kind \"{kind}\" in the backup, and {target} has the kind \"{other}\" here"
                    ));
                }
                Some(_) => {}
            }
            if let Some(other) = sources.insert(target, source) {
                return Err(format!(
                    "both {other} and {source} would become {target}; leave one out with --skip, and restore it afterwards with --name"
                ));
            }
            let running = survey
                .nodes
                .iter()
                .find(|(_, it)| it.names.get(target).is_some_and(|it| !it.is_paused));
            if let Some((node, _)) = running.filter(|_| self.arguments.all) {
                return Err(format!(
                    "--all needs paused nodes, so that no actor meets a cluster that is half restored; {} runs {target}. Start all nodes with `paused = [\"*\"]` in [node]",
                    node.name
                ));
            }
        }
        Ok(())
    }

    fn check_epochs(&self, printer: &mut Printer<'_>) -> Result<(), String> {
        if self.is_new_cluster() && self.regions.version.0 <= self.header.config_version {
            let why = format!(
                "the epochs of this cluster may be lower than those of the backup's, so fences may refuse its actors; form it from empty disks with `epochs_after = {}` in [cluster]",
                epochs_after(&self.header)
            );
            if self.arguments.all {
                return Err(why);
            }
            printer.line(format_args!("warning: {why}"));
        }
        Ok(())
    }

    fn is_new_cluster(&self) -> bool {
        !self
            .regions
            .regions
            .values()
            .any(|it| self.header.groups.contains(&it.to_string()))
    }

    /// Returns whether no receiver of a durable message keeps data from after the backup.
    fn takes_all_back(&self, survey: &ClusterData) -> bool {
        let mut stored = survey.nodes.iter().flat_map(|(_, it)| &it.stored);
        let is_whole = self.keys.is_empty()
            && self.arguments.selection.skip.is_empty()
            && stored.all(|it| self.header.names.contains_key(it));
        self.arguments.all && (self.is_new_cluster() || (self.arguments.replace && is_whole))
    }

    fn check_pending_work(&self, survey: &ClusterData) -> Result<(), String> {
        let (arguments, contents) = (&self.arguments, &self.index.contents);
        if let Some(overdue) = contents.overdue().filter(|_| arguments.overdue.is_none()) {
            return Err(format!(
                "the backup has {overdue}\nThey would run at once, also if they have run since the backup. Add --overdue run, --overdue drop, or --drop-reminder NAME."
            ));
        }
        if contents.unsent > 0 && arguments.unsent.is_none() && !self.takes_all_back(survey) {
            return Err(format!(
                "these actors had {} unsent messages, which `quorate export` shows. Their receivers may have handled them since, and would do so again. Add --unsent run or --unsent drop.",
                contents.unsent
            ));
        }
        Ok(())
    }

    async fn check_types(&self, holders: &Holders) -> Result<(), String> {
        for (source, actor) in self.index.samples.iter().filter(|_| !self.arguments.force) {
            let part = Part {
                name: self.targets[&source.name].clone(),
                shard: source.shard,
            };
            let (request, mut failures) = (
                BackupRequest::Reads(part.clone(), actor.clone()),
                Failures::default(),
            );
            loop {
                match holders.of(&part).await?.ask(&request).await {
                    Ok(true) => break,
                    Ok(false) => {
                        return Err(format!(
                            "the program of the nodes cannot read the type that {} {:?} has in the backup; deploy one that can, or add --force",
                            part.name, actor.key
                        ));
                    }
                    Err(error) => holders.recover(&part, &error, &mut failures).await?,
                }
            }
        }
        Ok(())
    }

    /// Writes the undo file, and reads it back.
    async fn write_undo(
        &self,
        holders: &Arc<Holders>,
        path: &Path,
        printer: &mut Printer<'_>,
    ) -> Result<File, String> {
        let names = self
            .targets
            .iter()
            .map(|(source, target)| (target.clone(), self.header.names[source]))
            .collect();
        let header = take::header(&holders.config, &self.regions, names, self.keys.clone());
        let amounts = take::take(
            holders,
            &header,
            None,
            0,
            BackupWriter::create(path, printer)?,
        )
        .await?;
        printer.line(format_args!(
            "the undo file {} has {amounts}",
            path.display()
        ));
        let (file, all) = (open_for_passes(path)?, ReminderFilter::default());
        let unsent = FileIndex::of(&file, &all, false, |_, _| true)?
            .contents
            .unsent;
        if unsent > 0 && self.arguments.replace {
            printer.line(format_args!("warning: it has {unsent} unsent messages; an actor that is replaced or deleted no longer sends those"));
        }
        Ok(file)
    }

    /// Finds the actors of the undo file that the backup lacks.
    fn surplus(&self, undo: &File) -> Result<FileIndex, String> {
        let sources: BTreeMap<_, _> = self
            .targets
            .iter()
            .map(|(old, new)| (new.as_str(), old))
            .collect();
        let is_surplus =
            |name: &str, key: &str| sources.get(name).is_some_and(|it| !self.index.has(it, key));
        FileIndex::of(undo, &ReminderFilter::default(), false, is_surplus)
    }

    fn transfer(&self, holders: &Arc<Holders>, file: File, deletes: bool) -> Transfer {
        Transfer {
            holders: Arc::clone(holders),
            file: Mutex::new(file),
            rules: RestoreRules {
                replaces: self.arguments.replace,
                needs_pause: self.arguments.all,
                keeps_outbox: self.arguments.unsent != Some(PendingWork::Drop),
            },
            reminders: self.reminders.clone(),
            receivers: self.receivers.clone(),
            deletes,
        }
    }
}
