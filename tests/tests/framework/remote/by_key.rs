//! Calls that follow the request for their actor (W54, W55), where that request goes wrong.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use quorate::__private::shape;
use quorate::host::{ActorAddress, KeyAnswer};
use quorate::prelude::*;
use quorate::remote::frame::RequestHead;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, code};
use quorate::sending::Redirector;
use tests::PATIENCE;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

use crate::wire::hostile::raw_peer::RawPeer;

const OWNER: Name<Owner> = Name::new("owner");

/// Is the actor of its own keys, except for the key `later`.
#[actor]
#[derive(Default)]
struct Owner(u64);

#[actor]
impl Owner {
    pub fn count(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

async fn serve(opens_keys: bool) -> (System, Listener) {
    let system = System::new("app");
    system.spawn(Owner::spec().name(OWNER)).await.unwrap();
    if opens_keys {
        system.open_keys_by(|owner: ActorRef<Owner>, key, _| {
            Box::pin(async move {
                // A start takes time, in which calls arrive.
                tokio::time::sleep(Duration::from_millis(20)).await;
                Some(match &*key {
                    "later" => KeyAnswer::Later,
                    _ => KeyAnswer::Running(ActorAddress::of(&owner).unwrap(), 1),
                })
            })
        });
    }
    let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("shop"))
        .await
        .unwrap();
    listener.serve("app", &system).unwrap();
    (system, listener)
}

#[tokio::test]
async fn each_early_call_is_handled_once_whether_or_not_the_other_node_keeps_it() {
    for (opens_keys, key) in [(true, "now"), (true, "later"), (false, "now")] {
        let ((_system, listener), caller) = (serve(opens_keys).await, System::new("caller"));
        let peer = caller
            .connect_any(
                vec![listener.local_addr()],
                ConnectOptions::new("shop", "app"),
            )
            .await
            .unwrap();
        let (found, (redirector, owner)) =
            (peer.lookup(OWNER).await.unwrap(), ActorRef::redirected());
        redirector.set(&found, 1);
        let has_begun = AtomicBool::new(false);
        let (_, actor) = ActorRef::located_by(move |redirector: Redirector<Owner>| {
            let (caller, owner, found) = (caller.clone(), owner.clone(), found.clone());
            if !has_begun.swap(true, Ordering::SeqCst) {
                tokio::spawn(async move {
                    let opened = redirector
                        .early()
                        .open_key(&caller, &owner, (key, PATIENCE), |_| true)
                        .await;
                    assert_eq!(opened.is_some(), opens_keys);
                    redirector.set(&found, 1);
                });
            }
        });
        let calls = (0..20).map(|_| actor.count().timeout(PATIENCE).into_future());
        let mut counts: Vec<_> = join_all(calls)
            .await
            .into_iter()
            .map(Result::unwrap)
            .collect();
        counts.sort_unstable();
        assert!(counts.into_iter().eq(1..=20), "{opens_keys}, {key}");
    }
}

#[tokio::test]
async fn a_key_is_asked_for_in_the_session_that_later_calls_take() {
    let ((_system, listener), caller) = (serve(true).await, System::new("caller"));
    let connect = |to| caller.connect_any(vec![to], ConnectOptions::new("shop", "app"));
    let _session_of_addresses = connect(listener.local_addr()).await.unwrap();

    // The owner is found through a second session, which stands still afterwards.
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut relaying = std::pin::pin!(async {
        let (mut from, _) = relay.accept().await?;
        copy_bidirectional(
            &mut from,
            &mut TcpStream::connect(listener.local_addr()).await?,
        )
        .await
    });
    let finding = async {
        let peer = connect(relay.local_addr().unwrap()).await.unwrap();
        (peer.lookup(OWNER).await.unwrap(), peer)
    };
    let (found, _peer) = tokio::select! {
        found = finding => found,
        ended = &mut relaying => panic!("the relay has ended: {ended:?}"),
    };
    let (redirector, owner) = ActorRef::redirected();
    redirector.set(&found, 1);

    let (key, _) = ActorRef::<Owner>::redirected();
    let opened = tokio::time::timeout(
        PATIENCE,
        key.early()
            .open_key(&caller, &owner, ("now", PATIENCE), |_| true),
    )
    .await;
    assert!(
        matches!(opened, Ok(Some((Some(KeyAnswer::Running(..)), _)))),
        "{opened:?}"
    );
}

#[tokio::test]
async fn a_malformed_request_for_a_key_is_refused_and_promises_nothing() {
    let (_system, listener) = serve(true).await;
    let mut peer = RawPeer::greeted(listener.local_addr()).await;
    let id = shape::message_id("quorate", "open by key");
    let head = RequestHead {
        target: 77,
        id,
        shape: 0,
        request: 1,
        singleton: 0,
        epoch: 0,
        timeout: None,
        has_short_wait: false,
        trace: None,
    };
    assert_eq!(
        peer.refusal(head, &[0xff; 16]).await,
        code::refusal::MALFORMED
    );
    let call = RequestHead {
        id: 1,
        request: 2,
        ..head
    };
    assert_eq!(peer.refusal(call, &[]).await, code::refusal::GONE);
}
