//! Opens the stored file `revocations`, in which a node that is gone revokes two names.

use std::fs;

use tempfile::TempDir;

use crate::site::{answer, data, join, on_host};
use crate::stored::{config, quorate};

const HOST: u8 = 6;

#[test]
fn the_revocations_of_an_absent_node_stay() {
    let dir = TempDir::new().expect("a directory");
    let data_dir = dir.path().join("n0");
    fs::create_dir(&data_dir).expect("a directory");
    fs::copy(data("revocations"), data_dir.join("revocations")).expect("the file is copied");
    let access = dir.path().join("access.toml");
    fs::write(&access, "revoked = []").expect("a file");
    let config = config(dir.path(), HOST).set("cluster.access_file", access);
    on_host(HOST, async {
        let _node = join(&config, |it| it).await;
        let status = answer(async || match quorate(&config, "status", &[]).await {
            Err(status) if status.contains("revokes") => Ok(status),
            other => Err(other),
        });
        let status = status.await;
        assert_eq!(status.matches("revokes").count(), 2, "{status}");
        for name in ["bob", "carl"] {
            let problem = format!("the file of r0/gone revokes {name:?}");
            assert!(status.contains(&problem), "{status}");
        }
    });
}
