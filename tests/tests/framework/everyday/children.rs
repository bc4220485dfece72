//! The children that an actor owns.

use std::future::pending;
use std::sync::mpsc;

use quorate::StartError;
use quorate::prelude::*;
use quorate::testing::{Log, TestLease, settle};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::puppet::{Puppet, SECOND, child_of, on_stop, script, stage, stage_with, within};

#[supervisor]
struct Team {
    #[child]
    worker: Puppet,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_parent_learns_the_true_reason_of_a_child_that_fails_at_once() {
    let (_system, parent, log) = stage().await;
    for _ in 0..50 {
        within!(parent, |_, cx| {
            let spec = ChildSpec::<Puppet>::from_fn(|cx| {
                cx.fail("wrong key");
                Puppet::new("child", Log::default())
            });
            cx.spawn_child(spec).await.unwrap();
        });
    }
    tests::until("all downs", async || (log.all().len() >= 50).then_some(())).await;
    assert_eq!(log.take(), ["a child failed: wrong key"; 50]);
}

#[tokio::test(start_paused = true)]
async fn a_child_is_not_restarted_and_a_failed_start_has_no_down() {
    let (_system, parent, log) = stage().await;
    let child = child_of(&parent, "child").await;
    within!(child, |_, cx| cx.fail("its socket"));
    let failing = ChildSpec::<Puppet>::from_fn(|_| None::<Puppet>);
    let error = within!(parent, |_, cx| cx.spawn_child(failing).await.unwrap_err());
    settle().await;
    assert_eq!(error, StartError::Ignored);
    assert_eq!(
        log.take(),
        ["child has stopped", "a child failed: its socket"]
    );
    assert!(ActorRef::is_gone(&child) && ActorRef::is_alive(&parent));
}

#[tokio::test(start_paused = true)]
async fn children_stop_together_between_the_parents_hook_and_its_next_start() {
    let (_system, parent, log) = stage().await;
    let (one, two) = (
        child_of(&parent, "one").await,
        child_of(&parent, "two").await,
    );
    child_of(&two, "grandchild").await;
    on_stop!(one, |_| sleep(2 * SECOND).await);
    on_stop!(two, |_| sleep(3 * SECOND).await);
    on_stop!(parent, |_| one.item(Some(1)).await.unwrap());
    let began = Instant::now();
    parent.crash().await.unwrap_err();
    parent.item(None).await.unwrap();
    assert_eq!(began.elapsed().as_secs(), 3);
    let stops = ["puppet", "one", "two", "grandchild"].map(|it| format!("{it} has stopped"));
    let seen = log.take();
    assert_eq!((&*seen[0], &seen[1..5]), ("1", &stops[..]));
    assert_eq!(seen[5..], ["puppet starts", "end"]);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_stops_a_parent_before_its_younger_children() {
    let (system, parent, log) = stage().await;
    let child = child_of(&parent, "child").await;
    let younger = Puppet::spec("younger", log.clone());
    system.spawn(younger).await.unwrap();
    on_stop!(parent, |_| child.item(Some(1)).await.unwrap());
    let tree = system.tree().await;
    let below: Vec<_> = tree.children.iter().map(|it| it.children.len()).collect();
    assert_eq!(below, [1, 0], "{tree}");
    system.shutdown().await.unwrap();
    let stops = [
        "younger has stopped",
        "1",
        "puppet has stopped",
        "child has stopped",
    ];
    assert_eq!(log.take()[1..], stops);
}

#[tokio::test(start_paused = true)]
async fn a_kill_of_the_parent_kills_its_children_also_while_they_stop() {
    for is_stopping in [false, true] {
        let (_system, parent, _) = stage().await;
        let child = child_of(&parent, "child").await;
        on_stop!(child, |_| pending().await);
        child.slowly(None, 60 * SECOND).cast().unwrap();
        if is_stopping {
            ActorRef::stop(&parent);
        }
        settle().await;
        let began = Instant::now();
        ActorRef::kill(&parent);
        assert_eq!(ActorRef::gone(&child).await, ExitReason::Killed);
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn a_child_has_its_own_shutdown_time_within_that_of_its_parent() {
    for (of_parent, of_child) in [(9, 2), (2, 9)] {
        let time = |seconds| Shutdown::After(seconds * SECOND);
        let (_system, parent, log) = stage_with(|spec| spec.shutdown(time(of_parent))).await;
        let spec = Puppet::spec("child", log).shutdown(time(of_child));
        let child = within!(parent, |_, cx| cx.spawn_child(spec).await.unwrap());
        on_stop!(child, |_| pending().await);
        let began = Instant::now();
        parent.crash().await.unwrap_err();
        parent.item(None).await.unwrap();
        assert!(ActorRef::is_gone(&child));
        assert_eq!(began.elapsed().as_secs(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn the_requests_of_a_child_neither_delay_its_parents_end_nor_reach_the_successor() {
    let (_system, parent, log) = stage().await;
    let child = child_of(&parent, "child").await;
    let (to_stopped, to_busy) = (parent.clone(), parent.clone());
    on_stop!(child, |me| {
        let cast = to_stopped.item(Some(1)).cast().is_ok();
        me.log
            .add(format!("{cast} {:?}", to_stopped.item(Some(2)).await));
    });
    let calling = script(move |me, _| {
        Box::pin(async move { me.log.add(format!("{:?}", to_busy.item(Some(3)).await)) })
    });
    let began = Instant::now();
    within!(parent, |_, cx| {
        cx.fail("its listener");
        child.play(calling).cast().unwrap();
        sleep(SECOND).await;
    });
    parent.item(None).await.unwrap();
    assert_eq!(began.elapsed().as_secs(), 1);
    let seen = log.take();
    assert_eq!(seen[0], "Err(Gone)");
    assert_eq!(seen[1..3], ["puppet has stopped", "false Err(Gone)"]);
    assert_eq!(seen[3..], ["child has stopped", "puppet starts", "end"]);
}

#[tokio::test(start_paused = true)]
async fn an_owned_supervisor_restarts_its_workers_and_ends_with_its_owner() {
    let (system, parent, log) = stage().await;
    let spec = Team::spec(Puppet::spec("worker", log.clone()));
    let team = within!(parent, |_, cx| cx.spawn_child(spec).await.unwrap());
    team.worker.crash().await.unwrap_err();
    let owner = parent.clone();
    on_stop!(team.worker, |me| me
        .log
        .add(format!("{:?}", owner.item(None).await)));
    log.take();
    assert!(system.terminate(&parent).await);
    assert_eq!(
        log.take(),
        ["puppet has stopped", "Err(Gone)", "worker has stopped"]
    );
}

#[tokio::test(start_paused = true)]
async fn the_children_of_a_failed_start_end_before_its_error() {
    let (system, _, log) = stage().await;
    let child = Puppet::spec("child", log.clone());
    let spec = ChildSpec::<Puppet>::with_context_async(move |cx| {
        let child = child.clone();
        Box::pin(async move {
            cx.spawn_child(child).await.unwrap();
            Err(ExitReason::error("no port"))
        })
    });
    system.spawn(spec).await.unwrap_err();
    assert_eq!(log.take(), ["child starts", "child has stopped"]);
}

#[tokio::test(start_paused = true)]
async fn no_child_starts_under_a_lease_or_during_a_shutdown() {
    let lease = TestLease::new();
    let (system, leased, log) = stage_with(|spec| spec.lease(lease.lease("one", 1))).await;
    let (spec, late) = (
        Puppet::spec("child", log.clone()),
        Puppet::spec("late", log.clone()),
    );
    let error = within!(leased, |_, cx| cx.spawn_child(spec).await.unwrap_err());
    assert_eq!(error, StartError::OwnerHasLease);
    let parent = system
        .spawn(Puppet::spec("parent", Log::default()))
        .await
        .unwrap();
    let spawning = async {
        within!(parent, |_, cx| {
            sleep(SECOND).await;
            cx.spawn_child(late).await.unwrap_err()
        })
    };
    let shutdown = async {
        settle().await;
        system.shutdown().await
    };
    assert_eq!(
        tokio::join!(spawning, shutdown),
        (StartError::SystemDown, Ok(()))
    );
    assert_eq!(log.take(), ["puppet has stopped"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_children_of_a_stuck_parent_are_killed() {
    let (system, parent, _) = stage_with(|spec| spec.shutdown(Shutdown::Kill)).await;
    let child = child_of(&parent, "child").await;
    let ((began, has_begun), (unblock, blocked)) = (oneshot::channel(), mpsc::channel::<()>());
    let block = move || _ = (began.send(()), blocked.recv());
    let block = script(move |_, _| Box::pin(async move { tokio::task::block_in_place(block) }));
    parent.play(block).cast().unwrap();
    has_begun.await.unwrap();
    assert!(!system.terminate(&parent).await);
    let ended = timeout(tests::PATIENCE / 4, ActorRef::gone(&child)).await;
    drop(unblock);
    assert_eq!(ended, Ok(ExitReason::Killed));
}

#[tokio::test(start_paused = true)]
async fn a_start_that_calls_its_parent_is_named_a_deadlock() {
    let (_system, parent, log) = stage().await;
    let (called, shared) = (parent.clone(), log.clone());
    let spec = ChildSpec::new_async(move || {
        let (parent, log) = (called.clone(), shared.clone());
        async move { parent.item(None).await.map(|()| Puppet::new("child", log)) }
    });
    let error = within!(parent, |_, cx| cx
        .spawn_child::<ChildSpec<Puppet>>(spec)
        .await
        .unwrap_err());
    assert!(error.to_string().contains("deadlock"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_chain_of_owners_has_a_limit() {
    let (system, mut last, log) = stage().await;
    for _ in 0..256 {
        last = child_of(&last, "link").await;
    }
    let spec = Puppet::spec("link", log);
    let error = within!(last, |_, cx| cx.spawn_child(spec).await.unwrap_err());
    assert!(error.to_string().contains("256 owners"), "{error}");
    assert_eq!(system.tree().await.to_string().lines().count(), 258);
    system.shutdown().await.unwrap();
}
