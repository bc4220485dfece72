//! Registers workflows with a node, and finds them again (feature `workflows`).

use std::sync::Arc;

use quorate::message::Storable;
use quorate::{Name, System};

use super::{Client, Cluster, ClusterBuilder, InCluster};
use crate::sharding::{PlacedName, ShardWork};
use crate::workflow::{
    ENDED, OPEN, Rechecks, Steps, Summary, Workflow, WorkflowActor, WorkflowCode, Workflows,
};

impl ClusterBuilder {
    /// Adds a kind of [workflows](crate::workflows) with its function. [`Cluster::workflows`]
    /// returns them. The node must also register each actor that the function calls, and each
    /// effect.
    pub fn workflow<I: Storable, O: Storable, E: Storable>(
        self,
        workflow: Workflow<I, O, E>,
        function: impl AsyncFn(Steps, I) -> Result<O, E> + Send + Sync + 'static,
    ) -> Self {
        let builder = self.with_types_of(workflow);
        builder.add_workflow(workflow.name(), workflow.code(function))
    }

    /// Adds a kind of workflows that run on other nodes only. A node needs this to start such
    /// workflows. It also needs this if it runs an actor that the workflows call, so that it can
    /// send the replies.
    pub fn follow_workflow<I: Storable, O: Storable, E: Storable>(
        self,
        workflow: Workflow<I, O, E>,
    ) -> Self {
        self.with_types_of(workflow).follow_keyed(workflow.name())
    }

    fn with_types_of<I: Storable, O: Storable, E: Storable>(
        mut self,
        workflow: Workflow<I, O, E>,
    ) -> Self {
        (workflow.stored_types().into_iter()).for_each(|it| self.types.add_stored(it));
        #[cfg(feature = "admin")]
        (self.callable.workflows).insert(
            workflow.name().as_str(),
            crate::workflow::WorkflowMethod::all(workflow),
        );
        self
    }

    fn add_workflow(self, name: Name<WorkflowActor>, code: WorkflowCode) -> Self {
        let (code, rechecks) = (Arc::new(code), Rechecks::new(name.as_str()));
        let on_open = move |system: &System, placed: &PlacedName| -> ShardWork {
            let (system, rechecks) = (system.clone(), Arc::clone(&rechecks));
            let place = placed.place.as_ref().map(|it| it.0.to_string());
            Box::new(move |shard| {
                let (system, place) = (system.clone(), place.clone());
                let actors = move || match place {
                    Some(place) => system.keyed(name).at(&place),
                    None => system.keyed(name),
                };
                Arc::clone(&rechecks).of_shard(actors, shard)
            })
        };
        let spec = move |_: &str| WorkflowActor::spec(Arc::clone(&code));
        self.keyed_with(name, spec, Some(Box::new(on_open)))
            .index(name, OPEN, Summary::open_row)
            .index(name, ENDED, Summary::ended_row)
    }
}

impl Cluster {
    /// Returns the workflows of a kind.
    ///
    /// # Panics
    ///
    /// If the kind is not registered.
    #[track_caller]
    pub fn workflows<I: Storable, O: Storable, E: Storable>(
        &self,
        kind: Workflow<I, O, E>,
    ) -> Workflows<I, O, E> {
        Workflows::new(kind, self.keyed(kind.name()))
    }
}

impl Client {
    /// Returns the workflows of a kind.
    ///
    /// # Panics
    ///
    /// In the same cases as [`keyed`](Self::keyed).
    pub fn workflows<I: Storable, O: Storable, E: Storable>(
        &self,
        kind: Workflow<I, O, E>,
    ) -> Workflows<I, O, E> {
        Workflows::new(kind, self.keyed(kind.name()))
    }
}

impl InCluster for Steps {}
