//! Checks of the invariants that need the state of all nodes and regions.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocol::id::{Epoch, ResourceId, ResourceName, SingletonScope};

use super::nodes::disputed_name;
use super::{Step, TIMING, World};

impl World {
    /// Checks I1: no two instances of a name may have effects at the same true time, whatever its
    /// scope. A regional name may have one instance in each region. An instance counts until the
    /// stop budget has ended, because aborting it may take that long.
    pub(super) fn check_one_holder(&self) -> Step {
        let mut kinds: BTreeMap<&ResourceName, (usize, SingletonScope)> = BTreeMap::new();
        let mut effective: BTreeMap<&ResourceId, (usize, Epoch)> = BTreeMap::new();
        for (at, node) in self.nodes.iter().enumerate() {
            let now = node.clock.shows(self.now);
            for (resource, actor) in node.running.iter().flat_map(|running| &running.actors) {
                if now >= actor.until.after(TIMING.stop_budget) {
                    continue;
                }
                if let Some(kind) = resource.scope.kind() {
                    let (other, known) = *kinds.entry(&resource.name).or_insert((at, kind));
                    if known != kind {
                        let detail =
                            format!("{resource}: {known} on node {other} and {kind} on node {at}");
                        return self.fail("I1", detail);
                    }
                }
                if let Some((other, epoch)) = effective.insert(resource, (at, actor.epoch)) {
                    let detail = format!(
                        "{resource}: node {other} under epoch {epoch} and node {at} under epoch {}",
                        actor.epoch
                    );
                    return self.fail("I1", detail);
                }
            }
        }
        Ok(())
    }

    /// Checks I10: after the faults have ended, every singleton has a holder.
    pub(super) fn check_every_singleton_has_a_holder(&self) -> Step {
        let mut wanted: BTreeSet<ResourceId> = BTreeSet::new();
        (0..self.plan.nodes).for_each(|node| wanted.extend(self.wanted(node)));
        // The disputed name may get either scope, or none.
        for resource in wanted
            .into_iter()
            .filter(|resource| resource.name != disputed_name())
        {
            let held = self.nodes.iter().any(|node| {
                let now = node.clock.shows(self.now);
                let actor = node
                    .running
                    .as_ref()
                    .and_then(|running| running.actors.get(&resource));
                actor.is_some_and(|actor| now < actor.until)
            });
            if !held {
                return self.fail("I10", format!("{resource} has no holder"));
            }
        }
        Ok(())
    }

    /// Checks I7: replicas that applied the same log have the same state.
    pub(super) fn check_replicas(&self) -> Step {
        for region in &self.regions {
            for replica in region
                .replicas
                .iter()
                .filter(|replica| replica.applied == region.log.len())
            {
                if replica.acceptor != region.truth {
                    return self.fail("I7", format!("a replica of {} differs", region.name));
                }
            }
        }
        Ok(())
    }

    /// Checks I11: a lease is released only after its actor has stopped.
    pub(super) fn check_stopped_before_release(
        &self,
        node: usize,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> Step {
        let running = self.nodes[node].running.as_ref();
        match running.and_then(|running| running.actors.get(resource)) {
            Some(actor) if actor.epoch <= epoch => self.fail(
                "I11",
                format!("node {node} released {resource} epoch {epoch} before it stopped"),
            ),
            _ => Ok(()),
        }
    }
}
