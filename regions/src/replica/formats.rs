//! The format version that a replica writes, and the version that its whole region knows.
//!
//! The leader learns from each answer which version a replica knows. A node makes its replica
//! change when [all regions know](crate::report::agreed_format) a newer version. The other replicas
//! follow when they receive a message in that version.

use std::collections::BTreeMap;

use quorate::host::Mutex;

use crate::format::FormatVersion;
use crate::id::RaftId;

/// The format version that one replica writes, and the versions that the other replicas know.
pub(super) struct Formats {
    state: Mutex<KnownVersions>,
}

struct KnownVersions {
    /// The version that this replica writes.
    written: FormatVersion,
    /// The newest version that each other replica knows.
    known: BTreeMap<RaftId, FormatVersion>,
}

impl Formats {
    /// Starts with the newest version that the replica has on disk, and at least with the baseline.
    pub(super) fn new(on_disk: FormatVersion) -> Self {
        Self {
            state: Mutex::new(KnownVersions {
                written: on_disk.max(FormatVersion::BASELINE),
                known: BTreeMap::new(),
            }),
        }
    }

    /// Returns the version that this replica writes.
    pub(super) fn written(&self) -> FormatVersion {
        self.state.lock().written
    }

    pub(super) fn is_newest(&self) -> bool {
        self.written() == FormatVersion::newest()
    }

    /// Raises the written version to `version`, for example when a message in that version arrives.
    pub(super) fn follow(&self, version: FormatVersion) {
        let mut state = self.state.lock();
        state.written = state.written.max(version);
    }

    /// Notes the newest version that the replica `id` knows, from its answer.
    pub(super) fn note(&self, id: RaftId, newest: FormatVersion) {
        self.state.lock().known.insert(id, newest);
    }

    /// Forgets which version the replica `id` knows, because it may run another release by now.
    pub(super) fn forget(&self, id: RaftId) {
        self.state.lock().known.remove(&id);
    }

    /// Returns the newest version, up to `newest`, that all `other_voters` and all answering
    /// learners know. Only the leader calls this.
    pub(super) fn common(
        &self,
        newest: FormatVersion,
        mut other_voters: impl Iterator<Item = RaftId>,
    ) -> FormatVersion {
        let state = self.state.lock();
        if !other_voters.all(|id| state.known.contains_key(&id)) {
            return state.written;
        }
        let known = state.known.values().copied();
        known.fold(newest, FormatVersion::min).max(state.written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_knows_a_version_when_all_that_answer_and_all_voters_know_it() {
        let (old, new) = (FormatVersion::BASELINE, FormatVersion::next());
        let formats = Formats::new(old);
        let common = || formats.common(new, [RaftId(2), RaftId(3)].into_iter());
        formats.note(RaftId(2), new);
        assert_eq!(common(), old, "a voter has not answered");
        formats.note(RaftId(3), new);
        formats.note(RaftId(4), old);
        assert_eq!(common(), old, "a learner has an older release");
        formats.note(RaftId(4), new);
        formats.forget(RaftId(3));
        assert_eq!(common(), old, "a voter may have gone back");
        formats.note(RaftId(3), new);
        assert_eq!((common(), formats.written()), (new, old));
    }
}
