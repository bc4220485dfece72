//! A name begins with records, and needs only a majority of the regions for that (K14).

use std::time::{Duration, UNIX_EPOCH};

use quorate::testing::Simulation;
use quorate_regions::testing::TestCluster;

use crate::journal::KEYS;
use crate::workload::Program;

#[test]
fn a_name_that_begins_while_a_region_is_down_saves_records() {
    Simulation::new().seeds(1).replays(0).run(async || {
        let regions = [("east", 1), ("south", 1), ("west", 1)];
        let cluster = TestCluster::start(&regions, |node| node).await?;
        cluster.kill("west").await;
        for region in ["east", "south"] {
            let node = cluster.node(region, 0);
            node.leave().await?;
            node.restart_with(|it| Program::Keys.register(it)).await?;
        }
        let keys = cluster.node("east", 0).keyed(KEYS);
        let ann = keys.get("ann");
        ann.append(1).timeout(Duration::from_mins(1)).await??;
        // Only a record has the time of its save.
        let saved = keys.saved_nearby::<Vec<u32>>("ann").await?;
        assert!(saved.is_some_and(|it| it.saved_at > UNIX_EPOCH));
        crate::Outcome::Ok(())
    });
}
