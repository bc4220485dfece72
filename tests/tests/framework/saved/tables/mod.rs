//! Tables, and the idempotency keys that lie beside them. `tests/simulation` has their model test.
//!
//! - `reads`, `bounds`, `versions`, `expiry`: in any store. `files`, `damage`: in a `FileStore`.
//! - `once`: many idempotency keys. `forms`: the stored bytes.

mod bounds;
mod damage;
mod expiry;
mod files;
mod forms;
mod once;
mod reads;
mod versions;

use std::pin::Pin;

use quorate::durable::{ReadError, StateStore, StoredState, Table};
use quorate::prelude::*;

const BOOKS: Table<u64, Vec<u8>> = Table::new("books");

/// Counts its changes in its state.
#[actor]
struct Shelf(#[autosaved] u64);

#[actor]
impl Shelf {
    /// Adds a book of this size, and returns its key.
    pub fn add(&mut self, size: u32, cx: &mut Context<Self>) -> u64 {
        self.0 += 1;
        cx.put(BOOKS, &self.0, &book(self.0, size)).stage();
        self.0
    }

    pub async fn remove(&mut self, key: u64, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remove(BOOKS, &key).await
    }

    pub fn count_up(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }

    pub async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = 0;
        cx.forget().await
    }

    pub async fn get(
        &self,
        key: u64,
        cx: &mut Context<Self>,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        cx.get(BOOKS, &key).await
    }

    pub async fn all(&self, cx: &mut Context<Self>) -> Result<Vec<(u64, Vec<u8>)>, ReadError> {
        cx.range(BOOKS, ..).collect().await
    }

    pub fn count(&self) -> u64 {
        self.0
    }
}

fn book(key: u64, size: u32) -> Vec<u8> {
    vec![key as u8; size as usize]
}

fn books(count: u64, size: u32) -> Vec<(u64, Vec<u8>)> {
    (1..=count).map(|key| (key, book(key, size))).collect()
}

async fn open(store: &(impl StateStore + Clone)) -> ActorRef<Shelf> {
    let spec = Shelf::spec()
        .store(store.clone())
        .restart(Restart::Temporary);
    System::new("library").spawn(spec).await.unwrap()
}

async fn close<A: Actor>(actor: ActorRef<A>) {
    ActorRef::stop(&actor);
    ActorRef::exited(&actor).await;
}

/// Saves 20 books of 1,000 bytes, which lie only in rows afterwards.
async fn fill(store: &(impl StateStore + Clone)) {
    let shelf = open(store).await;
    for _ in 0..20 {
        shelf.add(1_000).timeout(tests::PATIENCE).await.unwrap();
    }
    while record(store).await.bytes.len() > 1_000 {
        tokio::task::yield_now().await;
        shelf
            .remove(0)
            .timeout(tests::PATIENCE)
            .await
            .unwrap()
            .unwrap();
    }
    close(shelf).await;
}

async fn record(store: &impl StateStore) -> StoredState {
    store.load().await.unwrap().expect("a record")
}

type Running<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;
type Script = Box<dyn FnOnce(&mut Context<Scripted>) -> Running<'_> + Send>;

/// Runs the code of a test as its method.
#[actor]
#[derive(Default)]
struct Scripted;

#[actor(local)]
impl Scripted {
    pub async fn run(&mut self, script: Script, cx: &mut Context<Self>) {
        script(cx).await;
    }
}

/// Runs a script in a new actor on this store.
async fn in_actor(
    store: &(impl StateStore + Clone),
    script: impl FnOnce(&mut Context<Scripted>) -> Running<'_> + Send + 'static,
) {
    let spec = Scripted::spec()
        .reminder_store(store.clone())
        .restart(Restart::Temporary);
    let actor = System::new("library").spawn(spec).await.unwrap();
    actor
        .run(Box::new(script))
        .timeout(tests::PATIENCE)
        .await
        .unwrap();
    close(actor).await;
}

fn block_on(test: impl Future<Output = ()>) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(test);
}
