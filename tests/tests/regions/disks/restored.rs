//! The disks of two voters are restored from old copies while the third voter is frozen. It has
//! applied entries that its region has lost, so it begins anew and votes again.

use std::time::{Duration, Instant};

use quorate::ActorRef;
use quorate_regions::operating::Role;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::log_capture::LogCapture;
use tests::simulate;
use tests::three_regions::{TERM, until};
use tracing::Level;

use super::lost_region::logged;
use crate::cluster::config_file;
use crate::singletons::counter::{COUNTER, Counter, program};

/// The time for which the third voter is frozen. The other two must recover within it.
const FREEZE: Duration = Duration::from_secs(30);

async fn until_all_vote(nodes: &[&TestNode]) {
    for node in nodes {
        until("the node votes", async || {
            let status = node.cluster().status().await.expect("it runs");
            let votes = matches!(status.role, Some(Role::Leader | Role::Follower { .. }));
            // A new voter has its role while the change of the voters still needs all the old ones.
            (votes && status.regions.iter().any(|it| it.losses_survived() == 1)).then_some(())
        })
        .await;
    }
}

/// Returns the epoch of the instance that answers. A call to a node that dies fails in doubt.
async fn epoch(counter: &ActorRef<Counter>) -> u64 {
    let answer = async || counter.add().await.ok();
    until("two nodes are a majority", answer).await.1
}

#[test]
fn a_node_that_applied_what_its_region_has_lost_begins_anew_and_votes_again() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::INFO);
        let site = TestCluster::start_with(
            &[("east", 3)],
            |it| it.set("timings.lease_max", TERM),
            program,
        );
        let site = site.await.expect("it starts");
        let [a, b, c] = [0, 1, 2].map(|index| site.node("east", index));
        until_all_vote(&[a, b, c]).await;
        tokio::join!(b.kill(), c.kill());
        let (old_b, old_c) = (b.copy_disk(), c.copy_disk());
        tokio::try_join!(b.restart(), c.restart()).expect("they join");
        until_all_vote(&[b, c]).await;
        let client = config_file::connect(a).await.expect("a node answers");
        let counter = client.singleton(COUNTER);
        let lost = epoch(&counter).await;

        let frozen_at = Instant::now();
        a.freeze(FREEZE);
        tokio::join!(b.restore_disk(&old_b), c.restore_disk(&old_c));
        tokio::try_join!(b.restart(), c.restart()).expect("they join");
        let after = epoch(&counter).await;
        assert!(after > lost, "{after} comes after {lost}");
        assert!(frozen_at.elapsed() < FREEZE, "the freeze was too short");

        // The replicas of b and c have started, so the next such line comes from a.
        drop(log.take());
        logged(&log, "has started its replica").await;
        until_all_vote(&[a]).await;

        // Now a and b must be a majority.
        c.kill().await;
        epoch(&counter).await;
    });
}
