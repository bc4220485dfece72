//! Restores while 0.1.2 and the present version meet. They work without a hold, and with a warning.
//! An archive does not begin then.

use std::path::Path;

use quorate_regions::Client;
use rustix::process::Signal;
use tokio::process::Command;

use crate::common::PATIENCE;
use crate::files::lock;
use crate::node::{Node, all_work};
use crate::stored::ledgers::{LEDGERS, padded};

const WARNING: &str = "has an earlier release, so durable messages and reminders go on";

#[tokio::test]
#[ignore = "needs the node and the command of 0.1.2: .ci/run upgrade"]
async fn a_key_is_restored_with_released_nodes_and_with_a_released_command() {
    let _lock = lock("bank");
    let [old, new, old_command, new_command] = [
        "RELEASED_LEDGER",
        "PRESENT_LEDGER",
        "RELEASED_COMMAND",
        "PRESENT_COMMAND",
    ]
    .map(|it| std::env::var(it).expect(it));
    let dir = tempfile::tempdir().expect("a directory");
    let regions = ["r0", "r1", "r2"];
    let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), regions, number, &old));
    all_work(&mut nodes).await;

    for number in 0..nodes.len() {
        let printed = restore(&nodes[0], dir.path(), &new_command, &format!("g{number}")).await;
        assert!(printed.contains(WARNING), "{printed}");
        let refusal = refused_archive(dir.path(), &new_command).await;
        let upgraded = refusal.matches("its file has no section").count();
        assert_eq!(upgraded, number, "{refusal}");
        assert_eq!(refusal.lines().count(), 1 + nodes.len(), "{refusal}");
        nodes[number].end(Signal::TERM).await;
        nodes[number].start(&new);
        all_work(&mut nodes).await;
    }
    restore(&nodes[0], dir.path(), &old_command, "g3").await;
    let printed = restore(&nodes[0], dir.path(), &new_command, "g4").await;
    assert!(!printed.contains(WARNING), "{printed}");

    // The next cluster has the same addresses, so these processes must have ended.
    for node in &mut nodes {
        node.end(Signal::KILL).await;
    }
}

/// Returns the output of `archive run`, which has a line for each node that keeps no journal.
async fn refused_archive(dir: &Path, command: &str) -> String {
    std::fs::write(dir.join("archive-key"), "k".repeat(32)).expect("a file");
    let mut command = Command::new(command);
    command.current_dir(dir).env("QUORATE_ARCHIVE_URL", ".");
    command.env("QUORATE_ARCHIVE_KEY_FILE", "archive-key");
    let output = command.args(["--config", "n0.toml", "archive", "run"]);
    let output = output.output().await.expect("the command runs");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("upgrade these nodes first"), "{printed}");
    printed
}

/// Takes a new ledger back from two lines to one, and returns the output of the restore.
async fn restore(node: &Node, dir: &Path, command: &str, key: &str) -> String {
    let config = node.config.clone().build().expect("a good configuration");
    let client = Client::connect(config).await.expect("the nodes answer");
    let (ledger, receiver) = (client.keyed(LEDGERS).get(key), format!("from-{key}"));
    let post = async |number| {
        let posted = ledger.post(receiver.clone()).once(padded(number));
        assert_eq!(posted.timeout(PATIENCE).await, Ok(Ok(number)));
    };
    let run = async |line: String| {
        let mut command = Command::new(command);
        command.current_dir(dir).args(["--config", "n0.toml"]);
        let selection = ["--name", "ledgers", "--key", key];
        let output = command.args(line.split(' ')).args(selection).output();
        let output = output.await.expect("the command runs");
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed).into_owned();
        assert!(output.status.success(), "{line}: {printed}");
        printed
    };

    post(1).await;
    run(format!("backup {key}")).await;
    post(2).await;
    let printed = run(format!(
        "restore {key} --replace --undo {key}.undo --unsent drop"
    ))
    .await;
    let lines = ledger.posted(receiver.clone()).timeout(PATIENCE).await;
    assert_eq!(lines.map(|it| it.map(|lines| lines.len())), Ok(Ok(1)));
    printed
}
