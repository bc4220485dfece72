//! Up to 0.1.4, a relative `data_dir` started at the working directory.

use crate::config::Config;
use crate::node::error::JoinError;
use crate::replica::DATA_FILE;

/// Refuses to start empty while the node's data lies at the earlier place.
pub(in crate::node::runtime) fn check_data_dir(config: &Config) -> Result<(), JoinError> {
    let present = &config.node.data_dir;
    let earlier = present.strip_prefix(&config.folder).unwrap_or(present);
    if earlier.join(DATA_FILE).exists() && !present.join(DATA_FILE).exists() {
        return Err(JoinError::Config(
            "a relative node.data_dir starts at the folder of the configuration file, but this node's data lies below the working directory; move that directory, or write its absolute path",
        ));
    }
    Ok(())
}
