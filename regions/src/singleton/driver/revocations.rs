//! Keeps this node's table of revocations up to date (Z8): with its own access file, and with the
//! tables of the members whose notes have a digest that is new to this node.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::FutureExt as _;
use quorate::host::erased;
use tokio::task::JoinHandle;

use crate::access::WatchedAccess;
use crate::config::HostPort;

use super::calls::NodeCalls;

pub(super) struct RevocationExchange {
    access: WatchedAccess,
    /// The digests of the tables that this node has merged, as long as a member publishes them.
    merged: BTreeSet<u64>,
    /// The address that was asked last. Members take turns, so that a silent one hides no other.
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
