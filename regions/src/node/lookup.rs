//! Finds the nodes of the cluster by their names: for a lookup on a given node, and for refs that
//! come in messages.

use std::sync::Arc;

use quorate::host::NodeFinder;
use quorate::remote::LOOKUP_TIMEOUT;
use quorate::{Actor, ActorRef, Name};

use crate::report::MemberStatus;
use crate::rpc::Sessions;

use super::error::FindError;

pub(super) async fn lookup<A: Actor>(
    sessions: &Arc<Sessions>,
    members: Vec<MemberStatus>,
    (region, node): (&str, &str),
    name: Name<A>,
) -> Result<ActorRef<A>, FindError> {
    let mut members = members.into_iter();
    let member =
        members.find(|member| member.region.as_str() == region && member.node.as_str() == node);
    let node = format!("{region}/{node}");
    let Some(address) = member.and_then(|member| member.address) else {
        return Err(FindError::NoMember(node));
    };
    let session = sessions.get(&address, LOOKUP_TIMEOUT).await;
    let session = session.map_err(|error| FindError::Unreachable {
        node,
        reason: error.to_string(),
    })?;
    session.lookup(name).await.map_err(FindError::Lookup)
}

/// Returns a finder for a system with these sessions. `members` returns the nodes of the cluster.
///
/// The finder has only a weak reference to the sessions. The system owns the finder, so a strong
/// reference would keep the system and its sessions alive for ever.
pub(super) fn finder<F>(
    sessions: &Arc<Sessions>,
    members: impl Fn() -> F + Send + Sync + 'static,
) -> NodeFinder
where
    F: Future<Output = Vec<MemberStatus>> + Send + 'static,
{
    let sessions = Arc::downgrade(sessions);
    NodeFinder::new(move |node| {
        let (members, sessions) = (members(), sessions.clone());
        async move {
            let mut members = members.await.into_iter();
            let member =
                members.find(|member| format!("{}/{}", member.region, member.node) == *node)?;
            let (address, sessions) = (member.address?, sessions.upgrade()?);
            Some(sessions.route(&address).await)
        }
    })
}
