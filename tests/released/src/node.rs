//! The frame of each node in `bin`: `PROGRAM FILE NUMBER FIRST_ROUND`. It builds with 0.1.3 too.
//!
//! Until SIGTERM, the node works in rounds. After each, it prints the number of the round, and the
//! names of the nodes that hold shards or singletons. A plain call may fail while its actor moves,
//! and the round is then repeated. A wrong answer is a panic, which ends the node.

use std::collections::BTreeSet;
use std::error::Error;
use std::path::PathBuf;

use quorate_regions::prelude::*;
use tokio::signal::unix::{SignalKind, signal};

pub(crate) type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// The pause before something is tried again.
pub(crate) const PAUSE: Duration = Duration::from_millis(250);

/// The command line of a node.
pub(crate) struct Node {
    pub(crate) file: PathBuf,
    pub(crate) number: usize,
    first_round: u64,
}

impl Node {
    pub(crate) fn from_arguments() -> Outcome<Self> {
        let arguments: Vec<String> = std::env::args().skip(1).collect();
        let [file, number, first_round] = &arguments[..] else {
            return Err("arguments: FILE NUMBER FIRST_ROUND".into());
        };
        Ok(Self {
            file: file.into(),
            number: number.parse()?,
            first_round: first_round.parse()?,
        })
    }

    /// Joins with these actors, and plays rounds.
    pub(crate) async fn run(
        &self,
        actors: impl FnOnce(ClusterBuilder) -> ClusterBuilder,
        play: impl AsyncFn(&Cluster, u64) -> Outcome,
    ) -> Outcome {
        let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
        log.with_max_level(tracing::Level::WARN).init();
        let mut terminate = signal(SignalKind::terminate())?;
        let node = actors(Cluster::builder(Config::load(&self.file)?));
        let cluster = node.join().await?;
        let rounds = async {
            for round in self.first_round.. {
                while let Err(error) = play(&cluster, round).await {
                    eprintln!("round {round}: {error}");
                    tokio::time::sleep(PAUSE).await;
                }
                println!("{round} {}", holders(&cluster).await.join(" "));
            }
        };
        tokio::select! {
            _ = terminate.recv() => {}
            () = rounds => {}
        }
        Ok(cluster.leave().await?)
    }
}

async fn holders(cluster: &Cluster) -> Vec<String> {
    let resources = cluster
        .status()
        .await
        .into_iter()
        .flat_map(|it| it.singletons);
    let holders = resources.filter_map(|it| Some(it.holder?.node?.to_string()));
    Vec::from_iter(BTreeSet::from_iter(holders))
}
