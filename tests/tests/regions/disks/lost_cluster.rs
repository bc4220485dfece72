//! `epochs_after`: the epochs of a cluster that replaces a lost one.

use std::ffi::OsString;

use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::cli::{self, Exit};
use quorate_regions::testing::TestCluster;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, TERM, until};

static WRITER: Name<Writer> = Name::new("writer");

#[actor]
#[derive(Default)]
struct Writer;

#[actor]
impl Writer {
    pub fn epoch(&mut self, cx: &mut Context<Self>) -> Option<u64> {
        cx.epoch()
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(WRITER, Writer::spec())
}

async fn epoch(site: &TestCluster) -> u64 {
    let writer = site.node("east", 0).singleton(WRITER);
    until("an epoch", async || writer.epoch().await.ok()?).await
}

async fn first_epoch_after(lost: u64) -> u64 {
    let lost = i64::try_from(lost).expect("an epoch has 63 bits");
    let site = TestCluster::start_with(
        &[("east", 1)],
        |it| it.set("cluster.epochs_after", lost),
        program,
    );
    epoch(&site.await.expect("it starts")).await
}

#[test]
fn an_epoch_from_before_a_change_of_regions_is_too_low_and_the_values_of_the_page_are_safe() {
    simulate(async || {
        let lost = TestCluster::start_with(
            &ONE_NODE_EACH,
            |it| it.set("timings.lease_max", TERM),
            program,
        );
        let lost = lost.await.expect("it starts");
        let (east, early) = (lost.node("east", 0), epoch(&lost).await);
        let file = east.config_file().to_str().expect("a name in Unicode");
        until("two regions are removed", async || {
            let command = [
                "quorate",
                "--config",
                file,
                "remove-region",
                "south",
                "west",
            ];
            let exit = cli::run(command.map(OsString::from), &mut Vec::new(), false).await;
            (exit == Exit::Well).then_some(())
        })
        .await;
        east.restart().await.expect("it joins");
        let highest = epoch(&lost).await;
        let status = east.cluster().status().await.expect("it runs");
        drop(lost);

        let (too_low, of_fence, of_status, with_margin) = tokio::join!(
            first_epoch_after(early),
            first_epoch_after(highest),
            first_epoch_after(u64::from(status.config.0) << 40),
            first_epoch_after(early + 1_000_000_000_000_000),
        );
        assert!(too_low < highest);
        assert!(highest < of_fence.min(of_status).min(with_margin));
    });
}
