//! A chat room keeps its growing history in a table: a save writes only the new line, and a read
//! fetches only the lines that it needs. `cargo run --example tables`.

use quorate::durable::{MemoryStore, ReadError, Table};
use quorate::prelude::*;

static LINES: Table<u64, String> = Table::new("lines");

/// A chat room. Its saved state stays one number, however long the history grows.
#[actor]
struct Room {
    #[autosaved]
    count: u64,
}

#[actor]
impl Room {
    /// Adds a line. The count and the line are saved together or not at all.
    pub fn say(&mut self, line: String, cx: &mut Context<Self>) {
        self.count += 1;
        cx.put(LINES, &self.count, &line).stage();
    }

    /// Returns the line with this number.
    pub async fn line(
        &self,
        number: u64,
        cx: &mut Context<Self>,
    ) -> Result<Option<String>, ReadError> {
        cx.get(LINES, &number).await
    }

    /// Returns the last two lines with their numbers, newest first.
    pub async fn last(&self, cx: &mut Context<Self>) -> Result<Vec<(u64, String)>, ReadError> {
        cx.range(LINES, ..).rev().limit(2).collect().await
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (system, store) = (System::new("chat"), MemoryStore::default());
    let room = system.spawn(Room::spec().store(store.clone())).await?;
    for line in ["hello", "tea, anyone?", "yes, please", "me too"] {
        room.say(line.to_owned()).await?;
    }
    system.shutdown().await?;

    println!("the room saves four lines, stops, and starts again with the same store");
    let system = System::new("chat");
    let room = system.spawn(Room::spec().store(store)).await?;

    let second = room.line(2).await??.ok_or("line 2 is missing")?;
    println!("line 2: {second}");
    assert_eq!(second, "tea, anyone?");

    let last = room.last().await??;
    println!("the last two lines: {last:?}");
    assert_eq!(
        last,
        [(4, "me too".to_owned()), (3, "yes, please".to_owned())]
    );
    system.shutdown().await?;
    Ok(())
}
