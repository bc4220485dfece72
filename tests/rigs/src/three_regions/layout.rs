//! The processes of a run, their addresses, and the `regions.toml` of each node.

use std::fs;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use quorate_regions::generate_secret;
use toml::{Table, Value};

use super::promises::NODES;
use crate::testbed::ports::Ports;

/// The file that each node's own is made from. The constants below repeat some of its values.
const FILE: &str = include_str!("../../../../examples/examples/three_regions/regions.toml");

/// The regions. The first is the singleton's home; the last hosts no singleton, and only calls it.
pub const REGIONS: [&str; 3] = ["us-east", "us-west", "eu-central"];
/// The regions that may host the singleton, in order of preference.
pub const HOMES: [&str; 2] = [REGIONS[0], REGIONS[1]];
/// The nodes of each region. All of them are voters.
pub const NODES_PER_REGION: usize = 3;
/// The node whose calls are measured.
pub const CALLER: &str = "eu-central-1";
/// The node at which the driver asks for the hand-off, as an operator would.
pub const OPERATOR: &str = "eu-central-2";
/// The cluster's name.
pub const CLUSTER: &str = "shop";
/// The singleton's name.
pub const SINGLETON: &str = "billing";
/// The domain of the DNS zones.
pub const DOMAIN: &str = "shop.test";
/// The term of a lease, in seconds.
pub const LEASE_SECS: u64 = 4;
/// After this time another node takes the seat of a silent voter, in seconds.
pub const REPLACE_AFTER_SECS: u64 = 15;

const _: () = assert!(REGIONS.len() * NODES_PER_REGION == NODES as usize);

/// A node, the same one after each restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePlan {
    /// The name of its region, and a number.
    pub name: String,
    /// Its region.
    pub region: &'static str,
    /// The address that it listens on.
    pub listen: SocketAddr,
    /// Whether it calls the singleton.
    pub calls: bool,
    /// Whether it hosts and calls the till of its region.
    pub till: bool,
    /// A program with arguments that starts the node's process, such as `nsenter`. Empty for none.
    pub via: Vec<String>,
}

/// All nodes and their addresses.
#[derive(Clone, Debug)]
pub struct Layout {
    dir: PathBuf,
    /// The nodes, region by region.
    pub nodes: Vec<NodePlan>,
    /// The address of the ledger.
    pub ledger: SocketAddr,
    /// The address of the DNS server.
    pub dns: SocketAddr,
    /// The address of the live page, at the node [`OPERATOR`].
    pub admin: SocketAddr,
}

impl Layout {
    /// Chooses free ports on 127.0.0.1 for all processes, and writes the configurations below
    /// `dir`.
    ///
    /// # Errors
    ///
    /// No port is free, or the file system fails.
    pub fn create(dir: &Path, dns: SocketAddr) -> io::Result<Self> {
        let mut ports = Ports::new();
        let nodes = nodes(|_, _| ports.take())?;
        let (ledger, admin) = (ports.take()?, ports.take()?);
        Self::of(dir, nodes, (ledger, dns, admin))
    }

    /// Uses these nodes and addresses, and writes the configurations below `dir`.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn of(
        dir: &Path,
        nodes: Vec<NodePlan>,
        (ledger, dns, admin): (SocketAddr, SocketAddr, SocketAddr),
    ) -> io::Result<Self> {
        let layout = Self {
            dir: dir.to_owned(),
            nodes,
            ledger,
            dns,
            admin,
        };
        for folder in ["config", "data", "records", "logs"] {
            fs::create_dir_all(dir.join(folder))?;
        }
        let mut secret = fs::OpenOptions::new();
        secret.write(true).create_new(true).mode(0o600);
        secret
            .open(layout.secret_file())?
            .write_all(generate_secret().as_bytes())?;
        for node in &layout.nodes {
            layout.write_config(node)?;
        }
        Ok(layout)
    }

    /// Plans `new` in place of the node `old`, and writes its configuration.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn replace(&mut self, old: &str, new: NodePlan) -> io::Result<()> {
        self.write_config(&new)?;
        if let Some(node) = self.nodes.iter_mut().find(|node| node.name == old) {
            *node = new;
        }
        Ok(())
    }

    fn write_config(&self, node: &NodePlan) -> io::Result<()> {
        fs::write(self.config_file(node), self.config(node).to_string())
    }

    /// The nodes of this region.
    pub fn region<'a>(&'a self, region: &'a str) -> impl Iterator<Item = &'a NodePlan> {
        self.nodes.iter().filter(move |node| node.region == region)
    }

    /// The node of this name.
    pub fn node(&self, name: &str) -> Option<&NodePlan> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// The path of the secret by which the nodes prove that they belong to the cluster.
    fn secret_file(&self) -> PathBuf {
        self.dir.join("config").join("secret")
    }

    /// The path of a node's `regions.toml`.
    pub fn config_file(&self, node: &NodePlan) -> PathBuf {
        self.dir.join("config").join(format!("{}.toml", node.name))
    }

    /// Makes the live page ask for this token, with which it also shows saved states.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn require_token(&self, token: &str) -> io::Result<()> {
        fs::write(self.token_file(), token)?;
        self.nodes.iter().try_for_each(|it| self.write_config(it))
    }

    fn token_file(&self) -> PathBuf {
        self.dir.join("admin-token")
    }

    /// The directory of a node's data.
    pub fn data_dir(&self, node: &str) -> PathBuf {
        self.dir.join("data").join(node)
    }

    /// The path of the record of one run of a process.
    pub fn record_file(&self, process: &str, run: u32) -> PathBuf {
        self.dir
            .join("records")
            .join(format!("{process}.{run}.record"))
    }

    /// Returns the record of each run of each node, with the node's name. Nodes that were replaced
    /// are among them.
    pub fn record_files(&self) -> Vec<(String, PathBuf)> {
        let files = fs::read_dir(self.dir.join("records"));
        let files = files
            .into_iter()
            .flatten()
            .flatten()
            .map(|file| file.path());
        let records = files.filter(|path| path.extension().is_some_and(|it| it == "record"));
        let mut records: Vec<_> = records
            .filter_map(|path| {
                let node = path.file_name()?.to_str()?.split('.').next()?.to_owned();
                Some((node, path))
            })
            .collect();
        records.sort();
        records
    }

    /// The path of a process's log, which all its runs share.
    pub fn log_file(&self, process: &str) -> PathBuf {
        self.dir.join("logs").join(format!("{process}.log"))
    }

    fn config(&self, node: &NodePlan) -> Table {
        let mut file: Table = FILE.parse().expect("the example's file is TOML");
        let mut set = |key: &str, value: Value| {
            let (sections, key) = key.rsplit_once('.').expect("each key is in a section");
            let section = sections.split('.').fold(&mut file, |table, name| {
                let section = table.entry(name).or_insert(Table::new().into());
                section.as_table_mut().expect("a section is a table")
            });
            section.insert(key.to_owned(), value);
        };
        let path = |path: PathBuf| path.display().to_string().into();
        set("node.name", node.name.as_str().into());
        set("node.region", node.region.into());
        set("node.listen", node.listen.to_string().into());
        if !node.listen.ip().is_loopback() {
            set("cluster.form", true.into());
        }
        set("node.data_dir", path(self.data_dir(&node.name)));
        set("tls.secret_file", path(self.secret_file()));
        for region in REGIONS {
            let resolvers = vec![self.dns.to_string()].into();
            set(&format!("regions.{region}.discovery.resolvers"), resolvers);
        }
        if node.name == OPERATOR {
            set("admin.listen", self.admin.to_string().into());
            if self.token_file().exists() {
                set("admin.token_file", path(self.token_file()));
                set("admin.write", true.into());
            }
        }
        if self.nodes.iter().any(|it| it.till) {
            set("singletons.till.scope", "region".into());
            set("singletons.till.home", HOMES.to_vec().into());
        }
        file
    }
}

/// Plans the nodes of all regions. `listen` returns the address of a node, for the number of its
/// region and its own number, both from 1.
///
/// # Errors
///
/// Those of `listen`.
pub fn nodes(
    mut listen: impl FnMut(usize, usize) -> io::Result<SocketAddr>,
) -> io::Result<Vec<NodePlan>> {
    let mut nodes = Vec::new();
    for (at, region) in (1..).zip(REGIONS) {
        for number in 1..=NODES_PER_REGION {
            let name = format!("{region}-{number}");
            nodes.push(NodePlan {
                calls: name == CALLER,
                name,
                region,
                listen: listen(at, number)?,
                till: false,
                via: Vec::new(),
            });
        }
    }
    Ok(nodes)
}

/// The DNS name that leads to the nodes of a region.
pub fn srv_name(region: &str) -> String {
    format!("_{CLUSTER}._tcp.{region}.{DOMAIN}")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_regions::Config;
    use quorate_regions::config::RegionName;

    use super::*;

    #[test]
    fn every_process_has_its_own_address() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::create(dir.path(), ([127, 0, 0, 1], 9).into()).unwrap();
        let mut addrs: BTreeSet<SocketAddr> = layout.nodes.iter().map(|node| node.listen).collect();
        addrs.insert(layout.ledger);
        assert_eq!(addrs.len(), 10);
        assert_eq!(layout.region("us-west").count(), 3);
        assert!(layout.node(CALLER).is_some() && layout.node(OPERATOR).is_some());
    }

    #[test]
    fn every_node_can_read_its_configuration() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::create(dir.path(), ([127, 0, 0, 1], 9).into()).unwrap();
        for node in &layout.nodes {
            let config = Config::load(layout.config_file(node)).unwrap();
            assert_eq!(config.node.name.as_str(), node.name);
            assert_eq!(config.node.region.as_str(), node.region);
            assert_eq!(config.node.listen, node.listen);
            assert_eq!(config.regions.len(), 3);
            assert_eq!(config.timings.lease.as_secs(), LEASE_SECS);
            assert_eq!(config.formation.replace_after.as_secs(), REPLACE_AFTER_SECS);
            let home = config.singleton(SINGLETON).home;
            assert_eq!(
                home.iter().map(RegionName::as_str).collect::<Vec<_>>(),
                ["us-east", "us-west"]
            );
        }
    }
}
