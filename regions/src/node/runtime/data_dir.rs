//! Opens the data directory of a node, without blocking the caller's runtime.

use std::fs;
use std::sync::Arc;

use quorate::host::spawn_disk_work;
use tokio::time::Instant;

use crate::config::Config;
use crate::controller::REMOVED_FILE;
use crate::hosting::StartNotes;
use crate::id::{ConfigVersion, ProcessId, RaftGroupId};
use crate::node::error::JoinError;
use crate::replica::{CheckedDir, DataDirOwner, DirPlace, OpenError};

use super::options::JoinOptions;

const PANICKED: JoinError = JoinError::Config("opening the data directory panicked");

pub(super) fn place(config: &Config, process: ProcessId) -> DirPlace {
    DirPlace {
        path: config.node.data_dir.clone(),
        owner: DataDirOwner {
            cluster: config.cluster.name.to_string(),
            region: config.node.region.clone(),
            node: config.node.name.clone(),
        },
        process,
    }
}

/// Opens and checks the directory. A damaged directory is not an error, because the node may be
/// able to repair it from its region.
pub(super) async fn open(
    config: &Config,
    process: ProcessId,
    options: &JoinOptions,
) -> Result<CheckedDir, JoinError> {
    super::upgrade::check_data_dir(config)?;
    let path = config.node.data_dir.join(REMOVED_FILE);
    let noted = spawn_disk_work(move || fs::read_to_string(path).ok()?.parse().ok());
    if let Ok(Some(version)) = noted.await {
        let region = config.node.region.clone();
        return Err(JoinError::Removed(region, ConfigVersion(version)));
    }
    let deadline = Instant::now() + options.lock_timeout;
    loop {
        let place = place(config, process);
        match spawn_disk_work(move || place.open()).await {
            Ok(Err(OpenError::InUse { .. })) if Instant::now() < deadline => {
                tokio::time::sleep(options.poll_interval).await;
            }
            Ok(opened) => return opened.map_err(JoinError::DataDir),
            Err(_) => return Err(PANICKED),
        }
    }
}

/// Discards the replica if it belongs to the Raft group whose loss the operator has confirmed with
/// `lost_group`.
pub(super) async fn without_group(
    dir: CheckedDir,
    lost: Option<RaftGroupId>,
) -> Result<CheckedDir, JoinError> {
    let dir = match dir {
        CheckedDir::Whole(dir) => dir.without_group(lost).await,
        CheckedDir::Damaged(dir) if lost.is_some() && dir.group == lost => {
            tracing::warn!(
                "this node gives up its damaged replica of the group that lost_group names"
            );
            let opened = spawn_disk_work(move || dir.begin_anew(None)).await;
            opened.map_err(|_| PANICKED)?
        }
        damaged @ CheckedDir::Damaged(_) => return Ok(damaged),
    };
    Ok(CheckedDir::Whole(Box::new(
        dir.map_err(JoinError::DataDir)?,
    )))
}

/// Refuses a directory whose replica keeps records although `node.records` is false, or the reverse
/// (K19).
pub(super) async fn of_same_kind(
    dir: CheckedDir,
    config: &Config,
) -> Result<CheckedDir, JoinError> {
    let CheckedDir::Whole(dir) = dir else {
        return Ok(dir);
    };
    let state = dir.formation_state();
    let has_records = state.formed.as_ref().map(|it| !it.id.is_thin());
    let mistake = match has_records.or(state.promised.as_ref().map(|_| true)) {
        Some(true) if !config.node.records => {
            "its data directory has records, and node.records is false; remove that key, or empty the directory if a majority of the region's voters runs without this node"
        }
        Some(false) if config.node.records => {
            "its data directory has no records; set node.records to false, or empty the directory, so that the node copies the records"
        }
        _ => return Ok(CheckedDir::Whole(dir)),
    };
    dir.close().await;
    Err(JoinError::Config(mistake))
}

/// Reads the notes in which the previous process recorded the actors that it was starting. Call it
/// only after this process has opened the data directory.
pub(super) async fn start_notes(config: &Config) -> Result<Arc<StartNotes>, JoinError> {
    let path = config.node.data_dir.clone();
    let notes = spawn_disk_work(move || StartNotes::open(&path)).await;
    notes.map(Arc::new).map_err(|_| PANICKED)
}
