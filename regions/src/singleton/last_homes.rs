//! The names that would end with this node, unless an operator has retired them.

use tokio::sync::oneshot;

use crate::id::{ResourceId, name_of};
use crate::lease::Time;

use super::can_run::CanRun;
use super::manager::SingletonManager;

impl SingletonManager {
    /// Finds the names that this node can run and no other live node can. Asks the nodes,
    /// because no table says which singletons their programs have registered.
    pub(super) fn find_last_homes(&self, now: Time, done: oneshot::Sender<Vec<String>>) {
        let can_run = |resource: &&ResourceId| {
            !self.singletons[*resource].is_retired
                && self.can_run(resource)
                && self.homes(resource).contains(&self.region)
        };
        let own = self.singletons.keys().filter(can_run);
        let own = own.map(|resource| {
            let mut others = self.ranked_nodes(now, resource);
            others.retain(|(process, _)| *process != self.process);
            (self.needs(resource), others)
        });
        let (own, mut can_run): (Vec<_>, _) = (own.collect(), CanRun::new(&self.endpoints));
        tokio::spawn(async move {
            let mut last = Vec::new();
            for (needs, others) in own {
                if can_run.first(&needs, &others).await.is_none() {
                    last.push(name_of(&needs.resource));
                }
            }
            last.dedup();
            drop(done.send(last));
        });
    }

    /// Notes that the cluster can do without a name. Its actors go on as long as a node has them.
    pub(super) fn retire(&mut self, name: &str, done: oneshot::Sender<()>) {
        for (resource, singleton) in &mut self.singletons {
            singleton.is_retired |= name_of(resource) == name;
        }
        tracing::info!(name, "the name is retired: it may end with its last node");
        // The requester may have given up.
        let _ = done.send(());
    }
}
