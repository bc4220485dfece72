//! [`TwoNodes`]: a cluster whose far node runs keyed actors, which the near node calls.

use std::net::{Ipv4Addr, TcpListener};

use quorate_regions::prelude::*;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::systems::{Accounts, call_each};
use super::{END_WORKERS, timed};
use crate::runtime;

static ACCOUNTS: Name<Accounts> = Name::new("accounts");

/// The near node and the far one, each with its runtime.
pub struct TwoNodes {
    nodes: [(Cluster, Runtime); 2],
    _dir: TempDir,
}

impl TwoNodes {
    /// Forms a cluster of one region, whose voter is the far node.
    pub fn open() -> Self {
        let dir = tempfile::tempdir().expect("a directory can be made");
        let free = [(); 2].map(|()| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let [near, far] = free.map(|it| it.and_then(|it| it.local_addr()).expect("a free port"));
        let builder = |name: &str, listen| {
            let text = format!(
                "cluster.name = 'bench'\n\
                 node = {{ name = '{name}', region = 'one', listen = '{listen}', data_dir = '{}' }}\n\
                 [regions.one]\nvoters = 1\ninitial_voters = ['far']\n\
                 discovery = {{ method = 'fixed', nodes = ['{far}'] }}",
                dir.path().join(name).display(),
            );
            Cluster::builder(Config::parse(&text, "regions.toml").expect("a good file"))
        };
        let join = |builder: ClusterBuilder| {
            let runtime = runtime(END_WORKERS);
            let cluster = runtime.block_on(builder.join()).expect("the node joins");
            (cluster, runtime)
        };
        let far = join(builder("far", far).keyed(ACCOUNTS, |_| Accounts::spec()));
        let near = join(builder("near", near).follow_keyed(ACCOUNTS));
        Self {
            nodes: [near, far],
            _dir: dir,
        }
    }

    /// Lets each caller call a key of its own, and returns the time for all calls.
    pub fn run(&self, callers: u64, calls: u64) -> Duration {
        let (near, runtime) = &self.nodes[0];
        let keyed = near.keyed(ACCOUNTS);
        timed(runtime, async move {
            let keys = (0..callers).map(|it| keyed.get(&it.to_string()));
            call_each(keys.collect(), calls).await
        })
    }

    /// Lets both nodes leave.
    pub fn close(self) {
        for (cluster, runtime) in self.nodes {
            runtime.block_on(cluster.leave()).expect("the node leaves");
        }
    }
}
