//! Tests moves of records while requests run. Each test run injects a fault at another step. The
//! stores are in memory.

mod bytes;
mod lifetimes;
mod rows;

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, StateStore, StoredState, Storing};
use quorate::host::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::time::sleep;

use crate::cluster_time::ClusterTime;
use crate::config::StoreKind::{Postgres, Regions};
use crate::config::{Confinement, StoreKind, StoreName};
use crate::hosting::{LeaseProblems, Task};
use crate::mutations::Mutation;
use crate::persistence::backend::ShardBackend;
use crate::persistence::convert::record_of;
use crate::persistence::shard_records::ShardRecords;
use crate::persistence::{KeyPage, LeaseRows, LoadedRecord, ShardStore, StoreClaim, StoreIdentity};
use crate::records::{
    Agenda, DuePage, KeyRange, MARKER_SHAPE, Record, RecordPage, SavedShapes, WallTime,
};
use crate::report::Subject;

use super::upgrade::SavedStates;
use super::{DatabaseId, DatabaseMemory, Marker, MoveStage, ShardPresence, ShardStorage};

const KEYS: [&str; 7] = ["", "a", "b", "c", "d", "e", "f"];
/// A key of the old map that gets no request.
const SLEEPER: &str = "sleeper";
const PAGE_KEYS: usize = 2;
const IMPORT_TIME: WallTime = WallTime(1_000);
const LIFETIME: Duration = Duration::from_secs(5);

/// A fault that makes the store request number `step` fail with `InDoubt`.
#[derive(Debug, Clone, Copy)]
struct Fault {
    step: u64,
    is_applied: bool,
    ends_lease: bool,
}

#[derive(Default)]
struct World {
    state: Option<StoredState>,
    /// The records in both stores, then the rows in both.
    stores: [BTreeMap<String, Record>; 4],
    epoch: u64,
    steps: u64,
    seed: u64,
    fault: Option<Fault>,
}

/// The world as the holder of one epoch sees it: the backend, the shard's state, or one store.
#[derive(Clone)]
struct Holder {
    world: Arc<Mutex<World>>,
    epoch: u64,
    store: usize,
    rows: Arc<LeaseRows>,
    /// The time that this holder knows to have passed.
    passed: WallTime,
    permits: Arc<Semaphore>,
    problems: Arc<LeaseProblems>,
}

fn no_problems() -> Arc<LeaseProblems> {
    let clock = ClusterTime::new([], watch::Sender::default());
    Arc::new(LeaseProblems::new(Subject::Keys("carts".into()), clock))
}

impl Holder {
    fn random(&self, below: u64) -> u64 {
        let seed = &mut self.world.lock().seed;
        *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (*seed >> 33) % below
    }

    fn step<T: Send + 'static>(&self, apply: impl FnOnce(&mut World) -> T) -> Storing<T> {
        let latency = Duration::from_millis(1 + self.random(8));
        let mut world = self.world.lock();
        world.steps += 1;
        let fault = world.fault.filter(|it| it.step == world.steps);
        let is_applied = world.epoch == self.epoch && fault.is_none_or(|it| it.is_applied);
        let result = is_applied
            .then(|| apply(&mut world))
            .filter(|_| fault.is_none());
        world.epoch += u64::from(fault.is_some_and(|it| it.ends_lease));
        Box::pin(async move {
            sleep(latency).await;
            result.ok_or(SaveError::InDoubt)
        })
    }

    fn rows<T: Send + 'static>(
        &self,
        apply: impl FnOnce(&mut BTreeMap<String, Record>) -> T,
    ) -> Storing<T> {
        self.step(|world| apply(&mut world.stores[self.store]))
    }
}

impl StateStore for Holder {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.step(|world| world.state.clone())
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.step(|world| world.state = state)
    }
}

impl ShardStore for Holder {
    fn load(&self, key: &str) -> Storing<LoadedRecord> {
        self.rows(|rows| LoadedRecord {
            record: rows.get(key).cloned(),
            pin: Box::new(()),
        })
    }

    fn save(&self, key: &str, record: Option<Record>) -> Storing<()> {
        self.save_many(vec![(key.to_owned(), record)])
    }

    fn save_many(&self, records: Vec<(String, Option<Record>)>) -> Storing<()> {
        self.rows(|rows| {
            for (key, record) in records {
                rows.remove(&key);
                rows.extend(record.map(|it| (key, it)));
            }
        })
    }

    fn load_many(&self, keys: Vec<String>) -> Storing<Vec<Option<Record>>> {
        self.rows(|rows| keys.iter().map(|it| rows.get(it).cloned()).collect())
    }

    fn range(&self, range: KeyRange) -> Storing<RecordPage> {
        self.rows(|all| rows::page_of(all, range))
    }

    fn keys(&self, from: &str, _: u16) -> Storing<KeyPage> {
        self.rows(|rows| {
            let mut rest = rows.keys().filter(|key| key.as_str() >= from).cloned();
            KeyPage {
                keys: rest.by_ref().take(PAGE_KEYS).collect(),
                next: rest.next(),
            }
        })
    }

    fn due(&self, agenda: Agenda, after: Option<(WallTime, String)>, _: u16) -> Storing<DuePage> {
        self.rows(|rows| {
            let due = rows
                .iter()
                .filter_map(|(key, it)| Some((it.due(agenda)?, key.clone())));
            let mut entries: Vec<_> = due.filter(|it| Some(it) > after.as_ref()).collect();
            entries.sort();
            let has_more = entries.len() > PAGE_KEYS;
            entries.truncate(PAGE_KEYS);
            DuePage { entries, has_more }
        })
    }

    fn shapes(&self) -> SavedShapes {
        SavedShapes::default()
    }

    fn close(&self) {}
}

impl ShardBackend for Holder {
    fn first_database(&self) -> Storing<Option<StoreName>> {
        Box::pin(ready(Ok(None)))
    }

    fn confinement(&self, _: &StoreName) -> Confinement {
        Confinement::default()
    }

    fn presence(&self, _: &StoreName) -> Option<Storing<ShardPresence>> {
        None
    }

    fn release(&self, _: &StoreName, _: StoreIdentity) -> Storing<()> {
        unreachable!("only a move with a named database releases")
    }

    fn first_store(&self) -> Task<StoreName> {
        Box::pin(ready(StoreName::Regions))
    }

    fn why_no_store(&self) -> Task<SaveError> {
        unreachable!("only a shard that is meant for a database asks")
    }

    fn named_store(&self) -> StoreName {
        StoreName::Regions
    }

    fn refusal(&self, _: &Marker) -> Option<String> {
        None
    }

    fn claim(&self, _: &Marker, known: Option<StoreIdentity>) -> Storing<StoreIdentity> {
        self.step(|_| known.unwrap_or_default())
    }

    fn check_new(&self, _: &StoreName) -> Storing<()> {
        Box::pin(ready(Ok(())))
    }

    fn check_database(&self, _: &StoreName, _: &Marker) -> Storing<()> {
        Box::pin(ready(Ok(())))
    }

    fn introduce(&self, _: &Marker) -> Storing<Option<DatabaseId>> {
        Box::pin(ready(Ok(None)))
    }

    fn is_upgraded(&self) -> bool {
        true
    }

    fn open(&self, store: &StoreName, _: StoreClaim) -> Result<Arc<dyn ShardStore>, SaveError> {
        Ok(Arc::new(Self {
            store: store.kind() as usize,
            ..self.clone()
        }))
    }

    fn open_rows(
        &self,
        store: &StoreName,
        _: StoreClaim,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        Ok(Arc::new(Self {
            store: 2 + store.kind() as usize,
            ..self.clone()
        }))
    }

    fn inherits_rows(&self, _: &StoreName) -> Storing<bool> {
        Box::pin(ready(Ok(false)))
    }

    fn rows(&self) -> &LeaseRows {
        &self.rows
    }

    fn now(&self) -> Task<WallTime> {
        Box::pin(ready(IMPORT_TIME))
    }

    fn has_passed(&self, time: WallTime) -> Task<Option<bool>> {
        Box::pin(ready(Some(time <= self.passed)))
    }

    fn lifetime(&self, _: &str) -> Option<Duration> {
        Some(LIFETIME)
    }

    fn view(&self, _: &str, _: &Record) -> Option<String> {
        None
    }

    fn problems(&self) -> &LeaseProblems {
        &self.problems
    }

    fn is_lease_valid(&self) -> bool {
        self.world.lock().epoch == self.epoch
    }

    fn move_permits(&self) -> &Semaphore {
        &self.permits
    }
}

/// Returns a child's record whose shapes are `value`.
fn record(value: u64) -> Record {
    let state = StoredState {
        shape: value,
        bytes: vec![7],
    };
    let record = record_of(Some(state), None);
    Record {
        arguments: record.state.clone(),
        ..record
    }
}

/// A client that knows which values each key may have.
struct Run {
    holder: Holder,
    records: Arc<ShardRecords>,
    allowed: BTreeMap<&'static str, Vec<Option<u64>>>,
}

impl Run {
    /// Imports a map, and moves to the database and back. Returns the number of steps.
    async fn play(
        seed: u64,
        fault: Option<Fault>,
        mutation: Option<Mutation>,
    ) -> Result<u64, String> {
        let _fault = quorate::host::plant(mutation);
        let (mut map, mut allowed) = (SavedStates::default(), BTreeMap::new());
        for key in KEYS.into_iter().chain([SLEEPER]) {
            map.insert(key, record(1));
            allowed.insert(key, vec![Some(1)]);
        }
        let state = Some(StoredState::of(&map));
        let holder = Holder {
            world: Arc::new(Mutex::new(World {
                state,
                seed,
                fault,
                ..World::default()
            })),
            epoch: 0,
            store: 0,
            rows: rows::unused(),
            problems: no_problems(),
            passed: IMPORT_TIME,
            permits: Arc::new(Semaphore::new(2)),
        };
        let records = Self::open(&holder);
        let mut run = Self {
            holder,
            records,
            allowed,
        };
        let result = async {
            for (to, from) in [
                (Regions, Postgres),
                (Postgres, Regions),
                (Regions, Postgres),
            ] {
                run.move_under_requests(&to.into()).await?;
                run.check_stores(to, from)?;
                // Imitate saves in doubt that reach the old store after it was emptied.
                let stale = [SLEEPER, "deleted"].map(|key| (key.to_owned(), record(0)));
                run.holder.world.lock().stores[from as usize].extend(stale);
            }
            Ok(run.holder.world.lock().steps)
        }
        .await;
        run.records.close();
        result
    }

    fn open(holder: &Holder) -> Arc<ShardRecords> {
        let holder = Holder {
            rows: rows::unused(),
            ..holder.clone()
        };
        ShardRecords::open(Arc::new(holder.clone()), Arc::new(holder))
    }

    async fn move_under_requests(&mut self, to: &StoreName) -> Result<(), String> {
        for _ in 0..1_000 {
            if !self.holder.is_lease_valid() {
                self.records.close();
                self.holder.epoch += 1;
                self.records = Self::open(&self.holder);
            }
            let records = Arc::clone(&self.records);
            let (progress, answer) = tokio::join!(records.move_to(to, false), self.request());
            match answer {
                Err(SaveError::Failed(wrong)) => return Err(wrong),
                Err(error) => assert!(self.holder.world.lock().fault.is_some(), "{error}"),
                Ok(()) if progress.is_ok_and(|it| it.is_settled_in(to)) => return Ok(()),
                Ok(()) => {}
            }
            sleep(Duration::from_millis(1)).await;
        }
        Err("the move does not end".to_owned())
    }

    /// Makes a random request. Returns `Failed` if the answer is wrong.
    async fn request(&mut self) -> Result<(), SaveError> {
        let key = KEYS[self.holder.random(KEYS.len() as u64) as usize];
        let allowed = self.allowed.entry(key).or_default();
        let value = match self.holder.random(10) {
            0 => return self.list().await,
            1..4 => self
                .records
                .load(key)
                .await?
                .record
                .map(|it| it.shape.unwrap_or(0)),
            kind => {
                let value = (kind > 6).then(|| self.holder.world.lock().steps + 2);
                allowed.push(value);
                self.records
                    .save(key, value.map(record).unwrap_or_default(), None)
                    .await?;
                value
            }
        };
        self.observe(key, value).map_err(SaveError::Failed)
    }

    async fn list(&self) -> Result<(), SaveError> {
        let (mut keys, mut next) = (Vec::new(), Some(String::new()));
        let (mut children, mut has_more) = (Vec::new(), true);
        while let Some(from) = next {
            let page = self.records.keys(&from, 3).await?;
            keys.extend(page.keys);
            next = page.next;
        }
        while has_more {
            let page = self
                .records
                .due(Agenda::Children, children.last().cloned(), 3)
                .await?;
            children.extend(page.entries);
            has_more = page.has_more;
        }
        assert!(keys.is_sorted_by(|a, b| a < b), "{keys:?}");
        for (key, allowed) in &self.allowed {
            let is_listed = keys.iter().any(|it| it == key);
            let is_missed = is_listed && !children.iter().any(|it| it.1 == *key);
            if is_missed || allowed.iter().all(|it| it.is_some() != is_listed) {
                return Err(SaveError::Failed(format!("{key:?} is listed wrongly")));
            }
        }
        Ok(())
    }

    fn observe(&mut self, key: &'static str, value: Option<u64>) -> Result<(), String> {
        match self.allowed.insert(key, vec![value]).unwrap_or_default() {
            allowed if allowed.contains(&value) => Ok(()),
            allowed if allowed == [None] => Err(format!("{key:?} is revived")),
            allowed => Err(format!("{key:?} has {value:?}, not one of {allowed:?}")),
        }
    }

    fn check_stores(&mut self, to: StoreKind, from: StoreKind) -> Result<(), String> {
        let mut stores = self.holder.world.lock().stores.clone();
        assert!(stores[from as usize].is_empty());
        let rows = &mut stores[to as usize];
        assert_eq!(rows[SLEEPER].expires_at, Some(IMPORT_TIME.after(LIFETIME)));
        for key in KEYS.into_iter().chain([SLEEPER]) {
            self.observe(key, rows.remove(key).map(|it| it.shape.unwrap_or(0)))?;
        }
        assert!(rows.is_empty(), "{rows:?}");
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_fails_no_request_and_revives_a_key_only_without_blank_records() {
    let mut revived = 0;
    for seed in 0..40 {
        let sound = Run::play(seed, None, None).await;
        assert!(sound.is_ok(), "seed {seed}: {sound:?}");
        let faulty = Run::play(seed, None, Some(Mutation::DeletesWithoutBlank)).await;
        revived += u32::from(faulty.is_err_and(|it| it.ends_with("is revived")));
    }
    assert!(revived > 0);
}

#[tokio::test(start_paused = true)]
async fn a_move_loses_and_revives_nothing_whichever_step_is_in_doubt_or_the_last_of_its_holder() {
    let kinds = [(false, false), (false, true), (true, false), (true, true)];
    for (seed, (is_applied, ends_lease)) in (0..).zip(kinds) {
        let steps = Run::play(seed, None, None).await;
        for step in 1..=steps.expect("no fault") {
            let fault = Fault {
                step,
                is_applied,
                ends_lease,
            };
            let result = Run::play(seed, Some(fault), None).await;
            assert!(result.is_ok(), "{fault:?}: {result:?}");
        }
    }
}
