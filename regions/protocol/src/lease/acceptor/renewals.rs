//! Renew, List and Announce. None of them creates or clears a grant (L7).

use crate::id::{Epoch, ProcessId, ResourceId};

use super::super::op::{MemberRecord, OpIndex, Outcome, Refusal};
use super::Acceptor;

impl Acceptor {
    /// Extends all grants of the process, and returns them.
    pub(super) fn renew(
        &mut self,
        index: OpIndex,
        process: ProcessId,
    ) -> impl Iterator<Item = (&ResourceId, Epoch)> {
        if let Some(holder) = self.holders.get_mut(&process) {
            holder.renewed = Some(index);
        }
        let held = self
            .holder(process)
            .into_iter()
            .flat_map(|holder| &holder.held);
        held.filter_map(|resource| Some((resource, self.grant(resource)?.epoch)))
    }

    pub(super) fn announce(
        &mut self,
        process: ProcessId,
        record: &MemberRecord,
    ) -> Result<Outcome, Refusal> {
        if !record.fits() {
            return Err(Refusal::LimitReached);
        }
        let region = self
            .formed
            .as_ref()
            .ok_or(Refusal::NotFormed)?
            .region
            .clone();
        let membership = ResourceId::membership(region, &record.node);
        let holder = self
            .holders
            .get_mut(&process)
            .filter(|holder| holder.held.contains(&membership));
        holder.ok_or(Refusal::NotMember)?.record = Some(record.clone());
        Ok(Outcome::Announced)
    }
}
