//! Converts the bytes of a saved value and its *shape*, the number that identifies its type,
//! between three forms: the framework's [`StoredState`], the [`State`] in a record, and the
//! [`ShapedBytes`] in a message.

use quorate::durable::StoredState;
use quorate::message;
use serde::{Deserialize, Serialize};

pub(crate) use crate::hosting::stored;
use crate::lease::State;
use crate::records::{Record, WallTime};

/// A [`StoredState`], or the arguments of a child.
#[message]
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ShapedBytes {
    pub(crate) shape: u64,
    pub(crate) bytes: Vec<u8>,
}

impl From<StoredState> for ShapedBytes {
    fn from(StoredState { shape, bytes }: StoredState) -> Self {
        Self { shape, bytes }
    }
}

impl From<ShapedBytes> for StoredState {
    fn from(ShapedBytes { shape, bytes }: ShapedBytes) -> Self {
        Self { shape, bytes }
    }
}

impl From<ShapedBytes> for State {
    fn from(ShapedBytes { shape, bytes }: ShapedBytes) -> Self {
        let bytes = bytes.into();
        Self { shape, bytes }
    }
}

/// Returns a record without the time of its save.
pub(crate) fn record_of(state: Option<StoredState>, arguments: Option<State>) -> Record {
    let remind_at = state.as_ref().and_then(StoredState::next_reminder);
    Record {
        shape: state.as_ref().and_then(StoredState::state_shape),
        remind_at: remind_at.map(WallTime::from),
        state: state.map(|StoredState { shape, bytes }| State {
            shape,
            bytes: bytes.into(),
        }),
        arguments,
        ..Record::default()
    }
}
