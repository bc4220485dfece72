//! [`Position`]: the place of an event in the history of an actor (S13).

use std::fmt;
use std::str::FromStr;

/// The place after which a [`Subscription`](crate::streams::Subscription) continues.
///
/// Each event comes with its position. To continue later, keep that position: it can be saved and
/// sent in messages, and `to_string` and `parse` convert it to and from text, as for a browser. A
/// position identifies the history as well as the event, so it is never mistaken for a position in
/// a history that has begun anew.
#[quorate::message]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Position {
    /// The id of the history, which is 0 before the actor has any table. `None` if `number` counts
    /// back from the newest event.
    pub(crate) history: Option<u64>,
    pub(crate) number: u64,
}

/// The error for a text that is not that of a [`Position`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[error("the text is not a position; use that of an event, or one like `last-50`")]
pub struct InvalidPosition;

impl Position {
    /// The place before the oldest event that the actor still has.
    pub const START: Self = Self::last(u64::MAX);

    /// The place after the newest event.
    pub const NOW: Self = Self::last(0);

    /// Returns the place before the last `count` events, or before as many as there are.
    pub const fn last(count: u64) -> Self {
        Self {
            history: None,
            number: count,
        }
    }

    /// Returns the key of the event in its table. It is 0 for [`START`](Self::START),
    /// [`NOW`](Self::NOW) and [`last`](Self::last), which name no event.
    pub fn number(self) -> u64 {
        self.history.map_or(0, |_| self.number)
    }

    pub(crate) fn at(history: u64, number: u64) -> Self {
        Self {
            history: Some(history),
            number,
        }
    }

    pub(crate) fn next(self) -> Self {
        Self {
            number: self.number.saturating_add(1),
            ..self
        }
    }
}

/// Writes letters, digits and a hyphen, which need no escaping in a URL.
impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.history {
            Some(history) => write!(f, "{history:x}-{}", self.number),
            None => write!(f, "last-{}", self.number),
        }
    }
}

impl FromStr for Position {
    type Err = InvalidPosition;

    fn from_str(text: &str) -> Result<Self, InvalidPosition> {
        let (history, number) = text.split_once('-').ok_or(InvalidPosition)?;
        let history = (history != "last").then(|| u64::from_str_radix(history, 16));
        Ok(Self {
            history: history.transpose().map_err(|_| InvalidPosition)?,
            number: number.parse().map_err(|_| InvalidPosition)?,
        })
    }
}

/// Writes the position as its text.
#[cfg(feature = "serde")]
impl serde::Serialize for Position {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for Position {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(serde::de::Error::custom)
    }
}
