//! Opens the data directory of a node, without blocking the caller's runtime.

use std::fs;
use std::sync::Arc;

use quorate::__private::spawn_disk_work;
use tokio::time::Instant;

use crate::config::Config;
use crate::controller::REMOVED_FILE;
use crate::hosting::StartNotes;
use crate::id::{ConfigVersion, ProcessId};
use crate::node::error::JoinError;
use crate::replica::{DataDir, DataDirOwner, OpenError};

use super::options::JoinOptions;

const PANICKED: JoinError = JoinError::Config("opening the data directory panicked");

pub(super) async fn open(
    config: &Config,
    process: ProcessId,
    options: &JoinOptions,
) -> Result<DataDir, JoinError> {
    let path = config.node.data_dir.join(REMOVED_FILE);
    let noted = spawn_disk_work(move || fs::read_to_string(path).ok()?.parse().ok());
    if let Ok(Some(version)) = noted.await {
        let region = config.node.region.clone();
        return Err(JoinError::Removed(region, ConfigVersion(version)));
    }
    let deadline = Instant::now() + options.lock_timeout;
    loop {
        let owner = DataDirOwner {
            cluster: config.cluster.name.to_string(),
            region: config.node.region.clone(),
            node: config.node.name.clone(),
        };
        let path = config.node.data_dir.clone();
        match spawn_disk_work(move || DataDir::open_as(process, path, owner)).await {
            Ok(Err(OpenError::InUse { .. })) if Instant::now() < deadline => {
                tokio::time::sleep(options.poll_interval).await;
            }
            Ok(opened) => return opened.map_err(JoinError::DataDir),
            Err(_) => return Err(PANICKED),
        }
    }
}

/// Reads the notes that the last process has left in a directory which this process has opened.
pub(super) async fn start_notes(config: &Config) -> Result<Arc<StartNotes>, JoinError> {
    let path = config.node.data_dir.clone();
    let notes = spawn_disk_work(move || StartNotes::open(&path)).await;
    notes.map(Arc::new).map_err(|_| PANICKED)
}
