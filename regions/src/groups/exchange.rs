//! Sends the group members that run on this node to every other node, and receives their members.
//!
//! The sender keeps one *stream* of updates to each other node. A stream begins with all members,
//! and continues with their changes. After any failure, the sender begins a new stream. The
//! receiver monitors the sender, so that it can drop the members of a lost node.
//!
//! A node that has never had a member sends nothing. A node of a release without groups has no
//! receiver, so each stream to it fails.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use quorate::StartError;
use quorate::host::erased;
use quorate::prelude::*;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

use crate::id::HostPort;
use crate::report::{ClusterView, MemberStatus};
use crate::rpc::Sessions;

use super::node_groups::NodeGroups;
use super::table::MemberChange;

static RECEIVER: Name<GroupReceiver> = Name::new("quorate.groups");
/// The longest pause between two updates of a stream. It is also the longest pause before a failed
/// stream begins again.
const REPEAT_AFTER: Duration = Duration::from_secs(1);
/// Time limit for each request of a stream. It is long, because a timeout ends the stream, and a
/// node should not lose all its members only because it is busy.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// The most changes in one update.
const UPDATE_CHANGES_MAX: usize = 1_024;

/// The running exchange of a node. Dropping it withdraws the node's members from the others.
pub(crate) struct GroupExchange {
    groups: Arc<NodeGroups>,
    receiver: ActorRef<GroupReceiver>,
    sender: AbortHandle,
}

impl GroupExchange {
    /// Starts the exchange. `members` returns the nodes of the cluster, and a change of `view`
    /// signals that those nodes may have changed.
    pub(crate) async fn start<F: Future<Output = Vec<MemberStatus>> + Send + 'static>(
        groups: &Arc<NodeGroups>,
        system: &System,
        sessions: Arc<Sessions>,
        view: watch::Receiver<ClusterView>,
        members: impl Fn() -> F + Send + 'static,
    ) -> Result<Self, StartError> {
        let spec = GroupReceiver::spec(Arc::clone(groups)).name(RECEIVER);
        let receiver = system.spawn(spec).await?;
        let sender = GroupSender {
            groups: Arc::clone(groups),
            own: receiver.clone(),
            sessions,
        };
        Ok(Self {
            groups: Arc::clone(groups),
            receiver,
            sender: tokio::spawn(erased(sender.run(view, members))).abort_handle(),
        })
    }

    /// Withdraws this node's members from the other nodes, which then stop sending to those
    /// members.
    pub(crate) fn stop(&self) {
        self.sender.abort();
        self.groups.end();
        ActorRef::stop(&self.receiver);
    }
}

impl Drop for GroupExchange {
    fn drop(&mut self) {
        self.stop();
    }
}

#[derive(Clone)]
struct GroupSender {
    groups: Arc<NodeGroups>,
    /// The actor that the other nodes monitor.
    own: ActorRef<GroupReceiver>,
    sessions: Arc<Sessions>,
}

impl GroupSender {
    async fn run<F: Future<Output = Vec<MemberStatus>>>(
        self,
        mut view: watch::Receiver<ClusterView>,
        members: impl Fn() -> F,
    ) {
        let mut is_used = self.groups.is_used.subscribe();
        drop(is_used.wait_for(|it| *it).await);
        let (own, mut tasks) = (&self.groups.own, JoinSet::new());
        let mut streams = BTreeMap::<HostPort, AbortHandle>::new();
        let mut others: Vec<MemberStatus> = Vec::new();
        let mut is_known = false;
        loop {
            while tasks.try_join_next().is_some() {}
            streams.retain(|_, stream| !stream.is_finished());
            let has_stream =
                |it: &MemberStatus| it.address.iter().any(|to| streams.contains_key(to));
            // Call `members` only if the list may be out of date, because the call takes time on
            // the thread that renews leases.
            if !is_known || !others.iter().all(has_stream) {
                others = members().await;
                others.retain(|it| it.region != own.region || it.node != own.node);
            }
            for address in others.iter().filter_map(|it| it.address.clone()) {
                let start = |to: &HostPort| tasks.spawn(erased(self.clone().stream(to.clone())));
                streams.entry(address).or_insert_with_key(start);
            }
            is_known = match timeout(REPEAT_AFTER, view.changed()).await {
                Ok(Err(_)) => return,
                changed => changed.is_err(),
            };
        }
    }

    /// Sends one stream, until its first failure.
    async fn stream(self, to: HostPort) -> Option<()> {
        let session = self.sessions.get(&to, STEP_TIMEOUT).await.ok()?;
        let receiver = session.lookup(RECEIVER).await.ok()?;
        let (own, mut sent_at) = (&self.groups.own, Instant::now());
        let opening = receiver.open(self.own, own.region.to_string(), own.node.to_string());
        let source = opening.timeout(STEP_TIMEOUT).await.ok()?;
        let listener = self.groups.listen(None);
        loop {
            let round_trip = sent_at.elapsed();
            // If nothing changes, send an empty update, to find out whether the receiver has
            // dropped the stream.
            let taken = timeout(REPEAT_AFTER, listener.take(UPDATE_CHANGES_MAX)).await;
            let changes = taken.unwrap_or(Some(Vec::new()))?;
            let changes = changes.into_iter().map(|(_, change)| change).collect();
            sent_at = Instant::now();
            let update = receiver.update(source, round_trip, changes);
            update.timeout(STEP_TIMEOUT).await.ok()?.then_some(())?;
        }
    }
}

/// Takes the streams of the other nodes.
#[actor(restart = transient, mailbox = 1024)]
pub(crate) struct GroupReceiver {
    groups: Arc<NodeGroups>,
    /// The stream of each node, by its region and name: the monitor of the sender, and the source.
    streams: HashMap<(String, String), (MonitorId, u64)>,
}

#[actor(name = "quorate-regions::GroupReceiver")]
impl GroupReceiver {
    #[init]
    fn new(groups: Arc<NodeGroups>) -> Self {
        let streams = HashMap::new();
        Self { groups, streams }
    }

    /// Begins a stream in place of the node's earlier one, and returns its source.
    pub(crate) fn open(
        &mut self,
        sender: ActorRef<Self>,
        region: String,
        node: String,
        cx: &mut Context<Self>,
    ) -> u64 {
        let source = self.groups.open(region.clone());
        let stream = (cx.monitor(&sender), source);
        if let Some((monitor, earlier)) = self.streams.insert((region, node), stream) {
            cx.demonitor(monitor);
            self.groups.close(earlier);
        }
        source
    }

    /// Applies changes. Returns false if the stream has ended.
    pub(crate) fn update(
        &mut self,
        source: u64,
        round_trip: Duration,
        changes: Vec<MemberChange>,
    ) -> bool {
        self.groups.update(source, round_trip, &changes)
    }

    #[down]
    fn lost(&mut self, down: Down) {
        for (_, (_, source)) in self.streams.extract_if(|_, it| it.0 == down.monitor) {
            self.groups.close(source);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes of the previous release send these messages, so their shapes must not change. For a
    /// new message, add a new method.
    #[test]
    fn the_messages_keep_their_shapes() {
        let methods = GroupReceiver::WIRE.expect("other nodes call it").methods;
        let shapes: Vec<_> = methods.iter().map(|it| (it.name, it.shape)).collect();
        assert_eq!(
            shapes,
            [
                ("open", 6_539_202_067_393_828_123),
                ("update", 13_006_363_938_067_276_620)
            ]
        );
    }
}
