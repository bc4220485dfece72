//! [`guard`]: a parent process that releases the leases of a node as soon as the node is dead.
//!
//! The node runs in a child process. It writes everything that the parent needs for the release
//! into a file, called the *will*. The parent reads that file regularly, and keeps a session with
//! each region open, because opening one after the child's death would cost three round trips.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::select_all;
use quorate::remote::ConnectOptions;
use quorate::{NodeId, System};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};

use crate::certificates::{CertificatesError, Credentials};
use crate::config::{Config, RegionSection, TlsConfig};
use crate::discovery::Contacts;
use crate::format::{self, FormatVersion};
use crate::hosting::StartNotes;
use crate::id::{ClusterName, MemberName, NodeName, ProcessId, RegionName};
use crate::lease::RegionSet;
use crate::os::{child, platform, random};
use crate::replica::private_file;
use crate::rpc::{
    AddressBook, KnownRegions, OwnNode, RegionBook, RegionList, RemoteActors, RemoteRegions, STORE,
    Sessions, VOTER, Voter, VoterConfig, find_leaders, release_dead,
};

use super::connections::IDLE_PAUSE;

/// The environment variable that tells the child process the parent's process id and the path of
/// the will. The name does not begin with `QUORATE_`, because such variables are read as keys of
/// the configuration.
const VARIABLE: &str = "GUARDED_BY_QUORATE";

/// Time limit for the regions' answers to the release. The wait delays the end of the parent, and
/// so a restart of the node. It is long enough for a region whose leader has died to elect a new
/// leader.
const RELEASE_MAX: Duration = Duration::from_secs(3);

/// The time between two reads of the will.
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// The number of reads of the will after which the parent looks for the leaders of the regions
/// again.
const READS_PER_SEARCH: u32 = 10;

/// The file of this process's will, if it has a guard.
static WILL: OnceLock<PathBuf> = OnceLock::new();

/// Makes fail-over after a crash take a few round trips instead of the lease term. Call it in the
/// first line of `main`, before any thread starts:
///
/// ```no_run
/// use quorate_regions::{Cluster, Config, MainError, guard};
///
/// fn main() -> Result<(), MainError> {
///     guard();
///     run()
/// }
///
/// #[tokio::main]
/// async fn run() -> Result<(), MainError> {
///     let cluster = Cluster::builder(Config::load("regions.toml")?).join().await?;
///     Ok(cluster.run().await?)
/// }
/// ```
///
/// This function starts the same program again as a child process, and returns only in that child.
/// The original process stays behind as a small parent. When the child dies, by a crash, by SIGKILL
/// or by lack of memory, the parent kills whatever the child had started, releases the leases of
/// the node in all regions, and ends with the child's exit status (128 + the signal). The
/// singletons then start on other nodes at once. The lease of a singleton with a `lock_delay` is
/// not released.
///
/// Nothing is released if the child has died while a singleton or a supervised child was starting.
/// If that start caused the crash, a quick fail-over would crash one node after another within
/// moments.
///
/// The parent passes on SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2. As process 1 of a
/// container it also reaps zombie processes. If the parent is killed, the kernel kills the child,
/// and fail-over takes the lease term. It also takes that long if the whole machine is lost.
///
/// A signal that was ignored at the start, such as SIGHUP under `nohup`, is ignored by the child
/// too. The guides for [systemd] and [Kubernetes] say what to configure there for the additional
/// process.
///
/// [systemd]: https://docs.rs/crate/quorate/latest/source/docs/operate/systemd.md
/// [kubernetes]: https://docs.rs/crate/quorate/latest/source/docs/operate/kubernetes.md
///
/// Messages of the dead process may still arrive after the release. As always, only a fence
/// protects a store from such late writes.
///
/// On systems other than Linux, or if the child cannot be started, this function says so on
/// standard error and returns. The node then runs without a guard.
pub fn guard() {
    // The will is kept in memory, because it is of no use after a restart of the machine.
    let Some(directory) = platform::MEMORY_DIRECTORY else {
        return eprintln!("quorate: this node runs without a guard, which needs Linux");
    };
    if let Ok(value) = std::env::var(VARIABLE)
        && let Some((parent, will)) = value.split_once(':')
        && parent.parse().is_ok_and(child::follow_parent)
    {
        return drop(WILL.set(will.into()));
    }
    // The guard runs on a thread of its own, because `main` may be async. The kernel kills the
    // child when this thread ends.
    let guarding = std::thread::spawn(move || {
        let will = Path::new(directory).join(format!("quorate-will-{:032x}", random::u128()));
        let value = format!("{}:{}", child::own_id(), will.display());
        let (died, death) = oneshot::channel();
        let path = will.clone();
        let executor = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            if let Ok(runtime) = runtime {
                runtime.block_on(execute_at_death(&path, death));
                runtime.shutdown_background();
            }
        });
        match child::run_as_child(VARIABLE, &value) {
            Ok(end) => {
                if end.is_certain
                    && let Some(will) = Will::take(&will)
                    && !StartNotes::has_died_in_start(&will.data_dir)
                {
                    drop(died.send(will));
                    drop(executor.join());
                }
                std::process::exit(end.status);
            }
            Err(error) => {
                eprintln!(
                    "quorate: this node runs without a guard, because its program cannot be started again: {error}"
                );
            }
        }
    });
    drop(guarding.join());
}

/// Keeps sessions open to the regions that the will at `path` names. When `death` delivers the
/// final version of the will, releases the leases of the dead child.
///
/// The leases are released in all regions that answer in time. In the other regions, the next
/// process of this node releases them, or they expire.
async fn execute_at_death(path: &Path, death: oneshot::Receiver<Will>) {
    let mut prepared: Option<Executor> = None;
    let following = async {
        for look in (0..READS_PER_SEARCH).cycle() {
            tokio::time::sleep(READ_INTERVAL).await;
            let changed =
                Will::read(path).filter(|will| prepared.as_ref().is_none_or(|it| it.will != *will));
            let is_due = changed.is_some() || look == 0;
            if let Some(will) = changed
                && let Ok(next) = will.prepare().await
                && let Some(outdated) = prepared.replace(next)
            {
                drop(outdated.system.shutdown().await);
            }
            if let Some(executor) = prepared.as_ref().filter(|_| is_due) {
                find_leaders(Arc::clone(&executor.remotes)).await;
            }
        }
    };
    let will = tokio::select! {
        will = death => will.ok(),
        () = following => None,
    };
    let Some(will) = will else { return };
    let releasing = async {
        let it = match prepared.filter(|it| it.will == will) {
            Some(prepared) => prepared,
            None => will.prepare().await?,
        };
        release_dead(it.remotes, it.will.groups, it.process, it.will.process).await;
        Ok::<_, Box<dyn std::error::Error>>(())
    };
    if let Ok(Err(error)) = tokio::time::timeout(RELEASE_MAX, releasing).await {
        eprintln!(
            "quorate: the leases of the dead node expire by themselves, because they cannot be released: {error}"
        );
    }
}

/// A will, with the parent's connections to the regions that it names.
struct Executor {
    will: Will,
    process: ProcessId,
    system: System,
    remotes: Arc<RemoteRegions>,
    /// Kept because they watch for changes of the addresses and the certificates until they are
    /// dropped.
    _watches: (RegionBook, Credentials),
}

/// All that a parent needs to release the leases of its dead child.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Will {
    process: ProcessId,
    cluster: ClusterName,
    region: RegionName,
    node: NodeName,
    listen: String,
    data_dir: PathBuf,
    tls: Option<WillTls>,
    /// For each region, the TLS names that its nodes may have, and the addresses of its nodes.
    regions: BTreeMap<RegionName, (Vec<String>, Vec<String>)>,
    groups: RegionSet,
    term: Duration,
}

/// The files of [`TlsConfig`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum WillTls {
    Secret(PathBuf),
    Files(PathBuf, PathBuf, PathBuf),
}

/// Writes the will of this process, and writes it again when the regions, their addresses or their
/// Raft groups change. Does nothing without a [`guard`].
pub(super) async fn keep_will(config: Config, process: ProcessId, mut regions: KnownRegions) {
    let Some(path) = WILL.get() else { return };
    loop {
        let list = regions.wait_for(|it| it.set.is_some()).await;
        let Ok(list) = list.map(|it| it.clone()) else {
            return;
        };
        let mut changes: Vec<_> = list.all().map(|(_, it)| it.contacts.clone()).collect();
        changes.iter_mut().for_each(watch::Receiver::mark_unchanged);
        let Some(will) = Will::new(&config, process, &list) else {
            return;
        };
        if let Err(error) = will.write(path) {
            tracing::error!(
                "the guard of this node cannot release its leases, because {} cannot be written: {error}",
                path.display()
            );
        }
        let changed = changes.iter_mut().map(|region| Box::pin(region.changed()));
        tokio::select! {
            (Ok(()), ..) = select_all(changed) => {}
            changed = regions.changed() => if changed.is_err() {
                return;
            },
        }
    }
}

/// Removes the will, because this node has released its leases itself.
pub(super) fn remove_will() {
    if let Some(path) = WILL.get() {
        drop(fs::remove_file(path));
    }
}

impl Will {
    /// Returns `None` before the regions have formed a cluster.
    fn new(config: &Config, process: ProcessId, list: &RegionList) -> Option<Self> {
        let addresses = |contacts: &Contacts| {
            let mut addresses = Vec::new();
            for contact in &contacts.all {
                addresses.extend(contact.addrs.iter().map(ToString::to_string));
                if contact.addrs.is_empty() {
                    addresses.push(contact.target.to_string());
                }
            }
            addresses
        };
        let regions = list.all().map(|(name, region)| {
            let nodes = addresses(&region.contacts.borrow());
            (name.clone(), (region.section.tls_names.clone(), nodes))
        });
        let tls = config.tls.clone().map(|tls| match tls {
            TlsConfig::Secret { secret_file } => WillTls::Secret(secret_file),
            TlsConfig::Files { ca, cert, key } => WillTls::Files(ca, cert, key),
        });
        Some(Self {
            process,
            cluster: config.cluster.name.clone(),
            region: config.node.region.clone(),
            node: config.node.name.clone(),
            listen: config.node.listen.to_string(),
            data_dir: config.node.data_dir.clone(),
            tls,
            regions: regions.collect(),
            groups: list.set.clone()?,
            term: config.timings.lease,
        })
    }

    /// Writes the will atomically, readable for this user only.
    fn write(&self, path: &Path) -> io::Result<()> {
        use std::io::Write;
        let bytes = format::encode(FormatVersion::BASELINE, self).map_err(io::Error::other)?;
        let new = path.with_extension("new");
        private_file::create(&new)?.write_all(&bytes)?;
        fs::rename(new, path)
    }

    /// Reads and removes the will. `None` if there is none, as after a regular end.
    fn take(path: &Path) -> Option<Self> {
        let will = Self::read(path);
        drop(fs::remove_file(path));
        will
    }

    fn read(path: &Path) -> Option<Self> {
        let bytes = private_file::read(path)?;
        format::decode(&bytes).ok().map(|(_, will)| will)
    }

    async fn credentials(
        &self,
        name: MemberName,
        regions: KnownRegions,
    ) -> Result<Credentials, CertificatesError> {
        let tls = self.tls.clone().map(|tls| match tls {
            WillTls::Secret(secret_file) => TlsConfig::Secret { secret_file },
            WillTls::Files(ca, cert, key) => TlsConfig::Files { ca, cert, key },
        });
        Credentials::load(self.cluster.clone(), name, tls, regions, None).await
    }

    /// Starts to resolve the addresses that the dead process knew.
    fn regions(&self) -> RegionBook {
        let regions = self.regions.clone().into_iter();
        let section = |(tls_names, nodes)| RegionSection::fixed(tls_names, nodes);
        RegionBook::new(regions.map(|(name, it)| (name, section(it))).collect())
    }

    async fn prepare(self) -> Result<Executor, Box<dyn std::error::Error>> {
        let listen: SocketAddr = self.listen.parse().map_err(|_| "the will is damaged")?;
        let name = MemberName {
            region: self.region.clone(),
            node: self.node.clone(),
        };
        let regions = self.regions();
        let credentials = self.credentials(name.clone(), regions.watch()).await?;
        let process = ProcessId::new(&name, random::u64());
        let node = NodeId {
            name: name.to_string().into(),
            incarnation: process.0 as u64 | 1,
        };
        let system = System::builder("guard").node(node).start();
        system.relax_pings(0, IDLE_PAUSE);
        let options = ConnectOptions::new(self.cluster.as_str(), STORE).timeout(self.term);
        let addresses = AddressBook(regions.watch());
        let sessions = Sessions::new(system.clone(), credentials.connect(options), addresses);
        // `RemoteActors` needs a local voter. The parent has no replica, so this voter refuses all
        // requests that are sent to the dead node's address.
        let (formation, _) = mpsc::channel(1);
        let own = OwnNode {
            address: listen.into(),
            name,
        };
        let voter = Voter::spec(VoterConfig {
            own: own.name.clone(),
            replica: watch::channel(None).1,
            timeout: self.term,
            voters_max: 0,
            formation,
            progress: watch::channel(None).1,
            clocks: Arc::new(Vec::new),
        });
        let voter = system.spawn(voter).await?;
        let actors = Arc::new(RemoteActors::new(sessions.into(), VOTER, own, voter));
        let remotes = RemoteRegions::new(regions.watch(), actors);
        Ok(Executor {
            will: self,
            process,
            system,
            remotes,
            _watches: (regions, credentials),
        })
    }
}
