//! Up to 0.1.4, a relative `data_dir` started at the working directory.

use crate::config::Config;
use crate::node::error::JoinError;
use crate::replica::DATA_FILE;

/// Refuses to start empty, or from stray data, while the earlier place has data.
pub(in crate::node::runtime) fn check_data_dir(config: &Config) -> Result<(), JoinError> {
    let (written, joined) = (&config.written_data_dir, &config.node.data_dir);
    // A program may have replaced the path after it has loaded the file.
    let is_from_file = config.folder.join(written) == *joined;
    let [earlier, present] = [written, joined].map(|it| it.join(DATA_FILE).canonicalize().ok());
    if is_from_file && earlier.is_some() && earlier != present {
        return Err(JoinError::Config(
            "a relative node.data_dir starts at the folder of the configuration file, but that path has data below the working directory; write the absolute path of this node's directory",
        ));
    }
    Ok(())
}
