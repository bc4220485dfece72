//! Work that runs somewhere in the cluster until it is stopped: importers, each with the position
//! that it has reached. `cargo run --example importers`.

use quorate::prelude::*;
use quorate_regions::{Cluster, ClusterSupervisor, Config};

static IMPORTERS: Name<ClusterSupervisor<Importer, String>> = Name::new("importers");

/// The saved state of an importer.
#[message]
#[derive(Default)]
struct Progress {
    position: u64,
}

/// Imports the items of one feed.
#[actor]
struct Importer {
    url: String,
    #[autosaved]
    progress: Progress,
}

#[actor]
impl Importer {
    #[init]
    fn open(url: String, #[autosaved] progress: Progress) -> Self {
        println!("{url} is imported from item {} on", progress.position);
        Self { url, progress }
    }

    /// Imports one item. A crash before the new position is saved repeats that item.
    #[tick(every = "100ms")]
    fn import(&mut self) {
        self.progress.position += 1;
        println!("{}: item {}", self.url, self.progress.position);
    }

    /// Ends this instance with a panic.
    pub fn crash(&mut self) {
        panic!("the feed was damaged");
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let data_dir = tempfile::tempdir()?;
    let text = format!(
        "cluster.name = 'news'
         node = {{ name = 'n1', region = 'home', listen = '127.0.0.1:7402', data_dir = '{}' }}
         [regions.home]
         voters = 1
         initial_voters = ['n1']
         discovery = {{ method = 'fixed', nodes = ['127.0.0.1:7402'] }}",
        data_dir.path().display()
    );
    let builder = Cluster::builder(Config::parse(&text, "regions.toml")?);
    let cluster = builder
        .supervisor(IMPORTERS, |_id, url| Importer::spec(url))
        .join()
        .await?;
    let importers = cluster.supervisor(IMPORTERS);
    let feed = importers
        .start("feed-7", "https://feed.example".to_owned())
        .await?;
    tokio::time::sleep(Duration::from_millis(350)).await;
    let _error = feed.crash().await; // it goes on from its last saved position
    tokio::time::sleep(Duration::from_millis(250)).await;
    for child in importers.children().await? {
        println!("{} runs on {}", child.id, child.node);
    }
    importers.stop("feed-7").await?;
    cluster.leave().await?;
    Ok(())
}
