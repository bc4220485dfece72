//! A node that waits to join says what is missing: after 10 s, and then ever more rarely.

use std::pin::pin;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::backoff::Backoff;
use crate::config::Config;
use crate::controller::ControllerInput;
use crate::id::ConfigVersion;

use super::NodeRuntime;

/// The time before each warning.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_hours(1));

/// Waits for `joining`, and logs what is missing meanwhile.
pub(in crate::node) async fn with_warnings<T>(
    joining: impl Future<Output = T>,
    node: &NodeRuntime,
) -> T {
    let (mut joining, started) = (pin!(joining), Instant::now());
    let mut backoff = BACKOFF;
    loop {
        if let Ok(joined) = tokio::time::timeout(backoff.next_pause(), &mut joining).await {
            return joined;
        }
        let (reply, missing) = oneshot::channel();
        let asked = node.controller.send(ControllerInput::Missing(reply)).await;
        // If the controller has ended, joining fails, and its error says why.
        if let (Ok(()), Ok(missing)) = (asked, missing.await) {
            let missing = node.rejection.borrow().clone().unwrap_or(missing);
            let seconds = started.elapsed().as_secs();
            tracing::warn!("this node has waited for {seconds} s to join its cluster: {missing}");
        }
    }
}

/// Logs the regions that only the file has, or only the cluster. The voted set counts.
pub(in crate::node) fn warn_of_other_regions(config: &Config, node: &NodeRuntime) {
    let replica = node.replica.borrow().clone();
    let set = replica.and_then(|it| it.read(|acceptor, _, _| acceptor.config().cloned()));
    let Some(set) = set.filter(|it| it.version >= ConfigVersion::FIRST) else {
        return;
    };
    let (voting, filed) = (&set.regions, &config.regions);
    for region in filed.keys().filter(|it| !voting.contains_key(*it)) {
        tracing::warn!(%region, "this node's file has a region that does not vote; add it with `quorate add-region`, or take it out of the file");
    }
    for region in voting.keys().filter(|it| !filed.contains_key(*it)) {
        tracing::warn!(%region, "this node's file lacks a region of the cluster; add its section to the file");
    }
}
