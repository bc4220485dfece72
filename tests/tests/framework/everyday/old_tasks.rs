//! The requests of a task never reach the successor of its incarnation.

use quorate::prelude::*;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::puppet::{Puppet, SECOND, on_stop, stage, within};

#[tokio::test(start_paused = true)]
async fn a_task_that_reports_the_end_of_its_incarnation_gets_gone_at_once() {
    let (_system, puppet, log) = stage().await;
    let ((closing, closed), (report, reported)) = (oneshot::channel::<()>(), oneshot::channel());
    within!(puppet, |_, cx| {
        let me = cx.me();
        let task = async move {
            let _ = closed.await;
            let cast = me.item(Some(1)).cast().map_err(|it| it.map(drop));
            let waited = me.item(Some(2)).cast_when_room().await;
            let call = me.item(Some(3)).await;
            drop(report.send((cast, waited.map_err(|it| it.map(drop)), call)));
        };
        cx.spawn(task).unwrap();
    });
    on_stop!(puppet, |_| {
        drop(closing);
        sleep(SECOND).await;
    });
    let began = Instant::now();
    puppet.crash().await.unwrap_err();
    let gone = Err(CastError::Gone(()));
    assert_eq!(
        reported.await,
        Ok((gone.clone(), gone, Err(CallError::Gone)))
    );
    assert_eq!(began.elapsed(), Duration::ZERO);
    puppet.item(None).await.unwrap();
    assert_eq!(log.take(), ["puppet has stopped", "puppet starts", "end"]);
}

#[tokio::test(start_paused = true)]
async fn the_messages_of_a_task_behind_a_stop_are_not_for_the_successor() {
    let (_system, puppet, log) = stage().await;
    within!(puppet, |_, cx| {
        let me = cx.me();
        cx.fail("protocol error");
        let task = async move {
            me.item(Some(1)).cast().unwrap();
            let _ = me.item(Some(2)).await;
        };
        cx.spawn(task).unwrap();
        sleep(SECOND).await;
    });
    puppet.item(None).await.unwrap();
    assert_eq!(log.take(), ["puppet has stopped", "puppet starts", "end"]);
}

#[tokio::test(start_paused = true)]
async fn a_task_reaches_its_own_actor_and_the_successors_of_others() {
    let (system, puppet, log) = stage().await;
    let other = system.spawn(Puppet::spec("other", log.clone())).await;
    let other = other.unwrap();
    within!(puppet, |_, cx| {
        let me = cx.me();
        let task = async move {
            other.crash().await.unwrap_err();
            other.item(Some(1)).await.unwrap();
            me.item(Some(2)).await.unwrap();
        };
        cx.spawn(task).unwrap();
    });
    sleep(SECOND).await;
    assert_eq!(log.take()[2..], ["other starts", "1", "2"]);
}
