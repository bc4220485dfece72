//! Opens in advance the sessions that the move of a singleton or shard would need. Each change of
//! the members starts one *pass*, which opens the missing sessions.
//!
//! A new session costs three round trips or more. A move uses several sessions, one after the
//! other, while the singleton's callers wait. Failures here are ignored, because each session also
//! opens on first use.

use std::sync::Arc;
use std::time::Duration;

use quorate::host::erased;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::cluster_time::ClusterTime;
use crate::id::HostPort;
use crate::report::{ClusterView, MemberStatus};
use crate::rpc::{RemoteActors, RemoteRegions, Sessions, find_leaders};
use crate::singleton::{Event, ManagerEndpoint};

/// In a cluster with more members than this, no sessions to other members are opened in advance,
/// because most pairs of nodes may never need one.
const MEMBERS_MAX: usize = 64;
/// Time limit for one session.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The shortest time between two passes.
const PAUSE_MIN: Duration = Duration::from_millis(250);
/// The pause between two passes is this time multiplied by the number of members. Every member asks
/// the same voters in its pass, so a fixed pause would overload a large cluster. Members would then
/// lose their leases, and each such change would start further passes.
const PAUSE_PER_MEMBER: Duration = Duration::from_millis(25);

/// The sessions of one node that moves use.
pub(in crate::node) struct Warming {
    pub(in crate::node) own: HostPort,
    /// The runtime of the user's actors, on which the sessions for actors and records are opened.
    pub(in crate::node) user: Handle,
    pub(in crate::node) actors: Arc<Sessions>,
    pub(in crate::node) managers: Arc<RemoteActors<ManagerEndpoint>>,
    pub(in crate::node) states: Arc<RemoteRegions>,
    /// The connections to the regions and the clock that a keyed actor's save needs; `None` for a
    /// node without shards.
    pub(in crate::node) records: Option<(Arc<RemoteRegions>, ClusterTime)>,
}

impl Warming {
    /// Runs until the manager has ended.
    pub(in crate::node) async fn run(
        self,
        manager: mpsc::Sender<Event>,
        mut view: watch::Receiver<ClusterView>,
    ) {
        let (mut warmed, mut tasks) = (Some(ClusterView::default()), JoinSet::new());
        loop {
            let changed = view
                .wait_for(|it| Some(it) != warmed.as_ref())
                .await
                .map(|it| it.clone());
            let (Ok(changed), Some(status)) = (changed, Event::ask(&manager, Event::Status).await)
            else {
                return;
            };
            while tasks.try_join_next().is_some() {}
            self.connect(&status.members, &mut tasks);
            // A member announces its address a moment after it has joined, so the pass is repeated
            // while an address is missing.
            let members = &status.members;
            let lacks_address = members.iter().any(|it| it.address.is_none());
            warmed = (!lacks_address || members.len() > MEMBERS_MAX).then_some(changed);
            tokio::time::sleep(PAUSE_MIN.max(PAUSE_PER_MEMBER * members.len() as u32)).await;
        }
    }

    fn connect(&self, members: &[MemberStatus], tasks: &mut JoinSet<()>) {
        tasks.spawn(erased(find_leaders(Arc::clone(&self.states))));
        if let Some((remotes, clock)) = self.records.clone() {
            tasks.spawn_on(erased(find_leaders(remotes)), &self.user);
            tasks.spawn(erased(async move {
                clock.now().await;
            }));
        }
        let nodes = members
            .iter()
            .filter(|it| members.len() <= MEMBERS_MAX && !it.draining);
        for node in nodes
            .filter_map(|it| it.address.clone())
            .filter(|it| *it != self.own)
        {
            let (actors, managers, same) = (
                Arc::clone(&self.actors),
                Arc::clone(&self.managers),
                node.clone(),
            );
            tasks.spawn_on(
                erased(async move { drop(actors.get(&node, TIMEOUT).await) }),
                &self.user,
            );
            tasks.spawn(erased(
                async move { drop(managers.get(&same, TIMEOUT).await) },
            ));
        }
    }
}
