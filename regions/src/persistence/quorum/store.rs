//! The regions as one store of records, for all shards of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::durable::{SaveError, Storing};
use quorate::host::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};

use crate::id::{Epoch, RegionName, ResourceId};
use crate::lease::{Binding, RegionSet, Time, Timing};
use crate::os::clock::HostClock;
use crate::persistence::{RecordStore, ShardStore, stored};
use crate::records::{
    OpAnswer, Order, Record, RecordOp, RecordReply, RepairBudget, ShardHolder, ShardRead,
    ShardUsage, WallTime,
};
use crate::rpc::RemoteRegions;

use super::link::{RegionLink, adopt};
use super::shard::QuorumShard;
use super::spare::SpareRegions;

/// Operations above this size have links and sessions of their own, so that they delay no others.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// The records in the regions. Clones share their links.
#[derive(Clone)]
pub(crate) struct QuorumStore(Arc<Shared>);

/// The kinds of operations that have links and sessions of their own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Traffic {
    Small,
    Large,
    Repairs,
}

struct Shared {
    own: RegionName,
    timing: Timing,
    clock: HostClock,
    runtime: Handle,
    config: watch::Sender<Option<RegionSet>>,
    /// The connections for each kind of [`Traffic`].
    remotes: [Arc<RemoteRegions>; 3],
    /// The links to each region that has ever voted.
    links: Mutex<BTreeMap<(RegionName, Traffic), Arc<RegionLink>>>,
    spare: Arc<SpareRegions>,
    budget: RepairBudget,
    backlog: Mutex<BTreeMap<RegionName, u64>>,
}

impl QuorumStore {
    /// Creates the store on the present runtime. Requests wait for [`adopt`](Self::adopt).
    pub(crate) fn new(
        own: RegionName,
        timing: Timing,
        clock: HostClock,
        remotes: [Arc<RemoteRegions>; 3],
    ) -> Self {
        Self(Arc::new(Shared {
            spare: Arc::new(SpareRegions::new(own.clone())),
            own,
            timing,
            clock,
            runtime: Handle::current(),
            config: watch::Sender::default(),
            remotes,
            links: Mutex::default(),
            budget: RepairBudget::default(),
            backlog: Mutex::default(),
        }))
    }

    /// Returns the connections that the first operations of a shard use.
    pub(crate) fn remotes(&self) -> Arc<RemoteRegions> {
        Arc::clone(&self.0.remotes[0])
    }

    /// Adopts a configuration of the regions, if it is newer than the known one. The store also
    /// learns newer configurations from the regions' answers.
    pub(crate) fn adopt(&self, config: &RegionSet) {
        adopt(&self.0.config, config);
    }

    /// Returns the regions that this node repairs, each with the number of records left to compare.
    pub(crate) fn backlog(&self) -> BTreeMap<RegionName, u64> {
        self.0.backlog.lock().clone()
    }

    /// Replaces the share of one shard in the [`backlog`](Self::backlog).
    pub(super) fn change_backlog(&self, old: &[(RegionName, u64)], new: &[(RegionName, u64)]) {
        let mut sums = self.0.backlog.lock();
        let old = old
            .iter()
            .map(|(region, it)| (region.clone(), it.wrapping_neg()));
        for (region, change) in old.chain(new.iter().cloned()) {
            let sum = sums.entry(region).or_default();
            *sum = sum.wrapping_add(change);
        }
    }

    /// Returns the usage figures of a shard in the nearest region.
    pub(in crate::persistence) async fn usage(
        &self,
        shard: &ResourceId,
        due_by: WallTime,
        late_by: WallTime,
    ) -> Option<ShardUsage> {
        match self
            .ask_nearby(shard, ShardRead::Usage { due_by, late_by })
            .await?
        {
            RecordReply::Usage(usage) => Some(usage),
            _ => None,
        }
    }

    async fn ask_nearby(&self, shard: &ResourceId, question: ShardRead) -> Option<RecordReply> {
        let voters = self.voters(shard).await.into_iter();
        let (region, binding) = voters.min_by_key(|(region, _)| *region != self.0.own)?;
        let op = RecordOp::Read(shard.clone(), None, question);
        self.ask(region, binding, op).await
    }

    pub(super) async fn voters(&self, shard: &ResourceId) -> Vec<(RegionName, Binding)> {
        let mut watched = self.watch_config();
        let known = watched.wait_for(Option::is_some).await;
        let known = known.ok().and_then(|it| it.clone());
        let voters = known.iter().flat_map(|known| {
            let config = known.version;
            let voters = known.voters(shard);
            voters.map(move |(name, group)| (name.clone(), Binding { config, group }))
        });
        voters.collect()
    }

    /// Returns the reply of a region; `None` if there is none, or if the region is in a recovery
    /// and so may lack records.
    pub(super) async fn ask(
        &self,
        region: RegionName,
        binding: Binding,
        op: RecordOp,
    ) -> Option<RecordReply> {
        let (answer, answered) = oneshot::channel();
        self.send(&region, binding, op, false, |it| drop(answer.send(it)));
        let answer = answered.await.ok()??;
        (!answer.is_recovering).then_some(answer.reply)
    }

    /// Sends an operation. `on_answer` is called once, and perhaps before this returns.
    pub(super) fn send(
        &self,
        region: &RegionName,
        binding: Binding,
        op: RecordOp,
        is_repair: bool,
        on_answer: impl FnOnce(Option<OpAnswer>) + Send + 'static,
    ) {
        let traffic = match op.size() {
            _ if is_repair => Traffic::Repairs,
            ..=SMALL_BYTES_MAX => Traffic::Small,
            _ => Traffic::Large,
        };
        let link = self.link(region, traffic);
        link.send(binding, op, Box::new(on_answer));
    }

    fn link(&self, region: &RegionName, traffic: Traffic) -> Arc<RegionLink> {
        let shared = &*self.0;
        let mut links = shared.links.lock();
        let link = links.entry((region.clone(), traffic)).or_insert_with(|| {
            let (runtime, remotes) = (
                shared.runtime.clone(),
                Arc::clone(&shared.remotes[traffic as usize]),
            );
            let (term, config) = (shared.timing.term, shared.config.clone());
            Arc::new(RegionLink::new(
                runtime,
                region.clone(),
                remotes,
                term,
                config,
                (traffic == Traffic::Small).then(|| Arc::clone(&shared.spare)),
            ))
        });
        Arc::clone(link)
    }

    pub(super) fn watch_config(&self) -> watch::Receiver<Option<RegionSet>> {
        self.0.config.subscribe()
    }

    pub(super) fn now(&self) -> Time {
        self.0.clock.now()
    }

    pub(super) fn runtime(&self) -> &Handle {
        &self.0.runtime
    }
}

impl RecordStore for QuorumStore {
    fn open(&self, shard: &ResourceId, epoch: Epoch) -> Arc<dyn ShardStore> {
        let (near, timing) = (self.0.own.clone(), self.0.timing);
        let holder = ShardHolder::new(shard.clone(), epoch, near, timing, has_open_effect);
        let holder = holder.with_budget(self.0.budget.clone());
        Arc::new(QuorumShard::open(self.clone(), holder))
    }

    fn load_nearby(&self, shard: &ResourceId, key: &str) -> Storing<Option<Record>> {
        let (store, shard, key) = (self.clone(), shard.clone(), key.to_owned());
        Box::pin(async move {
            match store.ask_nearby(&shard, ShardRead::Load(key)).await {
                Some(RecordReply::Loaded(row)) => Ok(row.record),
                _ => Err(SaveError::InDoubt),
            }
        })
    }

    fn first_keys_nearby(&self, shard: &ResourceId, limit: u16) -> Storing<Vec<String>> {
        let (store, shard) = (self.clone(), shard.clone());
        Box::pin(async move {
            let question = ShardRead::Heads(Order::Keys, None, limit);
            match store.ask_nearby(&shard, question).await {
                Some(RecordReply::Heads(page)) => {
                    Ok(page.heads.into_iter().map(|it| it.0).collect())
                }
                _ => Err(SaveError::InDoubt),
            }
        })
    }
}

fn has_open_effect(record: &Record) -> bool {
    // A record with unfinished effects always has a `remind_at` (D2), so a record without one need
    // not be decoded.
    let listed = record.remind_at.and(record.state.clone());
    listed.is_some_and(|it| stored(it).has_open_effect())
}
