//! Stores one of the folders in `format_3`: `format_3 DIR FOLDER`. Each region has one node, and
//! all nodes are killed at the end.

use std::error::Error;
use std::ffi::OsString;
use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use quorate::durable::{FileStore, StateStore, StoredState, Storing};
use quorate::host::{ClockFuture, WallClock};
use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::joining::JoinError;
use quorate_regions::prelude::*;
use tokio::task::JoinHandle;

#[path = "accounts.rs"]
pub mod accounts;

use accounts::{ACCOUNTS, Account, GUEST, LOANS, NEVER, SOON, TILLS};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// A singleton whose state is a ref.
pub static BOOKMARK: Name<Bookmark> = Name::new("bookmark");
/// A singleton whose scope is changed in the folder `changed`.
pub static SCOPED: Name<Account> = Name::new("scoped");

/// The number of keys `account-N`.
pub const KEYS: u64 = 10;
/// The size of the note of the key `large`.
pub const LARGE_BYTES: usize = 5_000;
/// So many further saves give the folder `changed` a snapshot of its log, and a `records.redb`.
const BUSY_SAVES: usize = 1_100;
/// The folders that hold a cluster. The position of each is a part of its addresses.
const CLUSTERS: [&str; 3] = ["changed", "adding", "removing"];
/// The time limit of each call.
const PATIENCE: Duration = Duration::from_mins(1);

/// Returns a time less than an hour before the data were stored.
pub fn stored_at() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(1_798_318_800)
}

/// Saves a ref to an account.
#[actor]
pub struct Bookmark(#[autosaved] Option<ActorRef<Account>>);

#[actor]
impl Bookmark {
    /// Replaces the ref.
    pub fn set(&mut self, account: ActorRef<Account>) -> Result<(), SaveError> {
        self.0 = Some(account);
        Ok(())
    }

    /// Returns the ref.
    pub fn account(&mut self) -> Option<ActorRef<Account>> {
        self.0.clone()
    }
}

/// A file whose clock stands still. Its idempotency keys hold whenever a test runs.
#[derive(Clone)]
pub struct FileAt(pub FileStore, pub SystemTime);

impl StateStore for FileAt {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.0.save(state)
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::new(self.clone())
    }
}

impl WallClock for FileAt {
    fn now(&self) -> ClockFuture<SystemTime> {
        Box::pin(std::future::ready(self.1))
    }

    fn sleep_until(&self, time: SystemTime) -> ClockFuture<()> {
        if time <= self.1 {
            Box::pin(std::future::ready(()))
        } else {
            Box::pin(std::future::pending())
        }
    }
}

/// The data directories of one cluster.
pub struct Folder {
    /// The directory that holds them.
    pub dir: PathBuf,
    /// The name of the folder in `format_3`.
    pub name: String,
}

impl Folder {
    /// Returns the configuration of the node `nN` in the region `rN`, with these regions.
    pub fn config(&self, node: usize, regions: Range<usize>) -> ConfigBuilder {
        let cluster = CLUSTERS.iter().position(|it| *it == self.name);
        let address = |node| format!("127.77.{}.{}:7400", cluster.unwrap() + 1, node + 1);
        let mut config = Config::builder("stored")
            .node(&format!("r{node}"), &format!("n{node}"))
            .set("node.listen", address(node))
            .set("node.data_dir", self.dir.join(format!("n{node}")))
            .set("cluster.form", regions.len() != 2)
            .set("timings.lease_max", "4s");
        for region in regions {
            let voters = format!("regions.r{region}.initial_voters");
            config = config.region(&format!("r{region}"), 1, [address(region)]);
            config = config.set(&voters, [format!("n{region}")]);
        }
        config
    }
}

/// Starts a node with all actors.
pub fn start(config: ConfigBuilder) -> JoinHandle<Result<Cluster, JoinError>> {
    let node = Cluster::builder(config.build().expect("the configuration is good"))
        .singleton(BOOKMARK, Bookmark::spec())
        .singleton(SCOPED, Account::spec("scoped".to_owned()));
    tokio::spawn(accounts::accounts(node).join())
}

/// Runs the command `quorate` with a configuration.
pub async fn quorate(
    config: &ConfigBuilder,
    command: &str,
    output: &mut (dyn Write + Send),
) -> Exit {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, config.to_string()).expect("the file is written");
    let line = ["quorate".into(), "--config".into(), file.path().into()];
    let words = command.split(' ').map(OsString::from);
    cli::run(line.into_iter().chain(words), output, false).await
}

/// Makes a deposit that is booked soon, and one that is never booked. Each kind of idempotency key
/// is saved: one with its reply, and one without.
async fn fill(account: &ActorRef<Account>) -> Outcome {
    let first = account.deposit(SOON.as_secs()).once("first");
    first.timeout(PATIENCE).await??;
    account.deposit(NEVER.as_secs()).timeout(PATIENCE).await??;
    let note = account.note("filled".into()).once("note");
    Ok(note.timeout(PATIENCE).await??)
}

async fn store(cluster: &Cluster) -> Outcome {
    let (keyed, loans) = (cluster.keyed(ACCOUNTS), cluster.supervisor(LOANS));
    fill(&cluster.singleton(TILLS[0])).await?;
    for key in 0..KEYS {
        fill(&keyed.get(&format!("account-{key}"))).await?;
    }
    fill(&loans.start("kept", "ann".into()).await?).await?;
    fill(&loans.start("stopped", "bob".into()).await?).await?;
    loans.stop("stopped").await?;
    fill(&keyed.get("deleted")).await?;
    keyed.forget("deleted").await?;
    keyed.get("large").note("x".repeat(LARGE_BYTES)).await??;
    keyed.get(GUEST).note("welcome".into()).await??;
    cluster.singleton(SCOPED).note("global".into()).await??;
    let bookmark = cluster.singleton(BOOKMARK);
    Ok(bookmark.set(keyed.get("account-0")).await??)
}

/// Moves all data from `r0` to `r1`, and gives a name another scope.
async fn changed(folder: &Folder, mut end: End) -> Outcome {
    let n0 = start(folder.config(0, 0..1)).await??;
    store(&n0).await?;
    let (n0, n1) = (tokio::spawn(n0.run()), start(folder.config(1, 0..2)));
    for command in ["add-region r1 --two", "remove-region r0"] {
        let exit = quorate(&folder.config(1, 0..2), command, &mut io::stdout()).await;
        assert_eq!(exit, Exit::Well);
    }
    n0.await??;
    n1.await??.leave().await?;

    let regional = folder.config(1, 1..2);
    let regional = regional.set("singletons.scoped.scope", "region");
    let n1 = start(regional.clone()).await??;
    while quorate(&regional, "set-scope scoped region", &mut io::stdout()).await != Exit::Well {}
    let scoped = n1.singleton(SCOPED);
    scoped.note("regional".into()).timeout(PATIENCE).await??;
    let large = n1.keyed(ACCOUNTS).get("large");
    for size in [1; BUSY_SAVES].into_iter().chain([LARGE_BYTES]) {
        large.note("x".repeat(size)).timeout(PATIENCE).await??;
    }
    end.kill()
}

/// Ends when `r1` has begun to vote. The regions have not settled, and `r2` still waits.
async fn adding(folder: &Folder, mut end: End) -> Outcome {
    let n0 = start(folder.config(0, 0..1)).await??;
    store(&n0).await?;
    let _new = [1, 2].map(|node| start(folder.config(node, 0..3)));
    quorate(&folder.config(1, 0..3), "add-region r1 r2", &mut end).await;
    Err("the command has not told of a vote".into())
}

/// Ends when `r0` has lost its vote. The other regions have not settled.
async fn removing(folder: &Folder, mut end: End) -> Outcome {
    let [n0, n1, n2] = [0, 1, 2].map(|node| start(folder.config(node, 0..3)));
    let nodes = [n0.await??, n1.await??, n2.await??];
    store(&nodes[0]).await?;
    quorate(&folder.config(1, 0..3), "remove-region r0 --two", &mut end).await;
    Err("the command has not told of a vote".into())
}

/// Stores one account outside of a cluster.
async fn file(folder: &Folder) -> Outcome {
    let store = FileAt(FileStore::new(folder.dir.join("account")), stored_at());
    let system = System::new("stored");
    let spec = Account::spec("ann".to_owned()).store(store);
    fill(&system.spawn(spec).await?).await
}

/// The end of this process. As the output of a command, it comes with the news of a vote.
struct End {
    started: Instant,
    output: String,
}

impl End {
    fn kill(&mut self) -> ! {
        assert!(self.started.elapsed() < SOON, "reminders have come already");
        println!("{}", self.output);
        let pid = rustix::process::getpid();
        let failure = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
        unreachable!("{failure:?}")
    }
}

impl Write for End {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.output += &String::from_utf8_lossy(bytes);
        if self.output.contains("(version 2)") {
            self.kill();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [dir, name] = &arguments[..] else {
        return Err("arguments: DIR changed|adding|removing|file".into());
    };
    let (dir, name) = (Path::new(dir).join(name), name.clone());
    std::fs::create_dir_all(&dir)?;
    let folder = Folder { dir, name };
    let (started, output) = (Instant::now(), String::new());
    let end = End { started, output };
    match folder.name.as_str() {
        "changed" => changed(&folder, end).await,
        "adding" => adding(&folder, end).await,
        "removing" => removing(&folder, end).await,
        _ => file(&folder).await,
    }
}
