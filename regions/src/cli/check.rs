//! `quorate check`: describes the cluster that a valid configuration file defines.

use super::{Exit, rights};
use crate::config::{Config, SurvivalGoal};
use crate::id::SingletonScope;
use crate::terminal::Printer;

pub(super) fn check(config: &Config, printer: &mut Printer<'_>) -> Exit {
    let access = match rights::read_file(config) {
        Ok(access) => access,
        Err(mistake) => return printer.fail(mistake),
    };
    let name = &config.cluster.name;
    printer.good(format_args!("The file of cluster {name} has no mistake."));
    let rows: Vec<_> = config
        .regions
        .iter()
        .map(|(name, region)| {
            let losses = (region.voters - 1) / 2;
            [
                name.to_string(),
                region.voters.to_string(),
                losses.to_string(),
                if region.witness { "votes only" } else { "yes" }.to_owned(),
            ]
        })
        .collect();
    let head = ["REGION", "VOTERS", "MAY LOSE", "RUNS SINGLETONS"];
    printer.table(head, &rows);
    printer.line("");
    for goal in [SurvivalGoal::Region, SurvivalGoal::Node] {
        let loss = goal.as_str();
        match config.obstacle_to(goal) {
            None if !config.databases().is_empty() => printer.line(format_args!(
                "Survives the loss of any one {loss} only if its databases do, which is not checked."
            )),
            None => printer.good(format_args!("Survives the loss of any one {loss}.")),
            Some((why, instead)) => printer.line(format_args!(
                "Does not survive the loss of any one {loss}: {why}. It would with {instead}."
            )),
        }
    }
    printer.line(format_args!(
        "After a loss, a singleton is away for at most {} s.",
        config.fail_over_max().as_secs_f64()
    ));
    for (name, it) in config.confined() {
        printer.line(format_args!("{name} is confined to {}.", it.confinement));
    }
    rights::check(config, access, printer);
    warn_of_default_homes(config, printer);
    if config.cluster.form && crate::config::is_public(config.node.listen) {
        printer.line("Warning: with `form = true`, nodes with empty disks may form a second cluster; remove that key once the cluster has formed.");
    }
    Exit::Well
}

/// Warns of each global singleton without a `home`, which runs in the alphabetically first region.
fn warn_of_default_homes(config: &Config, printer: &mut Printer<'_>) {
    let mut hosts = config.hosting_regions();
    let (Some(first), Some(_)) = (hosts.next(), hosts.next()) else {
        return;
    };
    for (name, section) in &config.singletons {
        let name = name.as_str();
        let has_shards = config.places(name).is_some() || config.names_store(name);
        if section.scope == SingletonScope::Global && config.has_default_home(name) && !has_shards {
            printer.line(format_args!(
                "Warning: [singletons.{name}] has no `home`. A singleton then runs in {first}, which is first in the alphabet; list the regions in the order that suits its callers."
            ));
        }
    }
}
