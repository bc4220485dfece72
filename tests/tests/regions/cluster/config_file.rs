//! Reads and changes the file of one node. A `TestCluster` writes each key on a line of its own.

use std::fs;

use quorate_regions::testing::TestNode;
use quorate_regions::{Client, ClientError, Config};

/// Returns the value of a key, without its quotes.
pub(crate) fn get(node: &TestNode, key: &str) -> String {
    let (text, start) = (read(node), format!("{key} = "));
    let value = text.lines().find_map(|line| line.strip_prefix(&start));
    value.expect("the key is set").trim_matches('"').to_owned()
}

/// Sets or replaces a key for the next start of the node. The value is written in TOML.
pub(crate) fn set(node: &TestNode, key: &str, value: &str) {
    let text = format!("{key} = {value}\n{}", without(node, key));
    fs::write(node.config_file(), text).expect("the file is written");
}

/// Removes a key for the next start of the node.
pub(crate) fn remove(node: &TestNode, key: &str) {
    fs::write(node.config_file(), without(node, key)).expect("the file is written");
}

/// Connects a client with the file of a node.
pub(crate) async fn connect(node: &TestNode) -> Result<Client, ClientError> {
    Client::connect(Config::load(node.config_file()).expect("a valid file")).await
}

fn without(node: &TestNode, key: &str) -> String {
    let (text, start) = (read(node), format!("{key} = "));
    let lines = text.split_inclusive('\n');
    lines.filter(|line| !line.starts_with(&start)).collect()
}

fn read(node: &TestNode) -> String {
    fs::read_to_string(node.config_file()).expect("the file is read")
}
