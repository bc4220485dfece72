//! The mark of a data file lies in a directory that all users of the machine share.

use std::fs;
use std::os::unix::fs::{chown, symlink};
use std::path::{Path, PathBuf};

use quorate_protocol::formation::FormedGroup;
use quorate_protocol::id::RaftId;
use quorate_regions::replica::DataDir;

use super::region::{GROUP, Region, fast_timing, node, owner};

fn open(region: &Region) -> DataDir {
    DataDir::open(region.path(&node("a")), owner(&node("a"))).unwrap()
}

/// Returns a region with the data directory of one voter, and the path of its mark.
async fn marked() -> (Region, PathBuf) {
    let region = Region::stopped(fast_timing());
    let formed = FormedGroup {
        group: GROUP,
        id: RaftId(1),
        voters: [].into(),
    };
    region.save_formation(&node("a"), formed).await;
    let dir = open(&region);
    let mark = Path::new("/dev/shm").join(format!("quorate-{}", dir.disk()));
    dir.close().await;
    (region, mark)
}

/// Starts the voter twice. Returns for each start whether the disk was doubted.
async fn doubts(region: &Region) -> [bool; 2] {
    let mut doubts = [false; 2];
    for is_doubted in &mut doubts {
        let mut dir = open(region);
        *is_doubted = dir.doubted_start().is_some();
        dir.prove();
        dir.close().await;
    }
    doubts
}

#[tokio::test]
async fn a_mark_of_another_user_proves_nothing() {
    let (region, mark) = marked().await;
    // Only root can give a file away. A link is no file of this user either.
    if chown(&mark, Some(54_321), None).is_err() {
        let copy = region.path(&node("copy"));
        fs::copy(&mark, &copy).unwrap();
        fs::remove_file(&mark).unwrap();
        symlink(copy, &mark).unwrap();
    }
    assert_eq!(doubts(&region).await, [true, false]);
}

#[tokio::test]
async fn a_node_keeps_a_mark_although_the_name_is_taken() {
    let (region, mark) = marked().await;
    // Like the file of another user, a directory can be neither written nor unlinked.
    fs::remove_file(&mark).unwrap();
    fs::create_dir(&mark).unwrap();
    let doubts = doubts(&region).await;
    fs::remove_dir(&mark).unwrap();
    assert_eq!(doubts, [true, false]);
}
