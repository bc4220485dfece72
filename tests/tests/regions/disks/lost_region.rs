//! A region whose disks are lost comes back with a new group, and the old disks do no harm.

use std::time::Duration;

use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestCluster;
use tests::log_capture::LogCapture;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};
use tracing::Level;

use crate::cluster::config_file;
use crate::singletons::counter::{COUNTER, program};

/// Waits until a line of the log has this text, and returns what follows the text.
pub(super) async fn logged(log: &LogCapture, text: &'static str) -> String {
    let rest = |line: String| Some(line.split_once(text)?.1.to_owned());
    until(text, async || log.take().into_iter().find_map(rest)).await
}

#[test]
fn a_region_whose_disks_are_lost_votes_again_with_a_new_group() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::INFO);
        let configure = |config: ConfigBuilder| {
            config
                .set("singletons.counter.home", ["west", "east"])
                .set("timings.lease", "3s")
                .set("timings.lease_max", "3s")
                .set("timings.call_timeout", "500ms")
        };
        let regions = [("east", 1), ("south", 1), ("west", 2)];
        let site = TestCluster::start_with(&regions, configure, program).await;
        let site = site.expect("it starts");
        let [lost, spare] = [0, 1].map(|index| site.node("west", index));
        spare.leave().await.expect("it leaves");
        spare.lose_disk().await;
        site.settle().await.expect("it settles");
        let counter = site.node("east", 0).singleton(COUNTER);
        counter.add().timeout(PATIENCE).await.expect("it runs");
        lost.kill().await;

        // Without a confirmation, a new group gets no vote. The log says how to confirm.
        config_file::set(spare, "regions.west.initial_voters", "['n1']");
        let advice = tokio::select! {
            Err(error) = spare.restart_with(|node| node) => panic!("{error}"),
            advice = logged(&log, "set lost_group = \"") => advice,
        };
        let group = format!("'{}'", &advice[..32]);

        let (_, epoch) = counter.add().timeout(PATIENCE).await.expect("east has it");
        config_file::set(spare, "regions.west.lost_group", &group);
        spare.restart_with(program).await.expect("it joins");
        logged(&log, "the region ends its recovery").await;

        // The lost disk comes back. Its node joins the new group.
        lost.restart().await.expect("it joins");
        logged(&log, "another group has taken the place").await;

        // Only east and the new group are left, and they are a majority. The lease never ended.
        let south = site.node("south", 0);
        south.leave().await.expect("nothing is stuck");
        for _ in 0..8 {
            let (_, now) = counter.add().timeout(PATIENCE).await.expect("east has it");
            assert_eq!(now, epoch);
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    });
}
