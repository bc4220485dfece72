//! A node that cannot join says in its log what is missing.

use std::fmt::Write as _;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use quorate_regions::{Cluster, Config};
use tests::PATIENCE;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

/// Returns the configuration of a node of the region `east`. Its region needs so many voters, and
/// discovery shows this node and one where nobody listens.
fn config(name: &str, voters: u8, other_regions: &[&str], dir: &Path) -> Config {
    let port = TcpListener::bind("127.0.0.1:0").and_then(|held| held.local_addr());
    let addr = port.expect("a free port");
    let silent = if voters > 1 { ", '127.0.0.1:1'" } else { "" };
    let mut text = format!(
        "cluster.name = '{name}'\n\
         node = {{ name = 'a', region = 'east', listen = '{addr}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = {voters}, discovery = {{ method = 'fixed', nodes = ['{addr}'{silent}] }} }}\n",
        dir.join(name).display()
    );
    for (region, port) in other_regions.iter().zip(2..) {
        let discovery = format!("{{ method = 'fixed', nodes = ['127.0.0.1:{port}'] }}");
        let written = writeln!(
            text,
            "regions.{region} = {{ voters = 1, discovery = {discovery} }}"
        );
        written.expect("a string takes all");
    }
    Config::parse(&text, "test.toml").expect("a valid configuration")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_warning_says_what_a_node_waits_for() {
    if run_alone(a_warning_says_what_a_node_waits_for) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::WARN);
    let dir = tempfile::tempdir().expect("a directory");
    let join = |config| tokio::spawn(Cluster::builder(config).join());
    let nodes = [
        join(config("alone", 3, &[], dir.path())),
        join(config("apart", 1, &["west", "south"], dir.path())),
    ];
    let expected = [
        "the region east: it has not formed yet (voters: 3 needed, 2 shown by discovery, 1 answering)",
        "no node of the region south answers (127.0.0.1:3: cannot connect",
    ];
    let mut lines = Vec::new();
    let all_said = async {
        while !expected
            .iter()
            .all(|part| lines.iter().any(|line: &String| line.contains(part)))
        {
            tokio::time::sleep(Duration::from_millis(100)).await;
            lines.extend(log.take());
        }
    };
    let said = tokio::time::timeout(PATIENCE, all_said).await;
    assert!(said.is_ok(), "{lines:#?}");
    let warnings = lines
        .iter()
        .filter(|line| line.contains("to join its cluster"));
    // After 10 s and, if the first one came too early to say this, after 30 s.
    assert!(warnings.count() <= 4, "{lines:#?}");
    nodes.iter().for_each(tokio::task::JoinHandle::abort);
}
