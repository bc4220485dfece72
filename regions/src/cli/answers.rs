//! The answers of a running cluster as text.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use super::Exit;
use crate::admin::json::{JsonActor, JsonMove, JsonPlan, JsonStatus, JsonTree};
use crate::id::{ShardName, ShardSets};
use crate::report::printable;
use crate::terminal::Printer;

pub(super) fn status(printer: &mut Printer<'_>, status: &JsonStatus) -> Exit {
    let wanted = status.singletons.iter().filter(|it| !it.home.is_empty());
    let away = wanted.filter(|it| it.holder.as_ref().is_none_or(|holder| !holder.running));
    let away = away.count();
    if !status.settling.is_empty() {
        printer.line(format_args!(
            "The regions have changed (version {}). Leases, saves and fail-over go on while they settle; keep the disks of all.",
            status.configuration
        ));
        for region in &status.settling {
            printer.line(format_args!("- {}", region.text));
        }
    } else if status.problems.is_empty() && away > 0 {
        printer.line(format_args!(
            "Singletons and shards that do not run at the moment: {away}. Ask again shortly."
        ));
    } else if status.problems.is_empty() && !status.databases.is_empty() {
        printer.good(format_args!(
            "All is well. Which losses the records survive depends on these databases: {}.",
            status.databases.join(", ")
        ));
    } else if status.problems.is_empty() {
        printer.good(match status.survives.as_deref() {
            Some("region") => "All is well. The cluster survives the loss of any one region.",
            Some(_) => "All is well. The cluster survives the loss of any one node.",
            None => "All is well. The cluster may not survive the loss of a node.",
        });
    }
    for problem in &status.problems {
        printer.bad(format_args!("- {problem}"));
    }
    if let Some(age) = status.archive_age_ms {
        printer.line(format_args!(
            "The newest moment that the archive can restore is {} s old.",
            age / 1_000
        ));
    }
    for (place, age) in &status.place_archive_ages_ms {
        let moment = age.map_or("no moment yet".to_owned(), |it| {
            format!("a moment that is {} s old", it / 1_000)
        });
        printer.line(format_args!(
            "The archive of the place {place} has {moment}."
        ));
    }
    let regions: Vec<_> = status
        .regions
        .iter()
        .map(|region| {
            let members = status
                .members
                .iter()
                .filter(|it| it.region == region.region);
            let members = members.map(|member| {
                let mut voters = region.voters.iter();
                let role = match voters.find(|voter| voter.node == member.node) {
                    Some(voter) if voter.leads => " (leads)",
                    Some(_) => "",
                    None => " (no vote)",
                };
                let draining = if member.draining { " (draining)" } else { "" };
                format!("{}{role}{draining}", member.node)
            });
            let losses = if region.answers {
                region.losses_survived.to_string()
            } else {
                "does not answer".to_owned()
            };
            let members = members.collect::<Vec<_>>().join(", ");
            [region.region.clone(), losses, members]
        })
        .collect();
    printer.table(["REGION", "MAY LOSE", "LIVE NODES"], &regions);
    printer.table(["SINGLETON", "EPOCH", "RUNS AT"], &singletons(status));
    Exit::of(&status.problems)
}

/// Returns a row for each singleton, and one for all shards of a name.
fn singletons(status: &JsonStatus) -> Vec<[String; 3]> {
    let sets = ShardSets::among(status.singletons.iter().map(|it| &it.name));
    let mut shards: BTreeMap<String, ShardCounts> = BTreeMap::new();
    let mut rows = Vec::new();
    for singleton in &status.singletons {
        let holder = singleton.holder.as_ref();
        let place = holder.map(|holder| {
            let known = |name: &Option<String>| name.clone().unwrap_or_else(|| "?".to_owned());
            format!("{}/{}", known(&holder.region), known(&holder.node))
        });
        let place = place.unwrap_or_else(|| "no known node".to_owned());
        if let Some(name) = sets.label(&singleton.name) {
            shards.entry(name).or_default().add(&place);
        } else {
            let epoch = holder.map_or_else(|| "-".to_owned(), |holder| holder.epoch.to_string());
            rows.push([singleton.name.clone(), epoch, place]);
        }
    }
    for (name, places) in shards {
        rows.push([name, "-".to_owned(), places.text()]);
    }
    rows
}

pub(super) fn tree(printer: &mut Printer<'_>, tree: &JsonTree) -> Exit {
    branch(printer, &tree.children, tree.more, "");
    Exit::Well
}

fn branch(printer: &mut Printer<'_>, actors: &[JsonActor], more: usize, indent: &str) {
    for actor in actors {
        let mut facts = vec![actor.status.clone()];
        facts.extend(actor.key.as_ref().map(|key| format!("key {key:?}")));
        if let Some(mailbox) = actor.mailbox.as_ref().filter(|it| it.waiting > 0) {
            facts.push(format!("mailbox {}/{}", mailbox.waiting, mailbox.bound));
        }
        if actor.restarts > 0 {
            facts.push(format!("{} restarts", actor.restarts));
        }
        let exit = actor.last_exit.as_ref();
        facts.extend(exit.map(|exit| format!("last incarnation {exit}")));
        let (id, kind, facts) = (&actor.id, &actor.actor, printable(&facts.join(", ")));
        printer.line(format_args!("{indent}{id} [{kind}] {facts}"));
        branch(printer, &actor.children, actor.more, &format!("{indent}  "));
    }
    if more > 0 {
        printer.line(format_args!("{indent}and {more} more"));
    }
}

pub(super) fn plan(printer: &mut Printer<'_>, plan: &JsonPlan) -> Exit {
    let (mut rows, mut shards) = (Vec::new(), BTreeMap::<_, (ShardCounts, ShardCounts)>::new());
    for moved in &plan.moves {
        let to = moved.to.as_deref().unwrap_or("stops");
        if let Some(name) = ShardName::parse(&moved.name).map(ShardName::label) {
            let places = shards.entry(name).or_default();
            places.0.add(&moved.from);
            places.1.add(to);
        } else {
            rows.push([&moved.name, &moved.from, to].map(str::to_owned));
        }
    }
    for (name, (from, to)) in shards {
        rows.push([name, from.text(), to.text()]);
    }
    if !rows.is_empty() {
        printer.table(["SINGLETON", "FROM", "TO"], &rows);
    } else if plan.problems.is_empty() {
        printer.line(format_args!("Nothing runs at {}.", plan.without));
    }
    if plan.moves.iter().any(|moved| moved.to.is_some()) {
        printer.line(format_args!(
            "Each that moves would be away for at most {} s.",
            plan.seconds_max
        ));
    }
    for problem in &plan.problems {
        printer.bad(format_args!("- {problem}"));
    }
    Exit::of(&plan.problems)
}

pub(super) fn history(printer: &mut Printer<'_>, moves: &[JsonMove]) -> Exit {
    if moves.is_empty() {
        printer.line("The asked node has seen no move since its start.");
    }
    let now = SystemTime::now();
    let rows = moves.iter().map(|moved| {
        let at = now - Duration::from_millis(moved.ago_ms);
        let at = humantime::format_rfc3339_seconds(at).to_string();
        let from = moved.from.as_deref().unwrap_or("-");
        [&at, &moved.name, from, &moved.to, &moved.text].map(str::to_owned)
    });
    let rows: Vec<_> = rows.collect();
    printer.table(["TIME", "SINGLETON", "FROM", "TO", "WHY"], &rows);
    Exit::Well
}

/// The number of shards of one name at each node.
#[derive(Default)]
struct ShardCounts(BTreeMap<String, usize>);

impl ShardCounts {
    fn add(&mut self, place: &str) {
        *self.0.entry(place.to_owned()).or_default() += 1;
    }

    fn text(&self) -> String {
        let places = self.0.iter().map(|(at, count)| format!("{at} ({count})"));
        places.collect::<Vec<_>>().join(", ")
    }
}
