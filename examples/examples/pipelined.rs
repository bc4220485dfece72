//! The example of saving by hand, with `#[saved]` and `cx.save`. Most actors are simpler with an
//! `#[autosaved]` field, whose methods all share their writes.
//!
//! Twenty callers draw tickets at once. An ordinary method needs one write for each call, whereas
//! the calls of a `#[pipelined]` method share their writes. `cargo run --example pipelined`.

use std::sync::atomic::{AtomicU64, Ordering};

use quorate::durable::{MemoryStore, StateStore, StoredState, Storing};
use quorate::prelude::*;

static WRITES: AtomicU64 = AtomicU64::new(0);

/// A store that counts its writes, and is as slow as a round trip to another region.
struct SlowStore(MemoryStore);

impl StateStore for SlowStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        WRITES.fetch_add(1, Ordering::Relaxed);
        let store = self.0.clone();
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(20)).await;
            store.save(state).await
        })
    }
}

#[actor]
struct Tickets(#[saved] u64);

#[actor]
impl Tickets {
    /// Returns the next number. The next call waits until the save is confirmed.
    pub async fn draw(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0 += 1;
        cx.save(&self.0).await?;
        Ok(self.0)
    }

    /// Returns the next number. Only the reply waits until the save is confirmed.
    #[pipelined]
    pub async fn draw_pipelined(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0 += 1;
        cx.save(&self.0).await?; // returns at once
        Ok(self.0)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (system, store) = (System::new("theatre"), SlowStore(MemoryStore::default()));
    let tickets = system.spawn(Tickets::spec().store(store)).await?;
    let mut writes = Vec::new();
    for method in ["ordinary", "pipelined"] {
        let mut calls = tokio::task::JoinSet::new();
        for tickets in std::iter::repeat_n(tickets.clone(), 20) {
            calls.spawn(async move {
                match method {
                    "pipelined" => tickets.draw_pipelined().await,
                    _ => tickets.draw().await,
                }
            });
        }
        for reply in calls.join_all().await {
            reply??;
        }
        let count = WRITES.swap(0, Ordering::Relaxed);
        println!("writes for 20 {method} calls: {count}");
        writes.push(count);
    }
    assert!(writes[1] < writes[0], "pipelined calls must share writes");
    Ok(system.shutdown().await?)
}
