//! Supervision tree as a value, and the report of a shutdown.

use quorate::prelude::*;
use quorate::supervision::ChildStatus;
use quorate::testing::{self, ActorWatch};
use tokio::sync::oneshot;

/// Leaf of the tree, which never stops by itself.
#[actor(mailbox = 4)]
#[derive(Default)]
struct Leaf;

#[actor(local)]
impl Leaf {
    pub fn ping(&mut self) {}

    pub fn crash(&mut self) {
        panic!("on request")
    }

    pub async fn block(&mut self, entered: oneshot::Sender<()>) {
        let _ = entered.send(());
        std::future::pending::<()>().await;
    }

    /// Never returns, so the supervisor must kill the actor.
    #[stopped]
    async fn stopped(&mut self) {
        std::future::pending::<()>().await;
    }
}

/// Supervisor of two leaves.
#[supervisor(strategy = one_for_one, intensity = 1, period = "5s")]
struct Pair {
    #[child(default, shutdown = kill)]
    left: Leaf,
    #[child(default, shutdown = "1s")]
    right: Leaf,
}

/// Supervision tree of two levels.
#[supervisor]
struct Top {
    #[child(default, shutdown = kill)]
    single: Leaf,
    #[child(default)]
    pair: Pair,
    #[child]
    jobs: TaskSupervisor,
}

/// Lets the leaf panic, and kills it in its `stopped` hook.
async fn crash(leaf: &ActorRef<Leaf>) {
    let watch = ActorWatch::of(leaf);
    let crashed = leaf.crash().await;
    ActorRef::kill(leaf);
    let ended = watch.ended().await;
    assert!(crashed.is_err(), "{ended:?}");
}

#[test]
fn the_tree_shows_statuses_queued_messages_and_restarts() {
    testing::run(async {
        let system = System::new("demo");
        let top = system.spawn(Top::spec()).await.unwrap();
        crash(&top.pair.left).await;
        assert_eq!(top.pair.left.ping().await, Ok(()));
        let (entered, has_entered) = oneshot::channel();
        top.single.block(entered).cast().unwrap();
        has_entered.await.unwrap();
        top.single.ping().cast().unwrap();
        top.single.ping().cast().unwrap();

        let tree = system.tree().await;
        let left = tree.find("tests::Top/pair/left").expect("it is there");
        assert_eq!(left.restarts, 1);
        assert!(
            matches!(left.last_exit, Some(ExitReason::Panic { .. })),
            "{left:?}"
        );
        assert!(matches!(left.info.status, ChildStatus::Running(_)));
        assert!(tree.find("tests::Top/pair/middle").is_none());
        let drawn = tree.to_string();
        let lines: Vec<&str> = drawn.lines().collect();
        let panicked = left.last_exit.as_ref().unwrap();
        assert_eq!(
            lines,
            [
                "demo",
                "└─ tests::Top [tests::Top] running, a supervisor",
                "   ├─ single [tests::Leaf] running, mailbox 2/4",
                "   ├─ pair [tests::Pair] running, a supervisor",
                &format!(
                    "   │  ├─ left [tests::Leaf] running, restarted once, last incarnation {panicked}"
                ),
                "   │  └─ right [tests::Leaf] running",
                "   └─ jobs [quorate::TaskSupervisor] running, a supervisor",
            ]
        );
    });
}

#[test]
fn a_shutdown_reports_the_actors_that_had_to_be_killed() {
    testing::run(async {
        let system = System::new("demo");
        system.spawn(Top::spec()).await.unwrap();
        let report = system.shutdown_report().await;
        let killed: Vec<_> = report.killed.iter().map(|one| one.path.as_str()).collect();
        assert_eq!(
            killed,
            ["tests::Top/pair/right"],
            "a kill by policy is not reported"
        );
        assert_eq!(report.to_string(), "tests::Top/pair/right was killed");
        assert_eq!(system.shutdown().await, Ok(()), "nothing is left");
        assert!(system.tree().await.children.is_empty());
    });
}
