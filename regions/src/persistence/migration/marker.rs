//! The marker: the saved state of a shard's singleton, which says where the records are. Pure code.
//!
//! ```text
//! no state, or an empty map ---------------------------------> Settled
//! a map with keys -----> Importing -------> Cleaning(None) ---> Settled
//! Settled in store A --> Copying(A) ------> Cleaning(A) ------> Settled in store B
//! ```
//!
//! The stages are those of `MoveStage`. A *map* is the form in which format 1 saves all keys of a
//! shard as one state.
//!
//! The bytes are the format version, the marker, and a map. In `Importing`, that map is a read-only
//! (`frozen`) copy of the shard's old map. The copy has a shorter encoding than the original, so
//! even a full map leaves room for the marker. In other stages no release reads records from the
//! map, so the map can carry the hold of a restore (B14).
//!
//! The fields that serde skips stand just before the map (P2).

use quorate::durable::{SaveError, StoredState};
use serde::{Deserialize, Serialize};

use crate::config::{Confinement, StoreName};
use crate::format::{self, DecodeError, FormatVersion};
use crate::hosting::{HoldForm, Shapes, SplitState};
use crate::persistence::{StoreClaim, StoreIdentity};
use crate::records::MARKER_SHAPE;

use super::memory::DatabaseMemory;
use super::upgrade::{SavedStates, complete_old_marker, encode_without_memory, has_memory};

/// The place of a shard's records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marker {
    /// The store that takes all saves.
    pub(crate) store: StoreName,
    pub(crate) identity: StoreIdentity,
    pub(crate) stage: MoveStage,
    /// Whether a holder must open the store of rows. Set before the first row is saved, and never
    /// cleared.
    #[serde(skip)]
    pub(crate) has_rows: bool,
    /// The shard's identity (the number of its claim) in the store that the records are leaving.
    #[serde(skip)]
    pub(crate) source_identity: StoreIdentity,
    #[serde(skip)]
    pub(crate) confinement: Confinement,
    #[serde(skip)]
    pub(crate) memory: DatabaseMemory,
}

/// The progress of a move to the marker's store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum MoveStage {
    /// No move is under way.
    Settled,
    /// A key without a record is looked up in the frozen map.
    Importing,
    /// A key without a record is looked up in this store, which no longer changes.
    Copying(StoreName),
    /// All keys are copied. The mover is deleting the blank records in the new store, and all
    /// records in the source, which is named here unless it was the map.
    Cleaning(Option<StoreName>),
}

impl Marker {
    pub(crate) const HOLD_FORM: HoldForm = HoldForm {
        join: Self::join_hold,
        split: Self::split_hold,
    };

    /// Returns the first marker of a shard.
    pub(in crate::persistence) fn first(store: StoreName, confinement: Confinement) -> Self {
        Self {
            store,
            identity: StoreIdentity::default(),
            stage: MoveStage::Settled,
            has_rows: false,
            source_identity: StoreIdentity::default(),
            confinement,
            memory: DatabaseMemory::default(),
        }
    }

    /// Returns the store from which records are still read.
    pub(crate) fn source(&self) -> Option<&StoreName> {
        match &self.stage {
            MoveStage::Copying(source) => Some(source),
            _ => None,
        }
    }

    /// Returns the store that the records are leaving, if any, and then the marker's own store.
    pub(crate) fn stores(&self) -> impl Iterator<Item = &StoreName> {
        let left = match &self.stage {
            MoveStage::Cleaning(left) => left.as_ref(),
            _ => self.source(),
        };
        left.into_iter().chain([&self.store])
    }

    /// Returns the claims on the records and on the rows in one of the marker's stores.
    pub(crate) fn claims(&self, store: &StoreName) -> [StoreClaim; 2] {
        let (identity, written) = if *store == self.store {
            (self.identity, self.memory.written)
        } else {
            (self.source_identity, self.memory.source_written)
        };
        [written.records, written.rows].map(|written| StoreClaim { identity, written })
    }

    /// Adds the capabilities that a node needs to run the shard.
    pub(crate) fn add_needs(&self, shapes: Shapes) -> Shapes {
        let shapes = shapes.with_needed(&self.store, self.source());
        shapes.with_confinement(self.confinement.is_confined())
    }

    /// Returns whether one of the stores is a named database.
    pub(crate) fn has_named_database(&self) -> bool {
        self.stores().any(StoreName::is_named)
    }

    /// Returns the marker that begins a move to `to`, which the caller must still claim. The
    /// confinement `new` must allow no region that the present one forbids. `None` means that the
    /// operator ends the confinement (J2).
    pub(super) fn towards(
        &self,
        to: StoreName,
        new: Option<Confinement>,
    ) -> Result<Self, SaveError> {
        if let Some(wider) = new.as_ref().filter(|it| !self.confinement.covers(it)) {
            return Err(SaveError::Failed(format!(
                "its records are confined to {}, and {to} is for {wider}; allow that with \
                 --leave-confinement",
                self.confinement
            )));
        }
        let (stage, memory) = if to == self.store {
            (MoveStage::Settled, self.memory)
        } else {
            (MoveStage::Copying(self.store.clone()), self.memory.moved())
        };
        Ok(Self {
            stage,
            memory,
            store: to,
            source_identity: self.identity,
            confinement: new.unwrap_or_default(),
            ..*self
        })
    }

    /// Returns the marker for the time when the work of this stage is done.
    pub(super) fn next(self) -> Self {
        let stage = match self.stage {
            MoveStage::Importing | MoveStage::Copying(_) => {
                MoveStage::Cleaning(self.source().cloned())
            }
            MoveStage::Cleaning(_) | MoveStage::Settled => MoveStage::Settled,
        };
        Self { stage, ..self }
    }

    /// Reads only the marker of a state, so the cost does not depend on the size of the map.
    pub(crate) fn peek(shape: u64, bytes: &[u8]) -> Option<Self> {
        Some(Self::take(bytes).ok().filter(|_| shape == MARKER_SHAPE)?.0)
    }

    fn join_hold(state: Option<StoredState>, hold: Vec<u8>) -> Result<StoredState, SaveError> {
        match Self::decode(state)?.0 {
            Some(marker) if marker.stage != MoveStage::Importing => {
                marker.encode(&SavedStates::of_hold(hold))
            }
            _ => Err(SaveError::Failed(
                "a shard has not moved its data into records yet; see `quorate status`".to_owned(),
            )),
        }
    }

    fn split_hold(state: &StoredState) -> Option<SplitState> {
        let marker = Self::peek(state.shape, &state.bytes);
        let marker = marker.filter(|it| it.stage != MoveStage::Importing)?;
        let hold = Self::decode(Some(state.clone())).ok()?.1.into_hold()?;
        Some((Some(marker.encode(&SavedStates::default()).ok()?), hold))
    }

    /// Returns the marker at the start of a state, and the bytes of the map.
    fn take(bytes: &[u8]) -> Result<(Self, &[u8]), DecodeError> {
        let (version, malformed) = (format::version(bytes)?, |_| DecodeError::Malformed);
        let ((_version, mut it), mut rest): ((u16, Self), _) =
            postcard::take_from_bytes(bytes).map_err(malformed)?;
        if !complete_old_marker(version, &mut it) {
            ((it.has_rows, it.source_identity, it.confinement), rest) =
                postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if has_memory(version) {
            (it.memory, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        Ok((it, rest))
    }

    pub(super) fn encode(&self, frozen: &SavedStates) -> Result<StoredState, SaveError> {
        let skipped = (self.has_rows, self.source_identity, &self.confinement);
        let bytes = encode_without_memory(self, &(self, skipped, frozen)).unwrap_or_else(|| {
            format::encode(FormatVersion::NEWEST, &(self, skipped, self.memory, frozen))
        });
        Ok(StoredState {
            shape: MARKER_SHAPE,
            bytes: bytes.map_err(|error| SaveError::Failed(error.to_string()))?,
        })
    }

    /// Reads the state of a shard. A state that is no marker is a map.
    pub(super) fn decode(
        state: Option<StoredState>,
    ) -> Result<(Option<Self>, SavedStates), SaveError> {
        let Some(marked) = state.as_ref().filter(|it| it.shape == MARKER_SHAPE) else {
            return Ok((None, SavedStates::decode(state)?));
        };
        let with_map = |(marker, rest)| match postcard::take_from_bytes(rest) {
            Ok((frozen, [])) => Ok((Some(marker), frozen)),
            _ => Err(DecodeError::Malformed),
        };
        Self::take(&marked.bytes).and_then(with_map).map_err(|why| {
            SaveError::Failed(format!(
                "this node cannot read the marker of the shard: {why}"
            ))
        })
    }
}
