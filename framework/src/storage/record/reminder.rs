//! [`Reminder`]: a message that a record keeps for its own actor, with its time.
//!
//! ```text
//! reminder     number:u64 due:u64 failures:u32 stuck:u8 name:bytes message
//!              (first:u64 length:u64)?               its period
//!              (attempts:u32 retry_at:u64)?          its unfinished attempts
//!              (ordered_kind:bytes?)?                it is the answer of an effect
//! ```
//! These bytes are stored for ever. Times are milliseconds since 1970.

use super::encoding::{PackedInput, put_bytes, put_option, put_text};
use super::message::SavedMessage;
use super::risk::Risk;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reminder {
    /// Distinguishes the reminder from a later one with the same name, and orders reminders that
    /// are due at the same time.
    pub(crate) number: u64,
    /// The time from which the reminder is due.
    pub(in crate::storage) due: u64,
    pub(crate) failures: u32,
    /// Whether the program that made the last attempt could not decode the message.
    pub(super) is_stuck: bool,
    pub(crate) name: String,
    pub(crate) message: SavedMessage,
    pub(super) period: Option<Period>,
    pub(super) unfinished: Option<Unfinished>,
    pub(super) answer: Option<EffectAnswer>,
    /// Known to one incarnation only, and not saved.
    pub(crate) risk: Risk,
}

/// The times `first`, `first + length` and so on, at which a reminder comes again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) first: u64,
    /// At least 1.
    pub(super) length: u64,
}

/// The consecutive attempts of a reminder whose start was saved but whose end was not, such as
/// because the process died.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Unfinished {
    /// Includes an attempt that still runs.
    pub(super) attempts: u32,
    /// The time before which no further attempt begins.
    pub(super) retry_at: u64,
}

/// Marks a reminder that delivers the answer of an effect (F3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EffectAnswer {
    /// The kind of the effect, if the answers of that kind keep their order (F6).
    pub(super) ordered_kind: Option<String>,
}

impl Period {
    /// Returns the earliest of the times that is later than `now`.
    pub(super) fn next_after(self, now: u64) -> u64 {
        let Some(since) = now.checked_sub(self.first) else {
            return self.first;
        };
        now.saturating_add(self.length - since % self.length)
    }
}

impl Unfinished {
    pub(super) fn put(&self, out: &mut Vec<u8>) {
        out.extend(self.attempts.to_le_bytes());
        out.extend(self.retry_at.to_le_bytes());
    }

    pub(super) fn take(input: &mut PackedInput<'_>) -> Option<Self> {
        Some(Self {
            attempts: u32::from_le_bytes(input.array()?),
            retry_at: input.number()?,
        })
    }
}

impl Reminder {
    /// Creates a reminder that has no number yet.
    pub(super) fn new(
        name: String,
        message: SavedMessage,
        due: u64,
        period: Option<Period>,
    ) -> Self {
        Self {
            number: 0,
            due,
            failures: 0,
            is_stuck: false,
            name,
            message,
            period,
            unfinished: None,
            answer: None,
            risk: Risk::Ordinary,
        }
    }

    /// Returns the time before which no attempt begins.
    pub(crate) fn next_attempt(&self) -> u64 {
        let earlier = self.unfinished.filter(|_| self.risk != Risk::Counted);
        earlier.map_or(self.due, |it| it.retry_at)
    }

    pub(crate) fn unfinished_attempts(&self) -> u32 {
        self.unfinished.map_or(0, |it| it.attempts)
    }

    /// Returns the number of unfinished attempts, except for an attempt that this incarnation has
    /// counted in advance.
    pub(crate) fn unfinished_before(&self) -> u32 {
        let own = u32::from(self.risk == Risk::Counted);
        self.unfinished_attempts().saturating_sub(own)
    }

    pub(super) fn has_period(&self, length: u64) -> bool {
        self.period.is_some_and(|it| it.length == length)
    }

    pub(crate) fn is_answer(&self) -> bool {
        self.answer.is_some()
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = [self.number, self.due].map(u64::to_le_bytes).concat();
        out.extend(self.failures.to_le_bytes());
        out.push(self.is_stuck.into());
        put_bytes(&mut out, self.name.as_bytes());
        self.message.put(&mut out);
        put_option(&mut out, self.period, |period, out| {
            out.extend([period.first, period.length].map(u64::to_le_bytes).concat());
        });
        put_option(&mut out, self.unfinished.as_ref(), Unfinished::put);
        put_option(&mut out, self.answer.as_ref(), |answer, out| {
            put_option(out, answer.ordered_kind.as_deref(), put_text);
        });
        out
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut input = PackedInput(bytes);
        let reminder = Self {
            number: input.number()?,
            due: input.number()?,
            failures: u32::from_le_bytes(input.array()?),
            is_stuck: input.flag()?,
            name: input.text()?,
            message: SavedMessage::take(&mut input)?,
            period: input.option(|input| {
                let (first, length) = (input.number()?, input.number()?);
                (length > 0).then_some(Period { first, length })
            })?,
            unfinished: input.option(Unfinished::take)?,
            answer: input.option(|input| {
                let ordered_kind = input.option(PackedInput::text)?;
                Some(EffectAnswer { ordered_kind })
            })?,
            risk: Risk::Ordinary,
        };
        input.0.is_empty().then_some(reminder)
    }
}
