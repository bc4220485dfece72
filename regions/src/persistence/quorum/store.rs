//! The regions as one store of records, for all shards of a node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate::durable::{SaveError, Storing};
use quorate::host::{Mutex, erased};
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, oneshot, watch};

use crate::format::FormatVersion;
use crate::id::{Epoch, RegionName, ResourceId, Scope};
use crate::lease::{Binding, RegionSet, Time, Timing};
use crate::os::clock::HostClock;
use crate::persistence::{RecordStore, ShardStore, stored};
use crate::records::{
    OpAnswer, Record, RecordOp, RecordReply, RepairBudget, ShardHolder, ShardRead, ShardUsage,
    WallTime,
};
use crate::rpc::RemoteRegions;

use super::formats::FormatQuestion;
use super::link::{RegionLink, adopt};
use super::shard::QuorumShard;

/// The pause before the regions are asked again whether they write a format.
pub(super) const READY_PAUSE: Duration = Duration::from_millis(500);

/// Operations above this size have links and sessions of their own, so that they delay no others.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// The records in the regions. Clones share their links.
#[derive(Clone)]
pub(crate) struct QuorumStore(pub(super) Arc<Shared>);

/// The kinds of operations that have links and sessions of their own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Traffic {
    Small,
    Large,
    Repairs,
}

pub(super) struct Shared {
    own: RegionName,
    timing: Timing,
    clock: HostClock,
    runtime: Handle,
    config: watch::Sender<Option<RegionSet>>,
    /// The connections for each kind of [`Traffic`].
    remotes: [Arc<RemoteRegions>; 3],
    /// The links to each region that has ever voted.
    links: Mutex<BTreeMap<(RegionName, Traffic), Arc<RegionLink>>>,
    /// Set when the regions write format 2. Index 0 is for regional names, 1 for global ones.
    ready: [OnceCell<()>; 2],
    /// Whether the regions write a format. The outer index is 0 for format 4, and 1 for format 6.
    /// The inner index is the scope, as in `ready`.
    pub(super) formats: [[FormatQuestion; 2]; 2],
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
            own,
            timing,
            clock,
            runtime: Handle::current(),
            config: watch::Sender::default(),
            remotes,
            links: Mutex::default(),
            ready: Default::default(),
            formats: Default::default(),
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

    /// Completes when all regions of this shard write the format that has records (K14).
    pub(crate) async fn ready(&self, shard: &ResourceId) {
        let is_global = shard.scope == Scope::Global;
        let asking = async || {
            while !self.have_records(shard).await {
                tokio::time::sleep(READY_PAUSE).await;
            }
        };
        self.0.ready[usize::from(is_global)]
            .get_or_init(asking)
            .await;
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

    /// Returns whether all regions can store records. A global shard in any region proves this,
    /// because no such shard is created before all regions can. So a new name need not wait for a
    /// region that is down.
    async fn have_records(&self, shard: &ResourceId) -> bool {
        let voters = self.voters(shard).await;
        let asks = voters.into_iter();
        let asks = asks.map(|(region, binding)| self.ask(region, binding, RecordOp::Shards(None)));
        let (mut answers, mut have_all): (FuturesUnordered<_>, _) = (asks.collect(), true);
        while let Some(answer) = answers.next().await {
            match answer {
                Some(RecordReply::Shards(all))
                    if all.iter().any(|it| it.scope == Scope::Global) =>
                {
                    return true;
                }
                answer => have_all &= answer.is_some(),
            }
        }
        have_all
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
        if op.format() < FormatVersion::PAGES || self.writes_pages(region) {
            return link.send(binding, op, Box::new(on_answer));
        }
        let send = |part| {
            let (answer, answered) = oneshot::channel();
            link.send(binding, part, Box::new(|it| drop(answer.send(it))));
            answered
        };
        let parts = join_all(op.in_format_2().into_iter().map(send));
        self.runtime().spawn(erased(async move {
            let parts: Option<_> = parts.await.into_iter().map(|it| it.ok()?).collect();
            on_answer(parts.and_then(OpAnswer::joined));
        }));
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
        // Start the check for format 4 now, before rows need that format. The check first succeeds
        // only when all regions answer, and one of them may be down later.
        self.watch_pages(shard);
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
}

fn has_open_effect(record: &Record) -> bool {
    // A record with unfinished effects always has a `remind_at` (D2), so a record without one need
    // not be decoded.
    let listed = record.remind_at.and(record.state.clone());
    listed.is_some_and(|it| stored(it).has_open_effect())
}
