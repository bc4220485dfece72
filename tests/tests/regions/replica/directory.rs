//! The data directory: its owner, and the errors when it cannot be used.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_protocol::formation::{FormationState, FormedGroup};
use quorate_protocol::id::{RaftGroupId, RaftId, RegionName};
use quorate_regions::replica::{DataDir, DataDirOwner, OpenError, Replica, StartError};

use super::region::{Region, fast_timing, node, owner};

fn refusal(path: &Path, owner: DataDirOwner) -> (OpenError, String) {
    let error = DataDir::open(path, owner)
        .err()
        .expect("the directory is refused");
    let text = error.to_string();
    assert!(text.contains(path.to_str().unwrap()), "{text}");
    (error, text)
}

#[tokio::test]
async fn the_error_for_a_directory_that_cannot_be_created_names_the_key() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("file");
    std::fs::write(&file, "not a directory").unwrap();
    for path in [file.clone(), file.join("below")] {
        let (error, text) = refusal(&path, owner(&node("a")));
        assert!(matches!(error, OpenError::NotUsable { .. }), "{error:?}");
        assert!(text.contains("node.data_dir"), "{text}");
    }
}

#[tokio::test]
async fn the_error_for_a_directory_that_cannot_be_written_names_the_key() {
    let home = tempfile::tempdir().unwrap();
    DataDir::open(home.path(), owner(&node("a")))
        .unwrap()
        .close()
        .await;
    let file = std::fs::read_dir(home.path())
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    std::fs::remove_file(&file).unwrap();
    std::fs::create_dir(&file).unwrap();
    let (error, text) = refusal(home.path(), owner(&node("a")));
    assert!(matches!(error, OpenError::NotUsable { .. }), "{error:?}");
    assert!(text.contains("node.data_dir"), "{text}");
}

#[tokio::test]
async fn a_directory_of_another_node_region_or_cluster_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let ours = owner(&node("a"));
    DataDir::open(home.path(), ours.clone())
        .unwrap()
        .close()
        .await;
    let west = RegionName::new("west").unwrap();
    let strangers = [
        (
            "node",
            DataDirOwner {
                node: node("b"),
                ..ours.clone()
            },
        ),
        (
            "region",
            DataDirOwner {
                region: west,
                ..ours.clone()
            },
        ),
        (
            "cluster",
            DataDirOwner {
                cluster: "other".into(),
                ..ours.clone()
            },
        ),
    ];
    for (differing_part, stranger) in strangers {
        let (error, text) = refusal(home.path(), stranger);
        assert!(
            matches!(error, OpenError::Foreign { what, .. } if what == differing_part),
            "{error:?}"
        );
        assert!(text.contains("start with an empty one"), "{text}");
    }
    let again = DataDir::open(home.path(), ours).unwrap();
    again.close().await;
}

#[tokio::test]
async fn an_open_directory_cannot_be_opened_again() {
    let home = tempfile::tempdir().unwrap();
    let open = DataDir::open(home.path(), owner(&node("a"))).unwrap();
    let (error, text) = refusal(home.path(), owner(&node("a")));
    assert!(matches!(error, OpenError::InUse { .. }), "{error:?}");
    assert!(text.contains("another process"), "{text}");
    open.close().await;
    DataDir::open(home.path(), owner(&node("a")))
        .unwrap()
        .close()
        .await;
}

#[tokio::test]
async fn a_damaged_file_is_refused_and_left_unchanged() {
    let home = tempfile::tempdir().unwrap();
    DataDir::open(home.path(), owner(&node("a")))
        .unwrap()
        .close()
        .await;
    let file = std::fs::read_dir(home.path())
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let garbage = vec![0xA5; 8_192];
    std::fs::write(&file, &garbage).unwrap();
    let (error, text) = refusal(home.path(), owner(&node("a")));
    assert!(matches!(error, OpenError::Damaged { .. }), "{error:?}");
    assert!(text.contains("move it away"), "{text}");
    assert_eq!(std::fs::read(&file).unwrap(), garbage);
}

#[tokio::test]
async fn a_file_whose_creation_was_interrupted_is_created_again() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("quorate.redb");
    let open = || DataDir::open(home.path(), owner(&node("a")));
    open().unwrap().close().await;
    // redb sets the length, writes a header of 320 bytes, and at last the first 9 of them.
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[..9].fill(0);
    std::fs::write(&file, &bytes).unwrap();
    assert!(
        matches!(open(), Err(OpenError::Damaged { .. })),
        "it has data"
    );
    assert!(std::fs::read(&file).unwrap() == bytes);
    for written in [320, 0] {
        bytes[written..].fill(0);
        std::fs::write(&file, &bytes).unwrap();
        open().unwrap().close().await;
    }
}

#[tokio::test]
async fn an_emptied_directory_gets_a_new_disk_id() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("data");
    let first = DataDir::open(&path, owner(&node("a"))).unwrap();
    let disk = first.disk();
    first.close().await;
    let again = DataDir::open(&path, owner(&node("a"))).unwrap();
    assert_eq!(again.disk(), disk);
    again.close().await;
    std::fs::remove_dir_all(&path).unwrap();
    let wiped = DataDir::open(&path, owner(&node("a"))).unwrap();
    assert_ne!(wiped.disk(), disk);
    wiped.close().await;
}

#[tokio::test]
async fn a_directory_forgets_the_group_that_is_confirmed_to_be_lost_and_no_other() {
    let home = tempfile::tempdir().unwrap();
    let mut dir = DataDir::open(home.path(), owner(&node("a"))).unwrap();
    let (disk, group) = (dir.disk(), RaftGroupId(7));
    let formed = FormedGroup {
        group,
        id: RaftId(1),
        voters: BTreeMap::new(),
    };
    let state = FormationState {
        promised: None,
        formed: Some(formed),
    };
    dir.save_formation(state.clone()).await.unwrap();
    for other in [None, Some(RaftGroupId(8))] {
        dir = dir.without_group(other).await.unwrap();
        assert_eq!((dir.formation_state(), dir.disk()), (&state, disk));
    }
    dir = dir.without_group(Some(group)).await.unwrap();
    assert_eq!(dir.formation_state(), &FormationState::default());
    assert_ne!(dir.disk(), disk);
    dir.close().await;
}

#[tokio::test]
async fn a_replica_does_not_start_before_its_region_has_formed() {
    let region = Region::stopped(fast_timing());
    let name = node("a");
    let dir = DataDir::open(region.path(&name), owner(&name)).unwrap();
    let clock = std::sync::Arc::new(Default::default);
    let started = Replica::start(dir, fast_timing(), region.network.transport(name), clock).await;
    assert!(matches!(started, Err(StartError::NotFormed)));
}
