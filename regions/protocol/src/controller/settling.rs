//! `RegionSettling`: coordinates what a region must do after the set of regions has changed (L39).
//! The region waits until the old leases have ended, and copies the data that it lacks.
//!
//! ```text
//!  a new set --+--> Settling: the wait, the states and the scopes --+--> Settle
//!              `--> RecordImport: the records ----------------------'
//! ```
//!
//! The first part waits for the old leases, and copies the saved states of singletons and the
//! scopes of names. The second copies the records of keys. The leader runs both parts concurrently.
//! When both are complete, it writes the log entry `Settle`, and the region has settled.

use std::time::Duration;

use crate::lease::{Acceptor, CopyCursor, SettleCommand, SettleProgress, Settling, Time};
use crate::mutations::Mutation;
use crate::records::{ImportAnswer, ImportTag, RecordImport};

use super::message::{ControllerCommand, ControllerNote, ImportPurpose, ReplicaView};

/// The settling of one region. It is kept in memory only, so a new leader copies the data again.
#[derive(Debug)]
pub struct RegionSettling {
    leases: Settling,
    import: RecordImport,
    /// The time at which this leader has begun to settle.
    began: Option<Time>,
}

impl RegionSettling {
    /// Returns the next commands. Followers call this too, so that their wait for the old leases
    /// runs as well, and does not start over if one of them becomes the leader.
    pub fn advance(
        &mut self,
        now: Time,
        replica: &ReplicaView,
        acceptor: &Acceptor,
    ) -> Vec<ControllerCommand> {
        self.leases.observe(now, acceptor);
        let is_settling = acceptor.settling().is_some();
        if is_settling && replica.is_leader() {
            return self.lead(now, acceptor);
        }
        let mut commands = Vec::new();
        if self.is_under_way() {
            if !is_settling && !acceptor.is_removed() {
                commands.push(ControllerCommand::Log(ControllerNote::Settled));
            }
            self.reset();
            commands.push(ControllerCommand::ShowProgress(None));
        }
        commands
    }

    /// Handles the end of the copy with this `number`. `copied` has the number of copied states and
    /// the cursor of the next page, or is `None` if the copy has failed.
    pub fn handle_copied(
        &mut self,
        now: Time,
        number: u64,
        copied: Option<(usize, Option<CopyCursor>)>,
    ) {
        match copied {
            Some((states, next)) => self.leases.handle_copied(number, states, next),
            None => self.leases.handle_failed(now, number),
        }
    }

    /// Handles the result of a request of the import.
    pub fn handle_imported(&mut self, now: Time, tag: ImportTag, answer: ImportAnswer) {
        self.import.handle_answer(now, tag, answer);
    }

    /// Returns whether the region has all records.
    pub fn has_imported(&self, acceptor: &Acceptor) -> bool {
        self.import.is_complete(acceptor)
    }

    /// Returns whether this replica is settling its region, as the leader.
    pub(super) fn is_under_way(&self) -> bool {
        self.began.is_some()
    }

    pub fn next_deadline(&self) -> Option<Time> {
        self.leases.next_deadline()
    }

    /// Forgets the progress, because this replica does not settle its region any more.
    pub(super) fn reset(&mut self) {
        self.leases.reset();
        self.import.reset();
        self.began = None;
    }

    fn lead(&mut self, now: Time, acceptor: &Acceptor) -> Vec<ControllerCommand> {
        let steps = self.leases.advance(now, acceptor);
        let imports = self.import.advance(now, acceptor, Duration::ZERO);
        let spent = now.since(*self.began.get_or_insert(now));
        let progress = self.progress(now, acceptor, spent);
        // Do not settle before all records are imported. The next change of the regions relies on a
        // settled region having all data, and may remove the regions with the other copies.
        let may_settle = self.has_imported(acceptor) || Mutation::SettlesEarly.is_planted();

        let mut commands = vec![ControllerCommand::ShowProgress(Some(progress))];
        let import = |request| ControllerCommand::Import(ImportPurpose::Settling, request);
        commands.extend(imports.into_iter().map(import));
        commands.extend(steps.into_iter().filter_map(|step| match step {
            SettleCommand::Copy(copy) => Some(ControllerCommand::Copy(copy)),
            SettleCommand::Settle(binding) => {
                may_settle.then_some(ControllerCommand::Settle(binding))
            }
        }));
        commands
    }

    fn progress(&self, now: Time, acceptor: &Acceptor, spent: Duration) -> SettleProgress {
        let (shards_copied, shards) = self.import.shards();
        let copying = if self.has_imported(acceptor) {
            Some(Duration::ZERO)
        } else {
            self.import.remaining(spent)
        };
        let copying = copying.filter(|_| self.leases.has_copied(acceptor));
        SettleProgress {
            states: self.leases.states(),
            shards_copied,
            shards,
            remaining: copying.map(|it| it.max(self.leases.wait_left(now, acceptor))),
        }
    }
}

impl Default for RegionSettling {
    fn default() -> Self {
        Self {
            leases: Settling::default(),
            import: RecordImport::for_settling(),
            began: None,
        }
    }
}
