//! [`OwnLeader`]: passes the record requests of this node to its replica, if that replica leads.
//!
//! The request needs no encoding, and no task on the replica's thread. The checks are those of
//! [`Voter::records`](super::voter::Voter::records).

use crate::id::MemberName;
use crate::records::RecordRequest;
use crate::replica::Replica;

use super::voter::{OwnReplica, may_access, records_of};

/// The replica of this node, and the name under which the node asks it.
#[derive(Clone)]
pub(crate) struct OwnLeader {
    pub(crate) node: MemberName,
    pub(crate) replica: OwnReplica,
}

impl OwnLeader {
    /// Returns the replica if it leads, and this node may make the request.
    pub(super) fn for_request(&self, request: &RecordRequest) -> Option<Replica> {
        let may_ask = |op| may_access(&self.node, records_of(op));
        let replica = self.replica.borrow().clone()?;
        (replica.check_leads().is_ok() && request.ops.iter().all(may_ask)).then_some(replica)
    }
}
