//! Calls with an idempotency key that are repeated by another version, or at another version.

use quorate::durable::{MemoryStore, StateStore as _};
use quorate::prelude::*;

use super::{Server, counted, marked, new, old, swapped, with_coupon};

#[derive(Clone, Copy, Debug)]
enum Version {
    Old,
    New,
    Swapped,
}

const VERSIONS: [Version; 3] = [Version::Old, Version::New, Version::Swapped];

/// Runs an expression in which `program` names the module of a version.
macro_rules! in_version {
    ($version:expr, $program:ident => $body:expr) => {
        match $version {
            Version::Old => {
                use old as $program;
                $body
            }
            Version::New => {
                use new as $program;
                $body
            }
            Version::Swapped => {
                use swapped as $program;
                $body
            }
        }
    };
}

#[tokio::test]
async fn each_version_repeats_the_call_of_each_other_at_each_other() {
    let store = MemoryStore::default();
    let mut keys = Vec::new();
    for (round, holder) in VERSIONS.repeat(2).into_iter().enumerate() {
        let server = in_version!(holder, it => Server::start(it::Desk::spec(), &store).await);
        for caller in VERSIONS {
            keys.push(format!("from {caller:?} at {holder:?} in round {round}"));
            in_version!(caller, it => {
                let desk = server.caller::<it::Desk>().await;
                for key in &keys {
                    let context = format!("repeated by {caller:?} at {holder:?}");
                    let reply = desk.take(it::paid(key)).once(key).await;
                    assert_eq!(reply, Ok(it::paid(key)), "{context}");
                    let other = it::Order { status: Some(it::Status::Open), ..it::paid(key) };
                    assert_eq!(desk.take(other).once(key).await, Err(CallError::KeyReused));
                }
                assert_eq!(desk.orders().await, Ok(keys.iter().map(|key| it::paid(key)).collect()));
            });
        }
        server.system.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn a_repetition_with_a_ref_is_recognised() {
    let server = Server::start(new::Desk::spec(), &MemoryStore::default()).await;
    let (first, second) = (
        server.caller::<old::Desk>().await,
        server.caller::<new::Desk>().await,
    );
    first
        .take_from(old::paid("tea"), first.clone())
        .once("a")
        .await
        .unwrap();
    let repeat = |order| second.take_from(order, second.clone()).once("a");
    assert_eq!(repeat(new::paid("tea")).await, Ok(()));
    assert_eq!(repeat(with_coupon("tea")).await, Err(CallError::KeyReused));
}

#[tokio::test]
async fn a_reply_that_its_caller_cannot_read_is_kept_for_one_that_can() {
    let server = Server::start(new::Desk::spec(), &MemoryStore::default()).await;
    let (older, newer) = (
        server.caller::<old::Desk>().await,
        server.caller::<new::Desk>().await,
    );
    newer.take(with_coupon("tea")).await.unwrap();
    assert!(matches!(
        older.orders().once("a").await,
        Err(CallError::Unencodable(_))
    ));
    assert_eq!(
        older.orders().once("a").await,
        Err(CallError::AlreadyHandled)
    );
    newer.take(new::paid("milk")).await.unwrap();
    assert_eq!(newer.orders().once("a").await, Ok(vec![with_coupon("tea")]));
}

#[test]
fn a_record_has_the_signature_of_its_requests_once_and_only_while_they_last() {
    quorate::testing::run(async {
        let store = MemoryStore::default();
        let desk = System::new("a")
            .spawn(old::Desk::spec().store(store.clone()))
            .await
            .unwrap();
        let signatures = async || {
            let saved = store.load().await.unwrap().unwrap();
            String::from_utf8_lossy(&saved.bytes)
                .matches("arguments{")
                .count()
        };
        for key in ["a", "b", "c"] {
            desk.take(old::paid(key)).once(key).await.unwrap();
        }
        assert_eq!(signatures().await, 1);
        quorate::testing::advance(Duration::from_hours(25)).await;
        desk.take(old::paid("d")).await.unwrap();
        assert_eq!(signatures().await, 0);
    });
}

#[tokio::test]
async fn a_call_is_repeated_by_the_version_that_has_removed_a_marked_field() {
    let store = MemoryStore::default();
    let server = Server::start(counted::Desk::spec(), &store).await;
    server
        .caller::<counted::Desk>()
        .await
        .take(counted::paid("a"))
        .once("a")
        .await
        .unwrap();
    server.system.shutdown().await.unwrap();
    let server = Server::start(marked::Desk::spec(), &store).await;
    server
        .caller::<marked::Desk>()
        .await
        .take(marked::paid("b"))
        .once("b")
        .await
        .unwrap();
    let desk = server.caller::<old::Desk>().await;
    assert_eq!(
        desk.take(old::paid("b")).once("b").await,
        Ok(old::paid("b"))
    );
}
