//! [`WaitingWork`]: the number and the age of the work in an outbox, for the operator (F11). Pure
//! code.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::queue::Outbox;
use super::unsent::{UnsentMessage, saved_at};
use crate::storage::millis;

/// A kind of work that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitingKind {
    /// An effect that has not ended.
    Effect,
    /// The answer of an effect, which its method has not taken.
    Answer,
    /// A durable message that its receiver has not confirmed.
    Message,
    /// The saves of one actor that its indexes do not show.
    IndexChange,
}

/// A summary of one actor's waiting work of one kind.
#[derive(Clone, Debug)]
pub struct WaitingWork {
    /// The kind.
    pub kind: WaitingKind,
    /// The number of waiting effects, answers or messages. It is 1 for an index change.
    pub count: usize,
    /// The time since which the oldest of them has been waiting, in milliseconds since 1970.
    pub since: u64,
    /// The kind of the oldest effect, or the method of the oldest answer or message.
    pub name: String,
}

impl WaitingWork {
    /// Summarises an outbox. `elapsed` and `now` are the same moment, by the outbox's clock and by
    /// the store's clock.
    pub(super) fn of<'a>(
        lanes: impl Iterator<Item = &'a VecDeque<Arc<UnsentMessage>>>,
        answers: Option<(&UnsentMessage, Duration, usize)>,
        index_since: Option<Duration>,
        (elapsed, now): (Duration, u64),
    ) -> Vec<Self> {
        let (mut effects, mut messages) = ((0, None), (0, None));
        for (lane, first) in lanes.filter_map(|it| Some((it, it.front()?))) {
            let (count, oldest): &mut (usize, Option<&Arc<UnsentMessage>>) = match first.effect {
                Some(_) => &mut effects,
                None => &mut messages,
            };
            *count += lane.len();
            *oldest = oldest
                .iter()
                .copied()
                .chain([first])
                .min_by_key(|it| it.mark.number);
        }
        let work = |kind, count, since, name: &str| Self {
            kind,
            count,
            since,
            name: name.to_owned(),
        };
        let saved = [
            (WaitingKind::Effect, effects),
            (WaitingKind::Message, messages),
        ];
        let saved = saved.into_iter().filter_map(|(kind, (count, oldest))| {
            let UnsentMessage { mark, message, .. } = &**oldest?;
            Some(work(kind, count, saved_at(mark.number), &message.method))
        });
        let time = |since| now.saturating_sub(millis(elapsed.saturating_sub(since)));
        let answers = answers.map(|(effect, since, count)| {
            let method = effect.then().map_or("", |it| &it.method);
            work(WaitingKind::Answer, count, time(since), method)
        });
        let index = index_since.map(|it| work(WaitingKind::IndexChange, 1, time(it), ""));
        saved.chain(answers).chain(index).collect()
    }
}

impl Outbox {
    /// Returns the work that waits (F11). `now` is the same moment twice: by the outbox's clock,
    /// and by the store's clock.
    pub(super) fn waiting(&self, now: (Duration, u64)) -> Vec<WaitingWork> {
        let lanes = self.lanes.values().map(|it| &it.waiting);
        let index = self.index.pending_since();
        WaitingWork::of(lanes, self.answers.oldest(), index, now)
    }
}
