//! [`RestorePlan`]: checks the file and the cluster before the first write (B6, B8, B10 to B12).
//!
//! A *hold* keeps durable messages and reminders back during a restore. A name is *paused* on a
//! node that keeps its data but runs none of its actors.

use std::collections::{BTreeMap, BTreeSet};

use super::present;
use super::types::TypeCheck;
use crate::backup::client::arguments::RestoreArguments;
use crate::backup::client::contents::epochs_after;
use crate::backup::client::holders::{ClusterData, Holders};
use crate::backup::client::index::{FileIndex, ReminderFilter};
use crate::backup::client::selection::receiver_name;
use crate::backup::client::take;
use crate::backup::client::upgrade;
use crate::backup::format::BackupFile;
use crate::backup::format::is_standard;
use crate::backup::format::lines::FileHeader;
use crate::backup::format::reader::from_start;
use crate::config::Config;
use crate::lease::RegionSet;
use crate::terminal::Printer;

/// A restore that has passed all checks.
pub(super) struct RestorePlan {
    pub(super) arguments: RestoreArguments,
    header: FileHeader,
    /// The names and keys in the cluster that the restore may change, as the header of a backup.
    pub(super) scope: FileHeader,
    pub(super) index: FileIndex,
    pub(super) reminders: ReminderFilter,
    regions: RegionSet,
    /// The name in the cluster for each chosen name of the file.
    pub(super) targets: BTreeMap<String, String>,
    /// Maps the old name to the new name for each renamed receiver of durable messages.
    pub(super) receivers: BTreeMap<String, String>,
    /// Whether all nodes have paused the restored names.
    pub(super) is_paused: bool,
    /// Whether the whole cluster goes back to one moment, so that no message is lost or doubled.
    pub(super) keeps_messages: bool,
    /// The numbers of existing actors that would be replaced and deleted. Only a dry run counts all
    /// of them.
    pub(super) replaced: u64,
    pub(super) pruned: u64,
}

impl RestorePlan {
    pub(super) async fn new(
        holders: &Holders,
        arguments: RestoreArguments,
        file: &BackupFile,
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
        let confined = holders.config.confined().keys();
        let skipped = confined.filter(|it| arguments.selection.skips(it));
        let chosen = (arguments.selection).choose(header.names.keys().chain(skipped), "the backup");
        let (mut missing, reminders) = (keys.clone(), ReminderFilter::of(&arguments));
        let lists_keys = arguments.replace;
        let index = FileIndex::of(file, &reminders, lists_keys, |name, key| {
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
            return Err(match arguments.moment.at {
                Some(_) => format!("that moment has no key {key:?}; see `quorate archive states`"),
                None => format!("the backup has no key {key:?}; `quorate export` lists its actors"),
            });
        }
        let (survey, regions) = holders.full_survey().await?;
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
        targets.retain(|old, _| chosen.contains(old));
        let mut namesakes = targets.clone();
        namesakes.retain(|_, new| served.contains(new));
        targets.retain(|old, new| has_work(old, new));
        let keys = if keys.is_empty() {
            header.keys.clone()
        } else {
            keys
        };
        let names = targets
            .iter()
            .map(|(old, new)| (new.clone(), header.names[old]));
        let scope = take::header(&holders.config, &regions, names.collect(), keys);
        let mut plan = Self {
            scope: upgrade::for_way_back(scope, &survey).await,
            is_paused: targets.values().all(|it| runner(&survey, it).is_none()),
            keeps_messages: false,
            replaced: 0,
            pruned: 0,
            arguments,
            header,
            index,
            reminders,
            regions,
            targets,
            receivers,
        };
        plan.check_nodes(&survey)?;
        upgrade::check_readable(plan.index.contents.format, &survey).await?;
        let ended_confinements = plan.check_confinement(&holders.config)?;
        plan.check_places(&holders.config, &served, &namesakes)?;
        plan.check_epochs(printer)?;
        plan.check_moment()?;
        plan.check_pending_work(&survey)?;
        plan.check_present(holders, &namesakes, missing).await?;
        if !plan.arguments.force {
            let check = TypeCheck::new(holders, &survey);
            check.run(file, &plan, printer).await?;
        }
        for warning in ended_confinements {
            printer.line(warning);
        }
        plan.warn_of_messages(&survey, printer);
        if plan.header.cluster != cluster {
            printer.line(format_args!("warning: the backup is of the cluster {}, so refs in its states lead to no actor here", plan.header.cluster));
        }
        Ok(plan)
    }

    pub(super) fn target_names(&self) -> String {
        let names: Vec<_> = self.scope.names.keys().cloned().collect();
        names.join(", ")
    }

    /// Returns whether the restore replaces and prunes all keys of its names, so that they keep
    /// nothing from after the backup.
    pub(super) fn is_total(&self) -> bool {
        self.arguments.prune && self.scope.keys.is_empty()
    }

    pub(super) fn needs_pause(&self) -> bool {
        self.arguments.all && !self.is_total()
    }

    /// Returns whether all restored actors go back to the same moment.
    fn is_of_one_moment(&self) -> bool {
        self.header.exact && self.is_total()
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
            if let Some(node) = runner(survey, target).filter(|_| self.needs_pause()) {
                return Err(format!(
                    "--all needs paused nodes, so that no actor meets a cluster that is half restored; {node} runs {target}. Start all nodes with `paused = [\"*\"]` in [node], or stop the callers and use --replace --prune with nodes of this release"
                ));
            }
        }
        if self.targets.is_empty() && !self.arguments.all {
            return Err(
                "the backup has no actor of these names; `quorate verify` counts its actors"
                    .to_owned(),
            );
        }
        Ok(())
    }

    /// Refuses to restore a confined place under a name whose data may be stored in regions that
    /// the original confinement did not allow (J2). With `--leave-confinement`, returns a warning
    /// for each such place.
    fn check_confinement(&self, config: &Config) -> Result<Vec<String>, String> {
        let mut warnings = Vec::new();
        for (source, target) in &self.targets {
            let new = config.confined().get(target);
            let new = new.map(|it| it.confinement.clone()).unwrap_or_default();
            let Some(old) = self
                .header
                .confined
                .get(source)
                .filter(|it| !it.covers(&new))
            else {
                continue;
            };
            if !self.arguments.leave_confinement {
                return Err(format!(
                    "{source} is confined to {old} in the backup, and {target} is for {new} here; correct the configuration, or allow that with --leave-confinement"
                ));
            }
            warnings.push(format!(
                "warning: this restore ends the confinement of {source} to {old}, because {target} is for {new} here"
            ));
        }
        Ok(warnings)
    }

    /// Refuses `--all` if the restore leaves out a whole confined place (whose data must stay in
    /// certain regions), or if it leaves out all names that are not confined (J5). Durable messages
    /// between the restored names and the others could be lost or handled twice, so the operator
    /// must decide with `--unsent`.
    fn check_places(
        &self,
        config: &Config,
        served: &BTreeSet<String>,
        restored: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        let place = |name: &String| config.confined().get(name).map(|it| &it.place);
        let has_choice = !self.arguments.all || self.arguments.unsent.is_some();
        match served
            .iter()
            .find(|it| !restored.values().any(|other| place(other) == place(it)))
        {
            Some(name) if !has_choice && !config.confined().is_empty() => Err(format!(
                "this restore lacks {name}, so the durable messages between that and the restored names may be lost or handled twice, unless you restore it to the same moment. Restore all archives together with --at, or add --unsent run or --unsent drop."
            )),
            _ => Ok(()),
        }
    }

    fn check_epochs(&self, printer: &mut Printer<'_>) -> Result<(), String> {
        if self.is_new_cluster() && self.regions.version.0 <= self.header.config_version {
            let why = format!(
                "the epochs of this cluster may be lower than those of the backup's, so fences may refuse its actors; form it from empty disks with `epochs_after = {}` in [cluster]",
                epochs_after(self.header.config_version)
            );
            if self.arguments.all {
                return Err(why);
            }
            printer.line(format_args!("warning: {why}"));
        }
        Ok(())
    }

    /// Refuses to take whole names back to a state that they may never have had together. The
    /// operator who restores a file need not be the one who chose `--any-moment` for it.
    fn check_moment(&self) -> Result<(), String> {
        let takes_names_back = self.arguments.all || self.is_total();
        let has_several_moments = !self.header.exact && self.index.contents.actors() > 1;
        if takes_names_back && has_several_moments && !self.arguments.any_moment {
            return Err("the backup has each actor at a moment of its own, so it may have only one half of a payment, and durable messages may be lost or run twice; restore a backup of one moment, or accept that with --any-moment".to_owned());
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
        let is_whole = self.scope.keys.is_empty()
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
        if let Some(name) = self.index.unknown_reminders.first() {
            return Err(format!(
                "these actors have no reminder {name:?}; `quorate export` shows their reminders"
            ));
        }
        let mut others = contents.receivers.clone();
        for name in self.targets.keys() {
            others.remove(&receiver_name(&self.header.cluster, name));
        }
        let is_safe = self.takes_all_back(survey) || (self.is_of_one_moment() && others.is_empty());
        if contents.unsent > 0 && arguments.unsent.is_none() && !is_safe {
            return Err(format!(
                "these actors had {} unsent messages, which `quorate export` shows. Add --unsent run to send them: a receiver that has handled one since, and is not restored, may handle it again. Or add --unsent drop: then each is lost that has not arrived, or whose receiver is restored too. Effects count as such messages; the method of a dropped one gets GaveUp.",
                contents.unsent
            ));
        }
        Ok(())
    }

    /// Compares the backup's keys with those in the cluster, for a dry run or with `--key`. Like
    /// `targets`, `names` maps the names of the backup to those of the cluster, but it also
    /// includes names for which the backup has none of the keys. `missing` has the requested keys
    /// that the backup lacks.
    async fn check_present(
        &mut self,
        holders: &Holders,
        names: &BTreeMap<String, String>,
        mut missing: BTreeSet<String>,
    ) -> Result<(), String> {
        let keys = &self.scope.keys;
        if !self.arguments.replace || (keys.is_empty() && !self.arguments.dry_run) {
            return Ok(());
        }
        let names = if keys.is_empty() {
            &self.targets
        } else {
            names
        };
        let sources: BTreeMap<_, _> = names.iter().map(|(old, new)| (new, old)).collect();
        let kinds = names
            .iter()
            .map(|(old, new)| (new.clone(), self.header.names[old]));
        let scope = take::header(
            &holders.config,
            &self.regions,
            kinds.collect(),
            keys.clone(),
        );
        let mut owners: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
        for key in keys {
            let in_backup = names.keys().filter(|it| self.index.has(it, key));
            owners.insert(key, in_backup.map(String::as_str).collect());
        }
        present::for_each_key(holders, &scope, |name, key| {
            let source = sources[name];
            if self.index.has(source, key) {
                self.replaced += 1;
            } else if self.arguments.prune {
                self.pruned += 1;
            }
            missing.remove(key);
            if let Some(owners) = owners.get_mut(key) {
                owners.insert(source);
            }
        })
        .await?;
        if let Some(key) = missing.first() {
            return Err(format!(
                "neither the backup nor the cluster has the key {key:?}; `quorate keys` lists the keys"
            ));
        }
        owners
            .iter()
            .try_for_each(|(key, names)| self.arguments.check_place_is_named(key, names))
    }

    /// Warns if the restore may lose or repeat durable messages (D8).
    fn warn_of_messages(&mut self, survey: &ClusterData, printer: &mut Printer<'_>) {
        let mut stored = survey.nodes.iter().flat_map(|(_, it)| &it.stored);
        let others = match stored.find(|it| !self.scope.names.contains_key(*it)) {
            _ if !self.is_total() => Some("other keys or names keep their present data".to_owned()),
            Some(name) => Some(format!("{name} keeps its present data")),
            None if self.header.exact => None,
            None => Some("the backup has each actor at another moment".to_owned()),
        };
        self.keeps_messages = others.is_none() && self.is_of_one_moment();
        if let Some(others) = others.filter(|_| self.arguments.replace) {
            printer.line(format_args!("warning: {others}, so actors that have exchanged messages may disagree afterwards. A message that a replaced actor has received since the backup is lost. One that it has sent since stays with its receiver, and may be sent again"));
        }
    }
}

/// Returns a node that has not paused a name.
fn runner<'a>(survey: &'a ClusterData, name: &str) -> Option<&'a str> {
    let mut nodes = survey.nodes.iter();
    let (node, _) = nodes.find(|(_, it)| it.names.get(name).is_some_and(|it| !it.is_paused))?;
    Some(&node.name)
}
