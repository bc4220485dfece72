//! Replays the open workflows of a shard in the background when this node gets the shard. So a
//! program that no longer fits them shows that soon, and not only at their next events (Y13).

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate::durable::TableKey;
use tokio::sync::Semaphore;
use tokio::time::sleep;

use super::summary::{ENDED, OPEN};
use super::{WorkflowActor, metrics};
use crate::mutations::Mutation;
use crate::sharding::{IndexQuery, KeyedActors};
use crate::workflow_orders::Ending;

/// The time that a new holder first leaves to its callers. It also lets the shards of a rolling
/// deploy settle.
const START_DELAY: Duration = Duration::from_secs(20);
/// The pause after each workflow. The actors stay in memory for 10 s, so it bounds their number.
const PAUSE: Duration = Duration::from_millis(2);
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const PAGE_ROWS: usize = 256;

/// The checks of one kind of workflows on this node.
pub(crate) struct Rechecks {
    kind: &'static str,
    /// Lets only a few shards replay a workflow at a time.
    turns: Semaphore,
}

impl Rechecks {
    pub(crate) fn new(kind: &'static str) -> Arc<Self> {
        let turns = Semaphore::new(4);
        Arc::new(Self { kind, turns })
    }

    /// Returns the work for a shard that this node has got. `actors` returns those of its place.
    pub(crate) fn of_shard(
        self: Arc<Self>,
        actors: impl FnOnce() -> KeyedActors<WorkflowActor> + Send + 'static,
        shard: usize,
    ) -> BoxFuture<'static, ()> {
        metrics::register(self.kind);
        Box::pin(async move {
            sleep(START_DELAY).await;
            if Mutation::RechecksNothing.is_planted() {
                return;
            }
            let (actors, failed) = (actors(), Ending::FailedAfterCommit as u8);
            // The status learns of these failures only from their actors.
            let failed = || actors.index(ENDED).range((failed, 0)..=(failed, u64::MAX));
            self.check_all(&actors, &|| failed().in_shard(shard)).await;
            (self.check_all(&actors, &|| actors.index(OPEN).get(&0).in_shard(shard))).await;
        })
    }

    async fn check_all<K: TableKey + quorate::host::BorrowedKey + Send + Sync>(
        &self,
        actors: &KeyedActors<WorkflowActor>,
        rows: &(dyn Fn() -> IndexQuery<K, ()> + Sync),
    ) {
        let mut last = None::<(K, String)>;
        loop {
            let mut query = rows().limit(PAGE_ROWS);
            if let Some((key, id)) = &last {
                query = query.after(key, id);
            }
            let Ok(page) = query.await else {
                sleep(RETRY_PAUSE).await;
                continue;
            };
            let is_last = page.len() < PAGE_ROWS;
            for row in page {
                self.check(actors, &row.actor).await;
                last = Some((row.key, row.actor));
            }
            if is_last {
                return;
            }
        }
    }

    /// Has one workflow replayed. If its actor keeps failing, the status reports that instead.
    async fn check(&self, actors: &KeyedActors<WorkflowActor>, id: &str) {
        for _ in 0..3 {
            let turn = self.turns.acquire().await;
            let reply = actors.get(id).recheck().await;
            sleep(PAUSE).await;
            drop(turn);
            if reply.is_ok() {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}
