//! `quorate form`: lets the nodes form each region of the file that has no data (L21).
//!
//! The command orders nothing in a region where any node has a replica. A node remembers the order
//! only until it stops, so the command repeats it until each region has formed.

use std::time::Duration;

use futures_util::future::join_all;
use quorate::{ActorRef, CallError};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::Exit;
use crate::Config;
use crate::config::RegionName;
use crate::controller::{FOUNDER, Founder};
use crate::discovery::Contacts;
use crate::id::HostPort;
use crate::node::Explorer;
use crate::report::printable;
use crate::terminal::Printer;

/// The time in which the nodes must have started and formed, beside `formation.stable_margin`.
const PATIENCE: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(500);
/// Time limit for the discovery of a region.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// A region in which no node that answers has a replica.
struct Unformed {
    region: RegionName,
    founders: Vec<ActorRef<Founder>>,
    obstacle: String,
}

/// The answer of one node.
struct NodeAnswer {
    founder: ActorRef<Founder>,
    /// `None` if the node has a replica.
    obstacle: Option<String>,
}

pub(super) async fn form(config: &Config, printer: &mut Printer<'_>) -> Exit {
    match form_all(config).await {
        Ok(is_whole) => {
            if !is_whole {
                printer.line("Some regions had formed before. If the others have lost their disks, they vote only when their `lost_group` is set, as the log of their nodes says.");
            }
            printer.good("Each region has formed; `quorate status` shows the cluster.");
            Exit::Well
        }
        Err(why) => printer.fail(why),
    }
}

/// Returns whether this has formed all regions, and not only some of them.
async fn form_all(config: &Config) -> Result<bool, String> {
    let explorer = Explorer::new(config).await.map_err(|it| it.to_string())?;
    let deadline = Instant::now() + PATIENCE + config.formation.stable_margin;
    let mut unformed = survey(&explorer).await?;
    if unformed.is_empty() {
        return Err("the cluster exists already, and nothing was changed".to_owned());
    }
    if config.regions.len() == 2 {
        let why = "a cluster of two regions stops when either is away, so nothing was formed; add a \
                   third region to the file, with `witness = true` if it should only vote";
        return Err(why.to_owned());
    }
    let is_whole = unformed.len() == config.regions.len();
    while let Some(Unformed {
        region, obstacle, ..
    }) = unformed.first()
    {
        if Instant::now() >= deadline {
            return Err(format!(
                "the region {region} has not formed; mend the cause, and run the command again: {}",
                printable(obstacle)
            ));
        }
        let founders = unformed.iter().flat_map(|it| &it.founders);
        for ordered in join_all(founders.map(async |it| it.form().await)).await {
            unless_denied(ordered)?;
        }
        sleep(PAUSE).await;
        unformed = survey(&explorer).await?;
    }
    Ok(is_whole)
}

async fn survey(explorer: &Explorer) -> Result<Vec<Unformed>, String> {
    let regions = explorer.contacts().into_iter();
    let regions = join_all(regions.map(|(name, it)| ask_region(explorer, name, it))).await;
    regions.into_iter().filter_map(Result::transpose).collect()
}

/// Returns `None` if the region has formed.
async fn ask_region(
    explorer: &Explorer,
    region: RegionName,
    mut contacts: watch::Receiver<Contacts>,
) -> Result<Option<Unformed>, String> {
    drop(timeout(DISCOVERY_TIMEOUT, contacts.wait_for(|it| it.answered)).await);
    let nodes = contacts.borrow().targets();
    let mut unformed = Unformed {
        region,
        founders: Vec::new(),
        obstacle: "none of its nodes answers; `quorate discover` says why".to_owned(),
    };
    for answer in join_all(nodes.iter().map(|it| ask_node(explorer, it))).await {
        let Some(answer) = answer? else { continue };
        let Some(obstacle) = answer.obstacle else {
            return Ok(None);
        };
        unformed.founders.push(answer.founder);
        unformed.obstacle = obstacle;
    }
    Ok(Some(unformed))
}

/// Returns `None` if the node does not answer.
async fn ask_node(explorer: &Explorer, node: &HostPort) -> Result<Option<NodeAnswer>, String> {
    let Some((_, founder)) = explorer.lookup(node, FOUNDER).await else {
        return Ok(None);
    };
    let obstacle = unless_denied(founder.obstacle().await)?;
    Ok(obstacle.map(|obstacle| NodeAnswer { founder, obstacle }))
}

/// Fails if the credential lacks a right. Any other failure may pass, and gives `None`.
fn unless_denied<T>(result: Result<T, CallError>) -> Result<Option<T>, String> {
    match result {
        Err(error @ CallError::Denied(_)) => Err(error.to_string()),
        result => Ok(result.ok()),
    }
}
