//! Refs to the internal actors of other nodes.
//!
//! The actor has the same name on each node. It is looked up on first use, and again when a new
//! session to the node is open. This node's own actor is called directly, without a session.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use quorate::host::{Mutex, erased};
use quorate::{Actor, ActorRef, Name};

use crate::id::{HostPort, MemberName, RegionName};

use super::sessions::{ReachError, Sessions};

/// Time limit for each contact during the search for a node by its name.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(1);

/// The address and the name of this node, by which a call to the node itself is recognised.
#[derive(Clone)]
pub(crate) struct OwnNode {
    pub(crate) address: HostPort,
    pub(crate) name: MemberName,
}

/// The actors that have the same name on all nodes.
pub(crate) struct RemoteActors<A: Actor> {
    sessions: Arc<Sessions<(MemberName, ActorRef<A>)>>,
    name: Name<A>,
    own: OwnNode,
    own_actor: ActorRef<A>,
    /// The address at which each node was last reached, by the name that the node has proved.
    addresses: Mutex<BTreeMap<MemberName, HostPort>>,
    /// Whether a search is under way, which connects to all contacts.
    is_searching: AtomicBool,
}

impl<A: Actor> RemoteActors<A> {
    /// Creates an empty set of refs. `own_actor` is the actor of this node.
    pub(crate) fn new(
        sessions: Arc<Sessions<(MemberName, ActorRef<A>)>>,
        name: Name<A>,
        own: OwnNode,
        own_actor: ActorRef<A>,
    ) -> Self {
        Self {
            sessions,
            name,
            own,
            own_actor,
            addresses: Mutex::default(),
            is_searching: AtomicBool::new(false),
        }
    }

    pub(super) fn is_own(&self, actor: &ActorRef<A>) -> bool {
        *actor == self.own_actor
    }

    /// Returns the actor of `node`, and connects to it if needed.
    pub(crate) async fn get(
        &self,
        node: &HostPort,
        timeout: Duration,
    ) -> Result<ActorRef<A>, ReachError> {
        self.find(node, timeout).await.map(|(_, actor)| actor)
    }

    /// As [`get`](Self::get), but fails unless the node's certificate proves that it belongs to
    /// `region`.
    pub(crate) async fn get_in(
        &self,
        region: &RegionName,
        node: &HostPort,
        timeout: Duration,
    ) -> Result<ActorRef<A>, ReachError> {
        let (name, actor) = self.find(node, timeout).await?;
        if name.region == *region {
            Ok(actor)
        } else {
            Err(ReachError::OtherRegion(name))
        }
    }

    /// Returns the actor of the node `name`, wherever the node is. `last` is its last known
    /// address.
    ///
    /// If the node is not there any more, this call fails and connects to all `contacts` in the
    /// background, so that a later call finds the node.
    pub(crate) async fn get_named(
        self: &Arc<Self>,
        name: &MemberName,
        last: Option<HostPort>,
        contacts: impl FnOnce() -> Vec<HostPort>,
        timeout: Duration,
    ) -> Result<ActorRef<A>, ReachError> {
        let known = self.addresses.lock().get(name).cloned().or(last);
        if let Some(node) = known {
            match self.find(&node, timeout).await {
                Ok((found, actor)) if found == *name => return Ok(actor),
                _ => {
                    // Forget only this address. A search may have stored a newer one meanwhile.
                    let mut addresses = self.addresses.lock();
                    if addresses.get(name) == Some(&node) {
                        addresses.remove(name);
                    }
                }
            }
        }
        if !self.is_searching.swap(true, Ordering::Relaxed) {
            let (actors, contacts) = (Arc::clone(self), contacts());
            tokio::spawn(erased(async move {
                let searches = contacts
                    .iter()
                    .map(|contact| actors.find(contact, SEARCH_TIMEOUT));
                join_all(searches).await;
                actors.is_searching.store(false, Ordering::Relaxed);
            }));
        }
        Err(ReachError::Unknown(name.clone()))
    }

    async fn find(
        &self,
        node: &HostPort,
        timeout: Duration,
    ) -> Result<(MemberName, ActorRef<A>), ReachError> {
        let own = || Ok((self.own.name.clone(), self.own_actor.clone()));
        if *node == self.own.address {
            return own();
        }
        let reached = tokio::time::timeout(timeout, async {
            let session = self.sessions.session(node, timeout).await?;
            let (name, actor) = if let Some(found) = session.found.get() {
                found
            } else {
                let actor = session.peer.lookup(self.name).await;
                let actor = actor.map_err(ReachError::Lookup)?;
                let name = session.peer.node().name.parse::<MemberName>();
                let name = name.map_err(|_| ReachError::NotAMember)?;
                session.found.get_or_init(|| (name, actor))
            };
            self.addresses.lock().insert(name.clone(), node.clone());
            Ok((name.clone(), actor.clone()))
        });
        match reached.await.unwrap_or(Err(ReachError::TimedOut)) {
            Err(ReachError::OwnNode) => own(),
            reached => reached,
        }
    }
}
