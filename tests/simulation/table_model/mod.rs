//! One actor with a table and idempotency keys, in an unreliable store, against a `BTreeMap`.
//!
//! Each save makes a new version of the model, and has its number as the state. So the actor knows
//! the entries that it must find, whichever saves were lost.

mod store;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use quorate::durable::{ReadError, Table};
use quorate::host::ActorMutation;
use quorate::prelude::*;
use quorate::testing::{Simulation, random_below};
use tokio::task::JoinSet;

use self::store::{UnreliableStore, pause};

const VALUES: Table<u64, String> = Table::new("values");
const KEYS: u64 = 24;
const TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Clone, Default)]
struct Version {
    table: BTreeMap<u64, String>,
    /// The calls that have run, with their replies.
    calls: BTreeMap<u64, u64>,
}

struct Model {
    versions: Vec<Version>,
    /// The calls that were answered, with their replies if those were saved.
    confirmed: Vec<(u64, Option<u64>)>,
    violation: Option<String>,
}

/// Returns the model of this run, which has a process of its own.
fn model() -> MutexGuard<'static, Model> {
    static MODEL: Mutex<Model> = Mutex::new(Model {
        versions: Vec::new(),
        confirmed: Vec::new(),
        violation: None,
    });
    MODEL.lock().unwrap()
}

fn ensure(holds: bool, violation: &str) {
    if !holds {
        model().violation.get_or_insert(violation.to_owned());
    }
}

#[actor]
struct Subject {
    /// The index of the version in the model.
    #[autosaved]
    number: u64,
    version: Version,
}

#[actor]
impl Subject {
    #[init]
    fn open(#[autosaved] number: u64) -> Self {
        let version = model().versions[number as usize].clone();
        let has_all = model().confirmed.iter().all(|(call, reply)| {
            version
                .calls
                .get(call)
                .is_some_and(|first| reply.is_none_or(|it| it == *first))
        });
        ensure(has_all, "a confirmed call is lost");
        Self { number, version }
    }

    pub async fn play(&mut self, call: u64, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        let reply = model().versions.len() as u64;
        ensure(
            self.version.calls.insert(call, reply).is_none(),
            "a call has run twice",
        );
        for _ in 0..=random_below(5) / 4 {
            self.change(cx).await?;
            match random_below(100) {
                0 => std::panic::resume_unwind(Box::new("a planned panic")),
                1..20 => pause().await,
                20..45 => drop(self.read(cx).await),
                _ => {}
            }
        }
        Ok(reply)
    }

    pub async fn read_all(&self, cx: &mut Context<Self>) -> Result<(), ReadError> {
        let all = cx.range(VALUES, ..).collect().await?;
        ensure(
            BTreeMap::from_iter(all) == self.version.table,
            "the table differs",
        );
        Ok(())
    }
}

impl Subject {
    async fn change(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let (number, table) = (model().versions.len() as u64, &mut self.version.table);
        let forgets = random_below(60) == 0;
        if forgets {
            table.clear();
            cx.forget().stage();
        }
        for _ in 0..random_below(5) {
            let key = random_below(KEYS);
            if random_below(3) == 0 {
                table.remove(&key);
                cx.remove(VALUES, &key).stage();
            } else {
                table.insert(key, format!("{number:10}").repeat(60));
                cx.put(VALUES, &key, &table[&key]).stage();
            }
        }
        self.number = number;
        model().versions.push(self.version.clone());
        // A checkpoint keeps the number after a `forget`.
        if forgets || random_below(3) == 0 {
            cx.save(&self.number).await?;
        }
        Ok(())
    }

    async fn read(&self, cx: &mut Context<Self>) -> Result<(), ReadError> {
        let (key, limit) = (random_below(KEYS), random_below(KEYS) as usize);
        let (mut cursor, mut expected) = (
            cx.range(VALUES, key..),
            Vec::from_iter(self.version.table.clone().split_off(&key)),
        );
        if random_below(2) == 0 {
            cursor = cursor.rev();
            expected.reverse();
        }
        expected.truncate(limit);
        ensure(
            cursor.limit(limit).collect().await? == expected,
            "a range differs",
        );
        ensure(
            cx.get(VALUES, &key).await?.as_ref() == self.version.table.get(&key),
            "an entry differs",
        );
        Ok(())
    }
}

/// Makes a call. The even ones have an idempotency key.
async fn make_call(subject: ActorRef<Subject>, call: u64) {
    let key = format!("{call:200}");
    let request = subject.play(call).timeout(TIMEOUT);
    let reply = match call % 2 {
        0 => request.once(key).await,
        _ => request.await,
    };
    match reply {
        Ok(Ok(reply)) => model().confirmed.push((call, Some(reply))),
        Err(CallError::AlreadyHandled) => model().confirmed.push((call, None)),
        Err(CallError::Exited(reason @ ExitReason::Panic { .. })) => {
            ensure(reason.to_string().contains("planned"), &reason.to_string());
        }
        other => ensure(other != Err(CallError::KeyReused), "a key has another call"),
    }
}

async fn scenario() {
    let (system, store) = (System::new("model"), UnreliableStore::default());
    let start = || {
        system.spawn(
            Subject::spec()
                .store(store.clone())
                .restart(Restart::Temporary),
        )
    };
    model().versions.push(Version::default());
    let mut last = 0;
    for _ in 0..20 {
        let Ok(subject) = start().await else { continue };
        drop(subject.read_all().await);
        let mut calls = JoinSet::new();
        for _ in 0..=random_below(3) {
            while calls.join_next().await.is_some() {}
            for _ in 0..random_below(16) {
                let call = match random_below(6) {
                    0 => last & !1,
                    1 => random_below(last + 1) & !1,
                    _ => {
                        last += 1;
                        last
                    }
                };
                calls.spawn(make_call(subject.clone(), call));
            }
        }
        for _ in 0..random_below(12) {
            pause().await;
        }
        ActorRef::kill(&subject);
        ActorRef::exited(&subject).await;
        calls.join_all().await;
    }
    store.heal();
    let is_read = async { start().await.ok()?.read_all().await.ok()?.ok() };
    ensure(is_read.await.is_some(), "the table cannot be read");
    let model = model();
    assert_eq!(model.violation, None, "the model is violated");
    assert!(model.confirmed.len() > 20, "too few calls were confirmed");
}

#[test]
fn a_table_is_like_a_map_and_no_call_runs_twice() {
    Simulation::new().seeds(crate::seed_count(20)).run(scenario);
}

/// Defines tests in which some seed must violate the model.
macro_rules! finds {
    ($($name:ident: $fault:ident,)*) => {$(
        #[test]
        fn $name() {
            is_found(ActorMutation::$fault);
        }
    )*};
}

fn is_found(fault: ActorMutation) {
    let failure = Simulation::new()
        .seeds(100)
        .replays(0)
        .find_failure(async || {
            let _fault = quorate::host::plant(Some(fault));
            scenario().await;
        });
    let failure = failure.unwrap_or_else(|| panic!("no seed finds {fault:?}"));
    assert!(failure.reason().contains("is violated"), "{failure}");
    println!(
        "{fault:?} is found by seed {}: {}",
        failure.seed(),
        failure.reason()
    );
}

finds! {
    t1_a_record_with_later_changes_is_found: WritesLaterChanges,
    t2_an_early_write_back_is_found: WritesBackEarly,
    t3_an_unconfirmed_row_is_found: LeavesUnconfirmed,
    t3_a_lost_later_change_is_found: LeavesWithLaterChanges,
    t4_a_late_look_at_the_tail_is_found: ReadsTailLate,
    t7_a_missing_space_is_found: CreatesNoSpace,
    t9_an_outdated_lookup_is_found: KeepsLookups,
}
