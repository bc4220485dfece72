//! Durable calls and `quorate call` beside released nodes, which know neither. New nodes run in
//! this process.

use std::path::Path;

use futures_util::future::join_all;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Steps, Workflow, WorkflowOutcome};
use rustix::process::Signal;

use crate::common::{PATIENCE, becomes};
use crate::files::lock;
use crate::node::{NODES, Node, all_work};

static JARS: Name<Jar> = Name::new("jars");
static TIPS: Workflow<(), u32> = Workflow::new("tips");

#[actor]
struct Jar(#[autosaved] u32);

#[actor]
impl Jar {
    pub fn add(&mut self) -> u32 {
        self.0 += 1;
        self.0
    }
}

async fn tip(w: Steps, (): ()) -> Result<u32, String> {
    Ok(w.call("add", w.keyed(JARS).get("bar").add()).await)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a node of 0.1.3: .ci/run upgrade"]
async fn a_workflow_waits_for_format_6_and_then_makes_its_call_once() {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let old = std::env::var("RELEASED_SHOP").expect("the path of a program");
    let mut nodes = [0, 1, 2].map(|it| Node::new(dir.path(), ["r0"; NODES], it, &old));
    all_work(&mut nodes).await;
    let refusal = add_by_command(dir.path()).await;
    assert!(refusal.contains("does not know this command"), "{refusal}");
    let [first, others @ ..] = &mut nodes;
    let mut new = vec![upgrade(first).await];
    // The released nodes list the new member a little later.
    let add = async || Some(add_by_command(dir.path()).await).filter(|it| *it != refusal);
    becomes("1\n".to_owned(), add).await;
    let tip = new[0].workflows(TIPS).get("first");
    assert!(matches!(tip.start(()).timeout(PATIENCE).await, Ok(Ok(_))));
    let names_the_format =
        async || Some(tip.status().await.ok()?.ok()?.problem?.contains("format 6"));
    becomes(true, names_the_format).await;

    for node in others {
        new.push(upgrade(node).await);
    }
    let outcome = tokio::time::timeout(PATIENCE, tip.outcome()).await;
    assert!(
        matches!(outcome, Ok(Ok(WorkflowOutcome::Done(1)))),
        "{outcome:?}"
    );
    join_all(new.into_iter().map(Cluster::leave)).await;
}

async fn add_by_command(dir: &Path) -> String {
    let (file, mut output) = (dir.join("n1.toml"), Vec::new());
    let line = format!(
        "quorate --config {} call jars cafe add --timeout 2min",
        file.display()
    );
    quorate_regions::cli::run(line.split(' ').map(Into::into), &mut output, false).await;
    String::from_utf8_lossy(&output).into_owned()
}

async fn upgrade(node: &mut Node) -> Cluster {
    node.end(Signal::TERM).await;
    let config = node.config.clone().build().expect("it is valid");
    let node = Cluster::builder(config).keyed(JARS, |_| Jar::spec());
    node.workflow(TIPS, tip).join().await.expect("it joins")
}
