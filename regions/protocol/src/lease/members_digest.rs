//! A digest of a region's member table, so that a table which has not changed is not sent again.
//!
//! The digest works like an entity tag in HTTP. A node sends the digest of its table in place of
//! the sequence number of its request. This is compatible with earlier releases: an old region does
//! not interpret that number, and always sends the table. An old node sends no digest, and so never
//! gets the answer `SameMembers`, which it could not decode.

use crate::id::{ProcessId, hash_bytes};

use super::message::{MemberRow, Seq};
use super::op::{Op, OpKind};
use super::time::Time;

/// A bit that is set in every digest. Real sequence numbers never get this high, so they cannot be
/// mistaken for a digest.
const DIGEST_BIT: u64 = 1 << 63;

/// Returns the digest of `members`, which a node sends as the sequence number of its next request
/// for the member table.
pub fn members_digest(members: &[MemberRow]) -> Seq {
    // Encoding cannot fail here: it fails only for a sequence of unknown length.
    let bytes = postcard::to_stdvec(members).unwrap_or_default();
    Seq(hash_bytes(&bytes) | DIGEST_BIT)
}

/// The digest of the member table that a replica built last. While the digest is current, the
/// replica need not build the table again to answer a node that already has it.
#[derive(Debug, Clone)]
pub(super) struct LastTable {
    digest: Seq,
    /// The time at which the first live membership expires unless it is renewed.
    until: Time,
    /// The members that have expired. A renewal by one of them would change the table.
    expired: Vec<ProcessId>,
}

impl LastTable {
    pub(super) fn new(members: &[MemberRow], until: Time) -> Self {
        let expired = members.iter().filter(|it| !it.live);
        Self {
            digest: members_digest(members),
            until,
            expired: expired.map(|it| it.process).collect(),
        }
    }

    pub(super) fn digest(&self) -> Seq {
        self.digest
    }

    /// Returns whether a table that is built at `now` would be the same.
    pub(super) fn is_current(&self, now: Time) -> bool {
        now < self.until
    }

    /// Returns whether `op` is certain to leave the table unchanged.
    pub(super) fn outlasts(&self, op: &Op) -> bool {
        op.kind == OpKind::Renew && !self.expired.contains(&op.process)
    }
}
