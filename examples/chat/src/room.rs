//! A room: a keyed actor with a history in a table, presence, a rate limit and an assistant.

use std::collections::BTreeMap;

use quorate::durable::{GaveUp, ReadError, Table};
use quorate::streams::{Events, Position};
use quorate_regions::prelude::*;
use tokio::time::Instant;

use crate::upstream::ANSWER;

pub static ROOMS: Name<Room> = Name::new("rooms");
pub static LINES: Table<u64, Line> = Table::new("lines");
pub static WORDS: Table<u64, Word> = Table::new("words");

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
/// The number of a question, and the next piece of its answer. `None` ends the answer.
pub type Word = (u64, Option<String>);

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
        let sends = self.sends.entry(line.user.clone()).or_default();
        if *sends == SENDS_MAX {
            return Err(HandlerError::new(429, "too many messages, wait 10 seconds"));
        }
        *sends += 1;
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

    /// Saves a line that the assistant answers. The answer goes on after the loss of a node.
    pub fn consult(&mut self, line: Line, cx: &mut Context<Self>) -> Result<u64, HandlerError> {
        let question = self.say(line.clone(), cx)?;
        let answer = ANSWER.with(line.text).items_with(question, Self::wrote);
        let answer = answer.then_with(question, Self::answered);
        cx.run(answer.named(question.to_string())).stage();
        Ok(question)
    }

    pub fn stop_answer(&mut self, question: u64, cx: &mut Context<Self>) {
        cx.cancel_effect(&question.to_string()).stage();
    }

    pub async fn words(&self, after: Position, cx: &mut Context<Self>) -> Events<Word> {
        cx.events(WORDS, after, cx.last_number(WORDS)).await
    }

    pub(crate) fn wrote(&mut self, question: u64, words: Vec<String>, cx: &mut Context<Self>) {
        cx.append(WORDS, &(question, Some(words.concat()))).stage();
    }

    pub(crate) fn answered(&mut self, to: u64, _end: Result<(), GaveUp>, cx: &mut Context<Self>) {
        cx.append(WORDS, &(to, None)).stage();
    }

    #[tick(every = "10s")]
    fn reset_rate_limit(&mut self) {
        self.sends.clear();
    }
}
