//! Roles, with real certificates. The rules are in `docs/internals/access.md`.
//!
//! - `commands`, `http`, `internal`: each role against each command, route and internal actor.
//! - `clients`: the names of a client, and the refs that it receives or makes up; `calls` has
//!   its use of `quorate call`.
//! - `ends`: revoked and expired credentials, and the user's own authority.
//! - `revocations`: the revocations in the files of other nodes.
//! - `expiry`: the warnings before a credential ends.
//! - `mistakes`: files and names that an operator gets wrong; `moves`: regions that stop.
//! - `audit`: the lines of the audit log; `files`: the modes of the data, and `quorate check`.
//! - `descriptors`: a process that can open no further file.

mod audit;
mod calls;
mod clients;
mod commands;
#[cfg(feature = "slow")]
mod descriptors;
mod ends;
mod expiry;
mod files;
mod http;
mod internal;
mod mistakes;
#[cfg(feature = "slow")]
mod moves;
mod revocations;

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::{
    Client, Cluster, ClusterBuilder, ClusterSupervisor, Config, generate_secret,
};
use tests::ports::free_address;
use tests::three_regions::until;

use super::quorate;

const ROLES: [&str; 4] = ["client", "viewer", "backup", "operator"];
/// The words of each refusal for want of a right.
const DENIED: &str = "may not use";

static LOBBY: Name<Purse> = Name::new("lobby");
static VAULT: Name<Purse> = Name::new("vault");
static PURSES: Name<Purse> = Name::new("purses");
static JOBS: Name<ClusterSupervisor<Purse, ()>> = Name::new("jobs");

#[actor]
#[derive(Default)]
struct Purse(#[autosaved] u64);

type Payment = Result<u64, quorate::durable::GaveUp>;

#[actor(name = "tests::Purse")]
impl Purse {
    pub fn add(&mut self, cents: u64) -> u64 {
        self.0 += cents;
        self.0
    }

    pub(crate) fn mark_paid(&mut self) {
        self.0 += 1_000;
    }

    pub fn paid(&mut self, cents: Payment) {
        self.0 += cents.unwrap_or_default();
    }

    pub fn total(&self) -> u64 {
        self.0
    }

    /// Returns the total of another purse, which it asks with the rights of its node.
    pub async fn total_of(&self, other: ActorRef<Self>) -> Option<u64> {
        other.total().await.ok()
    }

    pub async fn total_through(&self, first: ActorRef<Self>, other: ActorRef<Self>) -> Option<u64> {
        first.total_of(other).await.ok()?
    }

    /// Asks another purse for a ref, and returns the total of that third one.
    pub async fn total_behind(&self, other: ActorRef<Self>) -> Option<u64> {
        other.vault().await.ok()?.total().await.ok()
    }

    pub fn vault(&self, cx: &mut Context<Self>) -> ActorRef<Self> {
        quorate_regions::InCluster::singleton(cx.system(), VAULT)
    }

    pub fn purse(&self, key: String, cx: &mut Context<Self>) -> ActorRef<Self> {
        quorate_regions::InCluster::keyed(cx.system(), PURSES).get(&key)
    }
}

/// The files of a cluster with one node.
struct Site {
    dir: tempfile::TempDir,
    address: SocketAddr,
    config: ConfigBuilder,
}

impl Site {
    /// Creates a site without `[tls]`.
    fn plain() -> Self {
        let (dir, address) = (tempfile::tempdir().expect("a directory"), free_address());
        let config = Config::builder("bank")
            .node("east", "n0")
            .region("east", 1, [address.to_string()])
            .set("regions.east.initial_voters", ["n0"])
            .set("timings.heartbeat", "50ms")
            .set("timings.election_min", "150ms")
            .set("timings.election_max", "250ms")
            .set("node.listen", address.to_string())
            .set("node.data_dir", dir.path().join("data"));
        Self {
            dir,
            address,
            config,
        }
    }

    /// Creates a site with a secret, and an access file without rules.
    fn new() -> Self {
        let site = Self::plain();
        let (secret, access) = (
            site.write("secret", &generate_secret()),
            site.write("access.toml", "revoked = []"),
        );
        site.with(|it| {
            it.set("tls.secret_file", secret)
                .set("cluster.access_file", access)
        })
    }

    fn with(self, configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder) -> Self {
        let config = configure(self.config);
        Self { config, ..self }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Replaces a private file as a whole.
    fn write(&self, name: &str, text: &str) -> PathBuf {
        let (new, path) = (self.path("new"), self.path(name));
        std::fs::write(&new, text).expect("a file");
        std::fs::set_permissions(&new, std::fs::Permissions::from_mode(0o600)).expect("our file");
        std::fs::rename(new, &path).expect("our file");
        path
    }

    /// Starts the node, and saves a total for the key `ann`.
    async fn start(&self) -> Cluster {
        self.start_with(|node| node).await
    }

    async fn start_with(&self, program: fn(ClusterBuilder) -> ClusterBuilder) -> Cluster {
        let node = program(Cluster::builder(self.config.build().expect("it is valid")))
            .singleton(LOBBY, Purse::spec())
            .singleton(VAULT, Purse::spec())
            .supervisor(JOBS, |_, ()| Purse::spec())
            .keyed(PURSES, |_| Purse::spec());
        let cluster = node.join().await.expect("it joins");
        for purse in [cluster.keyed(PURSES).get("ann"), cluster.singleton(VAULT)] {
            until("a save", async || purse.add(4711).once("first").await.ok()).await;
        }
        cluster
    }

    /// Runs a command with a credential, or with the node's own files if the name is empty. An `@`
    /// at the start of a word stands for the site's folder.
    async fn run(&self, credential: &str, words: &str) -> (Exit, String) {
        let file = self.write("regions.toml", &self.config.to_string());
        let words = match credential {
            "" => words.to_owned(),
            name => format!("--credential @{name}.pem {words}"),
        };
        let in_site = |it: &str| self.path(it).display().to_string();
        let words = words
            .split(' ')
            .map(|it| it.strip_prefix('@').map_or(it.to_owned(), in_site));
        let words: Vec<_> = words.collect();
        quorate(&file, &words.iter().map(String::as_str).collect::<Vec<_>>()).await
    }

    async fn issue(&self, name: &str, options: &str) {
        let (exit, output) = self
            .run("", &format!("issue {name} --out @{name}.pem {options}"))
            .await;
        assert_eq!(exit, Exit::Well, "{output}");
    }

    /// Issues a credential for each role, with the name of that role.
    async fn issue_roles(&self) {
        for role in ROLES {
            let names = if role == "client" { " --names *" } else { "" };
            self.issue(role, &format!("--role {role}{names}")).await;
        }
    }

    async fn client(&self, credential: &str) -> Client {
        let file = self.path(&format!("{credential}.pem"));
        let config = self.config.clone().set("tls.credential_file", file);
        let client = Client::connect(config.build().expect("it is valid")).await;
        client.expect("the node accepts it")
    }

    /// Returns the certificates of a credential, for a program that does not use a `Client`.
    fn tls(&self, credential: &str) -> quorate::remote::Tls {
        let file = std::fs::read(self.path(&format!("{credential}.pem"))).expect("it was issued");
        let (authorities, certificate, key) = (&file[..], &file[..], &file[..]);
        let pem = quorate::remote::Pem {
            authorities,
            certificate,
            key,
        };
        quorate::remote::Tls::new(pem).expect("it is valid")
    }
}

fn is_denied<T>(result: &Result<T, CallError>) -> bool {
    matches!(result, Err(CallError::Denied(_)))
}
