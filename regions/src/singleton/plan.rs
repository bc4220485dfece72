//! Predicts where singletons run after the loss of a node or a region.

use std::collections::BTreeMap;

use tokio::sync::oneshot;

use crate::config::HostPort;
use crate::id::{MemberName, ProcessId};
use crate::lease::Time;
use crate::placement::address;
use crate::report::{Loss, PlannedMove};

use super::can_run::CanRun;
use super::manager::SingletonManager;

impl SingletonManager {
    /// Finds the next node of each singleton that `loss` would end. Asks the nodes, because no
    /// table says which singletons their programs have registered.
    pub(super) fn plan(&self, now: Time, loss: &Loss, done: oneshot::Sender<Vec<PlannedMove>>) {
        let mut names = BTreeMap::new();
        for (region, member) in self.members.all(now) {
            if let Some(node) = member.membership.node()
                && let Some(at) = member.record.as_ref().and_then(address)
            {
                let region = region.clone();
                names.insert(at, MemberName { region, node });
            }
        }
        let stays = |node: &(ProcessId, HostPort)| {
            let name = names.get(&node.1);
            name.is_some_and(|name| loss.spares(name))
        };
        let mut lost = Vec::new();
        for resource in self.singletons.keys() {
            let holder = self.holder_of(now, resource);
            let from = holder.and_then(|it| {
                let (region, node) = (it.region?, it.node?);
                Some(MemberName { region, node })
            });
            let Some(from) = from.filter(|node| loss.ends(resource, node)) else {
                continue;
            };
            let mut nodes = self.ranked_nodes(now, resource);
            nodes.retain(stays);
            lost.push((self.needs(resource), from, nodes));
        }
        let mut can_run = CanRun::new(&self.endpoints);
        tokio::spawn(async move {
            let mut moves = Vec::new();
            for (needs, from, nodes) in lost {
                if done.is_closed() {
                    return;
                }
                let to = can_run.first(&needs, &nodes).await;
                let to = to.and_then(|at| names.get(&at).cloned());
                let resource = needs.resource;
                moves.push(PlannedMove { resource, from, to });
            }
            drop(done.send(moves));
        });
    }
}
