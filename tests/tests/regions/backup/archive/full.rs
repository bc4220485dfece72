//! An archive on a real volume that is full.

use std::fs::{self, File};
use std::process::Command;

use quorate_regions::cli;
use tests::three_regions::until;

use super::super::cart::{add, only_till};
use super::ArchiveFolder;
use crate::disks::full::{INSIDE, run_on_small_volume};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn a_full_store_is_named_holds_no_save_up_and_loses_none() {
    if std::env::var_os(INSIDE).is_none() {
        return run_on_small_volume(a_full_store_is_named_holds_no_save_up_and_loses_none).await;
    }
    let archive = ArchiveFolder::new();
    let (folder, mut mount) = (archive.0.path(), Command::new("mount"));
    let key = fs::read(folder.join("key")).unwrap();
    mount.args(["-t", "tmpfs", "-o", "size=4m", "tmpfs"]);
    assert!(mount.arg(folder).status().unwrap().success());
    fs::write(folder.join("key"), key).unwrap();
    let world = archive.world(only_till).await;
    world.archiving(add(&world.till(), 1)).await;

    fs::write(folder.join("filler"), vec![0; 4 << 20]).unwrap_err();
    let config = world.node().config_file().to_str().unwrap();
    let mut log = File::create(world.folder.path("log")).unwrap();
    let words = ["quorate", "--config", config, "archive", "run"].map(Into::into);
    let shortage = async {
        add(&world.till(), 2).await;
        until("the warning", async || {
            let log = world.folder.read("log");
            (log.contains("writing fails") && log.contains("No space left")).then_some(())
        })
        .await;
        add(&world.till(), 3).await;
        assert_eq!(world.history("till").await, [Some(vec![1])]);
        fs::remove_file(folder.join("filler")).unwrap();
        world.until_archived().await;
    };
    tokio::select! {
        ended = Box::pin(cli::run(words, &mut log, false)) => panic!("the command has ended: {ended:?}"),
        () = shortage => {}
    }
    assert_eq!(world.history("till").await.pop(), Some(Some(vec![1, 2, 3])));
    let verified = world.run("archive verify").await.unwrap();
    assert_eq!(verified.matches("can restore all").count(), 1, "{verified}");
}
