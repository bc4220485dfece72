//! The actors of a node as JSON. Pure code.

use std::cmp::Reverse;

use quorate::Actor as _;
use quorate::lifecycle::{Tree, TreeNode};
use quorate::supervision::{ChildKind, ChildStatus};

use crate::sharding::Shard;

use super::json::{JsonActor, JsonMailbox, JsonTree};

/// The most children of one supervisor that are shown. Those with the fullest mailboxes and the
/// most restarts are preferred. Among equals, the many `Shard` actors come last, or they would
/// crowd out the keyed actors.
const CHILDREN_MAX: usize = 100;

pub(super) fn json(tree: Tree) -> JsonTree {
    let (children, more) = shown(tree.children);
    JsonTree { children, more }
}

/// Returns the children to show, and the number of the others.
fn shown(mut nodes: Vec<TreeNode>) -> (Vec<JsonActor>, usize) {
    let more = nodes.len().saturating_sub(CHILDREN_MAX);
    if more > 0 {
        let waiting = |node: &TreeNode| node.mailbox.map_or(0, |mailbox| mailbox.waiting);
        let is_shard = |node: &TreeNode| node.info.actor == Shard::NAME;
        nodes.sort_by_key(|node| (Reverse((waiting(node), node.restarts)), is_shard(node)));
        nodes.truncate(CHILDREN_MAX);
    }
    (nodes.into_iter().map(json_actor).collect(), more)
}

fn json_actor(node: TreeNode) -> JsonActor {
    let status = match node.info.status {
        ChildStatus::Running(_) => "running",
        ChildStatus::Restarting => "restarting",
        ChildStatus::Stopped => "stopped",
        ChildStatus::Stuck => "stuck",
        ChildStatus::Dormant => "dormant",
        _ => "unknown",
    };
    let (children, more) = shown(node.children);
    JsonActor {
        id: node.info.id.to_string(),
        actor: node.info.actor.to_owned(),
        key: node.key.as_deref().map(str::to_owned),
        supervises: node.info.kind == ChildKind::Supervisor,
        status: status.to_owned(),
        restarts: node.restarts,
        last_exit: node.last_exit.map(|reason| reason.to_string()),
        mailbox: node.mailbox.map(|mailbox| JsonMailbox {
            waiting: mailbox.waiting,
            bound: mailbox.bound,
        }),
        children,
        more,
    }
}
