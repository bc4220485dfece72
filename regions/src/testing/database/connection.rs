//! One node's connection to a simulated database. It adds delays and a time limit, and lets a
//! cluster claim a shard as its own.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, Storing};
use quorate::host::world::{random_below, random_time};
use tokio::time::{Instant, sleep};

use super::shard::SimulatedShard;
use super::{Server, ShardRow, SharedServer};
use crate::config::StoreName;
use crate::id::{Epoch, ResourceId, hash, name_of};
use crate::persistence::{
    ClaimedShard, DatabaseId, ExternalStore, RecordStore, ShardPresence, ShardStore, StoreClaim,
    StoreIdentity, View,
};
use crate::records::{Record, SavedShapes, ShardUsage, WallTime};

/// The longest time that a request takes to reach the server. The answer may take as long again.
const DELAY_MAX: Duration = Duration::from_millis(4);
/// The pause between two attempts to reach a stopped server.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub(super) struct SimulatedConnection {
    name: StoreName,
    server: SharedServer,
    pub(super) timeout: Duration,
    pub(super) claim: StoreClaim,
    pub(super) is_for_rows: bool,
}

impl SimulatedConnection {
    pub(super) fn new(name: &StoreName, server: SharedServer, timeout: Duration) -> Self {
        Self {
            name: name.clone(),
            server,
            timeout,
            claim: StoreClaim::default(),
            is_for_rows: false,
        }
    }

    /// Runs a statement on the row of a shard. While the server is stopped, waits for it until
    /// `deadline`.
    pub(super) async fn run<T>(
        &self,
        shard: &ResourceId,
        deadline: Instant,
        statement: impl FnOnce(&mut ShardRow) -> Result<T, &'static str>,
    ) -> Result<T, SaveError> {
        let on_row =
            |server: &mut Server| statement(server.shards.entry(shard.clone()).or_default());
        self.run_on_server(deadline, on_row).await
    }

    async fn run_on_server<T>(
        &self,
        deadline: Instant,
        statement: impl FnOnce(&mut Server) -> Result<T, &'static str>,
    ) -> Result<T, SaveError> {
        sleep(random_time(DELAY_MAX)).await;
        while let Some(problem) = self.problem() {
            if Instant::now() >= deadline {
                return Err(SaveError::Failed(problem));
            }
            sleep(RETRY_PAUSE).await;
        }
        let result = statement(&mut self.server.lock());
        sleep(random_time(DELAY_MAX)).await;
        if self.problem().is_some() {
            return Err(SaveError::InDoubt);
        }
        result.map_err(|why| SaveError::Failed(format!("the database {} {why}", self.name)))
    }

    fn ask_server<T: Send + 'static>(
        &self,
        statement: impl FnOnce(&mut Server) -> T + Send + 'static,
    ) -> Storing<T> {
        let (own, deadline) = (self.clone(), Instant::now() + self.timeout);
        Box::pin(async move { own.run_on_server(deadline, |it| Ok(statement(it))).await })
    }

    pub(super) fn request<T: Send + 'static>(
        &self,
        shard: &ResourceId,
        statement: impl FnOnce(&mut ShardRow) -> Result<T, &'static str> + Send + 'static,
    ) -> Storing<T> {
        let (own, shard, deadline) = (self.clone(), shard.clone(), Instant::now() + self.timeout);
        Box::pin(async move { own.run(&shard, deadline, statement).await })
    }
}

impl ExternalStore for SimulatedConnection {
    fn claim(
        &self,
        shard: &ResourceId,
        epoch: Epoch,
        known: Option<StoreIdentity>,
    ) -> Storing<StoreIdentity> {
        self.request(shard, move |row| match known {
            Some(known) if row.owner == Some(known) => Ok(known),
            Some(_) if !row.contents[0].is_empty() => Err("already has records of the shard"),
            _ if row.owner.is_some() && (row.is_opened || row.epoch > epoch.0) => {
                Err("belongs to another cluster")
            }
            _ => {
                let owner = StoreIdentity(random_below(u64::MAX).cast_signed());
                (row.owner, row.is_opened, row.epoch) = (Some(owner), false, epoch.0);
                Ok(owner)
            }
        })
    }

    fn id(&self) -> Storing<DatabaseId> {
        let id = DatabaseId(hash(&[&self.name.to_string()]).cast_signed());
        Box::pin(std::future::ready(Ok(id)))
    }

    fn set_token(&self, token: u64, is_present: bool) -> Storing<()> {
        self.ask_server(move |server| {
            server.tokens.remove(&token);
            server.tokens.extend(is_present.then_some(token));
        })
    }

    fn has_token(&self, token: u64) -> Storing<bool> {
        self.ask_server(move |server| server.tokens.contains(&token))
    }

    fn add_siblings(&self, shard: &ResourceId, databases: Vec<StoreName>) -> Storing<()> {
        let name = name_of(shard);
        self.ask_server(|server| server.siblings.entry(name).or_default().extend(databases))
    }

    fn siblings(&self, shard: &ResourceId) -> Storing<Vec<StoreName>> {
        let name = name_of(shard);
        self.ask_server(move |server| {
            let siblings = server.siblings.get(&name).into_iter().flatten();
            siblings.cloned().collect()
        })
    }

    fn first_behind(&self, shards: Vec<ClaimedShard>) -> Storing<Option<ResourceId>> {
        self.ask_server(|server| {
            let is_behind = |(shard, claims): &ClaimedShard| {
                let written = server.shards.get(shard).map(|it| it.written);
                let mut parts = written.unwrap_or_default().into_iter().zip(claims);
                parts.any(|(found, claim)| found < claim.written)
            };
            Some(shards.into_iter().find(is_behind)?.0)
        })
    }

    fn shapes(&self, shard: &ResourceId, _: StoreIdentity) -> Storing<SavedShapes> {
        self.request(shard, |row| Ok(row.shapes()))
    }

    fn presence(&self, shard: &ResourceId) -> Storing<ShardPresence> {
        self.request(shard, |row| {
            Ok(match (row.contents[0].is_empty(), row.is_opened) {
                (false, _) => ShardPresence::HasRecords,
                (true, true) => ShardPresence::Empty,
                (true, false) => ShardPresence::Absent,
            })
        })
    }

    fn release(&self, shard: &ResourceId, epoch: Epoch, identity: StoreIdentity) -> Storing<()> {
        self.request(shard, move |row| {
            if row.owner == Some(identity) && row.epoch <= epoch.0 && row.contents[0].is_empty() {
                (row.owner, row.is_opened) = (Some(StoreIdentity(!identity.0)), false);
            }
            Ok(())
        })
    }

    fn get(&self, claim: StoreClaim, _: Option<View>) -> Arc<dyn RecordStore> {
        Arc::new(Self {
            claim,
            ..self.clone()
        })
    }

    fn usage(
        &self,
        shard: &ResourceId,
        due_by: WallTime,
        late_by: WallTime,
    ) -> Storing<ShardUsage> {
        let part = usize::from(self.is_for_rows);
        self.request(shard, move |row| {
            let mut usage = ShardUsage::default();
            for (key, record) in &row.contents[part] {
                let is_due = |time| u64::from(record.remind_at.is_some_and(|it| it <= time));
                usage.totals.records += 1;
                usage.totals.bytes += (key.len() + record.size()) as u64;
                usage.totals.reminded += is_due(WallTime(u64::MAX));
                usage.due += is_due(due_by);
                usage.late += is_due(late_by);
            }
            Ok(usage)
        })
    }

    fn for_rows(&self) -> Box<dyn ExternalStore> {
        Box::new(Self {
            is_for_rows: true,
            ..self.clone()
        })
    }

    fn check(&self) -> Storing<()> {
        let checked = self
            .problem()
            .map_or(Ok(()), |it| Err(SaveError::Failed(it)));
        Box::pin(std::future::ready(checked))
    }

    fn problem(&self) -> Option<String> {
        let is_stopped = self.server.lock().is_stopped;
        is_stopped.then(|| format!("the database {} is unavailable", self.name))
    }
}

impl RecordStore for SimulatedConnection {
    fn open(&self, shard: &ResourceId, epoch: Epoch) -> Arc<dyn ShardStore> {
        Arc::new(SimulatedShard::open(self.clone(), shard.clone(), epoch))
    }

    fn load_nearby(&self, shard: &ResourceId, key: &str) -> Storing<Option<Record>> {
        let (owner, key) = (Some(self.claim.identity), key.to_owned());
        self.request(shard, move |row| {
            let record = (row.owner == owner).then(|| row.contents[0].get(&key).cloned());
            record.ok_or("does not have the expected records")
        })
    }

    fn first_keys_nearby(&self, shard: &ResourceId, limit: u16) -> Storing<Vec<String>> {
        self.request(shard, move |row| {
            Ok(row.contents[0].keys().take(limit.into()).cloned().collect())
        })
    }
}
