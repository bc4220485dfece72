//! The gate that a node passes before it runs actors with saved data (K18). The next release
//! deletes this folder, and the field `is_gated` of the singleton manager.
//!
//! A node of 0.1.3 could not handle such data, so it must not win the next lease. A region that
//! 0.1.4 leads refuses it a regional lease once the region writes the baseline, and a global lease
//! once the region also has the *proofs*: two empty shards with reserved names. A holder of 0.1.4
//! needs the same proofs before it uses rows or durable calls.
//!
//! A lease needs a majority of its regions, so the gate opens when a majority refuses.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate::host::Mutex;

use crate::backoff::Backoff;
use crate::format::FormatVersion;
use crate::id::{Epoch, RegionName, ResourceId, ResourceName, Scope};
use crate::lease::{Binding, majority};
use crate::records::{RecordOp, RecordReply, ShardOp, ShardRead};

use super::store::QuorumStore;

/// The names of the proofs. A read of the second makes a leader of 0.1.4 try to change its format.
const PROOFS: [&str; 2] = ["quorate.format-4", "quorate.format-6"];
/// The pauses before a region is asked again.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

/// The gate for the names of one scope.
pub(crate) struct Gate {
    store: QuorumStore,
    /// Any resource of the scope.
    resource: ResourceId,
    /// The regions that write an older format, while the gate is closed.
    old: Mutex<BTreeSet<RegionName>>,
}

impl Gate {
    pub(crate) fn new(store: QuorumStore, resource: ResourceId) -> Self {
        Self {
            store,
            resource,
            old: Mutex::default(),
        }
    }

    /// Completes when the gate is open.
    pub(crate) async fn open(&self) {
        let mut config = self.store.watch_config();
        loop {
            config.mark_unchanged();
            let voters = self.store.voters(&self.resource).await;
            let needed = majority(voters.len());
            let regions = voters.iter().map(|(region, it)| self.prepare(region, *it));
            let prepared = regions
                .collect::<FuturesUnordered<_>>()
                .take(needed)
                .count();
            tokio::select! {
                biased;
                true = async { prepared.await == needed } => break,
                _ = config.changed() => self.old.lock().clear(),
            }
        }
        self.old.lock().clear();
    }

    /// Returns the way out, if a region keeps the gate closed.
    pub(crate) fn problem(&self) -> Option<String> {
        let old = self.old.lock();
        let region = old.first()?;
        Some(format!(
            "it runs no actor with saved data, because the region {region} cannot change to format {} while one of its voters is down or older than 0.1.4; start that voter with 0.1.4, or upgrade one node of {region}",
            FormatVersion::BASELINE
        ))
    }

    /// Completes when a region refuses the leases of this scope to nodes of 0.1.3.
    async fn prepare(&self, region: &RegionName, binding: Binding) {
        let mut backoff = BACKOFF;
        loop {
            let proofs = PROOFS.map(|name| self.prove(region, binding, name));
            if join_all(proofs).await == [true; 2] {
                return;
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Returns whether a region writes the baseline, and has a proof if the scope needs it.
    async fn prove(&self, region: &RegionName, binding: Binding, name: &str) -> bool {
        let proof = ResourceId::global(ResourceName::new(name).expect("the name is valid"));
        let is_proved = async |op| {
            let reply = self.store.ask(region.clone(), binding, op).await?;
            Some(matches!(reply, RecordReply::Summary(it) if it.fence.is_some()))
        };
        let found = is_proved(RecordOp::Read(proof.clone(), None, ShardRead::Summary)).await;
        let format = self.store.remotes().get(region).and_then(|it| it.format());
        if format.is_some_and(|it| it < FormatVersion::BASELINE) {
            self.old.lock().insert(region.clone());
            return false;
        }
        self.old.lock().remove(region);
        match found {
            Some(false) if self.resource.scope == Scope::Global => {
                is_proved(RecordOp::Write(proof, Epoch(1), ShardOp::Open(0))).await == Some(true)
            }
            found => found.is_some(),
        }
    }
}
