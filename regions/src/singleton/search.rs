//! Searches a list of nodes for the first one that can run a singleton and decode its saved data.
//! The member tables do not show this, because it depends on each node's program. So the driver
//! asks the nodes, one after the other.
//!
//! A *shape* is a hash of the structure of a saved type. A node can decode data if its program
//! knows the data's shape.

use std::collections::BTreeMap;

use crate::hosting::Shapes;
use crate::id::{HostPort, ResourceId, name_of};

/// The search for the next holder of one singleton.
#[derive(Debug, Clone)]
pub(crate) struct TargetSearch {
    resource: ResourceId,
    /// The nodes to ask, best first.
    nodes: Vec<HostPort>,
    need: Need,
    /// The shapes that this node can decode.
    own: Shapes,
    /// The shapes of the saved data. Only the holder knows them.
    saved: Option<Shapes>,
}

/// The shapes that the next holder must be able to decode.
#[derive(Debug, Clone)]
pub(super) enum Need {
    /// The shapes of the saved data, except those that this node cannot decode either.
    Saved,
    /// The shapes of `Saved`, and also the shapes that this node's program writes.
    Written,
    /// As much as possible: `Written`, else `Saved`, else nothing. Used when this node cannot keep
    /// the singleton.
    Most,
    Exactly(Shapes),
}

/// The next step of a [`TargetSearch`].
#[derive(Debug)]
pub(crate) enum SearchStep {
    /// Ask this node, and pass its answer to [`Abilities::insert`].
    Ask(HostPort),
    /// The search is over, with this target or with none.
    Found(Option<HostPort>),
}

/// The answers of the nodes that were asked so far. They are kept by name, because a node gives the
/// same answer for all shards of a name.
#[derive(Debug, Default)]
pub(crate) struct Abilities(BTreeMap<(HostPort, String), Option<Shapes>>);

impl Abilities {
    /// Notes the shapes that a node can decode; `None` if it cannot run the singleton, or is
    /// silent.
    pub(crate) fn insert(
        &mut self,
        node: HostPort,
        resource: &ResourceId,
        readable: Option<Shapes>,
    ) {
        self.0.insert((node, name_of(resource)), readable);
    }
}

impl TargetSearch {
    pub(super) fn new(
        resource: ResourceId,
        nodes: Vec<HostPort>,
        need: Need,
        own: Shapes,
        saved: Option<Shapes>,
    ) -> Self {
        Self {
            resource,
            nodes,
            need,
            own,
            saved,
        }
    }

    pub(crate) fn resource(&self) -> &ResourceId {
        &self.resource
    }

    /// Sets the shapes of the data inside a shard. The manager does not know them, because it sees
    /// the shard's state only as a whole.
    pub(super) fn set_shard_shapes(&mut self, shapes: Shapes) {
        if let Some(saved) = &mut self.saved {
            *saved = shapes;
        }
    }

    pub(crate) fn next_step(&self, known: &Abilities) -> SearchStep {
        for needed in self.choices() {
            for node in &self.nodes {
                match known.0.get(&(node.clone(), name_of(&self.resource))) {
                    None => return SearchStep::Ask(node.clone()),
                    Some(Some(readable)) if readable.contains(&needed) => {
                        return SearchStep::Found(Some(node.clone()));
                    }
                    Some(_) => {}
                }
            }
        }
        SearchStep::Found(None)
    }

    /// Returns the sets of shapes that satisfy the need, best first.
    fn choices(&self) -> Vec<Shapes> {
        let none = Shapes::default();
        let saved = none
            .clone()
            .with_common(self.saved.as_ref().unwrap_or(&none), &self.own);
        let written = self.own.written().with_common(&saved, &self.own);
        match &self.need {
            Need::Saved => vec![saved],
            Need::Written => vec![written],
            Need::Most => vec![written, saved, none],
            Need::Exactly(shapes) => vec![shapes.clone()],
        }
    }
}
