//! A drain handles the accepted messages, and then ends the actor.

use futures_util::stream;
use quorate::prelude::*;
use tokio::time::timeout;

use super::puppet::{Puppet, SECOND, stage, stage_with, texts, within};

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
async fn an_endless_stream_does_not_prolong_a_drain() {
    let (system, puppet, _) = stage().await;
    within!(puppet, |_, cx| cx
        .attach(stream::iter(0..), |me, it| me.slowly(it, SECOND))
        .unwrap());
    assert_eq!(timeout(60 * SECOND, system.drain(&puppet)).await, Ok(true));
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
async fn a_supervisor_and_its_children_are_left_alone() {
    let (system, _, log) = stage().await;
    let supervisor = system.spawn(DynamicSupervisor::spec()).await.unwrap();
    let child = supervisor.start(Puppet::spec("child", log)).await.unwrap();
    assert!(!system.drain(&child).await && !system.drain(&supervisor).await);
    assert_eq!(child.item(None).await, Ok(()));
}
