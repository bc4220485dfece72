//! The events of an autosaved actor reach its subscribers once they are saved.

use quorate::durable::{MemoryStore, Table};
use quorate::prelude::*;
use quorate::streams::{Events, Position};

static LINES: Table<u64, String> = Table::new("lines");

#[actor]
struct Lobby(#[autosaved] u64);

#[actor]
impl Lobby {
    pub fn say(&mut self, line: String, cx: &mut Context<Self>) -> Result<u64, String> {
        self.0 += 1;
        cx.put(LINES, &self.0, &line).stage();
        (!line.is_empty()).then_some(self.0).ok_or(line)
    }

    pub async fn join(&mut self, after: Position, cx: &mut Context<Self>) -> Events<String> {
        assert!(self.0 < 10, "the subscribers call again and again");
        self.say("joined".to_owned(), cx).unwrap();
        cx.events(LINES, after, self.0).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_subscription_may_publish_an_event_and_an_undone_turn_publishes_none() {
    let system = System::new("lobbies");
    let lobby = system.spawn(Lobby::spec().store(MemoryStore::default()));
    let lobby = lobby.await.unwrap();
    let join = async || {
        let subscribing = system.subscribe(&lobby, Position::START, |it, after| it.join(after));
        subscribing.await.unwrap()
    };
    let subscribers = [join().await, join().await];
    lobby.say(String::new()).await.unwrap().unwrap_err();
    assert_eq!(lobby.say("hello".to_owned()).await, Ok(Ok(3)));
    for mut subscriber in subscribers {
        for expected in ["joined", "joined", "hello"] {
            assert_eq!(subscriber.next().await.unwrap().unwrap().1, expected);
        }
    }
    assert_eq!(lobby.say("bye".to_owned()).await, Ok(Ok(4)));
}
