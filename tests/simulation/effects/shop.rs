//! An actor that orders jobs of any length, and the provider that notes each attempt of them.

use std::cell::{Cell, RefCell};

use quorate::durable::{Effect, EffectAttempt, EffectError, GaveUp};
use quorate::testing::SimulationError;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;
use tokio::time::{Instant, sleep};

pub(super) const MS: Duration = Duration::from_millis(1);
pub(super) const SECOND: Duration = Duration::from_secs(1);
/// The time of a job that outlasts each test.
pub(super) const NEVER: Duration = Duration::from_hours(24);

pub(super) static SHOPS: Name<Shop> = Name::new("shops");

static HOOK: Effect<Job, String> = Effect::new("hook").concurrency(16);
pub(super) static PATIENT: Effect<Job, String> =
    Effect::new("patient").concurrency(2).timeout(NEVER);
static SYNC: Effect<Job, String> = Effect::new("sync").in_order();
static FEED: Effect<Job> = Effect::new("feed").in_order();

thread_local! {
    /// The labels of the attempts that have reached the provider, and of those that have ended.
    pub(super) static BEGUN: RefCell<Vec<String>> = RefCell::default();
    pub(super) static DONE: RefCell<Vec<String>> = RefCell::default();
    pub(super) static IS_DOWN: Cell<bool> = const { Cell::new(false) };
    /// The number of times that the method for the answers fails next.
    pub(super) static FAILURES: Cell<u32> = const { Cell::new(0) };
}

/// The kinds of effects. Only `Sync` and `Feed` are ordered, and only `Feed` has no answers.
#[message]
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    Hook,
    Patient,
    Sync,
    Feed,
}

#[message]
#[derive(Clone)]
pub(super) struct Job {
    label: String,
    time: Duration,
}

#[message]
#[derive(Clone, Debug, Default)]
pub(super) struct Orders {
    /// The answers that are still to come.
    pub(super) waiting: u32,
    pub(super) answers: Vec<String>,
    padding: String,
}

#[actor]
#[derive(Default)]
pub(super) struct Shop {
    #[autosaved]
    orders: Orders,
    caller: Option<ReplyPort<()>>,
}

#[actor]
impl Shop {
    pub(super) fn order(&mut self, kind: Kind, jobs: Vec<Job>, cx: &mut Context<Self>) {
        self.orders.waiting += u32::from(kind != Kind::Feed) * jobs.len() as u32;
        for job in jobs {
            match kind {
                Kind::Hook => cx.run(HOOK.with(job).then(Self::answered)).stage(),
                Kind::Patient => cx.run(PATIENT.with(job).then(Self::answered)).stage(),
                Kind::Sync => cx.run(SYNC.with(job).then(Self::answered)).stage(),
                Kind::Feed => cx.run(FEED.with(job)).stage(),
            }
        }
    }

    /// Replies when all jobs have their answers.
    pub(super) fn order_and_wait(
        &mut self,
        jobs: Vec<Job>,
        reply: ReplyPort<()>,
        cx: &mut Context<Self>,
    ) {
        self.caller = Some(reply);
        self.order(Kind::Sync, jobs, cx);
    }

    pub(super) fn answered(&mut self, answer: Result<String, GaveUp>) -> Result<(), HandlerError> {
        if FAILURES.replace(FAILURES.get().saturating_sub(1)) > 0 {
            return Err(HandlerError::new(503, "a neighbour is busy"));
        }
        let given_up = |it: GaveUp| format!("may have happened: {}", it.may_have_happened());
        self.orders.waiting -= 1;
        self.orders.answers.push(answer.unwrap_or_else(given_up));
        if let Some(caller) = self.caller.take_if(|_| self.orders.waiting == 0) {
            caller.send(());
        }
        Ok(())
    }

    pub(super) fn pad(&mut self, bytes: u32) {
        self.orders.padding = "p".repeat(bytes as usize);
    }

    pub(super) fn orders(&self) -> Orders {
        self.orders.clone()
    }
}

pub(super) fn job(label: impl std::fmt::Display, time: Duration) -> Job {
    let label = label.to_string();
    Job { label, time }
}

pub(super) fn with_provider(node: ClusterBuilder) -> ClusterBuilder {
    let node = node.effect(HOOK, provide).effect(PATIENT, provide);
    node.effect(SYNC, provide).effect_batches(FEED, 50, consume)
}

pub(super) fn with_shops(node: ClusterBuilder) -> ClusterBuilder {
    with_provider(node).keyed(SHOPS, |_| Shop::spec())
}

pub(super) async fn order(
    node: &TestNode,
    key: &str,
    kind: Kind,
    jobs: impl IntoIterator<Item = Job>,
) -> Result<(), SimulationError> {
    let (shop, jobs) = (node.keyed(SHOPS).get(key), jobs.into_iter().collect());
    Ok(shop.order(kind, jobs).timeout(30 * SECOND).await?)
}

/// Returns the saved orders of a shop, without starting it.
pub(super) async fn saved(node: &TestNode, key: &str) -> Result<Orders, SimulationError> {
    Ok(node.keyed(SHOPS).saved(key).await?.unwrap_or_default())
}

/// Returns the time until the provider has done this job, which is at most ten minutes.
pub(super) async fn time_until_done(label: &str) -> Duration {
    let began = Instant::now();
    while !DONE.with_borrow(|it| it.iter().any(|it| it == label)) && began.elapsed() < 600 * SECOND
    {
        sleep(100 * MS).await;
    }
    began.elapsed()
}

async fn provide(_: EffectAttempt, Job { label, time }: Job) -> Result<String, EffectError> {
    if IS_DOWN.get() {
        return Err(EffectError::transient("no connection").without_effect());
    }
    let is_first = !BEGUN.with_borrow(|it| it.contains(&label));
    BEGUN.with_borrow_mut(|it| it.push(label.clone()));
    match &*label {
        "doubted" if is_first => return Err(EffectError::transient("the connection broke")),
        "declined" => return Err(EffectError::permanent("no such account").without_effect()),
        _ => sleep(time).await,
    }
    DONE.with_borrow_mut(|it| it.push(label.clone()));
    Ok(if label == "large" {
        "x".repeat(40_000)
    } else {
        label
    })
}

async fn consume(batch: Vec<(EffectAttempt, Job)>) -> Result<(), EffectError> {
    let labels = || batch.iter().map(|(_, job)| job.label.clone());
    BEGUN.with_borrow_mut(|it| it.extend(labels()));
    let longest = batch.iter().map(|(_, job)| job.time).max();
    sleep(longest.unwrap_or_default()).await;
    DONE.with_borrow_mut(|it| it.extend(labels()));
    Ok(())
}
