//! Handlers that never yield: such an actor cannot be ended, and the rest of the system does not
//! wait for it.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::ActorWatch;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stuck_actor_is_reported_and_the_shutdown_does_not_wait_for_it() {
    let system = System::new("test");
    let (release, hold) = std::sync::mpsc::channel::<()>();
    let spec = Blocker::spec(Arc::new(Mutex::new(hold)))
        .shutdown(Shutdown::After(Duration::from_millis(10)));
    let blocker = system.spawn(spec).await.unwrap();
    blocker.block().cast().unwrap();
    // The mailbox holds one message. It has room again once the handler has taken the first.
    while blocker.ping().cast().is_err() {
        tokio::task::yield_now().await;
    }
    let watch = ActorWatch::of(&blocker);
    assert!(!system.terminate(&blocker).await);
    assert_eq!(
        watch.ended().await,
        ExitReason::Stuck {
            handler: "block".into()
        }
    );
    assert_eq!(
        stuck_actors(&system).await,
        [("tests::Blocker".into(), Some("block".into()))]
    );
    assert!(matches!(blocker.ping().cast(), Err(CastError::Gone(_))));
    drop(release);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spawn_is_not_answered_before_its_start_function_has_returned() {
    for under_a_supervisor in [false, true] {
        let system = System::new("test");
        let (release, hold) = std::sync::mpsc::channel::<()>();
        let (entered, mut has_entered) = tokio::sync::mpsc::unbounded_channel();
        let (hold, ended) = (Arc::new(Mutex::new(hold)), Arc::new(AtomicBool::new(false)));
        let at_end = Arc::clone(&ended);
        let spec = ChildSpec::new(move || {
            let _ = entered.send(());
            let _ = hold.lock().unwrap().recv();
            at_end.store(true, Ordering::SeqCst);
            Blocker {
                hold: Arc::clone(&hold),
            }
        })
        .shutdown(Shutdown::Kill);
        let spawn = async {
            if under_a_supervisor {
                system.spawn(Middle::spec(spec)).await.err()
            } else {
                system.spawn(spec).await.err()
            }
        };
        let mut spawning = pin!(spawn);
        let down = async {
            has_entered.recv().await;
            system.shutdown().await
        };
        tokio::select! {
            biased;
            early = &mut spawning => panic!("answered {early:?} while the start runs"),
            _ = down => {}
        }
        let waits = poll_fn(|task| Poll::Ready(spawning.as_mut().poll(task).is_pending())).await;
        assert!(waits, "answered while the start runs");
        drop(release);
        let error = spawning.await;
        assert!(error.is_some(), "it was not started");
        assert!(ended.load(Ordering::SeqCst));
    }
}

/// Shuts the system down. Returns the path of each stuck actor, and the handler in which it is
/// stuck.
async fn stuck_actors(system: &System) -> Vec<(String, Option<Arc<str>>)> {
    let Err(quorate::Error::Stuck(stuck_actors)) = system.shutdown().await else {
        panic!("expected a list of stuck actors");
    };
    stuck_actors
        .into_iter()
        .map(|one| (one.path, one.stuck_in))
        .collect()
}

/// Starts a blocker under two supervisors and lets it block.
///
/// Dropping the sender releases it. The number counts its starts.
async fn tree_with_stuck_actor(
    system: &System,
) -> (ActorRef<Tree>, std::sync::mpsc::Sender<()>, Arc<AtomicU32>) {
    let (release, hold) = std::sync::mpsc::channel::<()>();
    let (hold, starts) = (Arc::new(Mutex::new(hold)), Arc::new(AtomicU32::new(0)));
    let counted = Arc::clone(&starts);
    let spec = Blocker::spec_with(move || {
        counted.fetch_add(1, Ordering::SeqCst);
        Blocker {
            hold: Arc::clone(&hold),
        }
    });
    let tree = system.spawn(Tree::spec(Middle::spec(spec))).await.unwrap();
    let blocker = &tree.middle.blocker;
    blocker.block().cast().unwrap();
    while blocker.ping().cast().is_err() {
        tokio::task::yield_now().await;
    }
    (tree, release, starts)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stuck_actor_under_a_supervisor_is_reported_by_the_shutdown() {
    let system = System::new("test");
    let (_tree, release, _) = tree_with_stuck_actor(&system).await;
    let path = "tests::Tree/middle/blocker";
    assert_eq!(
        stuck_actors(&system).await,
        [(path.into(), Some("block".into()))]
    );
    drop(release);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_that_waits_for_a_stuck_incarnation_is_cancelled_with_its_supervisor() {
    let system = System::new("test");
    let (tree, release, starts) = tree_with_stuck_actor(&system).await;
    let middle = ActorRef::pin(&tree.middle);
    ActorRef::stop(&middle);
    ActorRef::exited(&middle).await;
    // The next `middle` boots. Its blocker waits for the end of the stuck one.
    tokio::time::sleep(Duration::from_millis(50)).await;
    let _ = system.shutdown().await;
    drop(release);
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(
        starts.load(Ordering::SeqCst),
        1,
        "no start after the shutdown"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_that_waits_for_a_stuck_incarnation_is_cancelled_by_a_termination() {
    let system = System::new("test");
    let (tree, release, starts) = tree_with_stuck_actor(&system).await;
    let middle = ActorRef::pin(&tree.middle);
    ActorRef::stop(&middle);
    ActorRef::exited(&middle).await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    let (terminated, ()) = tokio::join!(ActorRef::terminate_child(&tree, "middle"), async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        drop(release);
    });
    assert_eq!(terminated, Ok(()));
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(starts.load(Ordering::SeqCst), 1);
    assert_eq!(system.shutdown().await, Ok(()));
}

/// Supervisor of a supervisor.
#[supervisor]
pub struct Tree {
    /// Restarted when it ends.
    #[child]
    pub middle: Middle,
}

/// Supervisor of a blocker.
#[supervisor]
pub struct Middle {
    /// Killed without a request to stop.
    #[child(shutdown = kill)]
    pub blocker: Blocker,
}

/// Blocks its thread on request.
#[actor(mailbox = 1)]
pub struct Blocker {
    hold: Arc<Mutex<std::sync::mpsc::Receiver<()>>>,
}

#[actor(local)]
impl Blocker {
    #[init]
    fn new(hold: Arc<Mutex<std::sync::mpsc::Receiver<()>>>) -> Self {
        Self { hold }
    }

    /// Blocks its thread until the test drops the sender.
    pub fn block(&mut self) {
        let _ = self.hold.lock().unwrap().recv();
    }

    /// Answers, which shows that the actor runs.
    pub fn ping(&mut self) {}
}
