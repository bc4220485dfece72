//! Named databases and confined places beside released programs, which know neither. New nodes run
//! in this process. Their database does not exist, because each refusal comes before its use.

use std::path::Path;

use futures_util::future::join_all;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use rustix::process::Signal;
use tokio::process::Command;

use crate::common::becomes;
use crate::files::lock;
use crate::node::{NODES, Node, all_work};

static CHARTS: Name<Chart> = Name::new("charts");

#[actor]
struct Chart(#[autosaved] u32);

#[actor]
impl Chart {
    pub fn add(&mut self) {
        self.0 += 1;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a node of 0.1.3 and the command of 0.1.2: .ci/run upgrade"]
async fn a_confined_place_waits_for_format_6_and_refuses_a_released_command() {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let [old, command] =
        ["RELEASED_SHOP", "RELEASED_COMMAND"].map(|it| std::env::var(it).expect(it));
    let mut nodes = [0, 1, 2].map(|it| Node::new(dir.path(), ["r0"; NODES], it, &old));
    all_work(&mut nodes).await;
    let [first, others @ ..] = &mut nodes;
    let mut new = vec![upgrade(first, dir.path()).await];
    let chart = new[0].keyed(CHARTS).at("eu").get("ann");
    let fails_with = async |text| Some(chart.add().await.err()?.to_string().contains(text));
    becomes(true, async || fails_with("needs format 6").await).await;

    for node in others {
        new.push(upgrade(node, dir.path()).await);
    }
    becomes(true, async || fails_with("in the database eu").await).await;
    let mut backup = Command::new(command);
    backup.current_dir(dir.path());
    backup.args("--config n0.toml backup file --name charts@eu".split(' '));
    let output = backup.output().await.expect("the command runs");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("charts@eu is confined to r0"), "{printed}");
    assert!(!dir.path().join("file").exists());
    join_all(new.into_iter().map(Cluster::leave)).await;
}

async fn upgrade(node: &mut Node, dir: &Path) -> Cluster {
    node.end(Signal::TERM).await;
    let config = confined(node.config.clone(), dir).build();
    let node = Cluster::builder(config.expect("it is valid"));
    let joining = node.keyed(CHARTS, |_| Chart::spec()).join();
    joining.await.expect("it joins")
}

fn confined(config: ConfigBuilder, dir: &Path) -> ConfigBuilder {
    let url_file = dir.join("url");
    std::fs::write(&url_file, format!("host={}", dir.display())).expect("a file");
    config
        .set("databases.eu.url_file", url_file)
        .set("databases.eu.timeout", "1s")
        .set("databases.eu.regions", ["r0"])
        .set("singletons.charts.places.eu", ["r0"])
        .set("singletons.charts.databases", ["eu"])
}
