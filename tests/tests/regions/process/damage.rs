//! A voter whose real files are damaged repairs itself, while a client calls with `once`.

use std::cell::Cell;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use quorate::prelude::*;
use quorate_regions::cli::{self, Exit};
use quorate_regions::{Client, Cluster, Config};
use tests::ports::free_address;
use tests::test_process::TestProcess;
use tests::{PATIENCE, until};

const CONFIG_VAR: &str = "TEST_DAMAGE_CONFIG";
const PAGE_BYTES: usize = 4_096;
const KEYS: u64 = 8;

static TILLS: Name<Till> = Name::new("tills");

#[actor]
struct Till(#[autosaved] u64);

#[actor]
impl Till {
    pub fn ring(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// A node, when the parent test starts this program again. Does nothing otherwise.
#[test]
fn node_process() {
    let Ok(file) = std::env::var(CONFIG_VAR) else {
        return;
    };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let config = Config::load(file).expect("the configuration is good");
        let builder = Cluster::builder(config).keyed(TILLS, |_| Till::spec());
        let cluster = builder.join().await.expect("it joins");
        println!("\njoined");
        cluster.run().await.expect("the node leaves");
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn each_of_three_voters_is_whole_again_without_an_operator_and_no_call_fails() {
    let home = tempfile::tempdir().expect("a directory");
    let addresses = [(); 3].map(|()| free_address());
    let files = [0, 1, 2].map(|node| write_config(home.path(), node, &addresses));
    let start = |node: usize| TestProcess::start(node_process, &[(CONFIG_VAR, &files[node])]);
    let [mut running, mut killed, mut left] = [0, 1, 2].map(start);
    for node in [&mut running, &mut killed, &mut left] {
        while node.next_line().await != "joined" {}
    }
    let client = Client::connect(Config::load(&files[0]).expect("a configuration")).await;
    let (tills, is_over) = (
        client.as_ref().expect("a node").keyed(TILLS),
        Cell::new(false),
    );

    let calls = async {
        for number in (0..).take_while(|_| !is_over.get()) {
            let till = tills.get(&(number % KEYS).to_string());
            let reply = till.ring().timeout(PATIENCE).once(number.to_string()).await;
            assert_eq!(reply, Ok(number / KEYS + 1), "call {number}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let damages = async {
        let dir = |node: usize| home.path().join(format!("n{node}"));
        until_well(&files[0]).await;
        // A running node may purge or rewrite damaged pages before it reads them, so the damage
        // goes on. It cannot reach the new files of the repair, because the old ones stay open.
        let old = open(&dir(0));
        until("the start of the repair", async || {
            damage(&old);
            dir(0).join("repaired").exists().then_some(())
        })
        .await;
        until_repaired(&dir(0), &files[0]).await;

        killed.kill().await;
        damage(&open(&dir(1)));
        let killed = start(1);
        until_repaired(&dir(1), &files[0]).await;

        left.terminate().await;
        damage(&open(&dir(2)));
        let left = start(2);
        until_repaired(&dir(2), &files[0]).await;
        is_over.set(true);
        (killed, left)
    };
    tokio::join!(calls, damages);
}

fn open(dir: &Path) -> [File; 2] {
    let open = |name| File::options().write(true).open(dir.join(name));
    ["quorate.redb", "raft.log"].map(|name| open(name).expect("it opens"))
}

/// Overwrites some bytes in each page of the files but the first.
fn damage(files: &[File]) {
    for file in files {
        let length = file.metadata().expect("its length").len();
        for offset in (PAGE_BYTES as u64 + 8..length).step_by(PAGE_BYTES) {
            file.write_all_at(b"damage", offset).expect("it is written");
        }
    }
}

async fn until_repaired(dir: &Path, file: &str) {
    let is_repaired =
        || dir.join("repaired").exists() && !dir.join("quorate.redb.damaged").exists();
    until("the repair", async || is_repaired().then_some(())).await;
    until_well(file).await;
}

/// Waits until the status has no problem, such as a voter that does not answer.
async fn until_well(file: &str) {
    until("a status without problems", async || {
        let command = ["quorate", "--config", file, "status"].map(Into::into);
        (cli::run(command, &mut std::io::sink(), false).await == Exit::Well).then_some(())
    })
    .await;
}

/// Returns the path of the node's file.
fn write_config(dir: &Path, node: usize, addresses: &[SocketAddr; 3]) -> String {
    let data = dir.join(format!("n{node}"));
    let config = Config::builder("damage")
        .node("solo", &format!("n{node}"))
        .set("node.listen", addresses[node])
        .set("node.data_dir", data.clone())
        .region("solo", 3, addresses.to_vec())
        .set("regions.solo.initial_voters", vec!["n0", "n1", "n2"]);
    let file = data.with_extension("toml");
    fs::write(&file, config.to_string()).expect("a file");
    file.to_str().expect("a name in Unicode").to_owned()
}
