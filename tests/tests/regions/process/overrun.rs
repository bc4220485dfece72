//! A process whose lease has expired aborts if code of the actor still runs, and only then (L14).

use std::env;
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use quorate::prelude::*;
use quorate_regions::{Cluster, Config};
use tests::PATIENCE;
use tests::test_process::{Signal, TestProcess, signal};
use tests::three_regions::until;

const DIR_VAR: &str = "QUORATE_TEST_OVERRUN_DIR";
/// Names the code that blocks: `handler`, `task`, or `other` for code outside of the actor.
const BLOCKS_VAR: &str = "QUORATE_TEST_OVERRUN_BLOCKS";
const BLOCKED: &str = "blocked";
/// The default lease term.
const TERM: Duration = Duration::from_secs(4);

static BILLING: Name<Billing> = Name::new("billing");

/// Blocks its thread when it is asked to.
#[actor]
#[derive(Default)]
pub struct Billing;

#[actor]
impl Billing {
    /// Returns the epoch of its lease.
    pub fn epoch(&mut self, cx: &mut Context<Self>) -> Option<u64> {
        cx.epoch()
    }

    /// Blocks in a task of this actor, or in this handler.
    pub fn block(&mut self, in_task: bool, cx: &mut Context<Self>) {
        if in_task {
            cx.spawn(async { block(PATIENCE) }).expect("its first task");
        } else {
            block(PATIENCE);
        }
    }
}

fn block(time: Duration) {
    println!("\n{BLOCKED}");
    std::thread::sleep(time);
}

/// A node with one thread for its actors, when the parent test starts this program again.
#[tokio::test]
async fn node_process() {
    let (Ok(dir), Ok(blocks)) = (env::var(DIR_VAR), env::var(BLOCKS_VAR)) else {
        return;
    };
    let address = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    let address = address.expect("a free port");
    let text = format!(
        "cluster.name = 'test'\nformation.stable_margin = '200ms'\n\
         node = {{ name = 'n', region = 'home', listen = '{address}', data_dir = '{dir}' }}\n\
         regions.home = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{address}'] }} }}"
    );
    let builder = Cluster::builder(Config::parse(&text, "test.toml").expect("a valid file"));
    let cluster = builder
        .singleton(BILLING, Billing::spec())
        .join()
        .await
        .expect("it joins");
    let billing = cluster.singleton(BILLING);
    let first = until("an instance", async || billing.epoch().await.ok()).await;
    if blocks == "other" {
        // The actor cannot end meanwhile, long past its stop budget.
        block(TERM * 3 / 2);
    } else {
        billing.block(blocks == "task").await.expect("it runs");
    }
    let next = async || billing.epoch().await.ok().filter(|epoch| *epoch > first);
    until("the next instance", next).await;
}

/// Pauses a node for a lease term while this code blocks. Returns how the process has ended.
async fn expire_while_blocked(blocks: &str) -> (ExitStatus, String) {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().to_str().expect("text");
    let mut node = TestProcess::start(node_process, &[(DIR_VAR, path), (BLOCKS_VAR, blocks)]);
    while node.next_line().await != BLOCKED {}
    signal(node.id(), Signal::STOP);
    tokio::time::sleep(TERM).await;
    signal(node.id(), Signal::CONT);
    node.ended().await
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_process_aborts_when_a_handler_or_a_task_outlasts_its_lease() {
    let ends = tokio::join!(
        expire_while_blocked("handler"),
        expire_while_blocked("task")
    );
    for (status, errors) in <[_; 2]>::from(ends) {
        assert_eq!(status.signal(), Some(Signal::ABORT.as_raw()), "{errors}");
    }
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_process_goes_on_when_its_actor_only_gets_no_time_to_end() {
    let (status, errors) = expire_while_blocked("other").await;
    assert!(status.success(), "{status}: {errors}");
}
