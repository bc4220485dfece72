//! Starts the node's HTTP server for operators, if the program has the feature `admin`.

use crate::access::WatchedAccess;
use crate::config::Config;
use crate::node::error::JoinError;
use crate::singleton::RegisteredResource;

use super::{Joined, NodeRuntime};
#[cfg(feature = "admin")]
use {
    crate::admin::{AdminNode, CallableNames, NodeParts},
    quorate::host::erased,
    std::sync::Arc,
};

#[derive(Default)]
pub(in crate::node) struct Admin {
    #[cfg(feature = "admin")]
    node: AdminNode,
    #[cfg(feature = "admin")]
    replica: Option<Arc<crate::rpc::OwnReplica>>,
    #[cfg(feature = "admin")]
    pub(in crate::node) callable: CallableNames,
    pub(in crate::node) address: Option<std::net::SocketAddr>,
    /// Aborted when this is dropped.
    pub(in crate::node) tasks: tokio::task::JoinSet<()>,
}

#[cfg(feature = "admin")]
impl Admin {
    /// Starts to record metrics, and starts the HTTP server if the configuration has `[admin]`.
    pub(in crate::node) async fn start(
        config: &Config,
        access: &WatchedAccess,
    ) -> Result<Self, JoinError> {
        crate::admin::record_metrics();
        let Some(admin) = &config.admin else {
            return Ok(Self::default());
        };
        let node = AdminNode::default();
        let server = crate::admin::serve(admin, access.clone(), node.clone()).await;
        let (address, tasks) = server.map_err(JoinError::Admin)?;
        Ok(Self {
            node,
            address: Some(address),
            tasks,
            ..Self::default()
        })
    }

    /// Gives the HTTP server the parts of the node that it reports on, once the node has found its
    /// cluster.
    pub(in crate::node) async fn set(
        &mut self,
        config: &Config,
        node: &NodeRuntime,
        joined: &Joined,
        resources: &[RegisteredResource],
    ) {
        let parts = NodeParts {
            name: node.own_node.name.clone(),
            manager: joined.manager.clone(),
            readiness: joined.readiness.clone(),
            rejection: node.rejection.subscribe(),
            app: node.app.clone(),
            sessions: Arc::clone(&node.app_sessions),
            fail_over_max: config.fail_over_max(),
            names: node.names.clone(),
            callable: std::mem::take(&mut self.callable),
            #[cfg(feature = "workflows")]
            workflows: node.workflows.clone(),
            keeps_records: config.node.records,
            backups: crate::backup::node::NodeBackups::new(
                config,
                resources,
                Arc::clone(&node.journal),
            ),
            access: node.access.clone(),
            regions: Arc::downgrade(&node.regions),
            process: crate::id::ProcessId::new(&node.own_node.name, crate::os::random::u64()),
            replica: Arc::downgrade(self.replica.insert(Arc::new(node.replica.clone()))),
        };
        self.node.set(parts).await;
        self.tasks
            .spawn(erased(crate::admin::update_metrics(self.node.clone())));
    }
}

#[cfg(not(feature = "admin"))]
impl Admin {
    #[expect(clippy::unused_async, reason = "it awaits with the feature")]
    pub(in crate::node) async fn start(
        config: &Config,
        _: &WatchedAccess,
    ) -> Result<Self, JoinError> {
        if config.admin.is_some() {
            let why = "[admin] needs the feature `admin` of quorate-regions; add it to the program, or remove the section";
            return Err(JoinError::Config(why));
        }
        if config.archives().next().is_some() {
            let why = "[archive] needs the feature `admin` of quorate-regions; add it to the program, or remove the section";
            return Err(JoinError::Config(why));
        }
        Ok(Self::default())
    }

    #[expect(clippy::unused_async, reason = "it is used with the feature")]
    pub(in crate::node) async fn set(
        &mut self,
        _: &Config,
        _: &NodeRuntime,
        _: &Joined,
        _: &[RegisteredResource],
    ) {
    }
}
