//! Generic actors between two nodes, where all instances have one wire name.

use quorate::prelude::*;

use super::{Cache, connect};

const NUMBERS: Name<Cache<u8, u32>> = Name::new("numbers");
const LETTERS: Name<Cache<u8, char>> = Name::new("letters");
/// Finds the numbers, whose archives would also be valid letters.
const WRONG: Name<Cache<u8, char>> = Name::new("numbers");

async fn server() -> System {
    let server = System::new("server");
    server.spawn(Cache::spec().name(NUMBERS)).await.unwrap();
    server.spawn(Cache::spec().name(LETTERS)).await.unwrap();
    server
}

#[tokio::test]
async fn two_instances_and_their_refs_share_a_session() {
    let (client, server) = (System::new("client"), server().await);
    let (_listener, peer) = connect(&client, &server).await;
    let numbers = peer.lookup(NUMBERS).await.unwrap();
    let letters = peer.lookup(LETTERS).await.unwrap();
    numbers.put(1, 65).cast().unwrap();
    letters.put(1, 'b').cast().unwrap();
    assert_eq!(numbers.get(1).await, Ok(Some(65)));
    assert_eq!(letters.get(1).await, Ok(Some('b')));

    let near = client.spawn(Cache::spec()).await.unwrap();
    near.put(1, 'c').await.unwrap();
    assert_eq!(letters.get_from(near, 1).await, Ok(Some('c')));
}

#[tokio::test]
async fn messages_with_the_types_of_another_instance_are_refused() {
    let (client, server) = (System::new("client"), server().await);
    let (_listener, peer) = connect(&client, &server).await;
    let numbers = peer.lookup(NUMBERS).await.unwrap();
    numbers.put(1, 65).await.unwrap();
    let wrong = peer.lookup(WRONG).await.unwrap();
    for error in [wrong.put(2, 'b').await.err(), wrong.get(1).await.err()] {
        assert!(
            matches!(error, Some(CallError::SchemaMismatch { .. })),
            "{error:?}"
        );
    }
    assert_eq!(numbers.count().await, Ok(1));
}

#[tokio::test]
async fn the_node_of_an_actor_refuses_a_ref_of_another_instance() {
    let (client, server) = (System::new("client"), server().await);
    let (_listener, peer) = connect(&client, &server).await;
    let letters = peer.lookup(LETTERS).await.unwrap();
    let wrong = peer.lookup(WRONG).await.unwrap();
    assert_eq!(letters.get_from(wrong, 1).await, Err(CallError::Malformed));
    assert!(server.whereis(WRONG).is_none());
}
