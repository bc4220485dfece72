//! Asks the nodes that are not members about problems with their disks.
//!
//! A member publishes its problems through its region. A node cannot do that if it has not joined,
//! or if its region has stopped too. The cluster then knows only that the node is silent, so the
//! command asks the node directly.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::Config;
use crate::admin::json::{JsonRegion, JsonStatus};
use crate::discovery::Contacts;
use crate::id::HostPort;
use crate::node::Explorer;
use crate::report::{CHECK_NETWORK, printable};
use crate::rpc::DISK_REPORTER;
use crate::terminal::Printer;

/// Time limit for the discovery of a region, and for the answers of its nodes.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// Adds the problems of the nodes that `status` lacks. Returns whether there are any.
pub(super) async fn complete(explorer: &Explorer, status: &mut JsonStatus) -> bool {
    let regions = explorer.contacts().into_iter().filter(|(name, contacts)| {
        let is_silent = |it: &&JsonRegion| !it.answers;
        let mut silent = status.regions.iter().filter(is_silent);
        let members = status
            .members
            .iter()
            .filter(|it| it.region == name.as_str());
        silent.any(|it| it.region == name.as_str())
            || members.count() < contacts.borrow().targets().len()
    });
    let regions = regions.map(async |(name, contacts)| (name, ask(explorer, contacts).await));
    let mut found = Vec::new();
    for (region, problems) in join_all(regions).await {
        let silence = format!("the region {region} has not answered");
        for known in &mut status.problems {
            if !problems.is_empty() && known.starts_with(&silence) {
                *known = known.replace(CHECK_NETWORK, "see the problems of its nodes");
            }
        }
        found.extend(problems);
    }
    found.retain(|it| !status.problems.contains(it));
    let has_found = !found.is_empty();
    status.problems.splice(..0, found);
    has_found
}

/// Prints the problems of all nodes. This is used when the cluster gives no status.
pub(super) async fn print_all(config: &Config, printer: &mut Printer<'_>) {
    let Ok(explorer) = Explorer::new(config).await else {
        return;
    };
    let regions = explorer.contacts().into_iter();
    let problems = join_all(regions.map(|(_, contacts)| ask(&explorer, contacts))).await;
    for problem in problems.concat() {
        printer.bad(format_args!("- {problem}"));
    }
}

/// Returns the problems of the nodes of one region, each after the name of its node.
async fn ask(explorer: &Explorer, mut contacts: watch::Receiver<Contacts>) -> Vec<String> {
    drop(timeout(ANSWER_WITHIN, contacts.wait_for(|it| it.answered)).await);
    let nodes = contacts.borrow().targets();
    let answers = (nodes.iter()).map(|node| timeout(ANSWER_WITHIN, ask_node(explorer, node)));
    let mut lines = Vec::new();
    for (node, problems) in join_all(answers).await.into_iter().flatten().flatten() {
        for problem in problems {
            let line = printable(&format!("{node}: {problem}"));
            // A node may have several addresses.
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
    }
    lines
}

/// Returns the name of a node and its problems.
async fn ask_node(explorer: &Explorer, node: &HostPort) -> Option<(String, Vec<String>)> {
    let (name, reporter) = explorer.lookup(node, DISK_REPORTER).await?;
    Some((name, reporter.problems().await.ok()?))
}
