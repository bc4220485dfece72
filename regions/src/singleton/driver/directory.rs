//! The actor that tells programs outside of the cluster where its nodes and singletons are.

use quorate::prelude::*;
use tokio::sync::mpsc;

use crate::id::{ConfigVersion, HostPort, NodeName, RegionName};
use crate::report::{MemberNote, MemberStatus};

use super::event::Event;

/// The name under which each node registers its directory, in the system of the application.
pub(crate) static DIRECTORY: Name<Directory> = Name::new("quorate.directory");

/// A node in its wire format.
#[message]
pub(crate) struct ListedMember {
    region: String,
    node: String,
    draining: bool,
    address: Option<String>,
}

impl From<MemberStatus> for ListedMember {
    fn from(member: MemberStatus) -> Self {
        Self {
            region: member.region.into(),
            node: member.node.into(),
            draining: member.draining,
            address: member.address.map(|address| address.to_string()),
        }
    }
}

impl ListedMember {
    /// Returns `None` when a name is not valid.
    pub(crate) fn into_status(self) -> Option<MemberStatus> {
        Some(MemberStatus {
            region: RegionName::new(&self.region).ok()?,
            node: NodeName::new(&self.node).ok()?,
            draining: self.draining,
            address: self.address.as_deref().and_then(HostPort::parse),
            problems: Vec::new(),
            weight: None,
            note: MemberNote::default(),
        })
    }
}

/// Answers from this node's view of the cluster.
#[actor(mailbox = 1024)]
pub(crate) struct Directory {
    manager: mpsc::Sender<Event>,
}

#[actor(name = "quorate-regions::Directory")]
impl Directory {
    #[init]
    fn new(manager: mpsc::Sender<Event>) -> Self {
        Self { manager }
    }

    /// Returns the live nodes of the cluster.
    pub(crate) async fn members(&mut self) -> Vec<ListedMember> {
        let status = Event::ask(&self.manager, Event::Status).await;
        let members = status.into_iter().flat_map(|status| status.members);
        members.map(ListedMember::from).collect()
    }

    /// Returns the epoch and the address of a singleton's holder, if this node knows them.
    pub(crate) async fn locate(&mut self, resource: String) -> Option<(u64, String)> {
        let resource = resource.parse().ok()?;
        let locate = |done| Event::Locate(resource, done);
        let (epoch, address) = Event::ask(&self.manager, locate).await??;
        Some((epoch.0, address.to_string()))
    }

    /// Returns whether this node's region votes in a cluster.
    pub(crate) async fn votes(&mut self) -> bool {
        let status = Event::ask(&self.manager, Event::Status).await;
        status.is_some_and(|status| {
            let is_listed = status.regions.iter().any(|it| it.region == status.region);
            is_listed && status.config >= ConfigVersion::FIRST
        })
    }
}
