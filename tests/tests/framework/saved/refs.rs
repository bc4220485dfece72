//! Refs without a name in a saved state: the actor starts, and they are gone.

use quorate::durable::{MemoryStore, StateStore, StoredState};
use quorate::prelude::*;

#[actor]
#[derive(Default)]
struct Worker;

#[actor(name = "saved_refs::Worker")]
impl Worker {
    pub fn work(&mut self) {}
}

/// Saves the ref to a worker.
#[actor]
struct Desk(#[autosaved] Option<ActorRef<Worker>>);

#[actor]
impl Desk {
    pub fn hire(&mut self, worker: ActorRef<Worker>) {
        self.0 = Some(worker);
    }

    pub fn worker(&mut self) -> Option<ActorRef<Worker>> {
        self.0.clone()
    }
}

async fn assert_starts_with_gone_ref(system: &System, store: MemoryStore) {
    let desk = system.spawn(Desk::spec().store(store)).await.unwrap();
    let worker = desk.worker().await.unwrap().expect("a saved ref");
    assert_eq!(worker.work().await, Err(CallError::Gone));
}

async fn saved(system: &System, worker: ActorRef<Worker>) -> MemoryStore {
    let store = MemoryStore::default();
    let desk = system.spawn(Desk::spec().store(store.clone())).await;
    assert_eq!(desk.unwrap().hire(worker).await, Ok(()));
    store
}

#[tokio::test]
async fn an_actor_that_has_saved_a_ref_starts_again() {
    let system = System::new("office");
    let worker = system.spawn(Worker::spec()).await.unwrap();
    assert_starts_with_gone_ref(&system, saved(&system, worker).await).await;
}

#[tokio::test]
async fn a_ref_without_a_location_is_saved() {
    let system = System::new("office");
    let (_redirector, worker) = ActorRef::redirected();
    assert_starts_with_gone_ref(&system, saved(&system, worker).await).await;
}

#[tokio::test]
async fn a_ref_that_the_first_release_has_saved_is_read() {
    let store = MemoryStore::default();
    let state = StoredState {
        shape: 0x68d3_a146_6f88_0d99,
        bytes: b"office\xff\xff\x2f\xc8\xd5\x44\xfc\x3e\x4b\x20\x39\x50\x79\xd4\x93\x5c\x37\xee"
            .to_vec(),
    };
    store.save(Some(state)).await.unwrap();
    assert_starts_with_gone_ref(&System::new("office"), store).await;
}
