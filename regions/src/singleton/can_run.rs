//! Asks other nodes whether they can run a singleton and read its saved data. No table says that,
//! because it depends on their programs.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use quorate::CallError;

use crate::config::HostPort;
use crate::hosting::Shapes;
use crate::id::{ProcessId, ResourceId, name_of};
use crate::rpc::RemoteActors;

use super::endpoint::ManagerEndpoint;
use super::manager::SingletonManager;

/// Time limit for the question whether a node can run a singleton.
const ASK_TIMEOUT: Duration = Duration::from_secs(3);

/// The answers of nodes whether they can run a singleton now. A node gives the same answer for all
/// shards of a name.
pub(super) struct CanRun {
    endpoints: Arc<RemoteActors<ManagerEndpoint>>,
    /// The shapes that a node reads under a name; `None` if the node cannot run the name.
    known: HashMap<(HostPort, String), Option<Shapes>>,
}

/// A singleton, with the shapes that its next holder must read.
#[derive(Clone)]
pub(super) struct Needs {
    pub(super) resource: ResourceId,
    shapes: Shapes,
    /// The shapes that this node reads.
    own: Shapes,
}

impl Needs {
    /// Asks for these shapes instead.
    pub(super) fn reading(&self, shapes: Shapes) -> Self {
        Self {
            shapes,
            ..self.clone()
        }
    }

    /// Also asks for the shapes that this node would save.
    pub(super) fn with_written(&self) -> Self {
        self.reading(self.own.written().with_common(&self.shapes, &self.own))
    }
}

impl SingletonManager {
    /// Returns the need to read all saved data that this node reads. Only the holder knows of any.
    pub(super) fn needs(&self, resource: &ResourceId) -> Needs {
        let host = self.singletons.get(resource).map(|it| &it.host);
        let own = host.map(|it| it.readable_shapes()).unwrap_or_default();
        let saved = self.states.get(resource).map(|state| {
            let of_shard = host.and_then(|it| it.shard_shapes());
            of_shard.unwrap_or_else(|| Shapes::of_state(state.shape))
        });
        Needs {
            resource: resource.clone(),
            shapes: Shapes::default().with_common(&saved.unwrap_or_default(), &own),
            own,
        }
    }
}

impl CanRun {
    pub(super) fn new(endpoints: &Arc<RemoteActors<ManagerEndpoint>>) -> Self {
        Self {
            endpoints: Arc::clone(endpoints),
            known: HashMap::new(),
        }
    }

    /// Asks the nodes one after the other. Returns the first one that meets the needs.
    pub(super) async fn first(
        &mut self,
        needs: &Needs,
        nodes: &[(ProcessId, HostPort)],
    ) -> Option<HostPort> {
        for (_, node) in nodes {
            let question = (node.clone(), name_of(&needs.resource));
            if !self.known.contains_key(&question) {
                let answer = self.ask(needs, node).await;
                self.known.insert(question.clone(), answer);
            }
            let readable = self.known[&question].as_ref();
            if readable.is_some_and(|it| it.contains(&needs.shapes)) {
                return Some(node.clone());
            }
        }
        None
    }

    async fn ask(&self, needs: &Needs, node: &HostPort) -> Option<Shapes> {
        let endpoint = self.endpoints.get(node, ASK_TIMEOUT).await.ok()?;
        let name = needs.resource.to_string();
        let (can_run, readable) = tokio::join!(
            endpoint.can_run(name.clone()).timeout(ASK_TIMEOUT),
            endpoint.readable_shapes(name).timeout(ASK_TIMEOUT)
        );
        match (can_run, readable) {
            (Ok(true), Ok(readable)) => Some(readable),
            // The first release does not know the question.
            (Ok(true), Err(CallError::UnknownMessage { .. })) => Some(needs.own.before_upgrade()),
            _ => None,
        }
    }
}
