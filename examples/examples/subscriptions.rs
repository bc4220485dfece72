//! A subscriber gets each line of a chat room once and in order, although the room is killed
//! meanwhile. A later subscriber continues from a position. `cargo run --example subscriptions`.

use quorate::durable::{MemoryStore, Table};
use quorate::prelude::*;
use quorate::streams::{Events, Position};

static LINES: Table<u64, String> = Table::new("lines");

#[actor]
struct Room {
    #[autosaved]
    count: u64,
}

#[actor]
impl Room {
    /// Saves a line under the next number, which also publishes the line.
    pub fn say(&mut self, line: String, cx: &mut Context<Self>) {
        self.count += 1;
        cx.put(LINES, &self.count, &line).stage();
    }

    /// Returns the lines after a position. A subscription calls this to begin and to catch up.
    pub async fn lines(&self, after: Position, cx: &mut Context<Self>) -> Events<String> {
        cx.events(LINES, after, self.count).await
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (system, store) = (System::new("chat"), MemoryStore::default());
    let room = system.spawn(Room::spec().store(store)).await?;
    let subscribing = system.subscribe(&room, Position::NOW, |room, after| room.lines(after));
    let mut lines = subscribing.await?;

    room.say("hello".to_owned()).await?;
    let (first, line) = lines.next().await.ok_or("no first line")??;
    println!("line {}: {line}", first.number());
    assert_eq!((first.number(), line.as_str()), (1, "hello"));

    println!("the room is killed, and its supervisor restarts it");
    let incarnation = ActorRef::pin(&room);
    ActorRef::kill(&room);
    ActorRef::exited(&incarnation).await;

    room.say("still here?".to_owned()).await?;
    let (second, line) = lines.next().await.ok_or("no second line")??;
    println!("line {}: {line}", second.number());
    assert_eq!((second.number(), line.as_str()), (2, "still here?"));

    // A client that reconnects passes the position of the last line that it has seen.
    let subscribing = system.subscribe(&room, first, |room, after| room.lines(after));
    let mut missed = subscribing.await?;
    let (position, line) = missed.next().await.ok_or("no missed line")??;
    println!("a new subscription after line 1 begins with: {line}");
    assert_eq!(position, second);
    system.shutdown().await?;
    Ok(())
}
