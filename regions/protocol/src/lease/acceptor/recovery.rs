//! Changes of a region's state when it recovers from lost log entries (L26).

use crate::id::{Ballot, ResourceId, Scope};

use super::super::op::{OpIndex, Outcome, Refusal};
use super::Acceptor;
use crate::mutations::Mutation;

impl Acceptor {
    /// Returns the log position where the recovery in progress began.
    pub fn recovery(&self) -> Option<OpIndex> {
        self.recovery
    }

    /// Returns the highest ballot known to this region, for any resource.
    pub fn highest_ballot(&self) -> Ballot {
        self.highest_ballot
    }

    pub(super) fn begin_recovery(&mut self, index: OpIndex) -> Outcome {
        if !Mutation::NeverRecovers.is_planted() {
            self.recovery = Some(index);
        }
        Outcome::Recovery(self.recovery)
    }

    /// Ends the recovery that began at `began`. Does nothing if a later recovery has begun since.
    pub(super) fn end_recovery(&mut self, began: OpIndex, floor: Ballot) -> Outcome {
        if self.recovery == Some(began) {
            self.raise_floor(floor);
            self.recovery = None;
        }
        Outcome::Recovery(self.recovery)
    }

    pub(super) fn note_ballot(&mut self, ballot: Ballot) -> Result<Outcome, Refusal> {
        self.check_gap(ballot)?;
        self.highest_ballot = self.highest_ballot.max(ballot);
        Ok(Outcome::HighestBallot(self.highest_ballot))
    }

    /// Returns whether a recovery keeps the region from promising or granting `resource`.
    /// Memberships are exempt, because they only say which nodes exist, and no lease of a singleton
    /// depends on them.
    pub(in super::super) fn is_recovering(&self, resource: &ResourceId) -> bool {
        self.recovery.is_some() && !matches!(resource.scope, Scope::Membership(_))
    }
}
