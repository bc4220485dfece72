//! A region of three replicas over a memory network and real files, for the tests of the store.

use std::collections::BTreeMap;
use std::future::Future;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use quorate_protocol::formation::{DiskId, FormationState, FormedGroup, InitialVoter};
use quorate_protocol::id::{
    Ballot, ConfigVersion, NodeName, ProcessId, RaftGroupId, RaftId, RaftNode, RegionName,
    ResourceId, StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, Binding, Drift, Op, OpKind, Outcome, RegionSet, Request, RequestKind, Seq, Time,
};
use quorate_regions::replica::{
    DataDir, DataDirOwner, MemoryNetwork, RaftTiming, RaftTransport, Replica, ReplicaStatus,
    RpcFuture, RpcKind,
};
use tempfile::TempDir;
use tests::PATIENCE;
use tokio::sync::watch;

pub(crate) const TIMEOUT: Duration = PATIENCE;
pub(crate) const GROUP: RaftGroupId = RaftGroupId(7);
pub(crate) const TERM: Duration = Duration::from_secs(4);

pub(crate) struct Region {
    pub(crate) network: MemoryNetwork,
    pub(crate) stores: BTreeMap<NodeName, Replica>,
    pub(crate) timing: RaftTiming,
    /// The number of pre-votes that each replica has asked for.
    pub(crate) pre_votes: BTreeMap<NodeName, watch::Sender<u64>>,
    /// The number of messages with entries or heartbeats that were sent to each replica.
    pub(crate) appends: Arc<Mutex<BTreeMap<RaftId, u64>>>,
    /// The replica that is behind a link of 100 Mbit/s.
    pub(crate) behind_slow_link: Arc<OnceLock<RaftId>>,
    clock: Arc<AtomicU64>,
    home: TempDir,
}

impl Region {
    /// Returns three replicas that have started a group and formed the region's state. One of them
    /// leads.
    pub(crate) async fn of_three(timing: RaftTiming) -> Self {
        Self::of_three_without(None, timing).await
    }

    /// As [`of_three`](Self::of_three), but the replica `absent` has never started.
    pub(crate) async fn of_three_without(absent: Option<&NodeName>, timing: RaftTiming) -> Self {
        let mut region = Self::stopped(timing);
        for (id, name) in initial_replicas() {
            let formed = FormedGroup {
                group: GROUP,
                id,
                voters: voters(),
            };
            region.save_formation(&name, formed).await;
            if Some(&name) != absent {
                region.start(&name).await;
            }
        }
        region.stores[&node("a")]
            .bootstrap(members())
            .await
            .unwrap();
        let leader = region.leader().await;
        let formed = leader.propose(vec![form()], TIMEOUT).await;
        assert_eq!(formed, Ok(vec![Outcome::Formed]));
        region
    }

    pub(crate) fn stopped(timing: RaftTiming) -> Self {
        Self {
            network: MemoryNetwork::new(),
            stores: BTreeMap::new(),
            timing,
            pre_votes: BTreeMap::new(),
            appends: Arc::default(),
            behind_slow_link: Arc::default(),
            clock: Arc::new(AtomicU64::new(1)),
            home: tempfile::tempdir().unwrap(),
        }
    }

    pub(crate) fn path(&self, name: &NodeName) -> PathBuf {
        self.home.path().join(name.as_str())
    }

    pub(crate) async fn save_formation(&self, name: &NodeName, formed: FormedGroup) {
        let mut dir = DataDir::open(self.path(name), owner(name)).unwrap();
        dir.save_formation(FormationState {
            promised: None,
            formed: Some(formed),
        })
        .await
        .unwrap();
        dir.close().await;
    }

    pub(crate) async fn start(&mut self, name: &NodeName) -> Replica {
        let dir = DataDir::open(self.path(name), owner(name)).unwrap();
        let clock = self.clock.clone();
        let clock = Arc::new(move || Time(clock.load(Ordering::SeqCst)));
        let pre_votes = self.pre_votes.entry(name.clone()).or_default().clone();
        let transport = TestTransport {
            network: self.network.transport(name.clone()),
            pre_votes,
            appends: Arc::clone(&self.appends),
            behind_slow_link: Arc::clone(&self.behind_slow_link),
        };
        let store = Replica::start(dir, self.timing, Arc::new(transport), clock)
            .await
            .unwrap();
        self.network.attach(name.clone(), store.clone());
        self.stores.insert(name.clone(), store.clone());
        store
    }

    pub(crate) async fn stop(&mut self, name: &NodeName) {
        self.network.detach(name);
        let store = self
            .stores
            .remove(name)
            .expect("a running replica of the test");
        store.shutdown().await;
    }

    /// Stops a replica and deletes its disk.
    pub(crate) async fn wipe(&mut self, name: &NodeName) {
        self.stop(name).await;
        std::fs::remove_dir_all(self.path(name)).unwrap();
    }

    pub(crate) fn set_clock(&self, to: Duration) {
        self.clock
            .store(u64::try_from(to.as_nanos()).unwrap(), Ordering::SeqCst);
    }

    /// Returns the leader, which has proved its role by a linearizable read.
    pub(crate) async fn leader(&self) -> Replica {
        let stores: Vec<_> = self.stores.values().cloned().collect();
        Self::leader_of(stores).await
    }

    pub(crate) async fn leader_of(stores: Vec<Replica>) -> Replica {
        within_timeout("a leader", async {
            loop {
                for store in &stores {
                    if store.status().is_leader()
                        && store
                            .ensure_linearizable(Duration::from_secs(5))
                            .await
                            .is_ok()
                    {
                        return store.clone();
                    }
                }
                let changes = stores.iter().map(|store| {
                    let mut status = store.watch_status();
                    Box::pin(async move { drop(status.changed().await) })
                });
                // A status may change between the check above and this wait. The next check sees
                // it.
                let soon = tokio::time::timeout(
                    Duration::from_millis(100),
                    wait_for_any(changes.collect()),
                );
                drop(soon.await);
            }
        })
        .await
    }

    /// Returns the replicas other than `store`.
    pub(crate) fn others(&self, store: &Replica) -> Vec<Replica> {
        self.stores
            .values()
            .filter(|other| other.id() != store.id())
            .cloned()
            .collect()
    }

    pub(crate) fn name_of(&self, store: &Replica) -> NodeName {
        let found = self
            .stores
            .iter()
            .find(|(_, other)| other.id() == store.id());
        found
            .map(|(name, _)| name.clone())
            .expect("a running replica of the test")
    }
}

/// Counts pre-votes and appends, and delays the messages to a replica behind a slow link.
struct TestTransport {
    behind_slow_link: Arc<OnceLock<RaftId>>,
    network: Arc<dyn RaftTransport>,
    pre_votes: watch::Sender<u64>,
    appends: Arc<Mutex<BTreeMap<RaftId, u64>>>,
}

impl RaftTransport for TestTransport {
    fn rpc(
        &self,
        id: RaftId,
        node: &RaftNode,
        kind: RpcKind,
        body: Vec<u8>,
        timeout: Duration,
    ) -> RpcFuture {
        if kind == RpcKind::PreVote {
            self.pre_votes.send_modify(|count| *count += 1);
        }
        if kind == RpcKind::Append {
            *self.appends.lock().unwrap().entry(id).or_default() += 1;
        }
        if self.behind_slow_link.get() != Some(&id) {
            return self.network.rpc(id, node, kind, body, timeout);
        }
        let (network, node) = (Arc::clone(&self.network), node.clone());
        Box::pin(async move {
            tokio::time::sleep(Duration::from_nanos(80 * body.len() as u64)).await;
            network.rpc(id, &node, kind, body, timeout).await
        })
    }
}

async fn wait_for_any<F: Future<Output = ()> + Unpin>(mut futures: Vec<F>) {
    std::future::poll_fn(|cx| {
        let ready = futures
            .iter_mut()
            .any(|future| std::pin::Pin::new(future).poll(cx).is_ready());
        if ready {
            std::task::Poll::Ready(())
        } else {
            std::task::Poll::Pending
        }
    })
    .await;
}

/// Waits for `future`, and panics when it takes too long.
pub(crate) async fn within_timeout<T>(what: &str, future: impl Future<Output = T>) -> T {
    let came = tokio::time::timeout(TIMEOUT, future).await;
    came.unwrap_or_else(|_| panic!("{what} did not come"))
}

pub(crate) async fn wait_for_status(
    store: &Replica,
    what: &str,
    wanted: impl Fn(&ReplicaStatus) -> bool,
) -> ReplicaStatus {
    let mut status = store.watch_status();
    within_timeout(what, async {
        status
            .wait_for(|status| wanted(status))
            .await
            .unwrap()
            .clone()
    })
    .await
}

/// Waits until `store` has applied all entries that `other` has applied.
pub(crate) async fn wait_until_caught_up(store: &Replica, other: &Replica) {
    let goal = *other.watch_applied().borrow();
    let mut applied = store.watch_applied();
    within_timeout("the same state", async {
        drop(applied.wait_for(|applied| *applied >= goal).await.unwrap());
    })
    .await;
}

pub(crate) fn acceptor(store: &Replica) -> Acceptor {
    store.read(|acceptor, _, _| acceptor.clone())
}

/// Returns a timing with short elections, for short tests.
pub(crate) fn fast_timing() -> RaftTiming {
    RaftTiming {
        heartbeat: Duration::from_millis(50),
        election_min: Duration::from_millis(500),
        election_max: Duration::from_millis(900),
        ..RaftTiming::default()
    }
}

pub(crate) fn node(name: &str) -> NodeName {
    NodeName::new(name).unwrap()
}

pub(crate) fn east() -> RegionName {
    RegionName::new("east").unwrap()
}

pub(crate) fn owner(name: &NodeName) -> DataDirOwner {
    DataDirOwner {
        cluster: "shop".into(),
        region: east(),
        node: name.clone(),
    }
}

pub(crate) fn raft_node(name: &NodeName) -> RaftNode {
    RaftNode {
        name: name.clone(),
        address: format!("{name}:7400"),
    }
}

pub(crate) fn initial_replicas() -> Vec<(RaftId, NodeName)> {
    (0..)
        .zip(["a", "b", "c"])
        .map(|(position, name)| (RaftId::initial(position), node(name)))
        .collect()
}

pub(crate) fn members() -> BTreeMap<RaftId, RaftNode> {
    initial_replicas()
        .iter()
        .map(|(id, name)| (*id, raft_node(name)))
        .collect()
}

fn voters() -> BTreeMap<RaftId, InitialVoter> {
    members()
        .into_iter()
        .map(|(id, node)| {
            (
                id,
                InitialVoter {
                    node,
                    disk: DiskId(id.0.into()),
                },
            )
        })
        .collect()
}

pub(crate) fn binding() -> Binding {
    Binding {
        config: ConfigVersion::LOCAL,
        group: GROUP,
    }
}

pub(crate) fn op(process: u128, kind: OpKind) -> Op {
    Op {
        binding: binding(),
        process: ProcessId(process),
        kind,
    }
}

pub(crate) fn form() -> Op {
    let config = RegionSet::local(east(), GROUP, Drift::DEFAULT, TERM);
    op(
        1,
        OpKind::Form {
            region: east(),
            config,
            generation: StoreGeneration(1),
        },
    )
}

pub(crate) fn resource(name: &str) -> ResourceId {
    ResourceId::membership(east(), &NodeName::new(name).unwrap())
}

/// Returns the operation that grants `name` to `process`.
pub(crate) fn claim(process: u128, name: &str) -> Op {
    let (resource, ballot) = (resource(name), Ballot(1));
    op(
        process,
        OpKind::Claim {
            resource,
            ballot,
            term: TERM,
            lock_delay: Duration::ZERO,
            evidence: None,
        },
    )
}

pub(crate) fn claim_request(process: u128, name: &str) -> Request {
    let kind = RequestKind::Claim {
        resource: resource(name),
        ballot: Ballot(2),
        term: TERM,
        lock_delay: Duration::ZERO,
    };
    Request {
        binding: binding(),
        process: ProcessId(process),
        seq: Seq(1),
        kind,
    }
}
