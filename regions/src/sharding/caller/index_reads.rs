//! Sends the read of an index to each node that holds some of its shards (X6).
//!
//! A request goes to one shard of a node, and that shard answers for the others. Shards that have
//! moved meanwhile are missing from the answer, and are asked for again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all, try_join_all};
use quorate::host::{erased, node_of};
use quorate::{ActorRef, CallError};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use crate::persistence::{IndexAnswer, IndexRead, Interruption};
use crate::sharding::shard::Shard;

use super::error::ReadError;
use super::records::{NamedRecords, read};
use super::upgrade;

/// The silence after which a node counts as lost. A read that needs all rows goes on waiting.
const SILENCE_MAX: Duration = Duration::from_secs(1);
/// The pause before each request by which a read checks that a slow node still answers.
const PROBE_PAUSE: Duration = Duration::from_millis(250);

type IndexAnswers = Result<Vec<IndexAnswer>, Interruption<ReadError>>;

/// The shards of one name whose holders a read has found to be lost.
pub(super) struct LostShards {
    is_lost: Box<[AtomicBool]>,
    /// Has one permit, so that many reads begin only one search for new holders.
    search: Arc<Semaphore>,
}

impl LostShards {
    pub(super) fn none_of(shards: usize) -> Self {
        Self {
            is_lost: (0..shards).map(|_| AtomicBool::new(false)).collect(),
            search: Arc::new(Semaphore::new(1)),
        }
    }

    fn has(&self, shard: u8) -> bool {
        self.is_lost[usize::from(shard)].load(Ordering::Relaxed)
    }

    fn note(&self, shards: &[u8], is_lost: bool) {
        for flag in shards
            .iter()
            .filter_map(|it| self.is_lost.get(usize::from(*it)))
        {
            flag.store(is_lost, Ordering::Relaxed);
        }
    }

    /// Probes holders in the background, because a ref looks for its new holder only while a
    /// request waits for it.
    fn search(&self, holders: Vec<ActorRef<Shard>>, request: &IndexRead) {
        if !holders.is_empty()
            && let Ok(permit) = Arc::clone(&self.search).try_acquire_owned()
        {
            let probes = holders.into_iter().map(|it| answers(it, request.clone()));
            tokio::spawn(erased(join_all(probes).map(|_| drop(permit))));
        }
    }
}

impl NamedRecords {
    /// Returns one answer for each shard of `request`, or for several of them. Unless the request
    /// needs a complete index, the shards of lost nodes have none.
    pub(in crate::sharding) fn read_index(
        &self,
        request: IndexRead,
    ) -> BoxFuture<'_, IndexAnswers> {
        Box::pin(async move {
            let reads = self.by_node(&request).await.into_iter().map(|shards| {
                self.read_from_node(IndexRead {
                    shards,
                    ..request.clone()
                })
            });
            Ok(try_join_all(reads).await?.into_iter().flatten().collect())
        })
    }

    /// Groups the shards by the nodes to which their refs lead.
    async fn by_node(&self, request: &IndexRead) -> Vec<Vec<u8>> {
        let (mut nodes, mut unknown) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        let mut lost = Vec::new();
        for shard in request.shards.iter().copied() {
            let holder = self.holder(shard);
            if !request.range.needs_complete && self.lost.has(shard) && !ActorRef::is_alive(holder)
            {
                lost.push(holder.clone());
            } else if let Some(node) = node_of(holder).now_or_never() {
                nodes.entry(node).or_default().push(shard);
            } else {
                unknown.push(shard);
            }
        }
        self.lost.search(lost, request);
        let searches = unknown.into_iter().map(|shard| {
            timeout(SILENCE_MAX, node_of(self.holder(shard))).map(move |found| (shard, found))
        });
        let mut unplaced = Vec::new();
        for (shard, found) in join_all(searches).await {
            match found {
                Ok(node) => nodes.entry(node).or_default().push(shard),
                Err(_) => unplaced.push(shard),
            }
        }
        let mut groups: Vec<_> = nodes.into_values().collect();
        if !request.range.needs_complete {
            self.lost.note(&unplaced, true);
        } else if !unplaced.is_empty() {
            groups.push(unplaced);
        }
        groups
    }

    /// Asks the node of the first shard, and then the nodes of the shards that it does not hold.
    async fn read_from_node(&self, mut request: IndexRead) -> IndexAnswers {
        let holder = self.holder(request.shards[0]);
        let asking = async {
            match read(|timeout| holder.index_rows(request.clone()).timeout(timeout)).await {
                Err(ReadError::OldRelease) => {
                    upgrade::read_each_shard(self.holders(), request.clone()).await
                }
                answer => answer,
            }
        };
        let answer: Option<IndexAnswer> = tokio::select! {
            biased;
            answer = asking => answer.map_err(Interruption::Failed)?,
            () = until_silent(holder, &request), if !request.range.needs_complete => {
                self.lost.note(&request.shards, true);
                return Ok(Vec::new());
            }
        };
        let answer = answer.ok_or(Interruption::Incomplete)?;
        self.lost.note(&answer.shards, false);
        request.shards.retain(|it| !answer.shards.contains(it));
        let mut answers = vec![answer];
        if !request.shards.is_empty() {
            answers.extend(self.read_index(request).await?);
        }
        Ok(answers)
    }

    fn holder(&self, shard: u8) -> &ActorRef<Shard> {
        &self.holders()[usize::from(shard)]
    }
}

/// Completes when a holder does not answer even a request for no rows. A timeout of the read itself
/// would drop the rows of a node that only has much to read.
async fn until_silent(holder: &ActorRef<Shard>, request: &IndexRead) {
    loop {
        sleep(PROBE_PAUSE).await;
        if !answers(holder.clone(), request.clone()).await {
            return;
        }
    }
}

/// Returns whether a holder answers a request for no rows in time.
async fn answers(holder: ActorRef<Shard>, request: IndexRead) -> bool {
    let probe = IndexRead {
        limit: 0,
        only_counts: false,
        ..request
    };
    !matches!(
        holder.index_rows(probe).timeout(SILENCE_MAX).await,
        Err(CallError::Timeout | CallError::NodeDown)
    )
}
