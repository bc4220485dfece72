//! A cluster of one node, whose rooms save in the store under test.

use std::marker::PhantomData;
use std::sync::atomic::Ordering::SeqCst;

use futures_util::future::BoxFuture;
use quorate::durable::{FileStore, StateStore as _};
use quorate::host::Stateful;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tempfile::TempDir;
use tests::scripted_store::ScriptedStore;
use tests::{PATIENCE, until};

use super::room::{Probe, Room, Script};
use crate::postgres::server::Server;

/// The lifetime of all keys but that of [`Site::room`].
pub(super) const LIFETIME: Duration = Duration::from_mins(15);

/// The first three stores are given to a singleton in its spec. The cluster provides the others.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Store {
    /// A `StateStore` of a user.
    WithoutRows,
    Memory,
    File,
    Singleton,
    Child,
    Keyed,
    Postgres,
}

/// An actor that a site can have as its rooms.
pub(crate) trait Resident: Stateful<u32> {
    const ROOMS: Name<Self> = Name::new("rooms");
    const CHILDREN: Name<ClusterSupervisor<Self, ()>> = Name::new("rooms");

    fn with(probe: Probe) -> ChildSpec<Self>;
    async fn answers(room: &ActorRef<Self>) -> bool;
}

impl Resident for Room {
    fn with(probe: Probe) -> ChildSpec<Self> {
        Self::spec(probe)
    }

    async fn answers(room: &ActorRef<Self>) -> bool {
        room.visits().await.is_ok()
    }
}

pub(crate) struct Site<A = Room> {
    rooms: PhantomData<A>,
    pub(super) cluster: TestCluster,
    pub(super) store: Store,
    pub(super) probe: Probe,
    /// Has no script, and keeps the state of `WithoutRows` and of `Memory`.
    scripted: ScriptedStore,
    folder: TempDir,
    server: Option<Server>,
}

impl<A: Resident> Site<A> {
    pub(crate) async fn start(store: Store) -> Self {
        let (probe, scripted) = <(Probe, ScriptedStore)>::default();
        let folder = tempfile::tempdir().expect("a folder");
        let server = match store {
            Store::Postgres => Some(Server::new().await),
            _ => None,
        };
        let configure = |config: ConfigBuilder| match &server {
            Some(server) => config
                .set("singletons.rooms.store", "postgres")
                .set("postgres.url_file", server.file("url"))
                .set("postgres.timeout", PATIENCE),
            None => config,
        };
        let shared = (probe.clone(), scripted.clone(), folder.path().join("room"));
        let program = move |node: ClusterBuilder| {
            let (probe, scripted, path) = shared.clone();
            let spec = move || A::with(probe.clone());
            match store {
                Store::WithoutRows => node.singleton(A::ROOMS, spec().store::<u32>(scripted)),
                Store::Memory => {
                    let store = ScriptedStore::with_rows(scripted.memory);
                    node.singleton(A::ROOMS, spec().store::<u32>(store))
                }
                Store::File => {
                    node.singleton(A::ROOMS, spec().store::<u32>(FileStore::new(path).shared()))
                }
                Store::Singleton => node.singleton(A::ROOMS, spec()),
                Store::Child => node.supervisor(A::CHILDREN, move |_, ()| spec()),
                Store::Keyed | Store::Postgres => node.keyed(A::ROOMS, move |key| match key {
                    "a" => spec(),
                    _ => spec().forget_after(LIFETIME),
                }),
            }
        };
        let configure = |config| configure(config).set("timings.lease", "8s");
        let cluster = TestCluster::start_with(&[("east", 1)], configure, program).await;
        Self {
            rooms: PhantomData,
            cluster: cluster.expect("it starts"),
            store,
            probe,
            scripted,
            folder,
            server,
        }
    }

    pub(super) fn is_store_in_spec(&self) -> bool {
        matches!(self.store, Store::WithoutRows | Store::Memory | Store::File)
    }

    pub(super) fn node(&self) -> &TestNode {
        self.cluster.node("east", 0)
    }

    /// Returns the actor of the test once it answers. The ref is valid until the next crash.
    pub(super) async fn room(&self) -> ActorRef<A> {
        until("the room", async || {
            let node = self.node();
            let room = match self.store {
                Store::Child => node
                    .supervisor(A::CHILDREN)
                    .start_or_get("a", ())
                    .await
                    .ok()?,
                Store::Keyed | Store::Postgres => node.keyed(A::ROOMS).get("a"),
                _ => node.singleton(A::ROOMS),
            };
            A::answers(&room).await.then_some(room)
        })
        .await
    }

    /// Kills the node, lets time pass on the clock of the store, and starts the node again.
    pub(super) async fn crash(&self, downtime: Duration) {
        self.node().kill().await;
        self.probe.hangs.store(false, SeqCst);
        if self.is_store_in_spec() {
            tokio::time::sleep(downtime).await;
        } else {
            self.cluster.pass(downtime).await;
        }
        self.node().restart().await.expect("it joins");
    }

    /// Waits until the cluster has no row of a room, and a store in the spec has nothing at all.
    pub(super) async fn until_empty(&self) {
        until("an empty store", async || {
            let has_no_rows = self.cluster.row_counts("rooms").await.get("east") == Some(&0);
            let mut files = self.folder.path().read_dir().ok()?.flatten();
            let has_no_files = files.all(|it| it.file_name() == "room.lock");
            (has_no_rows && has_no_files && self.scripted.load().await == Ok(None)).then_some(())
        })
        .await;
        if let Some(server) = &self.server {
            let rows = "SELECT count(*) FROM quorate_records WHERE name = 'test/rooms+rows'";
            server.until(rows, "0").await;
        }
    }
}

impl Site {
    /// Runs a script as a method of the room.
    pub(super) async fn run(
        &self,
        script: impl FnOnce(&mut Context<Room>) -> BoxFuture<'_, ()> + Send + 'static,
    ) {
        self.try_run(script).await.expect("the script succeeds");
    }

    /// Runs a script whose turn may fail.
    pub(super) async fn try_run(
        &self,
        script: impl FnOnce(&mut Context<Room>) -> BoxFuture<'_, ()> + Send + 'static,
    ) -> Result<(), CallError> {
        self.probe.scripts.add(Box::new(script) as Script);
        self.room().await.run().timeout(PATIENCE).await
    }
}
