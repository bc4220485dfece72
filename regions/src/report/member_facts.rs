//! [`MemberFacts`]: the facts about a member for which [`MemberStatus`] has no field. Pure code.
//!
//! Programs can build a `MemberStatus`, so it can get no field. The facts are therefore attached to
//! the name of its region, as `config/stores.rs` does with later settings.

use std::sync::Arc;

use super::note::MemberNote;
use super::status::MemberStatus;

/// The default stands for a member that has not published its record yet.
#[derive(Default)]
pub(crate) struct MemberFacts {
    pub(crate) weight: Option<u32>,
    pub(crate) note: MemberNote,
}

impl MemberStatus {
    pub(crate) fn with_facts(mut self, facts: MemberFacts) -> Self {
        self.region.0.attach(Some(Arc::new(facts)));
        self
    }

    /// Returns `None` for a value that a program has built.
    pub(crate) fn facts(&self) -> Option<&MemberFacts> {
        self.region.0.attachment()
    }

    /// Returns whether the member's weight and program let it take a name, which has its scope.
    pub(super) fn can_take(&self, name: &str) -> bool {
        let is_able = |it: &MemberFacts| it.weight > Some(0) && it.note.may_host(name);
        !self.draining && self.facts().is_none_or(is_able)
    }
}
