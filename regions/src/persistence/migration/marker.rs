//! The marker: the saved state of a shard's singleton, which says where the records are. Pure code.
//!
//! ```text
//! no state, or an empty map ---------------------------------> Settled
//! a map ---------------> Importing -------> Cleaning(None) ---> Settled
//! Settled in store A --> Copying(A) ------> Cleaning(A) ------> Settled in store B
//! ```
//!
//! The bytes are the format version, the marker, and in `Importing` the frozen map. They are stored
//! for ever. A frozen map is shorter than its old form, so a full map leaves room for the marker.
//! The marker of a shard with rows has the same bytes under version 4, which older nodes refuse.
//! Outside of `Importing`, no release reads the map, and it may have the hold of a restore (B14).

use quorate::{SaveError, StoredState};
use serde::{Deserialize, Serialize};

use crate::config::StoreKind;
use crate::format::{self, FormatVersion};
use crate::hosting::{HoldForm, SplitState};
use crate::persistence::StoreIdentity;
use crate::records::MARKER_SHAPE;

use super::format_1::SavedStates;

/// The place of a shard's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marker {
    /// The store that takes all saves.
    pub(crate) store: StoreKind,
    pub(crate) identity: StoreIdentity,
    pub(crate) stage: MoveStage,
    /// Whether a holder must open the rows. It is set before the first row, and stays.
    #[serde(skip)]
    pub(crate) has_rows: bool,
}

/// The progress of a move to the marker's store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum MoveStage {
    /// No move is under way.
    Settled,
    /// A key without a record is looked up in the frozen map.
    Importing,
    /// A key without a record is looked up in this store, which no longer changes.
    Copying(StoreKind),
    /// All keys are copied. The blank records are being deleted, and all records of this store.
    Cleaning(Option<StoreKind>),
}

impl Marker {
    pub(crate) const HOLD_FORM: HoldForm = HoldForm {
        join: Self::join_hold,
        split: Self::split_hold,
    };

    /// Returns the marker of a shard that has had none.
    pub(in crate::persistence) fn first(store: StoreKind) -> Self {
        Self {
            store,
            identity: StoreIdentity::default(),
            stage: MoveStage::Settled,
            has_rows: false,
        }
    }

    /// Returns the store from which records are still read.
    pub(crate) fn source(&self) -> Option<StoreKind> {
        match self.stage {
            MoveStage::Copying(source) => Some(source),
            _ => None,
        }
    }

    /// Returns the marker for the time when the work of this stage is done.
    pub(super) fn next(self) -> Self {
        let stage = match self.stage {
            MoveStage::Importing | MoveStage::Copying(_) => MoveStage::Cleaning(self.source()),
            MoveStage::Cleaning(_) | MoveStage::Settled => MoveStage::Settled,
        };
        Self { stage, ..self }
    }

    /// Reads the marker in a state without its map, so the cost is the same for all states.
    pub(crate) fn peek(shape: u64, bytes: &[u8]) -> Option<Self> {
        let version = format::version(bytes)
            .ok()
            .filter(|_| shape == MARKER_SHAPE)?;
        let ((_version, marker), _map) = postcard::take_from_bytes::<(u16, Self)>(bytes).ok()?;
        Some(marker.in_version(version))
    }

    fn join_hold(state: Option<StoredState>, hold: Vec<u8>) -> Result<StoredState, SaveError> {
        match Self::decode(state)?.0 {
            Some(marker) if marker.stage != MoveStage::Importing => {
                marker.encode(&SavedStates::of_hold(hold))
            }
            _ => Err(SaveError::Failed(
                "a shard has not moved its data into records yet; see `quorate records`".to_owned(),
            )),
        }
    }

    fn split_hold(state: &StoredState) -> Option<SplitState> {
        let marker = Self::peek(state.shape, &state.bytes);
        let marker = marker.filter(|it| it.stage != MoveStage::Importing)?;
        let hold = Self::decode(Some(state.clone())).ok()?.1.into_hold()?;
        Some((Some(marker.encode(&SavedStates::default()).ok()?), hold))
    }

    fn in_version(self, version: FormatVersion) -> Self {
        let has_rows = version >= FormatVersion::PAGES;
        Self { has_rows, ..self }
    }

    pub(super) fn encode(self, frozen: &SavedStates) -> Result<StoredState, SaveError> {
        let version = if self.has_rows {
            FormatVersion::PAGES
        } else {
            FormatVersion::RECORDS
        };
        let bytes = format::encode(version, &(self, frozen));
        Ok(StoredState {
            shape: MARKER_SHAPE,
            bytes: bytes.map_err(|error| SaveError::Failed(error.to_string()))?,
        })
    }

    /// Reads the state of a shard. Without a marker, the map is still in use.
    pub(super) fn decode(
        state: Option<StoredState>,
    ) -> Result<(Option<Self>, SavedStates), SaveError> {
        match state {
            Some(state) if state.shape == MARKER_SHAPE => match format::decode(&state.bytes) {
                Ok((version, (marker, frozen))) => {
                    Ok((Some(Self::in_version(marker, version)), frozen))
                }
                Err(error) => Err(SaveError::Failed(format!(
                    "this node cannot read the marker of the shard: {error}"
                ))),
            },
            map => Ok((None, SavedStates::decode(map)?)),
        }
    }
}
