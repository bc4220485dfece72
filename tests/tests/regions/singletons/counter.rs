//! A singleton that shows which of its instances answers, for the tests of several folders.

use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestCluster;
use tests::three_regions::ONE_NODE_EACH;

pub(crate) static COUNTER: Name<Counter> = Name::new("counter");

/// Counts its calls.
#[actor]
#[derive(Default)]
pub struct Counter {
    total: u64,
}

#[actor]
impl Counter {
    /// Adds one, and returns the total and the epoch of this instance.
    pub fn add(&mut self, cx: &mut Context<Self>) -> (u64, u64) {
        self.total += 1;
        (self.total, cx.epoch().unwrap_or(0))
    }

    /// Stops this instance.
    pub fn end(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }
}

pub(crate) fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(COUNTER, Counter::spec())
}

/// Makes `east` and `west` the home regions of the counter.
pub(crate) fn with_home(config: ConfigBuilder) -> ConfigBuilder {
    config.set("singletons.counter.home", ["east", "west"])
}

/// Starts three regions of one node each, configured by [`with_home`].
pub(crate) async fn start(
    program: impl Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync + 'static,
) -> TestCluster {
    let site = TestCluster::start_with(&ONE_NODE_EACH, with_home, program).await;
    site.expect("all join")
}
