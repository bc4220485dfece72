//! The reminders and messages of formats 1 to 6, which keep their facts in names. The readers stay
//! for ever. The next release deletes the writers, with [`RecordFormat`].
//!
//! ```text
//! tag 1    number:u64 due:u64 failures:u32 stuck:u8 name:bytes
//!          method:bytes shape:u64 arguments:bytes                       one reminder
//! tag 3    number:u64 due:u64 attempts:u32 retry_at:u64                 its unfinished attempts
//! method   text of a message [" every LENGTH ms from FIRST"]
//! name     "quorate.answer.KIND.NUMBER.LIFE" [".in-order"]              for an effect's answer
//! ```
//! An entry of tag 3 belongs to the reminder with the same `number` and `due`. A release that does
//! not know the tag leaves the entry behind when it changes that reminder. So an entry that matches
//! no reminder is stale, and is dropped.

mod message;

pub(in crate::storage) use self::message::{Attachment, NamedMessage};
use super::answers::ANSWER_NAME;
use super::encoding::{PackedInput, owned, put_bytes, put_state};
use super::packed::Extras;
use super::reminder::{EffectAnswer, Period, Reminder, Unfinished};

pub(super) const VERSION: u8 = 1;
pub(super) const VERSION_WITH_SPACES: u8 = 2;
pub(super) const REMINDER_TAG: u8 = 1;
pub(super) const UNFINISHED_TAG: u8 = 3;
const IN_ORDER: &str = ".in-order";

/// The form in which reminders, messages and effects are written. Both are always read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordFormat {
    /// Format 6, which 0.1.4 reads. It is the default, because only a cluster knows when nobody can
    /// go back to that release any more.
    #[default]
    Previous,
    /// Format 7, in which each fact has a field.
    Typed,
}

impl RecordFormat {
    pub(super) fn of_version(version: Option<&u8>) -> Self {
        match version {
            None | Some(&(VERSION | VERSION_WITH_SPACES)) => Self::Previous,
            Some(_) => Self::Typed,
        }
    }

    pub(super) fn version(self, has_spaces: bool) -> u8 {
        match (self, has_spaces) {
            (Self::Previous, false) => VERSION,
            (Self::Previous, true) => VERSION_WITH_SPACES,
            (Self::Typed, false) => super::packed::VERSION,
            (Self::Typed, true) => super::packed::VERSION_WITH_SPACES,
        }
    }

    /// Returns the tagged parts for these reminders.
    pub(super) fn reminders(self, reminders: &[Reminder]) -> Vec<(u8, Vec<u8>)> {
        let reminders = reminders.iter();
        if self == Self::Typed {
            let tag = super::packed::REMINDER_TAG;
            return reminders.map(|it| (tag, it.encode())).collect();
        }
        let unfinished = reminders.clone().filter_map(|it| {
            let mut out = [it.number, it.due].map(u64::to_le_bytes).concat();
            it.unfinished?.put(&mut out);
            Some((UNFINISHED_TAG, out))
        });
        let reminders = reminders.map(|it| (REMINDER_TAG, encode_reminder(it)));
        reminders.chain(unfinished).collect()
    }
}

#[doc(hidden)]
impl crate::storage::StoredState {
    /// Returns the format of a record.
    pub fn record_format(&self) -> RecordFormat {
        RecordFormat::of_version(self.split().and_then(|(_, extras)| extras.first()))
    }
}

fn encode_reminder(reminder: &Reminder) -> Vec<u8> {
    let mut out = [reminder.number, reminder.due]
        .map(u64::to_le_bytes)
        .concat();
    out.extend(reminder.failures.to_le_bytes());
    out.push(reminder.is_stuck.into());
    let is_ordered = (reminder.answer.as_ref()).is_some_and(|it| it.ordered_kind.is_some());
    let order = if is_ordered { IN_ORDER } else { "" };
    put_bytes(&mut out, [&reminder.name, order].concat().as_bytes());
    let NamedMessage { method, arguments } = NamedMessage::of(&reminder.message);
    let method = match reminder.period {
        Some(Period { first, length }) => format!("{method} every {length} ms from {first}"),
        None => method,
    };
    put_bytes(&mut out, method.as_bytes());
    put_state(&mut out, &arguments);
    out
}

pub(super) fn decode_reminder(bytes: &[u8]) -> Option<Reminder> {
    let mut input = PackedInput(bytes);
    let (number, due) = (input.number()?, input.number()?);
    let (failures, is_stuck) = (u32::from_le_bytes(input.array()?), input.flag()?);
    let (mut name, text, arguments) = (input.text()?, input.text()?, owned(input.state()?));
    let (method, period) = split_period(&text).unzip();
    let method = method.unwrap_or(&text).to_owned();
    let message = NamedMessage { method, arguments }.into_message();
    let answer = name.strip_prefix(ANSWER_NAME).map(|rest| {
        let ordered = rest.strip_suffix(IN_ORDER);
        let ordered_kind = ordered.and_then(|it| Some(it.rsplitn(3, '.').nth(2)?.to_owned()));
        EffectAnswer { ordered_kind }
    });
    if answer.as_ref().is_some_and(|it| it.ordered_kind.is_some()) {
        name.truncate(name.len() - IN_ORDER.len());
    }
    input.0.is_empty().then_some(Reminder {
        number,
        failures,
        is_stuck,
        answer,
        ..Reminder::new(name, message, due, period)
    })
}

fn split_period(text: &str) -> Option<(&str, Period)> {
    let (method, times) = text.split_once(" every ")?;
    let (length, first) = times.split_once(" ms from ")?;
    let (length, first) = (length.parse().ok()?, first.parse().ok()?);
    (length > 0).then_some((method, Period { first, length }))
}

/// Decodes a tag 3 entry into its reminder. Each release has written the reminders first.
pub(super) fn decode_unfinished(extras: &mut Extras, bytes: &[u8]) -> Option<()> {
    let mut input = PackedInput(bytes);
    let (number, due) = (input.number()?, input.number()?);
    let unfinished = Unfinished::take(&mut input)?;
    let mut reminders = extras.reminders.iter_mut();
    if let Some(reminder) = reminders.find(|it| (it.number, it.due) == (number, due)) {
        reminder.unfinished = Some(unfinished);
    }
    input.0.is_empty().then_some(())
}
