//! A node as a process: the signals that end it, those that do not, and the end of `main`.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use quorate::prelude::*;
use quorate_regions::{Cluster, Config, guard};
use tests::PATIENCE;
use tests::ports::free_address;
use tests::test_process::{Signal, TestProcess, run_alone, signal};
use tokio::signal::unix::{self, SignalKind};

/// The data directory of a test that runs as the child of another one.
const DIR_VAR: &str = "TEST_PROCESS_DIR";
/// Starts a program as process 1, as a container does.
const CONTAINER: [&str; 4] = ["unshare", "--map-root-user", "--pid", "--kill-child"];

/// Returns the configuration of the only node of a region, if this process is the child of a test.
fn config(voters: u8) -> Option<Config> {
    let dir = std::env::var(DIR_VAR).ok()?;
    let addr = TcpListener::bind("127.0.0.1:0").and_then(|held| held.local_addr());
    let addr = addr.expect("a free port");
    let text = format!(
        "cluster.name = 'process'\n\
         node = {{ name = 'a', region = 'east', listen = '{addr}', data_dir = '{dir}' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = {voters}, discovery = {{ method = 'fixed', nodes = ['{addr}'] }} }}"
    );
    Some(Config::parse(&text, "test.toml").expect("a valid configuration"))
}

fn start(launcher: &[&str], test: impl Fn(), dir: &Path) -> TestProcess {
    TestProcess::start_by(launcher, test, &[(DIR_VAR, dir.to_str().expect("text"))])
}

/// Runs the test again as process 1, where the machine allows that.
async fn run_in_container(test: impl Fn()) {
    let mut probe = Command::new(CONTAINER[0]);
    let probe = probe.args(&CONTAINER[1..]).arg("true").status();
    if !probe.is_ok_and(|status| status.success()) {
        return tests::skip("process namespaces cannot be made here");
    }
    let dir = tempfile::tempdir().expect("a directory");
    let (status, errors) = start(&CONTAINER, test, dir.path()).ended().await;
    assert!(status.success(), "{errors}");
}

fn terminate_self() {
    signal(std::process::id(), Signal::TERM);
}

#[tokio::test]
async fn sigterm_ends_the_join_of_process_1() {
    let Some(config) = config(3) else {
        return run_in_container(sigterm_ends_the_join_of_process_1).await;
    };
    let joining = Cluster::builder(config).join();
    let (joined, ()) = tokio::join!(biased; joining, async { terminate_self() });
    let error = joined.expect_err("two voters are missing").to_string();
    assert!(error.contains("SIGTERM"), "{error}");
}

#[tokio::test]
async fn process_1_leaves_for_a_sigterm_between_join_and_run() {
    let Some(config) = config(1) else {
        return run_in_container(process_1_leaves_for_a_sigterm_between_join_and_run).await;
    };
    let cluster = Cluster::builder(config).join().await.expect("it joins");
    let mut delivered = unix::signal(SignalKind::terminate()).expect("a handler");
    terminate_self();
    delivered.recv().await;
    cluster.run().await.expect("it leaves");
}

#[tokio::test]
async fn process_1_with_a_handler_of_its_own_goes_on_joining() {
    let Some(config) = config(1) else {
        return run_in_container(process_1_with_a_handler_of_its_own_goes_on_joining).await;
    };
    let _own = unix::signal(SignalKind::terminate()).expect("a handler");
    let joining = Cluster::builder(config).join();
    let (joined, ()) = tokio::join!(biased; joining, async { terminate_self() });
    joined.expect("it joins").leave().await.expect("it leaves");
}

#[tokio::test]
async fn a_guard_keeps_the_effect_of_nohup() {
    if std::env::var_os(DIR_VAR).is_some() {
        guard();
        // Without `nohup`, the process dies here.
        signal(std::process::id(), Signal::HUP);
        return;
    }
    let process = start(&["nohup"], a_guard_keeps_the_effect_of_nohup, Path::new(""));
    let (status, errors) = process.ended().await;
    assert!(status.success(), "{status}: {errors}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_runs_until_a_signal_arrives_and_then_leaves() {
    if run_alone(a_node_runs_until_a_signal_arrives_and_then_leaves) {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let text = format!(
        "cluster.name = 'alone'\n\
         node = {{ name = 'a', region = 'east', listen = '{addr}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{addr}'] }} }}",
        dir.path().display(),
        addr = free_address()
    );
    let config = Config::parse(&text, "test.toml").expect("a valid configuration");
    let join = || Cluster::builder(config.clone()).join();
    let cluster = join().await.expect("it joins");

    // The first poll of `run` installs the handlers of the signals.
    let terminate = async { signal(std::process::id(), Signal::TERM) };
    let (left, ()) = tokio::join!(cluster.run(), terminate);
    left.expect("nothing is stuck");

    // Its address and its data directory are free again.
    let again = join().await.expect("it joins again");
    again.leave().await.expect("nothing is stuck");
}

static CARTS: Name<Cart> = Name::new("carts");

/// A keyed actor.
#[actor]
#[derive(Default)]
pub struct Cart {}

#[actor]
impl Cart {
    /// Starts the actor.
    pub fn open(&mut self) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_main_that_ends_without_leave_does_not_panic() {
    let Some(config) = config(1) else {
        let dir = tempfile::tempdir().expect("a directory");
        let test = a_main_that_ends_without_leave_does_not_panic;
        let (status, errors) = start(&[], test, dir.path()).ended().await;
        return assert!(status.success() && errors.is_empty(), "{errors}");
    };
    let builder = Cluster::builder(config).keyed(CARTS, |_| Cart::spec());
    let cluster = builder.join().await.expect("it joins");
    for key in 0..2_000 {
        let cart = cluster.keyed(CARTS).get(&key.to_string());
        cart.open().timeout(PATIENCE).await.expect("it starts");
    }
    // The runtime shuts down while the shards stop their actors.
}
