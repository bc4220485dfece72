//! The table of all configuration keys. From each row, the macros generate a public field, the
//! field's documentation, and the key's check, error messages and environment variable. Rules that
//! involve several keys are in `check`.
//!
//! A row is `name: Type = { .. }`, with these parts in this order:
//!
//! | Part | Meaning |
//! | --- | --- |
//! | `READER`, `READER in MIN..=MAX` | the function of `values` that converts the value |
//! | `required`, `optional`, `default VALUE` or `derived` | a key that is not set is a problem, is empty, has this value, or follows from other keys |
//! | `example VALUE` | the correction for a wrong value, if that is not the default |
//! | `missing LINE` | the correction for a missing key, if that is not `name = example` |

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::databases::StoreName;
use super::key::Key;
use super::macros::{key, key_doc, keys, methods, section};
use super::raw::Value;
use super::read::{Field, Section};
use super::values::{
    boolean, count, dns_name, dns_patterns, duration, epoch, failback, goal, group, host_port,
    host_ports, integer, listener, name, name_patterns, names, node_names, overrun, path, places,
    scope, socket_addrs, store, text, voters, word,
};
use super::words::{Failback, Overrun, StoreKind, SurvivalGoal};
use crate::id::{
    ClusterName, Epoch, HostPort, NodeName, PlaceName, RaftGroupId, RegionName, SingletonScope,
};

/// The regions of each place of one name, in order of preference.
pub(super) type PlaceRegions = BTreeMap<PlaceName, Vec<RegionName>>;

/// Keys at the top of the file.
pub(super) const ROOT: &[&str] = &[
    "cluster",
    "node",
    "timings",
    "formation",
    "tls",
    "admin",
    "postgres",
    "databases",
    "archive",
    "archives",
    "regions",
    "singletons",
];
/// Sections with fixed names, and their keys.
pub(super) const SECTIONS: [(&str, &[&str]); 8] = [
    ("cluster", ClusterKeys::NAMES),
    ("node", NodeKeys::NAMES),
    ("timings", TimingKeys::NAMES),
    ("formation", FormationKeys::NAMES),
    ("tls", TlsKeys::NAMES),
    ("admin", AdminKeys::NAMES),
    ("postgres", PostgresKeys::NAMES),
    ("archive", ArchiveKeys::NAMES),
];

section! {
    /// `[cluster]`.
    pub struct ClusterConfig from ClusterKeys in "[cluster]" {
        /// The name of the cluster. Nodes of clusters with other names are refused.
        name: ClusterName = { name, required, example "shop" },
        /// Whether nodes with empty disks form a new cluster without `quorate form`. By default
        /// they do so only if `node.listen` is a loopback address. They always form a region that
        /// the running cluster does not have.
        form: bool = { boolean, derived, example false },
        /// The highest epoch of a lost cluster that this one replaces, or any higher number. All
        /// epochs of this cluster are higher, so that fences admit it. An epoch from before a
        /// change of the regions is too low; the page on [regions] says where to find a safe value.
        /// Used only while the cluster forms.
        ///
        /// [regions]: https://docs.rs/crate/quorate/latest/source/docs/operate/regions.md
        epochs_after: Option<Epoch> = { epoch, optional, example 1099511627776 },
        /// The loss that the cluster must survive, `"node"` or `"region"`. A file that does not
        /// allow it is refused, and the [status](crate::operating::Status::problems) says when the
        /// running cluster would not survive it. Without this key nothing is checked.
        survive: Option<SurvivalGoal> = { goal, optional },
        /// Whether the node accepts `quorate restore`.
        allow_restore: bool = { boolean, default true, example false },
        /// A file with the roles of certificates and tokens, and with the revoked credentials. It
        /// is read again when it changes.
        access_file: Option<PathBuf> = { path, optional, example "/etc/shop/access.toml" },
    }
}

section! {
    /// `[node]`.
    pub struct NodeConfig from NodeKeys in "[node]" {
        /// A name that is unique in the region. The default is this machine's host name up to its
        /// first dot, a hyphen, and the port of `listen`, as in `web3-7400`. A node that keeps its
        /// `data_dir` must keep its name.
        name: NodeName = { name, derived, example "us-east-1" },
        /// One of `[regions]`.
        region: RegionName = { name, required, example "us-east" },
        /// Address and port on which this node accepts connections. Without `[tls]` it must be a
        /// loopback address. Port 0 takes a free port, and needs a `name`. It suits nodes that do
        /// not vote, since discovery must find the voters.
        listen: SocketAddr = { listener, required, example "127.0.0.1:7400" },
        /// Address that other nodes connect to. The default is `listen`. If `listen` is an
        /// unspecified address such as `0.0.0.0`, it is the machine's host name and the port of
        /// `listen`.
        advertise: HostPort = { host_port, derived, example "web3.us-east.internal:7400" },
        /// Directory for the node's copy of the region's state. A relative path starts at the
        /// folder of the configuration file.
        data_dir: PathBuf = { path, required, example "/var/lib/shop" },
        /// The names whose data the node holds for a restore without running their actors, or `"*"`
        /// for all names.
        paused: Vec<String> = { name_patterns, optional, example ["*"] },
        /// The names that may have stored data although no node registers them.
        retired: Vec<String> = { name_patterns, optional, example ["baskets"] },
        /// The most keyed actors that the node runs. Without this key, its memory decides.
        actors_max: Option<u32> = { count in 1..=1_000_000_000, optional, example 100000 },
        /// Whether the node keeps a copy of its region's records. Without one, it never votes.
        records: bool = { boolean, default true, example false },
        /// The node's share of the shards and singletons. With 0, it runs none.
        weight: u32 = { integer in 0..=10_000, default 100 },
    }
}

section! {
    /// `[timings]`. The letters are those of the [lease protocol][lease-protocol]. Scheduling
    /// delays would dominate a timing below its range.
    ///
    /// [lease-protocol]:
    /// https://docs.rs/crate/quorate/latest/source/docs/internals/lease-protocol.md
    pub struct Timings from TimingKeys in "[timings]" {
        /// `D`: how long a grant lasts. Fail-over takes about `D` and two rounds of messages.
        ///
        /// It must satisfy `7/16 * lease >= election_max + heartbeat + stop_budget`; see
        /// [`Timings::lease_min`].
        lease: Duration = { duration in "10ms"..="24h", default "4s" },
        /// `D_max`: the longest lease that a region grants; the same on all nodes.
        lease_max: Duration = { duration in "10ms"..="24h", default "10s" },
        /// `S`: how long aborting an actor may take at the end of its lease; at most a quarter of
        /// `lease`.
        stop_budget: Duration = { duration in "10ms"..="24h", default "400ms" },
        /// `r`: the bound on the rate error of every clock, in parts per million; the same on all
        /// nodes.
        clock_drift_ppm: u32 = { integer in 1..=100_000, default 1000 },
        /// Timeout of one request of a node to a region. The default, and the maximum, is half of
        /// `lease`.
        call_timeout: Duration = { duration in "10ms"..="24h", derived, example "1s" },
        /// Time between two heartbeats of a region's Raft leader.
        heartbeat: Duration = { duration in "10ms"..="24h", default "200ms" },
        /// The shortest election timeout. A voter starts an election when its leader has been
        /// silent for `election_max` and a random election timeout.
        election_min: Duration = { duration in "10ms"..="24h", default "600ms" },
        /// The longest election timeout. The election of a new leader takes up to twice this time.
        election_max: Duration = { duration in "10ms"..="24h", default "1150ms" },
    }
}

impl TimingKeys {
    /// Derives the default of `call_timeout`, and reads every key.
    pub(super) fn timings(&mut self) -> Option<Timings> {
        self.call_timeout.default = Some(self.lease.get().unwrap_or_default() / 2);
        self.read()
    }
}

section! {
    /// `[formation]`.
    pub struct FormationConfig from FormationKeys in "[formation]" {
        /// How long discovery must show the same `voters` contacts before a region without
        /// `initial_voters` forms.
        stable_margin: Duration = { duration in "100ms"..="24h", default "5s" },
        /// How long a voter may be silent before another node of its region replaces it.
        replace_after: Duration = { duration in "5s"..="24h", default "10m" },
    }
}

/// `[tls]`: where the certificates of a node come from. The files are read again when they change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TlsConfig {
    /// Each node issues its own certificate by a secret that all nodes have.
    Secret {
        /// `secret_file`: a file with one secret in each line. The first signs this node's
        /// certificate, and nodes with any of them are accepted.
        /// [`generate_secret`](crate::generate_secret) makes a secret.
        ///
        /// A [`Client`](crate::Client) may have the key `credential_file` instead, or beside it.
        /// This field then names that file, which `quorate issue` has written.
        secret_file: PathBuf,
    },
    /// The certificates come from the user's own authority. A region's `tls_names` says which
    /// node belongs to which region.
    Files {
        /// `ca`: the certificates of the authorities that sign the nodes' certificates, as PEM.
        ca: PathBuf,
        /// `cert`: this node's certificate, as PEM. Its extended key usage must allow both
        /// `serverAuth` and `clientAuth`, or be absent.
        cert: PathBuf,
        /// `key`: the private key of the certificate, as PEM.
        key: PathBuf,
    },
}

// The variant of `TlsConfig` depends on which of these keys the user has set. `check` reads only
// the keys of that variant, so a key here is `required` only for its own variant.
keys! {
    TlsKeys in "[tls]" {
        secret_file: PathBuf = { path, required, example "/etc/shop/secret" },
        credential_file: Option<PathBuf> = { path, optional, example "/etc/shop/web.pem" },
        ca: PathBuf = { path, required, example "/etc/shop/ca.pem" },
        cert: PathBuf = { path, required, example "/etc/shop/node.pem" },
        key: PathBuf = { path, required, example "/etc/shop/node.key" },
    }
}

section! {
    /// `[admin]`. Needs the feature `admin` of this crate.
    pub struct AdminConfig from AdminKeys in "[admin]" {
        /// The address. One that other machines can reach needs a token. Port 0 takes a free port.
        listen: SocketAddr = { listener, required, example "127.0.0.1:7401" },
        /// A file with one token. The tokens of `cluster.access_file` have roles instead.
        token_file: Option<PathBuf> = { path, optional, example "/etc/shop/admin-token" },
        /// Whether that token may drain nodes, hand singletons over and read states.
        write: bool = { boolean, default false, example true },
        /// The certificate with which the node answers over TLS, as PEM. It is read again when it
        /// changes.
        cert: Option<PathBuf> = { path, optional, example "/etc/shop/admin.pem" },
        /// The private key of that certificate, as PEM.
        key: Option<PathBuf> = { path, optional, example "/etc/shop/admin.key" },
        /// Whether a proxy encrypts the requests. Without that or `cert`, an address that other
        /// machines can reach takes no token that reads saved data or changes anything.
        behind_tls_proxy: bool = { boolean, default false, example true },
    }
}

section! {
    /// `[postgres]`, whose keys `[databases.NAME]` has too. Needs the feature `postgres` of this
    /// crate.
    pub struct PostgresConfig from PostgresKeys in "[postgres]" {
        /// A file with the URL of the database: `postgres://USER:PASSWORD@HOST/DATABASE`. It is
        /// read for each new connection.
        url_file: PathBuf = { path, required, example "/etc/shop/postgres-url" },
        /// The authorities that may sign the server's certificate, as PEM. With this key, each
        /// connection uses TLS, and checks the host name as the `sslmode` of the URL says.
        /// Without it, the server must be on this machine, or the URL must have `sslrootcert`, or
        /// one of the modes `require`, `verify-full` and `disable`.
        ca: Option<PathBuf> = { path, optional, example "/etc/shop/postgres-ca.pem" },
        /// The most connections of this node.
        connections: u16 = { integer in 1..=1_024, default 8 },
        /// How long a request is tried while the database fails or is silent.
        timeout: Duration = { duration in "100ms"..="10m", default "4s" },
    } also {
        regions: Vec<RegionName> = { names, optional, example ["eu-central", "eu-west"] },
    }
}

section! {
    /// `[archive]`. A node with this section keeps a journal for `quorate archive run`, and needs
    /// the feature `admin` of this crate. It opens neither the archive nor the key file.
    pub struct ArchiveConfig from ArchiveKeys in "[archive]" {
        /// The place of the archive: `s3://BUCKET/PREFIX`, or the path of a folder.
        url: String = { text, required, example "s3://shop-archive/prod" },
        /// A file with the keys of the archive, one in each line. The first one encrypts.
        key_file: PathBuf = { path, required, example "/etc/shop/archive-key" },
        /// How long a moment can be restored.
        keep: Duration = { duration in "1m"..="3660d", default "30d" },
        /// The address of an S3 server that is not Amazon's.
        endpoint: Option<String> = { text, optional, example "https://s3.example.com" },
        /// The region of the bucket. With a single bucket, the default is `AWS_REGION`.
        region: Option<String> = { text, optional, example "eu-central-1" },
        /// A file with lines such as `AWS_ACCESS_KEY_ID=..`, which replace the variables.
        credentials_file: Option<PathBuf> = { path, optional, example "/etc/shop/bucket.env" },
        /// Whether each write has a checksum, which Object Lock demands and a few servers refuse.
        checksums: bool = { boolean, default true, example false },
        /// Whether the command asks the machine's metadata service for the credentials of S3.
        instance_role: bool = { boolean, default false, example true },
        /// The memory in which each node keeps its newest saves for the archive, in MiB.
        journal_mib: u16 = { integer in 1..=16_384, default 64 },
    }
}

section! {
    /// `[regions.NAME]`.
    pub struct RegionConfig from RegionKeys {
        /// The odd number of nodes that vote in the region's Raft group. More than the range allows
        /// would make a region slower, not safer.
        voters: u8 = { voters in 1..=9, required, example 3 },
        /// Whether the region only votes and runs no singletons.
        witness: bool = { boolean, default false, example true },
        /// Names of the nodes that form the region, exactly `voters` of them. Without this key, the
        /// region forms when discovery has shown `voters` contacts for `stable_margin`.
        initial_voters: Option<Vec<NodeName>> = {
            node_names, optional, example ["us-east-1", "us-east-2", "us-east-3"]
        },
        /// Id of a Raft group of this region whose disks are lost for good. Nodes that still have a
        /// replica of it discard it when they start. The region forms a new group, which takes the
        /// place of the lost one ([`L28`][lease-protocol]). An id that is not in use any more has
        /// no effect.
        ///
        /// [lease-protocol]:
        /// https://docs.rs/crate/quorate/latest/source/docs/internals/lease-protocol.md
        lost_group: Option<RaftGroupId> = {
            group, optional, example "0f3c5a7e9b1d2f4a6c8e0b2d4f6a8c1e"
        },
        /// The DNS names that the certificates of the region's nodes may have. `*` at the start
        /// stands for one label, as in `*.us-east.internal`. Required with `tls.ca`, and refused
        /// without it.
        tls_names: Vec<String> = { dns_patterns, optional, example ["*.us-east.internal"] },
        /// How nodes find the region's nodes: one method, or a list of several, whose contacts are
        /// joined.
        discovery: Vec<DiscoveryConfig> = { discovery, required, missing DISCOVERY },
    }
}

methods! {
    /// `discovery = { method = "...", ... }`.
    pub enum DiscoveryConfig {
        /// The SRV records of a DNS name.
        DnsSrv = "dns-srv" {
            /// A name such as `_shop._tcp.us-east.internal`. It is always absolute; the final dot
            /// is left out.
            name: String = { dns_name, required, example "_shop._tcp.us-east.internal" },
            /// DNS servers, asked in this order until one answers. If there are none, those of the
            /// system are used.
            resolvers: Vec<SocketAddr> = { socket_addrs, optional, example ["10.0.0.53:53"] },
        },
        /// The A and AAAA records of a DNS name. A node may have one record of each kind, and all
        /// nodes have the same port. If some nodes have only an A record and others only an AAAA
        /// record, set `initial_voters`: otherwise each kind could form the region alone.
        DnsA = "dns-a" {
            /// A name such as `tasks.shop`. It is always absolute, as above.
            name: String = { dns_name, required, example "tasks.shop" },
            /// The port of every node.
            port: u16 = { integer in 1..=65_535, required, example 7400 },
            /// DNS servers, as above.
            resolvers: Vec<SocketAddr> = { socket_addrs, optional, example ["10.0.0.53:53"] },
        },
        /// A fixed list of nodes.
        Fixed = "fixed" {
            /// The addresses of the nodes, at least one.
            nodes: Vec<HostPort> = {
                host_ports, required, example ["10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400"],
                missing r#"nodes = ["10.0.0.1:7400"]"#
            },
        },
    }
}

section! {
    /// `[singletons.NAME]`.
    pub struct SingletonConfig from SingletonKeys {
        /// The scope. The one that the regions have agreed on first stays in force. A node with
        /// another one in its file does not run the singleton (L20).
        scope: SingletonScope = { scope, default "global" },
        /// Regions where the singleton may run, in order of preference. The default is every region
        /// that is not a witness, ordered by name; one that was added later comes last.
        home: Vec<RegionName> = { names, derived, example ["us-east", "us-west"] },
        /// Whether the singleton returns to a preferred region.
        failback: Failback = { failback, default "manual" },
        /// How much longer an *expired* grant keeps others out, for stores that cannot check an
        /// epoch (L17).
        lock_delay: Duration = { duration in "0s"..="1m", default "0s", example "10s" },
        /// The reaction to an actor that outlasts its lease.
        overrun: Overrun = { overrun, default "abort-process" },
        /// How long a preferred region must have been healthy before the singleton returns to it.
        failback_after: Duration = { duration in "1s"..="24h", default "5m" },
        /// The regions of each place of keyed actors or children, in order of preference.
        places: PlaceRegions = { places, optional },
        /// Whether a name with `places` also has keys outside of any place.
        unplaced: bool = { boolean, default false, example true },
    } also {
        store: Option<StoreKind> = { store, optional },
        databases: Vec<StoreName> = { names, optional },
    }
}

const DISCOVERY: &str =
    r#"discovery = { method = "dns-srv", name = "_shop._tcp.us-east.internal" }"#;

/// The keys and the reader of one method of discovery.
#[derive(Clone, Copy)]
pub(super) struct MethodSchema {
    pub(super) keys: &'static [&'static str],
    read: fn(&Section) -> Option<DiscoveryConfig>,
}

/// Reads one method, or a list of several.
fn discovery(field: &Field) -> Option<Vec<DiscoveryConfig>> {
    let field = field.with_example(DISCOVERY);
    let items = match field.raw.value {
        Value::List(_) => field.non_empty_list()?,
        _ => vec![field],
    };
    let methods = items.into_iter().map(|item| {
        let section = item.section()?;
        let method = section.required("method", r#"method = "dns-srv""#)?;
        let method = word(&method, DiscoveryConfig::METHODS)?;
        section.allow_only(method.keys);
        (method.read)(&section)
    });
    // Collect into a `Vec` first, so that the entries after an invalid entry are read too, and all
    // problems are reported.
    methods.collect::<Vec<_>>().into_iter().collect()
}
