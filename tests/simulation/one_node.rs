//! The helpers of directed scenarios, most of which have a single node.

use quorate::testing::SimulationError;
use quorate_regions::ClusterBuilder;
use quorate_regions::cli::Exit;
use quorate_regions::testing::{TestCluster, TestNode};

use crate::sweeps::run_command;

pub(crate) async fn one_node(
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> Result<TestCluster, SimulationError> {
    let cluster = TestCluster::start(&[("east", 1)], program).await?;
    cluster.settle().await?;
    Ok(cluster)
}

/// Runs a command that must succeed, and returns its output.
pub(crate) async fn command(node: &TestNode, words: &str) -> String {
    let (exit, output) = run_command(node, words).await;
    assert_eq!(exit, Exit::Well, "{words}: {output}");
    output
}

pub(crate) async fn problems(node: &TestNode) -> Vec<String> {
    node.cluster().status().await.expect("it runs").problems()
}
