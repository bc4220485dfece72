//! Disks that report their failure. The status names them, and they start no repair.

use quorate::testing::Simulation;
use quorate_regions::testing::DiskFailure;

use super::notes::{ERASURE_PAUSE, NOTES, Notes, last_repair};
use crate::Outcome;

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_status_names_the_disk_of_a_silent_region_and_not_the_network() {
    let scenario = async || -> Outcome {
        let notes = Notes::start(&[1, 1, 1]).await?;
        let node = notes.east(0);
        for failure in [DiskFailure::Writes, DiskFailure::Syncs] {
            node.fail_disk(failure);
            let status = notes.status_with("the region east has not answered").await;
            assert!(
                status.contains("east/n0: the store stopped because its disk failed")
                    && !status.contains("the network"),
                "{status}"
            );
            node.mend_disk();
            node.restart().await?;
            notes.status_with("All is well").await;
        }
        assert_eq!(last_repair(node), None);
        notes.check(node).await
    };
    Simulation::new().seeds(1).replays(0).run(scenario);
}

#[test]
fn the_status_names_a_full_disk_and_the_erasure_that_it_delays_until_there_is_room() {
    let scenario = async || -> Outcome {
        let notes = Notes::start(&[1]).await?;
        let node = notes.east(0);
        node.keyed(NOTES).forget("nobody").await?;
        node.fail_disk(DiskFailure::NearlyFull);
        notes.status_with("data directory is full").await;
        notes.cluster.pass(ERASURE_PAUSE).await;
        notes
            .status_with("is overdue, because the disk has no room")
            .await;
        notes.check(node).await?;

        node.mend_disk();
        notes.status_with("is overdue").await;
        notes.cluster.pass(ERASURE_PAUSE).await;
        notes.status_with("All is well").await;

        // The checkpoint of this save cannot be written.
        notes.append(node, "warm", &".".repeat(500_000)).await?;
        node.fail_disk(DiskFailure::Full);
        let status = notes.status_with("east/n0: the store stopped").await;
        assert!(status.contains("data directory is full"), "{status}");
        assert_eq!(last_repair(node), None);
        Ok(())
    };
    Simulation::new().seeds(1).replays(0).run(scenario);
}
