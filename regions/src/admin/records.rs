//! Answers about records: how many each name has, how full the disks are, and which keys exist.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::id::name_of;
use crate::replica::DiskRoom;
use crate::report::printable;
use crate::sharding::{KeyAction, KeyCursor, NameUsage, NamedRecords, ReadError};

use super::names;
use super::node::{AdminNode, AdminReply, CONFLICT, NO_ANSWER, NOT_FOUND, json};

/// Time limit for each request that collects the number and size of records, or disk usage. A
/// silent node must not delay the status.
const USAGE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the amounts are cached. Collecting them costs one request for each shard.
const USAGE_AGE_MAX: Duration = Duration::from_secs(1);
/// The most keys in one answer.
const PAGE_KEYS: usize = 4_096;
/// The records of all names of a node.
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonRecords {
    pub(crate) names: Vec<JsonName>,
    /// The fullest voter of each region, the fullest region first.
    pub(crate) disks: Vec<JsonDisk>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonName {
    pub(crate) name: String,
    #[serde(flatten)]
    pub(crate) usage: NameUsage,
}

/// See [`DiskRoom`].
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonDisk {
    pub(crate) region: String,
    pub(crate) node: String,
    pub(crate) used_bytes: u64,
    pub(crate) room_bytes: u64,
    pub(crate) percent: u64,
}

impl AdminNode {
    /// Returns the amounts of records and the fullest disks, from the cache if that is recent.
    pub(super) async fn records(&self) -> AdminReply {
        let mut last = self.last_records.lock().await;
        if let Some((_, text)) = last.as_ref().filter(|it| it.0.elapsed() < USAGE_AGE_MAX) {
            return Ok(text.clone());
        }
        let names = self.parts()?.names.iter();
        let names = names.map(async |it| JsonName {
            name: full_name(it),
            usage: it.usage(USAGE_TIMEOUT).await,
        });
        let (names, disks) = tokio::join!(join_all(names), self.fullest_disks());
        let disks = disks?;
        let text = json(&JsonRecords { names, disks })?;
        *last = Some((Instant::now(), text.clone()));
        Ok(text)
    }

    /// Returns the disk usage of this node's replica, or `None` if the replica does not run.
    pub(super) fn disk(&self) -> Option<JsonDisk> {
        let node = self.parts().ok()?;
        let room: DiskRoom = self.replica()?.room();
        Some(JsonDisk {
            region: node.name.region.to_string(),
            node: node.name.node.to_string(),
            used_bytes: room.used,
            room_bytes: room.available().saturating_sub(room.reserve),
            percent: room.percent(),
        })
    }

    async fn fullest_disks(&self) -> Result<Vec<JsonDisk>, (u16, String)> {
        let status = self.shared_status().await?;
        let regions = status.regions.iter().filter(|it| it.answers);
        let fullest = regions.map(async |region| {
            let voters = region.voters.iter().filter(|it| it.answers);
            let disks = voters.map(|it| self.disk_of(format!("{}/{}", region.region, it.node)));
            let disks = join_all(disks).await.into_iter().flatten();
            disks.max_by_key(|it| it.percent)
        });
        let mut disks: Vec<_> = join_all(fullest).await.into_iter().flatten().collect();
        disks.sort_by_key(|it| (std::cmp::Reverse(it.percent), it.room_bytes));
        Ok(disks)
    }

    async fn disk_of(&self, node: String) -> Option<JsonDisk> {
        let ask = async {
            match self.inspector_of(&node).await.ok()? {
                Some(other) => serde_json::from_str(&other.disk().await.ok()?.ok()?).ok()?,
                None => self.disk(),
            }
        };
        tokio::time::timeout(USAGE_TIMEOUT, ask).await.ok()?
    }

    /// Returns the next keys of a name. The list is empty after the last key.
    pub(super) async fn keys(&self, name: &str, prefix: &str, after: Option<&str>) -> AdminReply {
        let mut cursor = KeyCursor::new(Ok(self.records_of(name)?.clone()), prefix, after);
        let mut keys = Vec::new();
        while keys.len() < PAGE_KEYS
            && let Some(key) = cursor.next().await.map_err(|it| unread(&it))?
        {
            keys.push(key);
        }
        json(&keys)
    }

    /// Carries out an action on one key. Returns the name with its scope.
    pub(super) async fn act_on_key(&self, name: &str, key: &str, action: KeyAction) -> AdminReply {
        let records = self.records_of(name)?;
        let acted = records.act(key, action).await;
        acted.map_err(|why| (CONFLICT, printable(&why)))?;
        Ok(full_name(records))
    }

    /// Finds the keyed actors or the cluster supervisor that an operator has named.
    pub(super) fn records_of(&self, name: &str) -> Result<&NamedRecords, (u16, String)> {
        let all = &self.parts()?.names;
        let name = names::find(&all.iter().map(full_name).collect(), name)?;
        let found = all.iter().find(|it| full_name(it) == name);
        found.ok_or((NOT_FOUND, name))
    }

    pub(super) async fn accept_loss(&self, name: &str) -> AdminReply {
        let records = self.records_of(name)?;
        let (name, accepted) = (full_name(records), records.accept_loss().await);
        let shards = accepted.map_err(|it| unread(&it))?;
        Ok(format!(
            "shards of {name} that go on with what their database has left: {shards}"
        ))
    }
}

/// Returns the name with its scope.
pub(super) fn full_name(records: &NamedRecords) -> String {
    name_of(&records.shards()[0])
}

pub(super) fn unread(error: &ReadError) -> (u16, String) {
    (NO_ANSWER, error.to_string())
}
