//! An actor that takes as long to start and to stop as a scenario says, and records both.
//!
//! All nodes of a simulation run on one thread, so they share the thread-local script.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use quorate::lifecycle::Shutdown;
use quorate::testing::note;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;
use tokio::runtime::{Builder, Handle};
use tokio::time::{Instant, sleep};

pub(super) static SINGLETON: Name<Scripted> = Name::new("scripted");
pub(super) static KEYS: Name<Scripted> = Name::new("keys");

thread_local! {
    /// The duration of each start that begins from now on.
    pub(super) static START_TIME: Cell<Duration> = Cell::default();
    /// The duration of each stop that begins from now on.
    pub(super) static STOP_TIME: Cell<Duration> = Cell::default();
    /// The node on which each start fails.
    pub(super) static FAILING_NODE: RefCell<String> = RefCell::default();
    static STEPS: RefCell<Vec<SeenStep>> = RefCell::default();
    static RUNTIMES: RefCell<BTreeMap<String, Handle>> = RefCell::default();
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    Starting,
    Started,
    Stopping,
    Stopped,
}

#[derive(Clone, Debug)]
pub(super) struct SeenStep {
    step: Step,
    node: String,
    pub(super) key: String,
    pub(super) at: Instant,
}

#[actor]
pub(super) struct Scripted {
    node: String,
    key: String,
    #[autosaved]
    number: u64,
}

#[actor]
impl Scripted {
    #[init]
    async fn start(node: String, key: String, #[autosaved] number: u64) -> Result<Self, String> {
        if FAILING_NODE.with_borrow(|it| *it == node) {
            return Err("its node lacks a file".to_owned());
        }
        let actor = Self { node, key, number };
        actor.record(Step::Starting);
        sleep(START_TIME.get()).await;
        actor.record(Step::Started);
        Ok(actor)
    }

    pub fn node(&self) -> String {
        self.node.clone()
    }

    pub fn save(&mut self, number: u64) {
        self.number = number;
    }

    /// Gives the actor a task that survives its kill, so that the actor never ends.
    ///
    /// A handler that blocks would stop the whole simulation. So the task goes to a runtime that
    /// never runs, as if the thread of that runtime were blocked.
    pub fn get_stuck(&mut self, cx: &mut Context<Self>) {
        note(format_args!("{}: gets stuck", self.key));
        let blocked = Builder::new_current_thread()
            .build()
            .expect("it needs no I/O");
        let _entered = Box::leak(Box::new(blocked)).enter();
        cx.spawn(async {}).expect("the actor has no other task");
    }

    #[stopped]
    async fn stop(&mut self) {
        self.record(Step::Stopping);
        sleep(STOP_TIME.get()).await;
        self.record(Step::Stopped);
    }
}

impl Scripted {
    fn record(&self, step: Step) {
        note(format_args!("{}: {step:?}", self.key));
        let (node, key, at) = (self.node.clone(), self.key.clone(), Instant::now());
        STEPS.with_borrow_mut(|it| {
            it.push(SeenStep {
                step,
                node,
                key,
                at,
            });
        });
    }
}

/// Registers the actor as a singleton.
pub(super) fn singleton(node: ClusterBuilder) -> ClusterBuilder {
    let name = name_of(&node);
    RUNTIMES.with_borrow_mut(|it| it.insert(name.clone(), Handle::current()));
    node.singleton(SINGLETON, Scripted::spec(name, "singleton".to_owned()))
}

/// Registers the actor with keys, and without a time limit for its stop.
pub(super) fn keyed(node: ClusterBuilder) -> ClusterBuilder {
    let name = name_of(&node);
    node.keyed(KEYS, move |key| {
        Scripted::spec(name.clone(), key.to_owned()).shutdown(Shutdown::Infinity)
    })
}

/// Returns the runtime of a node that has registered the [`singleton`].
pub(super) fn runtime(node: &TestNode) -> Handle {
    RUNTIMES.with_borrow(|it| it[node.name()].clone())
}

/// Returns the first such step of any actor on the node.
pub(super) fn seen(node: &TestNode, step: Step) -> Option<SeenStep> {
    STEPS.with_borrow(|steps| {
        steps
            .iter()
            .find(|it| it.node == node.name() && it.step == step)
            .cloned()
    })
}

/// Waits for [`seen`], and returns within a millisecond of the step.
pub(super) async fn until_seen(node: &TestNode, step: Step) -> Result<SeenStep, String> {
    let deadline = Instant::now() + Duration::from_secs(30);
    while Instant::now() < deadline {
        if let Some(found) = seen(node, step) {
            return Ok(found);
        }
        sleep(Duration::from_millis(1)).await;
    }
    Err(format!("no actor on {} reaches {step:?}", node.name()))
}

pub(super) fn forget_steps() {
    STEPS.take();
}

pub(super) fn name_of(node: &ClusterBuilder) -> String {
    let own = &node.config().node;
    format!("{}/{}", own.region, own.name)
}
