//! The processes of one cluster, and a client for it.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;

use quorate_regions::Client;
use quorate_regions::config::{ConfigBuilder, Setting};
use quorate_regions::prelude::*;

use super::cost::call_all;
use super::flood::Tallies;
use super::node::{CARTS, Cart};
use super::usage::Servers;
use crate::Outcome;
use crate::testbed::ports::Ports;
use crate::testbed::process::this_program;
use crate::testbed::{Testbed, cluster_file};

/// Far longer than a cluster needs to form, and than any call or order takes.
pub(super) const PATIENCE: Duration = Duration::from_mins(2);
/// The time in which shards move to the nodes that have joined last.
const SPREADING: Duration = Duration::from_secs(8);

/// The nodes of a cluster.
#[derive(Clone, Copy)]
pub(super) struct Layout<'a> {
    pub(super) name: &'a str,
    /// The variant of the nodes' program: `plain`, `indexed`, `tables`, `saving`, `workflows` or
    /// `wallets`.
    pub(super) program: &'a str,
    pub(super) regions: usize,
    /// The voters of each region.
    pub(super) voters: usize,
    /// The nodes without a vote, which all belong to the first region.
    pub(super) further: usize,
    pub(super) have_records: bool,
    /// The URL of the database that has the carts.
    pub(super) database: Option<&'a str>,
    /// The most memory of each node, in MiB.
    pub(super) memory_max: Option<u64>,
    /// Further keys of the nodes' files.
    pub(super) keys: &'a [(&'a str, Setting)],
}

pub(super) struct RunningCluster {
    pub(super) testbed: Testbed<Tallies>,
    pub(super) carts: KeyedActors<Cart>,
    pub(super) dir: PathBuf,
    pub(super) client: Client,
    addresses: Vec<SocketAddr>,
    has_database: bool,
}

impl Layout<'_> {
    pub(super) const ONE_NODE: Layout<'static> = Layout {
        name: "1 node",
        program: "plain",
        regions: 1,
        voters: 1,
        further: 0,
        have_records: true,
        database: None,
        memory_max: None,
        keys: &[],
    };
    pub(super) const THREE_REGIONS: Layout<'static> = Layout {
        name: "3 regions",
        regions: 3,
        ..Layout::ONE_NODE
    };
    pub(super) const THREE_VOTERS: Layout<'static> = Layout {
        name: "3 voters",
        voters: 3,
        ..Layout::ONE_NODE
    };

    fn config(self, dir: &Path, node: usize, addresses: &[SocketAddr]) -> Outcome<ConfigBuilder> {
        let votes = node < self.regions * self.voters;
        let region = format!("r{}", if votes { node / self.voters } else { 0 });
        let mut config =
            cluster_file::node("saves", &region, &format!("n{node}"), addresses[node], dir)
                .set("node.records", votes || self.have_records);
        for region in 0..self.regions {
            let voters = region * self.voters..(region + 1) * self.voters;
            let names: Vec<_> = voters.clone().map(|it| format!("n{it}")).collect();
            config = config
                .region(
                    &format!("r{region}"),
                    self.voters as u8,
                    addresses[voters].to_vec(),
                )
                .set(&format!("regions.r{region}.initial_voters"), names);
        }
        if let Some(url) = self.database {
            fs::write(dir.join("url"), url)?;
            config = config
                .set("postgres.url_file", dir.join("url"))
                .set("singletons.carts.store", "postgres");
        }
        let keys = self.keys.iter().cloned();
        Ok(keys.fold(config, |config, (key, value)| config.set(key, value)))
    }
}

impl RunningCluster {
    /// Starts the nodes in a new folder of `dir`, and returns when each shard has answered.
    pub(super) async fn start(dir: &Path, layout: Layout<'_>) -> Outcome<Self> {
        let mut cluster = Self::launch(dir, layout).await?;
        cluster.until_spread().await.map(|()| cluster)
    }

    /// Starts nodes that run no actors.
    pub(super) async fn start_paused(dir: &Path, layout: Layout<'_>) -> Outcome<Self> {
        let keys = &[layout.keys, &[("node.paused", ["*"].into())]].concat();
        Self::launch(dir, Layout { keys, ..layout }).await
    }

    pub(super) async fn restart_unpaused(&mut self, layout: Layout<'_>) -> Outcome {
        self.stop().await?;
        spawn_nodes(&mut self.testbed, &self.dir, layout, &self.addresses).await?;
        self.until_spread().await
    }

    async fn launch(dir: &Path, layout: Layout<'_>) -> Outcome<Self> {
        let (dir, nodes) = (
            dir.join(layout.name),
            layout.regions * layout.voters + layout.further,
        );
        fs::create_dir(&dir)?;
        let (mut ports, mut testbed) = (
            Ports::new(),
            Testbed::with_rig(Tallies::default(), PATIENCE),
        );
        let addresses: Vec<_> = (0..nodes).map(|_| ports.take()).collect::<Result<_, _>>()?;
        spawn_nodes(&mut testbed, &dir, layout, &addresses).await?;
        let client = Client::connect(layout.config(&dir, 0, &addresses)?.build()?).await?;
        Ok(Self {
            testbed,
            carts: client.keyed(CARTS),
            dir,
            addresses,
            has_database: layout.database.is_some(),
            client,
        })
    }

    async fn until_spread(&mut self) -> Outcome {
        if self.addresses.len() > 1 {
            self.testbed.pass(SPREADING).await?;
        }
        let probes = self.carts.clone();
        let probe = move |number| {
            let cart = probes.get(&format!("probe-{number}"));
            async move { Ok(cart.count().timeout(PATIENCE).await.map(drop)?) }
        };
        call_all(1_000, 64, probe).await
    }

    /// Returns the database if there is one, and else the nodes.
    pub(super) fn servers(&self) -> Servers {
        if self.has_database {
            return Servers::Named("postgres");
        }
        let nodes = (0..self.addresses.len()).filter_map(|it| self.testbed.process(it));
        Servers::Processes(nodes.map(|it| it.node().as_raw_pid()).collect())
    }

    /// Returns the bytes that a field of the first node's `/proc/PID/status` gives.
    pub(super) fn memory(&self, field: &str) -> Outcome<u64> {
        let node = self.testbed.process(0);
        let bytes = node.and_then(|it| it.memory("status", field));
        Ok(bytes.ok_or("the node has died")?)
    }

    /// Returns the function that saves a value in the cart with a number.
    pub(super) fn saver(
        &self,
    ) -> impl Fn(u64, Vec<u8>) -> Pin<Box<dyn Future<Output = Outcome> + Send>> + Clone + use<>
    {
        let carts = self.carts.clone();
        move |key, value| {
            let cart = carts.get(&format!("cart-{key}"));
            Box::pin(async move { Ok(cart.put(value, Duration::ZERO).timeout(PATIENCE).await?) })
        }
    }

    /// Starts the only node again, with an index of its carts.
    pub(super) async fn restart_with_index(&mut self) -> Outcome {
        self.stop().await?;
        self.start_only_node("indexed").await
    }

    /// Starts the only node with this variant of the program, and waits until it is ready.
    pub(super) async fn start_only_node(&mut self, program: &str) -> Outcome {
        let (file, mut command) = (self.dir.join("n0.toml"), this_program(&[])?);
        let command = command.arg("node").arg(&file).arg(program);
        self.testbed
            .spawn(0, command, Some(file.with_extension("log")))?;
        self.testbed.until_ready(0..1).await
    }

    /// Kills the nodes. Fails if one has ended by itself.
    pub(super) async fn stop(&mut self) -> Outcome {
        self.testbed.pass(Duration::from_millis(100)).await?;
        self.testbed.kill_all().await
    }
}

/// Writes the files of the nodes, starts them, and waits until they have joined.
async fn spawn_nodes(
    testbed: &mut Testbed<Tallies>,
    dir: &Path,
    layout: Layout<'_>,
    addresses: &[SocketAddr],
) -> Outcome {
    let limit = layout
        .memory_max
        .map(|mib| ["prlimit".to_owned(), format!("--data={}", mib << 20)]);
    for node in 0..addresses.len() {
        let file = dir.join(format!("n{node}.toml"));
        fs::write(&file, layout.config(dir, node, addresses)?.to_string())?;
        let mut command = this_program(limit.as_ref().map_or(&[], |it| it))?;
        testbed.spawn(
            node,
            command.arg("node").arg(&file).arg(layout.program),
            Some(file.with_extension("log")),
        )?;
    }
    testbed.until_ready(0..addresses.len()).await
}
