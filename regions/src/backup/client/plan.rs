//! [`BackupPlan`]: the names that `quorate backup` takes, and the way in which it reads them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use super::arguments::BackupArguments;
use super::confined::check_is_within;
use super::holders::{ClusterData, Holders};
use super::take::{Taken, header, jobs, names_with_data, take, unserved};
use super::upgrade::take_paused;
use crate::Config;
use crate::backup::format::is_standard;
use crate::backup::format::lines::FileHeader;
use crate::backup::format::reader::{BackupReader, open_stream};
use crate::backup::format::writer::BackupWriter;
use crate::backup::protocol::NameKind;
use crate::lease::RegionSet;
use crate::terminal::Printer;

pub(crate) struct BackupPlan<'a> {
    pub(crate) holders: &'a Arc<Holders>,
    pub(crate) arguments: &'a BackupArguments,
    pub(crate) header: FileHeader,
    /// The names that the cluster has, including those that are not chosen.
    all: BTreeSet<String>,
    survey: Arc<ClusterData>,
    regions: RegionSet,
}

impl<'a> BackupPlan<'a> {
    /// Finds the names, and checks that they may be read and that the file may be replaced (B3).
    pub(crate) async fn new(
        holders: &'a Arc<Holders>,
        arguments: &'a BackupArguments,
    ) -> Result<Self, String> {
        let (config, scope) = (&holders.config, &arguments.scope);
        let (survey, regions) = holders.full_survey().await?;
        let is_unknown = |it: &&String| !regions.regions.contains_key(it.as_str());
        if let Some(unknown) = scope.regions.iter().find(is_unknown) {
            return Err(format!("the cluster has no region {unknown:?}"));
        }
        let all = names_with_data(config, &survey, &regions);
        let chosen = choose(arguments, &all, &survey, config)?;
        if !arguments.leave_confinement {
            check_is_within(config, |it| chosen.contains(it), "--leave-confinement")?;
        }
        let mut names = BTreeMap::new();
        for name in chosen {
            let kind = survey.kind(&name).ok_or_else(|| unserved(&name, &survey))?;
            names.insert(name, kind);
        }
        let header = FileHeader {
            exact: !arguments.any_moment,
            ..header(config, &regions, names, arguments.selection.key_set())
        };
        let header = super::upgrade::for_way_back(header, &survey).await;
        check_replaced(&arguments.file, &header, &all)?;
        Ok(Self {
            holders,
            arguments,
            header,
            all,
            survey,
            regions,
        })
    }

    /// Returns a name that the options select, and that has got its first data since this plan was
    /// made. A moment without that name might have only one half of a payment.
    pub(crate) async fn new_name(&self) -> Result<Option<String>, String> {
        let (survey, _) = self.holders.full_survey().await?;
        let stored = survey.nodes.iter().flat_map(|(_, it)| &it.stored);
        let new: BTreeSet<_> = stored.filter(|it| !self.all.contains(*it)).collect();
        let all = self
            .all
            .iter()
            .chain(new.iter().copied())
            .cloned()
            .collect();
        let chosen = choose(self.arguments, &all, &survey, &self.holders.config)?;
        Ok(chosen.into_iter().find(|it| new.contains(it)))
    }

    /// Reads the actors from snapshots. Returns `None`, and writes nothing, if their moment needs
    /// the journals of the nodes (B4).
    pub(crate) async fn take_snapshots(
        &self,
        writer: &mut BackupWriter<'_, '_>,
    ) -> Result<Option<Taken>, String> {
        let (header, arguments) = (&self.header, self.arguments);
        if header.exact && (arguments.pause.is_asked() || self.has_several_actors()) {
            return take_paused(self, &self.survey, writer).await;
        }
        let taken = take(self.holders, header, None, arguments.max_rate, writer).await;
        taken.map(Some)
    }

    fn has_several_actors(&self) -> bool {
        match &jobs(&self.header)[..] {
            [] => false,
            [(part, keys)] => {
                keys.len() > 1
                    || (keys.is_empty() && self.header.names[&part.name] != NameKind::Singleton)
            }
            _ => true,
        }
    }

    /// Ends the file. Returns a summary of its size.
    pub(crate) fn finish(taken: Taken, writer: BackupWriter<'_, '_>) -> Result<String, String> {
        for key in &taken.missing {
            let text = format!("the key {key:?} has no saved data; `quorate keys` lists the keys");
            if taken.counts.actors == 0 {
                return Err(text);
            }
            writer.printer.line(format_args!("warning: {text}"));
        }
        taken.finish(writer)
    }

    /// Prints what the backup lacks. Returns the names that it has with all their keys.
    pub(crate) fn report(self, printer: &mut Printer<'_>) -> BTreeSet<String> {
        let (names, arguments) = (self.header.names, self.arguments);
        let regions = self.regions.regions.keys();
        for region in regions.filter(|it| !self.survey.has_region(it.as_str())) {
            printer.line(format_args!(
                "warning: no node of {region} has answered, so the backup has no regional name of it"
            ));
        }
        for (name, it) in self.holders.config.confined() {
            if arguments.scope.global
                && arguments.selection.takes(name)
                && !names.contains_key(name)
            {
                let place = &it.place;
                printer.line(format_args!(
                    "{name} is confined and left out; --place {place} takes it"
                ));
            }
        }
        let retired = self.survey.retired.iter();
        for name in retired.filter(|it| arguments.selection.takes(it)) {
            printer.line(format_args!("{name} is retired and left out"));
        }
        let is_whole = self.header.keys.is_empty();
        names.into_keys().filter(|_| is_whole).collect()
    }
}

/// Returns the names that the options select. `--skip` may name a retired one.
fn choose(
    arguments: &BackupArguments,
    all: &BTreeSet<String>,
    survey: &ClusterData,
    config: &Config,
) -> Result<BTreeSet<String>, String> {
    let selection = &arguments.selection;
    let skipped = survey.retired.iter().filter(|it| selection.skips(it));
    let known = all.iter().chain(skipped).cloned().collect();
    arguments.scope.choose(selection, &known, config)
}

/// Refuses to overwrite a backup that has data which the new backup would lack. That includes the
/// backup of another cluster, from which this cluster may still have to be restored.
fn check_replaced(path: &Path, new: &FileHeader, all: &BTreeSet<String>) -> Result<(), String> {
    let is_file = !is_standard(path) && path.is_file();
    let Some(Ok(BackupReader { header: old, .. })) =
        is_file.then(|| open_stream(path).and_then(BackupReader::new))
    else {
        return Ok(());
    };
    let why = if old.groups.is_disjoint(&new.groups) {
        "is the backup of another or an earlier cluster"
    } else if (!new.keys.is_empty() && (old.keys.is_empty() || !old.keys.is_subset(&new.keys)))
        || old
            .names
            .keys()
            .any(|it| all.contains(it) && !new.names.contains_key(it))
    {
        "has names or keys that this backup would lack"
    } else {
        return Ok(());
    };
    Err(format!(
        "{} {why}; move it away, or name another file",
        path.display()
    ))
}
