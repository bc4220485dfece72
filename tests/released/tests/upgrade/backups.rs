//! Backups and restores work while some nodes still run 0.1.4.

use rustix::process::Signal;

use crate::files::lock;
use crate::process::{Node, ONE_REGION, all_work, builds};

#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn a_backup_of_one_moment_is_taken_and_restored_in_the_middle_of_an_upgrade() {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let [old, new] = builds("released_shop");
    let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), &ONE_REGION, number, &old));
    all_work(&mut nodes).await;
    nodes[0].replace(Signal::TERM, &new).await;
    all_work(&mut nodes).await;

    let file = dir.path().join("shop.jsonl").display().to_string();
    let taken = nodes[0].command(&format!("backup {file}")).await;
    assert!(taken.contains("the backup is complete"), "{taken}");
    let text = std::fs::read_to_string(&file).expect("the backup");
    let is_for_both = text.starts_with(r#"{"quorate_backup":1,"#);
    assert!(is_for_both, "the command of 0.1.4 would refuse it");
    let verified = nodes[0].command(&format!("verify {file}")).await;
    assert!(verified.contains("are of one moment"), "{verified}");
    all_work(&mut nodes).await;

    // These keys get only durable calls, so the restore refuses no call of a node.
    let keys = "--name tellers --key counting-0 --key counting-1 --key counting-2";
    let restore = format!("restore {file} {keys} --replace --undo {file}.undo --unsent run");
    let restored = nodes[0].command(&restore).await;
    assert!(restored.contains("restored 3 actors"), "{restored}");
    for mut node in nodes {
        node.end(Signal::KILL).await;
    }
}
