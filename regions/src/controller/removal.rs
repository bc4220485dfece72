//! The file that records in a data directory that the node's region was removed from the cluster.

use std::path::Path;

use crate::id::ConfigVersion;
use crate::os::disk::write_private;

/// The name of the file that contains the configuration version which removed the node's region.
/// The node must remember this itself: the other regions may refuse its connections, and so cannot
/// tell it again after a restart.
pub(crate) const REMOVED_FILE: &str = "removed";

/// Writes the file that makes every later start in this directory fail with
/// [`JoinError::Removed`](crate::joining::JoinError).
pub(super) fn note_removal(dir: &Path, version: ConfigVersion) {
    if let Err(error) = write_private(&dir.join(REMOVED_FILE), &version.0.to_string()) {
        tracing::warn!(
            error = error.to_string(),
            "cannot note that this region was removed; do not start this node again"
        );
    }
}
