//! A cluster inside of one test.

use std::fmt::{Debug, Display};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{error, io};

use quorate::{Actor, ActorRef, Addressable, Error, Message, Name};
use quorate_regions::config::{ConfigBuilder, ConfigError};
use quorate_regions::testing::{TestCluster, TestClusterError, TestNode};
use quorate_regions::{
    Cluster, ClusterBuilder, ClusterSupervisor, Group, GroupName, JoinError, KeyedActors,
};
use released::{any, implements, sent};

async fn test_cluster() {
    implements!(TestCluster: Debug + Send + Sync + Unpin);
    let _: &TestNode = any::<&TestCluster>().node(any::<&str>(), any::<usize>());
    let _: Option<&TestNode> = any::<&TestCluster>().nodes().next();
    let _: () = sent(any::<&TestCluster>().kill(any::<&str>())).await;
    let _: Result<(), TestClusterError> = sent(any::<&TestCluster>().restart(any::<&str>())).await;
    let _: () = any::<&TestCluster>().cut(any::<&str>());
    let _: () = any::<&TestCluster>().heal();
    let _: () = sent(any::<&TestCluster>().pass(any::<Duration>())).await;
    let _: Result<(), TestClusterError> = sent(any::<&TestCluster>().settle()).await;
}

async fn test_cluster_start<C: FnOnce(ConfigBuilder) -> ConfigBuilder, P>()
where
    P: Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync + 'static,
{
    let _: Result<TestCluster, TestClusterError> =
        sent(TestCluster::start(any::<&[(&str, usize)]>(), any::<P>())).await;
    let _: Result<TestCluster, TestClusterError> =
        TestCluster::start_with(any::<&[(&str, usize)]>(), any::<C>(), any::<P>()).await;
}

async fn test_cluster_until<I: AsyncFnMut() -> bool>() {
    let _: Result<(), TestClusterError> = any::<&TestCluster>().until(any::<I>()).await;
}

fn test_cluster_error() {
    implements!(
        TestClusterError: Debug + Display + From<io::Error> + Send + Sync + Unpin + error::Error
    );
    let _: &[TestClusterError] = &[
        TestClusterError::PausedTime,
        TestClusterError::Config(any::<ConfigError>()),
        TestClusterError::Io(any::<io::Error>()),
        TestClusterError::Join(any::<JoinError>()),
        TestClusterError::TimedOut(any::<String>()),
    ];
}

async fn test_node<P: Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync + 'static>() {
    implements!(TestNode: Debug + Send + Sync + Unpin);
    let _: &str = any::<&TestNode>().name();
    let _: &Path = any::<&TestNode>().config_file();
    let _: Arc<Cluster> = any::<&TestNode>().cluster();
    let _: () = sent(any::<&TestNode>().kill()).await;
    let _: Result<(), Error> = sent(any::<&TestNode>().leave()).await;
    let _: Result<(), TestClusterError> = sent(any::<&TestNode>().restart()).await;
    let _: Result<(), TestClusterError> = sent(any::<&TestNode>().restart_with(any::<P>())).await;
    let _: () = any::<&TestNode>().cut();
    let _: () = any::<&TestNode>().heal();
}

fn test_node_actors<A: Actor, T: Message>() {
    let _: ActorRef<A> = any::<&TestNode>().singleton::<A>(any::<Name<A>>());
    let _: KeyedActors<A> = any::<&TestNode>().keyed::<A>(any::<Name<A>>());
    let _: ClusterSupervisor<A, T> =
        any::<&TestNode>().supervisor::<A, T>(any::<Name<ClusterSupervisor<A, T>>>());
}

fn test_node_group<A: Addressable>() {
    let _: Group<A> = any::<&TestNode>().group::<A>(any::<GroupName<A>>());
}
