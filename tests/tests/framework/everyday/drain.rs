//! A drain handles the accepted messages, and then ends the actor.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

use futures_util::stream;
use quorate::prelude::*;
use quorate::testing::settle;
use tokio::time::{sleep, timeout};

use super::puppet::{Puppet, SECOND, child_of, script, stage, stage_with, texts, within};

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_is_handled_without_a_deadline_and_exits_are_not_trapped() {
    let (system, puppet, log) = stage_with(|spec| spec.mailbox(100)).await;
    within!(puppet, |_, cx| cx.trap_exits(true));
    let casts = (0..).take_while(|it| puppet.slowly(Some(*it), SECOND).cast().is_ok());
    let accepted = casts.count() as u64;
    assert!(accepted >= 99 && system.drain(&puppet).await);
    let stopped = vec!["puppet has stopped".to_owned()];
    assert_eq!(log.take(), [texts(0..accepted), stopped].concat());
    assert_eq!(ActorRef::gone(&puppet).await, ExitReason::Shutdown);
    assert!(!system.drain(&puppet).await, "it has ended earlier");
}

#[tokio::test(start_paused = true)]
async fn a_drain_handles_each_item_that_was_taken_from_a_stream_and_takes_no_more() {
    let (system, puppet, log) = stage().await;
    let taken = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&taken);
    within!(puppet, |_, cx| {
        let items = stream::repeat_with(move || counted.fetch_add(1, SeqCst));
        cx.attach(items, |me, it| me.slowly(it, SECOND)).unwrap();
        cx.attach(stream::pending(), |me, it| me.item(it)).unwrap();
        cx.every(SECOND, |me| me.play(script(|_, _| Box::pin(async {}))))
            .unwrap();
    });
    sleep(SECOND * 5 / 2).await;
    assert_eq!(timeout(100 * SECOND, system.drain(&puppet)).await, Ok(true));
    let stopped = vec!["puppet has stopped".to_owned()];
    assert_eq!(log.take(), [texts(0..taken.load(SeqCst)), stopped].concat());
}

#[tokio::test(start_paused = true)]
async fn a_failure_on_the_way_is_reported_and_the_actor_ends_all_the_same() {
    let (system, puppet, _) = stage().await;
    puppet.slowly(None, SECOND).cast().unwrap();
    puppet.crash().cast().unwrap();
    assert!(!system.drain(&puppet).await);
    assert!(ActorRef::is_gone(&puppet));
}

#[tokio::test(start_paused = true)]
async fn an_actor_that_drains_itself_does_not_wait_for_itself() {
    let (_system, puppet, log) = stage().await;
    let is_drained = within!(puppet, |_, cx| {
        cx.me().item(Some(1)).cast().unwrap();
        cx.system().drain(&cx.me()).await
    });
    ActorRef::gone(&puppet).await;
    assert!(!is_drained);
    assert_eq!(log.take(), ["1", "puppet has stopped"]);
}

#[tokio::test(start_paused = true)]
async fn a_drain_includes_the_children_and_their_results() {
    let (system, parent, log) = stage().await;
    let child = child_of(&parent, "child").await;
    let grandchild = child_of(&child, "grandchild").await;
    let quitter = child_of(&parent, "quitter").await;
    let to = parent.clone();
    let report =
        script(move |_, _| Box::pin(async move { to.slowly(None, SECOND).cast().unwrap() }));
    (0..3).for_each(|it| grandchild.slowly(Some(it), 10 * SECOND).cast().unwrap());
    grandchild.play(report).cast().unwrap();
    let quit = script(|_, cx| {
        Box::pin(async {
            sleep(SECOND).await;
            cx.stop();
        })
    });
    quitter.play(quit).cast().unwrap();
    assert!(system.drain(&parent).await);
    let handled = ["0", "1", "2", "end", "puppet has stopped"];
    assert_eq!(log.take()[2..7], handled);
}

#[tokio::test(start_paused = true)]
async fn a_child_that_fails_on_the_way_is_reported() {
    let (system, parent, _) = stage().await;
    let child = child_of(&parent, "child").await;
    child.slowly(None, SECOND).cast().unwrap();
    child.crash().cast().unwrap();
    assert!(!system.drain(&parent).await);
    assert!(ActorRef::is_gone(&parent));
}

#[tokio::test(start_paused = true)]
async fn a_child_that_drains_its_parent_does_not_wait_for_itself() {
    let (_system, parent, _) = stage().await;
    let (child, drained) = (child_of(&parent, "child").await, parent.clone());
    assert!(!within!(child, |_, cx| cx.system().drain(&drained).await));
    assert_eq!(ActorRef::gone(&parent).await, ExitReason::Shutdown);
    assert_eq!(ActorRef::gone(&child).await, ExitReason::Shutdown);
}

#[tokio::test(start_paused = true)]
async fn a_call_to_the_actor_that_waits_for_the_drain_is_a_deadlock() {
    let (_system, parent, log) = stage().await;
    let child = child_of(&parent, "child").await;
    within!(parent, |_, cx| {
        let parent = cx.me();
        let ask = script(|me, _| {
            Box::pin(async move {
                let answer = parent.item(None).await;
                let is_deadlock = matches!(answer, Err(CallError::Deadlock { .. }));
                me.log.add(format!("deadlock: {is_deadlock}"));
            })
        });
        child.play(ask).cast().unwrap();
        cx.system().drain(&child).await
    });
    assert_eq!(log.take()[0], "deadlock: true");
}

#[tokio::test(start_paused = true)]
async fn a_supervisor_and_its_children_are_left_alone() {
    let (system, _, log) = stage().await;
    let supervisor = system.spawn(DynamicSupervisor::spec()).await.unwrap();
    let child = supervisor.start(Puppet::spec("child", log)).await.unwrap();
    assert!(!system.drain(&child).await && !system.drain(&supervisor).await);
    assert_eq!(child.item(None).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_drain_that_comes_while_the_actor_fails_reports_the_loss() {
    let (system, puppet, _) = stage().await;
    let failing = script(|_, cx| {
        Box::pin(async {
            cx.me().item(Some(1)).cast().unwrap();
            cx.fail("its disk");
            sleep(SECOND).await;
        })
    });
    puppet.play(failing).cast().unwrap();
    settle().await;
    assert!(!system.drain(&puppet).await);
    assert!(ActorRef::is_gone(&puppet));
}
