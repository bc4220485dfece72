//! Machines that are replaced. The region must have all of its voters again, and nobody may notice.

use std::slice::from_ref;
use std::time::Duration;

use tokio::time::Instant;

use super::checks::{Checks, Span};
use super::dns_servers::DnsServers;
use super::experiment::{Experiment, billing_calls, failed};
use super::namespaces::Unsupported;
use super::network;
use crate::testbed::clock::now_ns;
use crate::three_regions::driver::scenario::{STATUS_EVERY, status, wait_for_members};
use crate::three_regions::driver::testbed::Testbed;
use crate::three_regions::layout::{LEASE_SECS, NodePlan, REGIONS, REPLACE_AFTER_SECS};
use crate::three_regions::node::VOTERS;
use crate::three_regions::promises::BrokenPromise;

/// How long a region may take to have all of its voters again.
const COMPLETE_WITHIN: Duration = Duration::from_secs(REPLACE_AFTER_SECS + 60);

/// When a region has noticed that a voter is silent.
const NOTICED: Duration = Duration::from_secs(3);

/// A machine dies with its disk. Another one with another name and address takes its seat.
pub(super) async fn replaced(
    experiment: &mut Experiment,
    dns: &mut DnsServers,
) -> Result<(), BrokenPromise> {
    replace(
        experiment,
        dns,
        "A machine is replaced by another one.",
        |old| network::other_machine(old, &format!("{}-4", old.region), 4),
    )
    .await
}

/// A machine starts again with its name and its disk, but under another address.
pub(super) async fn moved(
    experiment: &mut Experiment,
    dns: &mut DnsServers,
) -> Result<(), BrokenPromise> {
    replace(experiment, dns, "A machine gets another address.", |old| {
        network::other_machine(old, &old.name, 5)
    })
    .await
}

/// Replaces the last machine of a region that has no singleton.
async fn replace(
    experiment: &mut Experiment,
    dns: &mut DnsServers,
    heading: &str,
    new: impl FnOnce(&NodePlan) -> NodePlan,
) -> Result<(), BrokenPromise> {
    let before = experiment.heading(heading)?;
    let region = REGIONS[2];
    let testbed = &mut experiment.testbed;
    let old = testbed.layout.region(region).last().cloned();
    let old = old.ok_or_else(|| BrokenPromise::new("machines", "the region has no node"))?;
    let new = new(&old);
    let cut_ns = testbed.kill(from_ref(&old.name)).await?;
    testbed.watch(NOTICED).await?;
    network::remove(&old).map_err(failed)?;
    network::add(&new).map_err(failed)?;
    let written = testbed.layout.replace(&old.name, new.clone());
    let updated = written.and_then(|()| dns.update(&testbed.layout.nodes));
    updated.map_err(|error| failed(Unsupported(error.to_string())))?;
    testbed.start_node(&new.name)?;
    let (was, is) = (old.listen.ip(), new.listen.ip());
    testbed.timeline.say(format_args!(
        "{} at {was} was killed, and {} at {is} starts",
        old.name, new.name
    ));
    wait_for_members(testbed, from_ref(&new.name)).await?;
    wait_for_voters(testbed, region).await?;
    let complete_ns = now_ns();
    let served_ns = experiment.all_served(before.epoch, complete_ns).await?;

    let span = Span {
        cut_ns,
        healed_ns: complete_ns,
    };
    let mut checks = Checks::new("machines", span, LEASE_SECS);
    let nodes = &experiment.testbed.layout.nodes;
    for node in nodes.iter().filter(|node| node.name != new.name) {
        let seen = billing_calls(&experiment.testbed, node);
        checks.always_served(&node.name, seen, before.epoch);
    }
    let figures = format!(
        "stayed; the region had all voters {} after the loss; all served {} later",
        checks.since_cut(complete_ns),
        checks.since_healed(served_ns)
    );
    let scenario = if old.name == new.name {
        "machine moved"
    } else {
        "machine replaced"
    };
    experiment.conclude(checks, scenario, &figures, before.epoch);
    Ok(())
}

/// Waits until all nodes of the region vote and answer their leader.
async fn wait_for_voters(testbed: &mut Testbed, region: &str) -> Result<(), BrokenPromise> {
    let nodes = testbed.layout.region(region).map(|node| node.name.as_str());
    let mut nodes: Vec<_> = nodes.collect();
    nodes.sort_unstable();
    let voters = format!("{VOTERS}{}", nodes.join(", "));
    let end = Instant::now() + COMPLETE_WITHIN;
    loop {
        let status = status(testbed).await?;
        let own = status.lines().find(|line| line.starts_with(region));
        if own.is_some_and(|own| own.contains(&voters)) {
            return Ok(());
        }
        if Instant::now() > end {
            let sentence =
                format!("{region} never had the voters that it should have{voters}: {own:?}");
            return Err(BrokenPromise::new("machines", sentence));
        }
        testbed.watch(STATUS_EVERY).await?;
    }
}
