//! Names and numbers that the whole crate uses.
//!
//! All of them are plain values that are stored in logs and sent between nodes. This module knows
//! nothing of leases and draws no random numbers: the caller draws a new id and passes it in.
//!
//! - `name`: the checked names of clusters, regions, nodes and singletons.
//! - `host_port`: an address whose host may be a name.
//! - `shard`: the shard of a key, and the names of shards.
//! - `hash`: a hash that is the same in every build.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

mod hash;
mod host_port;
mod name;
mod shard;

pub use hash::{TextHash, hash, hash_bytes, mix};
pub use host_port::{HostPort, is_host_name};
pub use name::{ClusterName, NAME_BYTES_MAX, NameError, NodeName, RegionName, ResourceName};
pub use name::{DatabaseName, PlaceName};
pub use shard::{
    Part, SHARDS, ShardName, ShardSets, label_of, name_of, shard_of, short, unsharded,
};

/// Number of bits in a [`Ballot`] below the configuration version.
const BALLOT_BITS: u32 = 40;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty), $format:literal) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        $(#[$doc])*
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, $format, self.0)
            }
        }
    };
}

number! {
    /// Id of a region's Raft group. It is drawn at random when the group forms, so that a second
    /// group of the same region has another id.
    #[serde(rename = "GroupId")]
    RaftGroupId(u128), "{:032x}"
}
number! {
    /// Id of a process. Its first half is a hash of the node's name, so that a region can refuse a
    /// node that uses the id of another node. The second half is drawn at random when the process
    /// starts. No id is used again.
    ProcessId(u128), "{:032x}"
}
number! {
    /// Id of one uninterrupted history of a region's stored data. It is drawn at random when the
    /// region forms, and must change whenever the data is restored or starts afresh (L22).
    StoreGeneration(u128), "{:032x}"
}
number! {
    /// Version of the configuration, the set of regions that vote. It is 0 until the first common
    /// configuration is active.
    ConfigVersion(u32), "v{}"
}
number! {
    /// Number of an attempt to win a lease. Its high 24 bits are the configuration version.
    Ballot(u64), "{}"
}
number! {
    /// The ballot that won a lease. It grows from each holder to the next, so it is the fencing
    /// token.
    Epoch(u64), "{}"
}

impl FromStr for RaftGroupId {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let rule = "the 32 hexadecimal digits that the log shows";
        let number = u128::from_str_radix(text, 16).ok();
        let group = number.filter(|_| text.len() == 32).map(Self);
        group.ok_or(NameError { rule })
    }
}

impl ConfigVersion {
    /// The local configuration of a region, which lists that region alone.
    pub const LOCAL: Self = Self(0);
    /// The first common configuration of all regions.
    pub const FIRST: Self = Self(1);
}

impl ProcessId {
    /// Creates the id of a new process of `node` from a random number.
    pub fn new(node: &MemberName, random: u64) -> Self {
        Self((u128::from(node.digest()) << 64) | u128::from(random))
    }

    /// Whether this is the id of a process of `node`.
    pub fn belongs_to(self, node: &MemberName) -> bool {
        (self.0 >> 64) as u64 == node.digest()
    }

    /// Whether both are processes of the same node.
    pub fn is_of_the_node_of(self, other: Self) -> bool {
        self.0 >> 64 == other.0 >> 64
    }
}

impl Default for Ballot {
    fn default() -> Self {
        Self::floor(ConfigVersion::LOCAL)
    }
}

impl Ballot {
    /// Returns the lower limit of a configuration version's ballots. No attempt uses this ballot
    /// itself.
    pub const fn floor(version: ConfigVersion) -> Self {
        Self((version.0 as u64) << BALLOT_BITS)
    }

    /// Returns the configuration version of the ballot.
    pub const fn version(self) -> ConfigVersion {
        ConfigVersion((self.0 >> BALLOT_BITS) as u32)
    }

    /// Returns the next higher ballot.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl Epoch {
    /// Returns the ballot that won the lease.
    pub const fn ballot(self) -> Ballot {
        Ballot(self.0)
    }
}

impl From<Ballot> for Epoch {
    fn from(ballot: Ballot) -> Self {
        Self(ballot.0)
    }
}

/// Name of a node in the cluster: its region and its name there, as in `us-east/shop-0`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberName {
    /// The region.
    pub region: RegionName,
    /// The node's name, unique in the region.
    pub node: NodeName,
}

impl MemberName {
    fn digest(&self) -> u64 {
        let digest = ring::digest::digest(&ring::digest::SHA256, self.to_string().as_bytes());
        let first = digest.as_ref().first_chunk().copied();
        u64::from_be_bytes(first.unwrap_or_default())
    }
}

impl fmt::Display for MemberName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.region, self.node)
    }
}

impl FromStr for MemberName {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let rule = "REGION/NODE";
        let (region, node) = text.split_once('/').ok_or(NameError { rule })?;
        Ok(Self {
            region: RegionName::new(region)?,
            node: NodeName::new(node)?,
        })
    }
}

/// The regions that vote about a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Scope {
    /// All regions of the configuration; a majority decides.
    Global,
    /// Only this region votes, and the resource is one of its regional singletons.
    Region(RegionName),
    /// Only this region votes, and the resource is the membership of one of its nodes.
    Membership(RegionName),
}

/// Scope of a singleton's name: one instance in the cluster, or one in each region.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum SingletonScope {
    /// One instance in the cluster; `"global"` in the file.
    #[default]
    Global,
    /// One instance in each region; `"region"` in the file.
    Regional,
}

impl fmt::Display for SingletonScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Global => "global",
            Self::Regional => "regional",
        })
    }
}

impl Scope {
    /// Returns the scope of the singleton's name, or `None` for a membership.
    pub fn kind(&self) -> Option<SingletonScope> {
        match self {
            Self::Global => Some(SingletonScope::Global),
            Self::Region(_) => Some(SingletonScope::Regional),
            Self::Membership(_) => None,
        }
    }

    /// Returns the one region that votes, or `None` if all regions vote.
    pub fn region(&self) -> Option<&RegionName> {
        match self {
            Self::Global => None,
            Self::Region(region) | Self::Membership(region) => Some(region),
        }
    }

    /// Returns this scope's text as a prefix and a region's name. The keys of stored rows contain
    /// the same text.
    pub fn texts(&self) -> (&'static str, &str) {
        match self {
            Self::Global => ("global", ""),
            Self::Region(region) => ("region:", region.as_str()),
            Self::Membership(region) => ("membership:", region.as_str()),
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, region) = self.texts();
        write!(f, "{kind}{region}")
    }
}

/// Id of a resource that can be leased: a singleton or the membership of a node. Equal names in
/// different scopes are different resources.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ResourceId {
    /// The regions that vote about it.
    pub scope: Scope,
    /// Its name within the scope.
    pub name: ResourceName,
}

impl ResourceId {
    /// Returns the id of a global singleton.
    pub fn global(name: ResourceName) -> Self {
        Self {
            scope: Scope::Global,
            name,
        }
    }

    /// Returns the id of a singleton in one region.
    pub fn regional(region: RegionName, name: ResourceName) -> Self {
        Self {
            scope: Scope::Region(region),
            name,
        }
    }

    /// Returns the id of the membership of `node` in `region`.
    pub fn membership(region: RegionName, node: &NodeName) -> Self {
        Self {
            scope: Scope::Membership(region),
            name: node.into(),
        }
    }

    /// Returns the node whose membership this is, or `None` for a singleton.
    pub fn node(&self) -> Option<NodeName> {
        matches!(self.scope, Scope::Membership(_))
            .then(|| NodeName::new(self.name.as_str()).ok())
            .flatten()
    }
}

impl fmt::Display for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.scope, self.name)
    }
}

impl FromStr for ResourceId {
    type Err = NameError;

    /// Parses the output of [`Display`](fmt::Display), which nodes use to name a resource to each
    /// other.
    fn from_str(text: &str) -> Result<Self, NameError> {
        const RULE: &str = "global/NAME, region:REGION/NAME or membership:REGION/NODE";
        let (scope, name) = text.split_once('/').ok_or(NameError { rule: RULE })?;
        let name = ResourceName::new(name)?;
        let scope = match scope.split_once(':') {
            None if scope == "global" => Scope::Global,
            Some(("region", region)) => Scope::Region(RegionName::new(region)?),
            Some(("membership", region)) => Scope::Membership(RegionName::new(region)?),
            _ => return Err(NameError { rule: RULE }),
        };
        Ok(Self { scope, name })
    }
}

/// Lower limit of the ids that nodes get when they join. Such an id is this number plus the log
/// index of a blank entry. Initial voters are numbered from 1.
///
/// Each log index is committed once, so no id is assigned twice or equals that of an initial voter.
const ASSIGNED_ABOVE: u64 = 1 << 32;
/// The bit that marks the id of a *thin* replica, which keeps no records. No log index is large
/// enough to set this bit.
const THIN: u64 = 1 << 62;

/// Id of a replica in its Raft group. It is never used again (L22).
///
/// The id belongs to a data directory. A node whose disk was wiped is a new replica with a new id.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct RaftId(pub u64);

impl RaftId {
    /// Returns the id of the initial voter at `position`, from 0, in the order of names.
    pub const fn initial(position: u32) -> Self {
        Self(position as u64 + 1)
    }

    /// Returns the id that the blank log entry at `index` assigns.
    pub const fn assigned(index: u64) -> Self {
        Self(ASSIGNED_ABOVE + index)
    }

    /// Returns this id for a *thin* replica, which gets no records and never votes (K19).
    #[must_use]
    pub const fn thin(self) -> Self {
        Self(self.0 | THIN)
    }

    pub const fn is_thin(self) -> bool {
        self.0 & THIN != 0
    }
}

impl From<u64> for RaftId {
    fn from(id: u64) -> Self {
        Self(id)
    }
}

impl fmt::Display for RaftId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0 & !THIN).checked_sub(ASSIGNED_ABOVE) {
            Some(index) if self.is_thin() => write!(f, "thin+{index}"),
            Some(index) => write!(f, "r+{index}"),
            None => write!(f, "r{}", self.0),
        }
    }
}

/// Random id of one start of a replica from a disk that may have gone back in time (L26).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StartId(pub u64);

/// Name and address of a replica's node, as the Raft membership stores them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftNode {
    /// Name of the node.
    pub name: NodeName,
    /// Address of the node when it joined, as `host:port`. If the transport knows a newer address
    /// for the node's name, it uses that address instead.
    pub address: String,
}

impl fmt::Display for RaftNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.address)
    }
}

/// Required by openraft's test suite for storage, which ignores the value.
#[cfg(feature = "mutations")]
impl Default for RaftNode {
    fn default() -> Self {
        let name = NodeName::new("suite").expect("a plain word is a name");
        Self {
            name,
            address: String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_assigned_id_is_no_initial_one() {
        assert!((0..1_000).all(|position| RaftId::initial(position) < RaftId::assigned(0)));
        assert_eq!(RaftId::assigned(7).to_string(), "r+7");
        assert_eq!(RaftId::initial(0).to_string(), "r1");
    }

    #[test]
    fn a_process_id_belongs_to_one_node() {
        let [one, other] = ["east/shop-1", "east/shop-2"].map(|name| name.parse().unwrap());
        let process = ProcessId::new(&one, 7);
        assert!(process.belongs_to(&one) && !process.belongs_to(&other));
        assert_ne!(process, ProcessId::new(&one, 8));
        assert!("east".parse::<MemberName>().is_err() && "a/b/c".parse::<MemberName>().is_err());
    }

    #[test]
    fn a_ballot_carries_its_configuration_version() {
        let ballot = Ballot::floor(ConfigVersion(3)).next();
        assert_eq!(ballot.version(), ConfigVersion(3));
    }

    #[test]
    fn a_node_and_a_singleton_of_one_name_never_meet() {
        let region = RegionName::new("east").unwrap();
        let node = NodeName::new("billing").unwrap();
        let membership = ResourceId::membership(region.clone(), &node);
        assert_ne!(
            membership,
            ResourceId::regional(region, ResourceName::new("billing").unwrap())
        );
        assert_eq!(membership.node(), Some(node));
        assert_eq!(membership.to_string(), "membership:east/billing");
    }

    #[test]
    fn a_resource_is_read_as_it_is_written() {
        let (region, name) = (
            RegionName::new("east").unwrap(),
            ResourceName::new("shop.till").unwrap(),
        );
        for resource in [
            ResourceId::global(name.clone()),
            ResourceId::regional(region.clone(), name),
            ResourceId::membership(region, &NodeName::new("east-1").unwrap()),
        ] {
            assert_eq!(resource.to_string().parse(), Ok(resource));
        }
        for bad in [
            "",
            "till",
            "/till",
            "global/",
            "global:east/till",
            "region/till",
            "region:/till",
            "region:east/",
            "region:east/a/b",
            "zone:east/till",
        ] {
            assert!(bad.parse::<ResourceId>().is_err(), "{bad}");
        }
    }
}
