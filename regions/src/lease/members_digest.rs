//! A digest of a region's member table, so that a table which has not changed is not sent again.
//!
//! It works as an entity tag does in HTTP. A node puts the digest of its table in place of the
//! sequence number of its request. An earlier release ignores that number, and sends the table.
//! A node of an earlier release sends no digest, and so never gets an answer that it cannot read.

use crate::id::{ProcessId, hash_bytes};

use super::message::{MemberRow, Seq};
use super::op::{Op, OpKind};
use super::time::Time;

/// Set in each digest. No sequence number counts so far.
const DIGEST_BIT: u64 = 1 << 63;

/// Returns the number with which a node that has these `members` asks for the next table.
pub fn members_digest(members: &[MemberRow]) -> Seq {
    // Only a sequence without a length has no encoding.
    let bytes = postcard::to_stdvec(members).unwrap_or_default();
    Seq(hash_bytes(&bytes) | DIGEST_BIT)
}

/// The digest of the table that a replica has built last. It saves building that table again.
#[derive(Debug, Clone)]
pub(super) struct LastTable {
    digest: Seq,
    /// The first expiry of a live membership, unless it is renewed.
    until: Time,
    /// The members that a renewal would make live.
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

    /// Returns whether `op` surely leaves the table as it is.
    pub(super) fn outlasts(&self, op: &Op) -> bool {
        op.kind == OpKind::Renew && !self.expired.contains(&op.process)
    }
}
