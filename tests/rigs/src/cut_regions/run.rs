//! Runs all scenarios on one cluster, and prints the verdict.

use std::io;
use std::process::ExitCode;

use super::checks::answered_by_its_own_region;
use super::dns_servers::DnsServers;
use super::experiment::{self, Experiment};
use super::machines;
use super::namespaces::Unsupported;
use super::network::{self, ADMIN, LEDGER};
use super::scenarios;
use crate::three_regions::driver::testbed::Testbed;
use crate::three_regions::driver::{results, scenario};
use crate::three_regions::layout::{Layout, NodePlan};
use crate::three_regions::promises::{BrokenPromise, broken_promises};
use crate::three_regions::timeline::Timeline;

/// The promises of `three_regions` that hold in every scenario.
const ALWAYS: [&str; 7] = [
    "schema",
    "one-holder",
    "epochs-grow",
    "one-node-per-epoch",
    "nine-nodes",
    "one-actor-per-key",
    "states-are-kept",
];

/// Creates the network, and runs all scenarios.
pub(super) async fn drive(keep: bool) -> ExitCode {
    let set = async {
        let nodes = network::nodes()?;
        if let Err(unsupported) = network::create(&nodes) {
            return Ok(Err(unsupported));
        }
        let dir = tempfile::Builder::new().prefix("cut-regions-").tempdir()?;
        let dns = DnsServers::start(dir.path(), &nodes)?;
        let layout = Layout::of(dir.path(), nodes, (LEDGER, DnsServers::ADDR, ADMIN))?;
        io::Result::Ok(Ok((dir, dns, layout)))
    };
    let (dir, mut dns, layout) = match set.await {
        Ok(Ok(set)) => set,
        Ok(Err(unsupported)) => return unsupported.report(),
        Err(error) => return Unsupported(error.to_string()).report(),
    };
    let mut experiment = Experiment::new(Testbed::new(Timeline::start(), layout));
    let outcome = tokio::select! {
        outcome = run_scenarios(&mut experiment, &mut dns) => outcome,
        broken = scenario::interrupted() => Err(broken),
    };
    let _judged_already = experiment.testbed.kill_all().await;

    let mut breaches: Vec<BrokenPromise> = outcome.err().into_iter().collect();
    let (report, more) = results::report(&experiment.testbed);
    breaches.append(&mut experiment.broken);
    breaches.extend(more);
    breaches.extend(broken_promises(&report).into_iter().filter(applies));
    breaches.extend(foreign_till_answers(&experiment.testbed));
    let timeline = experiment.testbed.timeline;
    results::intervals(timeline, &report);
    results::work(timeline, &report);
    timeline.heading("Measurements:");
    experiment
        .figures
        .iter()
        .for_each(|line| timeline.more(line));
    scenario::leave_behind(&experiment.testbed, &breaches, dir, keep)
}

async fn run_scenarios(
    experiment: &mut Experiment,
    dns: &mut DnsServers,
) -> Result<(), BrokenPromise> {
    scenario::form(&mut experiment.testbed).await?;
    scenario::place(&mut experiment.testbed).await?;
    scenarios::region_cut_off(experiment).await?;
    scenarios::cut_from_one_region(experiment).await?;
    scenarios::cut_from_two_leaders(experiment).await?;
    scenarios::cut_from_a_majority(experiment).await?;
    scenarios::all_apart(experiment).await?;
    scenarios::caller_cut_off(experiment).await?;
    scenarios::region_falls_apart(experiment).await?;
    machines::replaced(experiment, dns).await?;
    machines::moved(experiment, dns).await?;
    scenario::end(&mut experiment.testbed).await
}

/// Returns whether this run has to keep the promise. It needs no least number of stale writes.
fn applies(broken: &BrokenPromise) -> bool {
    ALWAYS.contains(&broken.promise)
        || (broken.promise == "stale-writes-are-refused" && !broken.is_missing)
}

/// Checks each node that calls a till: no other region's till may have answered.
fn foreign_till_answers(testbed: &Testbed) -> Vec<BrokenPromise> {
    let ringing = testbed.layout.nodes.iter().filter(|node| node.till);
    let strange = |node: &NodePlan| {
        let own = testbed.layout.region(node.region);
        let own: Vec<_> = own.map(|it| it.name.as_str()).collect();
        let name = format!("the till at {}", node.name);
        answered_by_its_own_region(&name, &own, experiment::till_calls(testbed, node))
    };
    ringing.filter_map(strange).collect()
}

#[cfg(test)]
mod tests {
    use quorate_regions::Config;

    use super::*;

    #[test]
    fn every_node_can_read_its_configuration() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = network::nodes().unwrap();
        let layout = Layout::of(dir.path(), nodes, (LEDGER, LEDGER, ADMIN)).unwrap();
        for node in &layout.nodes {
            let config = Config::load(layout.config_file(node)).unwrap();
            assert_eq!(config.node.listen, node.listen);
            let global = config.singleton("a name without settings").scope;
            assert_ne!(config.singleton("till").scope, global);
        }
    }
}
