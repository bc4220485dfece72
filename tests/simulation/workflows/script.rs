//! The program of the directed cases: a workflow that runs the function which its test has set.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use quorate::durable::{Effect, EffectAttempt, EffectError, GaveUp};
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::cli::Exit;
use quorate_regions::keyed::Index;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::workflows::{
    Signal, Stage, Step, Steps, Workflow, WorkflowOutcome, WorkflowRef,
};
use tokio::time::{sleep, timeout};

use crate::one_node::one_node;
use crate::sweeps::run_command;

pub(super) const SECOND: Duration = Duration::from_secs(1);
pub(super) const DAY: Duration = Duration::from_hours(24);

pub(super) static GO: Signal<u32> = Signal::new("go");
pub(super) static SCRIPTS: Workflow<u32, String> = Workflow::new("scripts")
    .signals(&[&GO])
    .keep_for(Duration::from_hours(7 * 24));
pub(super) static WALLETS: Name<Wallet> = Name::new("wallets");
/// The wallets that have at least 100 cents.
pub(super) static RICH: Index<u8> = Index::new("rich");
/// Takes a label and its time in milliseconds, and returns the label. While [`IS_DOWN`] is set, the
/// label `down` fails without effect, and `lost` in doubt.
pub(super) static ACT: Effect<(String, u64), String> = Effect::new("act");
pub(super) static DECLINE: Effect<(), Result<(), String>> = Effect::new("decline");
pub(super) type Ending = Result<String, String>;
pub(super) type Script = WorkflowRef<u32, String, String>;
type Function = Rc<dyn Fn(Steps) -> LocalBoxFuture<'static, Ending>>;

thread_local! {
    static FUNCTION: RefCell<Option<Function>> = const { RefCell::new(None) };
    /// The keys that the provider has seen, and the labels of their effects.
    static ACTS: RefCell<(BTreeSet<String>, Vec<String>)> = RefCell::default();
    pub(super) static IS_DOWN: Cell<bool> = const { Cell::new(true) };
    pub(super) static FLAW: Cell<Flaw> = const { Cell::new(Flaw::None) };
}

/// The way in which `Wallet::flawed` misbehaves after it has added its cent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    None,
    Status(u16),
    Panic,
    Checkpoint,
    KeptPort,
    LargeReply,
}

#[actor]
pub(super) struct Wallet {
    #[autosaved]
    cents: u64,
    kept: Vec<ReplyPort<Result<String, HandlerError>>>,
}

#[actor]
impl Wallet {
    pub(super) fn balance(&self) -> u64 {
        self.cents
    }

    pub(super) fn credit(&mut self, cents: u64) -> u64 {
        self.cents += cents;
        self.cents
    }

    pub(super) fn credit_bytes(&mut self, text: &str) {
        self.cents += text.len() as u64;
    }

    /// Changes the state before it fails, so that its turn must be undone.
    pub(super) fn debit(&mut self, cents: u64) -> Result<u64, String> {
        let rest = self.cents.checked_sub(cents);
        self.cents = rest.unwrap_or(0);
        rest.ok_or_else(|| "not enough".to_owned())
    }

    pub(super) fn try_debit(&mut self, cents: u64) -> bool {
        let rest = self.cents.checked_sub(cents);
        self.cents = rest.unwrap_or(self.cents);
        rest.is_some()
    }

    pub(super) async fn work(&self, millis: u64) {
        sleep(Duration::from_millis(millis)).await;
    }

    pub(super) async fn decline_after(&self, millis: u64) -> Result<(), String> {
        sleep(Duration::from_millis(millis)).await;
        Err("no".to_owned())
    }

    pub(super) async fn try_outside(&self) -> bool {
        sleep(SECOND).await;
        false
    }

    /// Signals a workflow durably, and perhaps starts it afterwards.
    pub(super) fn tell(&mut self, id: &str, starts: bool, cx: &mut Context<Self>) {
        let script = cx.workflows(SCRIPTS).get(id);
        cx.send(script.signal(GO, 5)).stage();
        if starts {
            cx.send(script.start(0)).stage();
        }
    }

    pub(super) fn checked_debit(
        &mut self,
        cents: u64,
    ) -> Result<Result<u64, String>, HandlerError> {
        Ok(self.debit(cents))
    }

    pub(super) async fn flawed(
        &mut self,
        reply: ReplyPort<Result<String, HandlerError>>,
        cx: &mut Context<Self>,
    ) {
        self.cents += 1;
        let done = |()| "done".to_owned();
        let answer = match FLAW.get() {
            Flaw::None => Ok(done(())),
            Flaw::Status(status) => Err(HandlerError::new(status, "not now")),
            Flaw::Panic => panic!("a planned failure"),
            Flaw::Checkpoint => {
                let saved = cx.save(&self.cents).await;
                self.cents += 1;
                saved.map(done).map_err(Into::into)
            }
            Flaw::KeptPort => return self.kept.push(reply),
            Flaw::LargeReply => Ok("x".repeat(70_000)),
        };
        reply.send(answer);
    }

    /// Takes cents from another wallet by a durable call.
    pub(super) fn collect(&mut self, from: &str, cents: u64, cx: &mut Context<Self>) {
        let other = cx.keyed(WALLETS).get(from);
        cx.send(other.debit(cents).then_with(cents, Self::collected))
            .stage();
    }

    pub(super) fn collected(&mut self, cents: u64, rest: Result<u64, String>) {
        self.cents += rest.map_or(1_000, |_| cents);
    }

    pub(super) fn ask_flawed(&mut self, other: &str, cx: &mut Context<Self>) {
        cx.send(cx.keyed(WALLETS).get(other).flawed().then(Self::heard))
            .stage();
    }

    pub(super) fn heard(&mut self, reply: Result<String, HandlerError>) {
        self.cents += reply.map_or(0, |it| it.len() as u64);
    }
}

/// Runs a directed case. A failure of the function or of a method may panic on purpose.
pub(super) fn run(case: impl AsyncFn() -> crate::Outcome + Sync) {
    Simulation::new().replays(0).run(case);
}

/// Deploys a function on all nodes at once.
pub(super) fn deploy(function: impl AsyncFn(Steps) -> Ending + Copy + 'static) {
    FUNCTION.set(Some(Rc::new(move |w| {
        async move { function(w).await }.boxed_local()
    })));
}

pub(super) fn program(node: ClusterBuilder) -> ClusterBuilder {
    let function =
        async |w, _| FUNCTION.with_borrow(Clone::clone).expect("it is deployed")(w).await;
    let node = node
        .keyed(WALLETS, |_| Wallet::spec())
        .index(WALLETS, RICH, |cents: &u64| {
            (*cents >= 100).then_some((1, ()))
        })
        .effect(DECLINE, async |_, ()| Ok(Err("declined".to_owned())))
        .effect(ACT, carry_out);
    node.workflow(SCRIPTS, function)
}

/// Starts one node, and the workflow `a` with this function.
pub(super) async fn start(
    function: impl AsyncFn(Steps) -> Ending + Copy + 'static,
) -> Result<(TestCluster, Script), SimulationError> {
    deploy(function);
    let cluster = one_node(program).await?;
    let script = only(&cluster).workflows(SCRIPTS).get("a");
    assert!(script.start(0).await??);
    Ok((cluster, script))
}

pub(super) fn only(cluster: &TestCluster) -> &TestNode {
    cluster.node("east", 0)
}

pub(super) async fn outcome(
    script: &Script,
) -> Result<WorkflowOutcome<String, String>, SimulationError> {
    match timeout(200 * SECOND, script.outcome()).await {
        Ok(outcome) => Ok(outcome?),
        Err(_) => Err(format!("it has not ended: {:?}", script.status().await).into()),
    }
}

/// Runs a command that must be refused, and returns its output.
pub(super) async fn refusal(node: &TestNode, words: &str) -> String {
    let (exit, output) = run_command(node, words).await;
    assert_ne!(exit, Exit::Well, "it is not refused: {output}");
    output
}

pub(super) fn done(text: &str) -> WorkflowOutcome<String, String> {
    WorkflowOutcome::Done(text.to_owned())
}

/// Asserts that a workflow stalls within a few seconds, for a reason with this text.
pub(super) async fn expect_stall(script: &Script, part: &str) -> crate::Outcome {
    sleep(3 * SECOND).await;
    let status = script.status().await??;
    let has_reason = status.problem.as_ref().is_some_and(|it| it.contains(part));
    assert!(
        status.stage == Stage::Stalled && has_reason,
        "no stall for {part:?}: {status:?}"
    );
    Ok(())
}

/// Returns the step that does something outside, which takes so many milliseconds.
pub(super) fn act(w: &Steps, label: &str, millis: u64) -> Step<Result<String, GaveUp>> {
    w.run(label, ACT.with((label.to_owned(), millis)))
}

/// As [`act`], with a compensation.
pub(super) fn undoable(w: &Steps, label: &str, millis: u64) -> Step<Result<String, GaveUp>> {
    act(w, label, millis).undo(ACT.with((format!("undo {label}"), 0)))
}

/// Returns the labels of the effects that have happened, in their order.
pub(super) fn acts() -> String {
    ACTS.with_borrow(|it| it.1.join(", "))
}

async fn carry_out(
    attempt: EffectAttempt,
    (label, millis): (String, u64),
) -> Result<String, EffectError> {
    sleep(Duration::from_millis(millis)).await;
    if label == "declined" {
        return Err(EffectError::permanent("no").without_effect());
    }
    match &*label {
        "down" if IS_DOWN.get() => return Err(EffectError::transient("down").without_effect()),
        "lost" if IS_DOWN.get() => return Err(EffectError::transient("no answer")),
        _ => {}
    }
    ACTS.with_borrow_mut(|(keys, labels)| {
        labels.extend(keys.insert(attempt.key().to_owned()).then(|| label.clone()));
    });
    Ok(label)
}
