//! Regions that get many records at once, because they are new or were away.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate::host::world::delayed_bytes;
use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::cli::Exit;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::{PATIENCE, simulate, until};

use super::{ask, until_it_says};

static FILES: Name<File> = Name::new("files");
const ROUND_TRIPS: [(&str, &str, Duration); 3] = [
    ("east", "south", Duration::from_millis(60)),
    ("south", "west", Duration::from_millis(90)),
    ("east", "west", Duration::from_millis(150)),
];

#[actor]
struct File(#[autosaved] String);

#[actor]
impl File {
    pub async fn write(&mut self, bytes: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = "x".repeat(bytes as usize);
        cx.save(&self.0).await
    }
}

fn only_in_east(node: ClusterBuilder) -> ClusterBuilder {
    if node.config().node.region.as_str() == "east" {
        node.keyed(FILES, |_| File::spec())
    } else {
        node
    }
}

async fn write(node: &TestNode, files: u32, bytes: u32) {
    let write = async |key: u32| {
        let file = node.keyed(FILES).get(&key.to_string());
        assert_eq!(file.write(bytes).timeout(PATIENCE).await, Ok(Ok(())));
    };
    stream::iter(0..files).for_each_concurrent(200, write).await;
}

async fn until_west_is_silent_for(node: &TestNode, seconds: u64) {
    until("the silence of west", async || {
        let (_, status) = ask(node, "status").await;
        let (_, rest) = status.split_once("west has not answered for ")?;
        let silent: u64 = rest.split(' ').next()?.parse().ok()?;
        (silent >= seconds).then_some(())
    })
    .await;
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn growing_to_three_regions_sends_each_record_once_to_each_new_region() {
    simulate(async || {
        let mut cluster = TestCluster::start(&[("east", 1)], only_in_east)
            .await
            .expect("it starts");
        cluster
            .prepare_regions(&[("south", 1), ("west", 1)])
            .expect("two files");
        for (a, b, time) in ROUND_TRIPS {
            cluster.set_round_trip(a, b, time);
        }
        let [east, south, west] = ["east", "south", "west"].map(|it| cluster.node(it, 0));
        write(east, 400, 20_000).await;
        let (first, second, (exit, text)) = tokio::join!(
            south.restart(),
            west.restart(),
            ask(west, "add-region south west")
        );
        assert!(
            first.is_ok() && second.is_ok() && exit == Exit::Well,
            "{text}"
        );
        // This is the time of the measurement, in which each holder compares the regions again.
        tokio::time::sleep(Duration::from_secs(10)).await;
        let percent = 100 * delayed_bytes() / (2 * 400 * 20_000);
        assert!((100..125).contains(&percent), "{percent} %");
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_status_shows_a_region_that_catches_up_until_it_is_whole() {
    simulate(async || {
        let regions = [("east", 1), ("south", 1), ("west", 1)];
        let cluster = TestCluster::start_apart(&regions, &ROUND_TRIPS, |it| it, only_in_east);
        let cluster = cluster.await.expect("it starts");
        let east = cluster.node("east", 0);
        write(east, 200, 1).await;
        let backup = cluster.node("west", 0).copy_disk();
        cluster.cut("west");
        // A cut only delays the bytes of a session, so the sessions must have ended.
        until_west_is_silent_for(east, 15).await;
        write(east, 2_000, 10).await;
        until_west_is_silent_for(east, 25).await;
        cluster.heal();
        until_it_says(east, "status", "the region west is catching up: about").await;
        write(east, 100, 20).await;
        until_it_says(east, "status", "All is well").await;

        cluster.node("west", 0).restore_disk(&backup).await;
        let recovers = until_it_says(east, "status", "the region west recovers: records of");
        tokio::join!(cluster.restart("west"), recovers)
            .0
            .expect("it starts");
        until_it_says(east, "status", "All is well").await;
    });
}
