//! Callers that use a cluster through random nodes, and keep a history of what they were told.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use futures_util::future::join_all;
use quorate::host::world::elapsed;
use quorate::testing::{note, random_below};
use quorate_regions::ClusterBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::history::{self, Answer, Call, Summary, summary};
use crate::journal::{CHILDREN, GLOBAL, Journal, KEYS, MEMBERS, Member, WORK};
use crate::{Outcome, observer, one_of};

/// The names that a run registers besides its singleton. Each has 64 shards for each place, so a
/// run with one of them is several times as fast as a run with all.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Program {
    Singleton,
    Keys,
    /// Keys in the places `even` and `odd`.
    PlacedKeys,
    Children,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Singleton,
    /// A key, or a child.
    Key(u32),
}

/// The keys that are called again and again. All others are used once.
const WARM_KEYS: u32 = 4;

const HASTE: Duration = Duration::from_millis(250);

pub(crate) struct Workload<'a> {
    cluster: &'a TestCluster,
    program: Program,
    last_id: Cell<u32>,
    calls: RefCell<BTreeMap<Target, Vec<Call>>>,
    /// The reminders whose saves were confirmed.
    reminders: RefCell<Vec<u32>>,
    /// The keys and children whose deletes were confirmed.
    deleted: RefCell<Vec<u32>>,
}

impl Program {
    pub(crate) fn register(self, node: ClusterBuilder) -> ClusterBuilder {
        let node = node
            .singleton(GLOBAL, Journal::spec("global".to_owned()))
            .spawn(Member::spec().group(MEMBERS));
        match self {
            Self::Singleton => node,
            Self::Children => node.supervisor(CHILDREN, |_, name| Journal::spec(name)),
            Self::Keys | Self::PlacedKeys => node.keyed(KEYS, |key| {
                Journal::spec(key.to_owned()).stop_after_idle(Duration::from_secs(1))
            }),
        }
    }
}

impl<'a> Workload<'a> {
    pub(crate) fn new(cluster: &'a TestCluster, program: Program) -> Self {
        observer::watch_panics();
        Self {
            cluster,
            program,
            last_id: Cell::new(WARM_KEYS),
            calls: RefCell::default(),
            reminders: RefCell::default(),
            deleted: RefCell::default(),
        }
    }

    /// Makes random calls until `events` are over.
    pub(crate) async fn during(&self, events: impl Future<Output = Outcome>) -> Outcome {
        let is_over = Cell::new(false);
        let caller = async |number| {
            while !is_over.get() {
                // One caller keeps saves under way, and gives up too soon to be held up by a fault.
                let pause_max = if number == 0 {
                    self.call(self.hot_target(), Way::Hasty).await;
                    100
                } else {
                    self.step().await;
                    1_500
                };
                sleep(Duration::from_millis(random_below(pause_max))).await;
            }
        };
        let events = async {
            events.await?;
            is_over.set(true);
            Ok(())
        };
        tokio::try_join!(events, async { Ok(join_all((0..5).map(caller)).await) }).map(drop)
    }

    /// Sends the busiest actor three times the work that it can do, for ever.
    pub(crate) async fn flood(&self) -> Outcome {
        let mut calls = JoinSet::new();
        loop {
            let actor = self.actor(self.cluster.any_node().await, self.hot_target());
            calls.spawn(async move { drop(actor.work().await) });
            while calls.try_join_next().is_some() {}
            sleep(WORK / 3).await;
        }
    }

    /// Saves so many keys that no later call will save again. There is no fault meanwhile.
    pub(crate) async fn save_cold_keys(&self, count: usize) {
        let keys: Vec<_> = (0..count).map(|_| self.next_id()).collect();
        join_all(
            keys.iter()
                .map(|key| self.call(Target::Key(*key), Way::Checkpoint)),
        )
        .await;
        assert!(
            keys.iter().any(|key| self.is_saved(*key)),
            "no key is saved"
        );
    }

    /// Returns whether the first save of a key was confirmed.
    fn is_saved(&self, key: u32) -> bool {
        let calls = self.calls.borrow();
        calls
            .get(&Target::Key(key))
            .is_some_and(|it| matches!(it[0].answer, Answer::Saw(_)))
    }

    fn hot_target(&self) -> Target {
        match self.program {
            Program::Singleton => Target::Singleton,
            _ => Target::Key(0),
        }
    }

    async fn step(&self) {
        let has_keys = self.program != Program::Singleton;
        let target = match random_below(u64::from(WARM_KEYS) + 2) as u32 {
            key if has_keys && key < WARM_KEYS => Target::Key(key),
            _ => Target::Singleton,
        };
        let quick = [Way::Plain, Way::Once, Way::Read];
        match random_below(16) {
            0 if has_keys => {
                self.call(Target::Key(self.next_id()), Way::Checkpoint)
                    .await;
            }
            1 if has_keys => self.save_and_delete().await,
            2 => drop(
                self.cluster
                    .any_node()
                    .await
                    .group(MEMBERS)
                    .any()
                    .ping()
                    .await,
            ),

            3 => drop(join_all((0..12).map(|_| self.call(target, one_of(&quick)))).await),
            4..10 => self.call(target, one_of(&quick)).await,
            _ => {
                self.call(
                    target,
                    one_of(&[
                        Way::Checkpoint,
                        Way::OnceWithCheckpoint,
                        Way::Reminder,
                        Way::Relayed,
                        Way::Stored,
                    ]),
                )
                .await;
            }
        }
    }

    async fn call(&self, target: Target, way: Way) {
        if let (Target::Key(key), Program::Children) = (target, self.program)
            && !self.calls.borrow().contains_key(&target)
        {
            let children = self.cluster.any_node().await.supervisor(CHILDREN);
            if children
                .start_or_get(&key.to_string(), key.to_string())
                .await
                .is_err()
            {
                return;
            }
        }
        let node = self.cluster.any_node().await;
        let (id, began, actor) = (self.next_id(), elapsed(), self.actor(node, target));
        let answer = match (way, target) {
            (Way::Plain, _) => answer(actor.append(id).await),
            (Way::Hasty, _) => answer(actor.append(id).timeout(HASTE).await),
            (Way::Reminder, _) => answer(actor.append_and_remind(id).await),
            (Way::OnceWithCheckpoint | Way::Once, _) => self.repeat(target, id, way).await,
            // Only higher keys relay, so that no calls wait for each other in a circle.
            (Way::Relayed, Target::Key(key)) if key + 1 < WARM_KEYS => {
                let relayed = self
                    .actor(node, Target::Key(key + 1))
                    .relay(id, actor)
                    .await;
                relayed.ok().flatten().map_or(Answer::InDoubt, Answer::Saw)
            }
            (Way::Checkpoint | Way::Relayed, _) => answer(actor.append_with_checkpoint(id).await),
            (Way::Stored, Target::Key(key)) if self.program != Program::Children => {
                let saved = self
                    .keys(node, key)
                    .saved::<Vec<u32>>(&key.to_string())
                    .await;
                saved.map_or(Answer::InDoubt, |it| {
                    Answer::Saw(summary(&it.unwrap_or_default()))
                })
            }
            (Way::Read | Way::Stored, _) => answer(actor.read().await.map(Ok)),
        };
        if matches!((way, answer), (Way::Reminder, Answer::Saw(_))) {
            self.reminders.borrow_mut().push(id);
        }
        let appends = (!matches!(way, Way::Read | Way::Stored)).then_some(id.into());
        let call = Call {
            appends,
            began,
            ended: elapsed(),
            answer,
        };
        if std::env::var_os("QUORATE_LOG").is_some() {
            println!("{target:?} by {}, {way:?}: {call:?}", node.name());
        }
        self.calls
            .borrow_mut()
            .entry(target)
            .or_default()
            .push(call);
    }

    /// Sends one request through two nodes in turn, with an idempotency key.
    async fn repeat(&self, target: Target, id: u32, way: Way) -> Answer {
        let mut known = Answer::Refused;
        for _ in 0..2 {
            let actor = self.actor(self.cluster.any_node().await, target);
            let (key, limit) = (id.to_string(), Duration::from_secs(5));
            let new = answer(match way {
                Way::OnceWithCheckpoint => {
                    actor
                        .append_with_checkpoint(id)
                        .timeout(limit)
                        .once(key)
                        .await
                }
                _ => actor.append(id).timeout(limit).once(key).await,
            });
            match (known, new) {
                (Answer::Saw(_), Answer::Saw(_)) if known != new => {
                    observer::violate(format!("{id} has got two different replies"));
                }
                (Answer::Saw(_), _) | (_, Answer::Refused) => {}
                _ => known = new,
            }
        }
        known
    }

    async fn save_and_delete(&self) {
        let key = self.next_id();
        self.call(Target::Key(key), Way::Checkpoint).await;

        // A save in doubt may still arrive after the delete.
        if self.is_saved(key) {
            self.calls.borrow_mut().remove(&Target::Key(key));
            let (node, name) = (self.cluster.any_node().await, key.to_string());
            let is_deleted = match self.program {
                Program::Children => node.supervisor(CHILDREN).stop(&name).await.is_ok(),
                _ => self.keys(node, key).forget(&name).await.is_ok(),
            };
            self.deleted.borrow_mut().extend(is_deleted.then_some(key));
        }
    }

    /// Checks all promises. The faults are over.
    pub(crate) async fn check(&self) -> Outcome {
        observer::check()?;
        self.check_histories().await?;
        for key in self.deleted.take() {
            let name = key.to_string();
            let is_back = self.ask(&name, async |node| {
                Ok(match self.program {
                    Program::Children => node
                        .supervisor(CHILDREN)
                        .children()
                        .await?
                        .iter()
                        .any(|it| it.id == name),
                    _ => self
                        .keys(node, key)
                        .saved::<Vec<u32>>(&name)
                        .await?
                        .is_some(),
                })
            });
            assert!(!is_back.await?, "the deleted key {key} is back");
        }
        for id in self.reminders.take() {
            let has_come = self.cluster.until(async || observer::was_reminded(id));
            has_come
                .await
                .map_err(|_| format!("the reminder {id} does not come"))?;
        }
        let nodes = || self.cluster.nodes().filter(|it| it.is_running());
        for node in nodes() {
            let is_whole = self
                .cluster
                .until(async || node.group(MEMBERS).len() == nodes().count());
            is_whole
                .await
                .map_err(|_| format!("{} has wrong members in its group", node.name()))?;
            self.ask(node.name(), async |_| {
                Ok(node.singleton(GLOBAL).append(0).await??)
            })
            .await?;
        }
        Ok(observer::check()?)
    }

    /// Compares the calls to each actor with its present state.
    async fn check_histories(&self) -> Outcome {
        let histories = self.calls.borrow().clone();
        let all = || histories.values().flatten();
        let answered = all()
            .filter(|it| matches!(it.answer, Answer::Saw(_)))
            .count();
        note(format_args!(
            "checks {} calls, of which {answered} were answered",
            all().count()
        ));
        assert!(answered > 0, "no call was answered");
        for (&target, calls) in &histories {
            let name = format!("{target:?}");
            let ids = self.ask(&name, async |node| {
                Ok(self.actor(node, target).ids().await?)
            });
            history::check(calls, &ids.await?).map_err(|broken| format!("{name}: {broken}"))?;
        }
        Ok(())
    }

    /// Repeats a request for up to a minute: the cluster may still be finding out about the faults.
    async fn ask<T>(
        &self,
        subject: &str,
        request: impl AsyncFn(&TestNode) -> Result<T, Box<dyn std::error::Error>>,
    ) -> Result<T, String> {
        let mut last = Err("no answer".into());
        let attempt = async || {
            last = request(self.cluster.any_node().await).await;
            last.is_ok()
        };
        drop(self.cluster.until(attempt).await);
        last.map_err(|error| format!("{subject} still fails after the faults: {error}"))
    }

    fn actor(&self, node: &TestNode, target: Target) -> ActorRef<Journal> {
        match (target, self.program) {
            (Target::Singleton, _) => node.singleton(GLOBAL),
            (Target::Key(key), Program::Children) => {
                node.supervisor(CHILDREN).get(&key.to_string())
            }
            (Target::Key(key), _) => self.keys(node, key).get(&key.to_string()),
        }
    }

    fn keys(&self, node: &TestNode, key: u32) -> KeyedActors<Journal> {
        match self.program {
            Program::PlacedKeys => node.keyed(KEYS).at(["even", "odd"][key as usize % 2]),
            _ => node.keyed(KEYS),
        }
    }

    fn next_id(&self) -> u32 {
        self.last_id.update(|it| it + 1);
        self.last_id.get()
    }
}

/// The ways to append to a journal, or to read it.
#[derive(Clone, Copy, Debug)]
enum Way {
    Checkpoint,
    Plain,
    /// A save with a short timeout.
    Hasty,
    OnceWithCheckpoint,
    Once,
    Reminder,
    /// Through another key.
    Relayed,
    Read,
    /// A read of the record, without the actor.
    Stored,
}

fn answer(reply: Result<Result<Summary, SaveError>, CallError>) -> Answer {
    match reply {
        Ok(Ok(seen)) => Answer::Saw(seen),
        Ok(Err(error)) if !error.may_have_been_saved() => Answer::Refused,
        Err(error) if !error.may_have_been_handled() => Answer::Refused,
        _ => Answer::InDoubt,
    }
}
