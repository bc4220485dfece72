//! Specs that start an actor once, from a value that is neither `Clone` nor `Sync`.

use std::cell::Cell;

use futures_util::stream;
use quorate::prelude::*;
use quorate::testing::settle;

use super::puppet::{Puppet, stage};

#[tokio::test(start_paused = true)]
async fn a_value_is_started_once_and_not_restarted() {
    let (system, _, log) = stage().await;
    let spec = ChildSpec::from_value(Puppet::new("value", log.clone()));
    let value = system.spawn(spec.clone()).await.unwrap();
    let error = system.spawn(spec).await.unwrap_err().to_string();
    assert!(error.contains("starts its actor only once"), "{error}");
    value.crash().await.unwrap_err();
    assert!(matches!(
        ActorRef::gone(&value).await,
        ExitReason::Panic { .. }
    ));
    assert_eq!(log.take(), ["value starts", "value has stopped"]);
}

#[tokio::test(start_paused = true)]
async fn a_function_gets_the_context_and_may_fail() {
    let (system, _, log) = stage().await;
    let (shared, not_sync) = (log.clone(), Cell::new(7));
    let spec = ChildSpec::<Puppet>::from_fn(move |cx| {
        let attached = cx.attach(stream::iter([not_sync.get()]), |me, it| me.item(it));
        attached.map(|_| Puppet::new("made", shared))
    });
    system.spawn(spec).await.unwrap();
    settle().await;
    assert_eq!(log.take(), ["made starts", "7", "end"]);
    let failing = ChildSpec::<Puppet>::from_fn(|_| Err::<Puppet, _>("no socket"));
    let error = system.spawn(failing).await.unwrap_err();
    assert_eq!(
        error,
        quorate::StartError::Failed(ExitReason::error("no socket"))
    );
}

#[tokio::test(start_paused = true)]
async fn a_restart_that_was_asked_for_fails_with_its_cause() {
    let (system, _, log) = stage().await;
    let spec = ChildSpec::from_value(Puppet::new("value", log)).restart(Restart::Permanent);
    let value = system.spawn(spec).await.unwrap();
    value.crash().await.unwrap_err();
    let reason = ActorRef::gone(&value).await.to_string();
    assert!(reason.contains("starts its actor only once"), "{reason}");
}
