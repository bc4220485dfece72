//! A forwarded call keeps its order among the other messages of the actor that forwards it.

use std::sync::Arc;

use futures_util::future::join_all;
use quorate::host::CastLimits;
use quorate::prelude::*;
use quorate::testing::Log;
use tokio::time::sleep;

use super::puppet::{Puppet, SECOND, stage, stage_with, texts};

async fn router(system: &System) -> ActorRef<Puppet> {
    let spec = Puppet::spec("router", Log::default());
    system.spawn(spec).await.unwrap()
}

/// Sends the numbers up to `end` through the router, which forwards the even ones.
async fn route_pairs(router: &ActorRef<Puppet>, to: &ActorRef<Puppet>, end: u64) {
    let pairs = (0..end)
        .step_by(2)
        .map(|it| router.route_and_cast(to.clone(), it));
    let replies = join_all(pairs.map(IntoFuture::into_future)).await;
    assert!(replies.iter().all(Result::is_ok), "{replies:?}");
    to.item(None).await.unwrap();
}

async fn route(router: &ActorRef<Puppet>, to: &ActorRef<Puppet>, end: u64) {
    let calls = (0..end).map(|it| router.route(to.clone(), it).into_future());
    let replies = join_all(calls).await;
    assert!(replies.iter().all(Result::is_ok), "{replies:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_cast_does_not_overtake_a_forwarded_call() {
    let (system, puppet, log) = stage().await;
    route_pairs(&router(&system).await, &puppet, 200).await;
    assert_eq!(log.take()[..200], texts(0..200));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forwarded_calls_keep_their_order_at_a_full_mailbox() {
    let (system, puppet, log) = stage_with(|spec| spec.mailbox(2)).await;
    route(&router(&system).await, &puppet, 200).await;
    assert_eq!(log.take(), texts(0..200));
    // The calls beyond the bound have taken none of its room for good.
    assert_eq!(puppet.item(None).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_stalled_mailbox_takes_only_so_many_forwarded_calls() {
    let (system, puppet, log) = stage_with(|spec| spec.mailbox(1)).await;
    puppet.slowly(None, SECOND).cast().unwrap();
    let router = Puppet::spec("router", Log::default()).mailbox(20_000);
    let router = system.spawn(router).await.unwrap();
    let calls = (0..16_400).map(|it| router.route(puppet.clone(), it).into_future());
    let replies = join_all(calls).await;
    let answered = replies.iter().take_while(|it| it.is_ok()).count();
    assert_eq!(answered, 1 + 16_384);
    assert!(
        replies[answered..]
            .iter()
            .all(|it| *it == Err(CallError::NoReply))
    );
    assert_eq!(log.take()[1..], texts(0..answered as u64));
}

#[tokio::test(start_paused = true)]
async fn forwarded_calls_and_casts_keep_their_order_while_their_actor_is_looked_for() {
    let (system, puppet, log) = stage().await;
    let (redirector, following) = ActorRef::located_by(move |redirector| {
        let puppet = puppet.clone();
        tokio::spawn(async move {
            sleep(SECOND).await;
            redirector.set(&puppet, 1);
        });
    });
    redirector.hold_casts(&Arc::new(CastLimits::new(system.clone())));
    route_pairs(&router(&system).await, &following, 40).await;
    assert_eq!(log.take()[..40], texts(0..40));
}

#[tokio::test(start_paused = true)]
async fn forwarded_calls_keep_their_order_until_a_location_is_set() {
    let (system, puppet, log) = stage().await;
    let ((redirector, following), router) = (ActorRef::redirected(), router(&system).await);
    tokio::join!(route(&router, &following, 40), async {
        sleep(SECOND).await;
        redirector.set(&puppet, 1);
    });
    assert_eq!(log.take(), texts(0..40));
}
