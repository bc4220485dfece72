//! The commands `archive` and `restore --at` (H1 to H9). `tests/simulation` has their random
//! faults.

mod damage;
mod erasure;
#[cfg(feature = "slow")]
mod full;
mod moments;
#[cfg(feature = "slow")]
mod postgres;
#[cfg(feature = "slow")]
mod retention;
mod watching;

use std::path::Path;
use std::time::SystemTime;

use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use serde_json::Value;
use tempfile::TempDir;
use tests::three_regions::until;
use tokio::time::{Instant, sleep};

use super::world::World;

const SECOND: Duration = Duration::from_secs(1);

/// The folder of an archive, with its key.
struct ArchiveFolder(TempDir);

impl ArchiveFolder {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        std::fs::write(folder.path().join("key"), "k".repeat(32)).unwrap();
        Self(folder)
    }

    fn add_to(&self, config: ConfigBuilder) -> ConfigBuilder {
        // A simulation keeps the objects in memory, and each of its runs must send the same URL.
        let url = if quorate::host::is_simulated() {
            Path::new(".")
        } else {
            self.0.path()
        };
        let config = config.set("archive.url", url);
        config.set("archive.key_file", self.0.path().join("key"))
    }

    /// Starts one node that has this archive.
    async fn world(&self, program: fn(ClusterBuilder) -> ClusterBuilder) -> World {
        World::start(&[("east", 1)], |it| self.add_to(it), program).await
    }
}

impl World {
    /// Runs `quorate archive run` from before the work until the archive has all of that work.
    async fn archiving<T>(&self, work: impl Future<Output = T>) -> T {
        let work = async {
            self.until_archived().await;
            (work.await, self.until_archived().await).0
        };
        tokio::select! {
            ended = self.run("archive run") => panic!("the command has ended: {ended:?}"),
            outcome = Box::pin(work) => outcome,
        }
    }

    /// Waits until the status says that the next whole second can be restored.
    async fn until_archived(&self) {
        let called = Instant::now();
        until("the archive", async || {
            sleep(SECOND / 4).await;
            let asked = called.elapsed();
            let (Ok(status) | Err(status)) = self.run("status --json").await;
            let age = serde_json::from_str::<Value>(&status).ok()?["archive_age_ms"].as_u64()?;
            (Duration::from_millis(age) < asked).then_some(())
        })
        .await;
    }

    /// Returns the value of `cluster.epochs_after` that a successor of this cluster needs.
    async fn epochs_after(&self) -> i64 {
        let verified = self.run("archive verify").await.unwrap();
        let (_, rest) = verified.split_once("epochs_after = ").unwrap();
        rest.lines().next().unwrap().parse().unwrap()
    }

    /// Checks that `archive states` fails. Its reason goes to the standard error.
    async fn has_no_history(&self, arguments: &str) {
        let printed = self.run(&format!("archive states {arguments}")).await;
        assert_eq!(printed, Err(String::new()));
    }

    /// Returns the items in each line of the history of a cart; `None` for a deletion.
    async fn history(&self, arguments: &str) -> Vec<Option<Vec<u32>>> {
        let lines = self
            .run(&format!("archive states {arguments}"))
            .await
            .unwrap();
        let lines = lines
            .lines()
            .map(|it| serde_json::from_str::<Value>(it).expect(it));
        lines
            .map(|it| serde_json::from_value(it["state"]["items"].clone()).unwrap())
            .collect()
    }
}

/// Lets a second pass, and returns a time that has all work before this call and none after it.
async fn mark() -> String {
    sleep(SECOND).await;
    let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
    sleep(SECOND / 10).await;
    time
}
