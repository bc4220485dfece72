//! Keeps this node's table of revoked credentials up to date (Z8), from its own access file and
//! from the tables of other members. Each member publishes a digest of its table, and this node
//! fetches a table whose digest it has not seen yet.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::FutureExt as _;
use quorate::host::erased;
use tokio::task::JoinHandle;

use crate::access::WatchedAccess;
use crate::id::HostPort;

use super::calls::NodeCalls;

pub(super) struct RevocationExchange {
    access: WatchedAccess,
    /// The digests of the tables that this node has merged. A digest is kept for as long as a
    /// member publishes it.
    merged: BTreeSet<u64>,
    /// The address that was asked last. The members are asked in rotation, so that a silent member
    /// does not keep this node from asking the others.
    asked: Option<HostPort>,
    /// The one update under way. Its result is the digest of the table that it has merged.
    update: Option<JoinHandle<Option<u64>>>,
}

impl RevocationExchange {
    pub(super) fn new(access: WatchedAccess) -> Self {
        Self {
            access,
            merged: BTreeSet::new(),
            asked: None,
            update: None,
        }
    }

    /// Begins the next update, if one is needed. `digests` are those of the live members' tables.
    pub(super) fn review(&mut self, mut digests: BTreeMap<HostPort, u64>, calls: &NodeCalls) {
        if let Some(update) = &mut self.update {
            let Some(result) = update.now_or_never() else {
                return;
            };
            self.merged.extend(result.ok().flatten());
            self.update = None;
        }
        let published: BTreeSet<u64> = digests.values().copied().collect();
        self.merged.insert(self.access.revocations().digest);
        self.merged.retain(|it| published.contains(it));
        digests.retain(|_, digest| !self.merged.contains(digest));
        let mut later = digests.keys().filter(|it| Some(*it) > self.asked.as_ref());
        self.asked = later.next().or(digests.keys().next()).cloned();
        if self.asked.is_none() && !self.access.has_unsaved_revocations() {
            return;
        }
        let access = self.access.clone();
        let fetching = self.asked.clone().map(|it| calls.revocations_of(it));
        self.update = Some(tokio::spawn(erased(async move {
            if access.has_unsaved_revocations() {
                access.change_revocations(|_| {}).await;
            }
            Some(access.merge_revocations(fetching?.await?).await)
        })));
    }
}

impl Drop for RevocationExchange {
    fn drop(&mut self) {
        if let Some(update) = &self.update {
            update.abort();
        }
    }
}
