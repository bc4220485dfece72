//! Verifies, exports and restores a backup of version 1 (B5). `README.md` describes the file.

mod program;

use std::ffi::OsString;

use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestCluster;
use serde_json::{Map, Value};

use self::program::{DELAY, LOANS, accounts, lines, program};

const FILE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/released/backup_1/backup.jsonl"
);

/// A later release may add fields to the lines.
#[tokio::test]
async fn a_backup_of_version_1_is_exported_as_by_its_release() {
    let (found, expected) = (
        quorate(&["export", FILE]).await,
        include_str!("export.jsonl"),
    );
    assert_eq!(found.lines().count(), expected.lines().count(), "{found}");
    let fields = |line| serde_json::from_str::<Map<String, Value>>(line).unwrap();
    for (mut found, expected) in found.lines().map(fields).zip(expected.lines().map(fields)) {
        found.retain(|name, _| expected.contains_key(name));
        assert_eq!(found, expected);
    }
}

#[test]
fn a_backup_of_version_1_is_verified_and_restored() {
    tests::simulate(async || {
        let cluster = restored().await;
        let node = cluster.node("north", 0);
        let later = node
            .supervisor(LOANS)
            .start("later", String::new())
            .await
            .unwrap();
        let have_arrived = async || later.events().await.unwrap().len() >= 4;
        cluster.until(have_arrived).await.unwrap();

        for (account, owner, count) in accounts(node) {
            let repeated = account.note("first".to_owned()).once("request");
            assert_eq!(repeated.await, Ok(Ok(1)), "{owner}");
            assert_eq!(account.owner().await.unwrap(), owner);
            assert_eq!(account.events().await.unwrap(), ["first", "second"]);
            assert_eq!(account.lines().await.unwrap().unwrap(), lines(count));
        }

        cluster.pass(2 * DELAY).await;
        for (account, ..) in accounts(node) {
            let is_reminded = async || account.events().await.unwrap()[2..] == ["reminded"];
            cluster.until(is_reminded).await.unwrap();
        }
        let mut senders = later.events().await.unwrap();
        senders.sort();
        assert_eq!(senders, accounts(node).map(|(_, owner, _)| owner));
    });
}

/// Follows the manual's steps for a lost cluster.
async fn restored() -> TestCluster {
    let verified = quorate(&["verify", FILE]).await;
    let (_, rest) = verified.split_once("epochs_after = ").unwrap();
    let epochs_after: i64 = rest.lines().next().unwrap().parse().unwrap();
    let paused = |it: ConfigBuilder| {
        it.set("cluster.epochs_after", epochs_after)
            .set("node.paused", ["*"])
    };
    let cluster = TestCluster::start_with(&[("north", 1)], paused, program)
        .await
        .unwrap();
    let node = cluster.node("north", 0);
    let config = node.config_file().to_str().unwrap();
    quorate(&["--config", config, "restore", FILE, "--all"]).await;
    node.leave().await.unwrap();
    let text = std::fs::read_to_string(config).unwrap();
    std::fs::write(config, text.replace(r#"["*"]"#, "[]")).unwrap();
    node.restart().await.unwrap();
    cluster.settle().await.unwrap();
    cluster
}

/// Returns the output of a command, which must succeed.
async fn quorate(arguments: &[&str]) -> String {
    let words = ["quorate"].iter().chain(arguments).map(OsString::from);
    let mut output = Vec::new();
    let exit = cli::run(words, &mut output, false).await;
    let output = String::from_utf8(output).unwrap();
    assert_eq!(exit, Exit::Well, "{output}");
    output
}
