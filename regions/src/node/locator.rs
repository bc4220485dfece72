//! Refs to singletons and shards whose leases this process does not watch. A node needs such refs
//! for actors with regional scope in other regions. A client needs them for the actors that it
//! calls.
//!
//! Such a ref asks other nodes for the holder at its first call, and again when the holder has
//! refused a call or the session to the holder has ended. An unused ref sends nothing. Nodes of all
//! releases can answer these questions.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate::host::{CastLimits, Mutex, erased};
use quorate::remote::Peer;
use quorate::sending::Redirector;
use quorate::{Actor, ActorRef, System};
use tokio::runtime::Handle;
use tokio::sync::Notify;

use super::error::JoinError;
use super::explorer::NODE_TIMEOUT;
use crate::hosting::{AnyActorRef, SingletonRedirector};
use crate::id::{HostPort, MemberName, RegionName, ResourceId, Scope};
use crate::rpc::{KnownRegions, Sessions};
use crate::sharding::{HostedName, KeyedName, NamedRecords, PlacedName, intern};
use crate::singleton::{DIRECTORY, Directory, ListedMember};

/// The pause after a search that has found no holder.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The shortest time between two requests for the members. Each request makes the asked node
/// compute its whole status.
const MEMBERS_PAUSE: Duration = Duration::from_secs(1);

/// An instance of a singleton, and the epoch of its lease.
type Holder = (Arc<dyn AnyActorRef>, u64);

/// Creates refs that find their holders by asking other nodes.
#[derive(Clone)]
pub(super) struct Locator {
    /// Weak, so that a ref which outlives its node or client keeps no session open.
    sessions: Weak<Sessions>,
    regions: KnownRegions,
    runtime: Handle,
}

impl Locator {
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub(super) fn new(sessions: &Arc<Sessions>, regions: KnownRegions) -> Self {
        Self {
            sessions: Arc::downgrade(sessions),
            regions,
            runtime: Handle::current(),
        }
    }

    /// Returns the ref to a singleton. For as long as the returned `Arc` exists, `system` also
    /// resolves refs that arrive with this name to that singleton.
    pub(super) fn singleton<A: Actor>(
        &self,
        name: &PlacedName,
        system: &System,
    ) -> Result<Arc<ActorRef<A>>, JoinError> {
        let (_, redirector) = HolderSearch::new(&self.directories(name), name.singleton()?);
        // Let casts wait until the holder is found. Otherwise they would fail until a call has
        // looked for the holder.
        redirector.hold_casts(&Arc::new(CastLimits::new(system.clone())));
        let actor = Arc::new(redirector.actor());
        name.refs.give_to_singleton::<A>(&actor);
        name.refs.follow(system, &actor, |actor, key| {
            key.is_empty().then(|| ActorRef::clone(&actor))
        });
        Ok(actor)
    }

    /// Returns the keyed actors or the children of a name.
    pub(super) fn keyed(
        &self,
        name: &PlacedName,
        system: &System,
    ) -> Result<Arc<KeyedName>, JoinError> {
        let (shards, directories) = (name.shards()?, self.directories(name));
        let search = |shard: &ResourceId| HolderSearch::new(&directories, shard.clone());
        let searches: Vec<_> = shards.iter().map(search).collect();
        let holders = searches.iter().map(|(_, it)| it.actor()).collect();
        let hosted = Arc::new(HostedName::without_stores(name.label, shards));
        let keyed = KeyedName::new(name, NamedRecords::new(hosted, holders), system.clone());
        // Once one holder is found, look up the holders of all other shards, so that their first
        // calls need not wait for a search.
        let mut regions = self.regions.clone();
        self.runtime.spawn(erased(async move {
            tokio::select! {
                () = directories.found.notified() => {}
                // The channel closes when the node or the client ends.
                _ = regions.wait_for(|_| false) => return,
            }
            for (search, redirector) in searches {
                if !redirector.is_located() {
                    search.begin(Box::new(redirector));
                }
            }
        }));
        Ok(keyed)
    }

    fn directories(&self, name: &PlacedName) -> Arc<Directories> {
        Arc::new(Directories {
            locator: self.clone(),
            scope: name.scope.clone(),
            known: Mutex::default(),
            found: Notify::new(),
        })
    }
}

/// The nodes that may know the holders of one name.
struct Directories {
    locator: Locator,
    scope: Scope,
    known: Mutex<KnownNodes>,
    /// Notified when a holder was found.
    found: Notify,
}

#[derive(Default)]
struct KnownNodes {
    /// The `Directory` actor, on some node, that last gave the address of a reachable holder.
    last: Option<ActorRef<Directory>>,
    /// The addresses of the members. They are asked too, because discovery may show only nodes
    /// whose programs have not registered the name.
    members: Vec<HostPort>,
    members_asked: Option<Instant>,
}

impl Directories {
    fn is_in_scope(&self, region: &RegionName) -> bool {
        self.scope.region().is_none_or(|own| own == region)
    }

    fn nodes(&self) -> BTreeSet<HostPort> {
        let mut nodes = BTreeSet::from_iter(self.known.lock().members.clone());
        for (region, known) in self.locator.regions.borrow().all() {
            if self.is_in_scope(region) {
                nodes.extend(known.contacts.borrow().targets());
            }
        }
        nodes
    }

    async fn session(&self, node: &HostPort) -> Option<Arc<Peer>> {
        let sessions = self.locator.sessions.upgrade()?;
        let session = sessions.get(node, NODE_TIMEOUT).await.ok()?;
        // An old address may lead into another region, which has other actors of the same names.
        let name: MemberName = session.node().name.parse().ok()?;
        self.is_in_scope(&name.region).then_some(session)
    }

    async fn refresh_members(&self, directory: &ActorRef<Directory>) {
        {
            let asked = &mut self.known.lock().members_asked;
            if asked.is_some_and(|at| at.elapsed() < MEMBERS_PAUSE) {
                return;
            }
            *asked = Some(Instant::now());
        }
        if let Ok(members) = directory.members().await {
            let members = members.into_iter().filter_map(ListedMember::into_status);
            let members = members.filter(|it| self.is_in_scope(&it.region));
            self.known.lock().members = members.filter_map(|it| it.address).collect();
        }
    }
}

/// Looks for the holder of one singleton or shard: once, and again while calls wait for it.
struct HolderSearch {
    directories: Arc<Directories>,
    resource: ResourceId,
    /// The epoch of the last holder that was found. The search must skip older holders, because the
    /// ref would ignore them, and its calls would then hang.
    epoch: AtomicU64,
    is_running: AtomicBool,
}

impl HolderSearch {
    /// Returns a search, and the redirector of the ref whose calls begin that search.
    fn new<A: Actor>(
        directories: &Arc<Directories>,
        resource: ResourceId,
    ) -> (Arc<Self>, Redirector<A>) {
        let search = Arc::new(Self {
            directories: Arc::clone(directories),
            resource,
            epoch: AtomicU64::new(0),
            is_running: AtomicBool::new(false),
        });
        let begun = Arc::clone(&search);
        (
            search,
            ActorRef::located_by(move |it| begun.begin(Box::new(it))).0,
        )
    }

    fn begin(self: &Arc<Self>, redirector: Box<dyn SingletonRedirector>) {
        if !self.is_running.swap(true, Ordering::SeqCst) {
            let runtime = &self.directories.locator.runtime;
            runtime.spawn(erased(Arc::clone(self).run(redirector)));
        }
    }

    async fn run(self: Arc<Self>, redirector: Box<dyn SingletonRedirector>) {
        loop {
            if let Some((actor, epoch)) = self.find(&*redirector).await {
                self.epoch.store(epoch, Ordering::SeqCst);
                // Clear the flag before the waiting calls are sent. If the holder refuses one of
                // them, that call must be able to begin the next search.
                self.is_running.store(false, Ordering::SeqCst);
                redirector.set(&*actor, epoch);
                return self.directories.found.notify_one();
            }
            tokio::time::sleep(RETRY_PAUSE).await;
            self.is_running.store(false, Ordering::SeqCst);
            // A call that came while the flag was still set has begun no search of its own, so this
            // search must continue if calls are waiting.
            if !redirector.is_awaited() || self.is_running.swap(true, Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Asks the node that last named a holder. If that fails, asks all nodes at once.
    async fn find(&self, redirector: &dyn SingletonRedirector) -> Option<Holder> {
        let last = self.directories.known.lock().last.clone();
        if let Some(directory) = last {
            if let Ok(Some(found)) =
                tokio::time::timeout(NODE_TIMEOUT, self.ask(redirector, directory)).await
            {
                return Some(found);
            }
            self.directories.known.lock().last = None;
        }
        let mut answers = FuturesUnordered::new();
        for node in self.directories.nodes() {
            answers.push(tokio::time::timeout(
                NODE_TIMEOUT,
                self.ask_node(redirector, node),
            ));
        }
        while let Some(answer) = answers.next().await {
            if let Ok(Some(found)) = answer {
                return Some(found);
            }
        }
        None
    }

    async fn ask_node(
        &self,
        redirector: &dyn SingletonRedirector,
        node: HostPort,
    ) -> Option<Holder> {
        let session = self.directories.session(&node).await?;
        let (directory, mut pause) = (session.lookup(DIRECTORY).await.ok()?, RETRY_PAUSE);
        // Keep asking a node that is reachable, instead of waiting until the requests to silent
        // nodes have timed out.
        while session.is_up() {
            if let Some(found) = self.ask(redirector, directory.clone()).await {
                return Some(found);
            }
            tokio::time::sleep(pause).await;
            pause += RETRY_PAUSE;
        }
        None
    }

    /// Returns the actor at the holder that a directory names, with the epoch of its lease.
    async fn ask(
        &self,
        redirector: &dyn SingletonRedirector,
        directory: ActorRef<Directory>,
    ) -> Option<Holder> {
        let Some((epoch, holder)) = directory.locate(self.resource.to_string()).await.ok()? else {
            self.directories.refresh_members(&directory).await;
            return None;
        };
        if epoch < self.epoch.load(Ordering::SeqCst) {
            return None;
        }
        let session = self.directories.session(&HostPort::parse(&holder)?).await?;
        let name = intern(self.resource.name.as_str());
        let actor = redirector.find(&session, name, None).await?;
        self.directories.known.lock().last = Some(directory);
        Some((actor, epoch))
    }
}
