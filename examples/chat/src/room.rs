//! A room: a keyed actor with a history in a table, presence, a rate limit and an assistant.

use std::collections::BTreeMap;

use quorate::durable::{ReadError, Table};
use quorate::streams::{Events, Position, ReplyStream};
use quorate_regions::prelude::*;
use tokio::time::Instant;

pub static ROOMS: Name<Room> = Name::new("rooms");
pub static LINES: Table<u64, Line> = Table::new("lines");

/// A user counts as present until three heartbeats are missing.
pub const HEARTBEAT: Duration = Duration::from_secs(2);
/// A user may send so many lines and questions between two ticks of the room.
pub const SENDS_MAX: u32 = 10;

#[message]
#[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
pub struct Line {
    pub user: String,
    pub text: String,
}

/// The saved state of a room: the number of its newest line.
#[message]
#[derive(Default)]
pub struct History {
    last: u64,
}

pub type Page = Vec<(u64, Line)>;
pub type Words = ReplyStream<Result<String, String>>;

#[actor]
pub struct Room {
    #[autosaved]
    history: History,
    /// The last heartbeat of each user. After a move, the next heartbeats fill this again.
    seen: BTreeMap<String, Instant>,
    sends: BTreeMap<String, u32>,
}

#[actor]
impl Room {
    /// Saves a line, which also publishes it, and returns its number.
    pub fn say(&mut self, line: Line, cx: &mut Context<Self>) -> Result<u64, HandlerError> {
        self.count_send(&line.user)?;
        self.history.last += 1;
        cx.put(LINES, &self.history.last, &line).stage();
        Ok(self.history.last)
    }

    /// Serves the subscriptions.
    pub async fn lines(&self, after: Position, cx: &mut Context<Self>) -> Events<Line> {
        cx.events(LINES, after, self.history.last).await
    }

    /// Returns the 20 lines before a number, newest first.
    pub async fn before(&self, number: u64, cx: &mut Context<Self>) -> Result<Page, ReadError> {
        cx.range(LINES, ..number).rev().limit(20).collect().await
    }

    /// Notes that a user is present, and returns all who are.
    pub fn heartbeat(&mut self, user: &str) -> Vec<String> {
        self.seen.insert(user.to_owned(), Instant::now());
        self.seen.retain(|_, seen| seen.elapsed() < 3 * HEARTBEAT);
        self.seen.keys().cloned().collect()
    }

    /// Streams the assistant's answer to the caller, while the room serves other calls.
    pub fn ask(&mut self, question: Line, cx: &mut Context<Self>) -> Result<Words, HandlerError> {
        let Line { user, text } = question;
        self.count_send(&user)?;
        Ok(cx.stream(crate::upstream::answer(&text)))
    }

    #[tick(every = "10s")]
    fn reset_rate_limit(&mut self) {
        self.sends.clear();
    }

    fn count_send(&mut self, user: &str) -> Result<(), HandlerError> {
        let sends = self.sends.entry(user.to_owned()).or_default();
        if *sends == SENDS_MAX {
            return Err(HandlerError::new(429, "too many messages, wait 10 seconds"));
        }
        *sends += 1;
        Ok(())
    }
}
