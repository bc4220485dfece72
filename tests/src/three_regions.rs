//! A cluster of three regions on this machine, for tests that start its nodes.

use std::net::SocketAddr;
use std::time::Duration;

use quorate_regions::Config;
use tempfile::TempDir;

use crate::ports::free_address;
pub use crate::until;

/// The names of the regions. Node `n` is in region `n % 3`.
pub const REGIONS: [&str; 3] = ["east", "south", "west"];
/// The same regions, for a `TestCluster`.
pub const ONE_NODE_EACH: [(&str, usize); 3] = [("east", 1), ("south", 1), ("west", 1)];
/// The default lease term of the cluster. All times are half of their defaults.
pub const TERM: Duration = Duration::from_secs(2);

/// The addresses and directories of the nodes `n0`, `n1` and so on. The first three vote.
#[derive(Debug)]
pub struct ThreeRegions {
    addresses: Vec<SocketAddr>,
    dir: TempDir,
    term: Duration,
}

impl ThreeRegions {
    /// Prepares a cluster of up to this many nodes, and starts none.
    pub fn new(nodes: usize) -> Self {
        Self {
            addresses: (0..nodes).map(|_| free_address()).collect(),
            dir: tempfile::tempdir().expect("a directory"),
            term: TERM,
        }
    }

    /// Sets the lease term. With a longer one, nodes on a busy machine lose no leases, and it takes
    /// longer until others take over.
    #[must_use]
    pub fn with_term(self, term: Duration) -> Self {
        Self { term, ..self }
    }

    /// Returns the text of a node's configuration file.
    pub fn file(&self, node: usize) -> String {
        let regions = REGIONS.iter().zip(&self.addresses).map(|(name, addr)| {
            format!(
                "{name} = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{addr}'] }} }}\n"
            )
        });
        let regions: String = regions.collect();
        format!(
            "cluster.name = 'test'\n\
             node = {{ name = 'n{node}', region = '{}', listen = '{}', data_dir = '{}' }}\n\
             formation.stable_margin = '200ms'\n\
             [timings]\nlease = '{term}ms'\nlease_max = '{term}ms'\nstop_budget = '200ms'\n\
             call_timeout = '500ms'\nheartbeat = '100ms'\nelection_min = '300ms'\nelection_max = '575ms'\n\
             [regions]\n{regions}",
            REGIONS[node % 3],
            self.addresses[node],
            self.dir.path().join(format!("n{node}")).display(),
            term = self.term.as_millis(),
        )
    }

    /// Returns the configuration of a node.
    pub fn config(&self, node: usize) -> Config {
        Config::parse(&self.file(node), "test.toml").expect("a valid configuration")
    }
}
