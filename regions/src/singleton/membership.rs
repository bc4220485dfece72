//! The record of this node in the member table of its region.
//!
//! The membership is a lease on the node's own name, granted by its region. The record holds the
//! node's address, its weight and a note with further facts. Each time the node wins that lease or
//! changes its record, it sends the record until the region has confirmed the newest version.

use crate::access::AccessRules;
use crate::id::{Epoch, name_of};
use crate::lease::{MemberRecord, Outcome, Reply, RequestKind, Time};
use crate::report::{MemberFormats, MemberNote};

use super::context::ManagerContext;
use super::request_queue::Requester;
use super::surroundings::Surroundings;

pub(super) struct OwnMembership {
    note: MemberNote,
    /// Counts the changes of the record.
    revision: u64,
    /// Whether the region has stored a record under the current epoch of the membership.
    is_announced: bool,
    /// The time of the next announcement; `None` when the region has the newest record.
    announce_at: Option<Time>,
}

impl OwnMembership {
    pub(super) fn new(around: &Surroundings) -> Self {
        let hosted = around.own().singletons.iter().filter(|(_, it)| it.can_host);
        let hosted = hosted.map(|(resource, _)| name_of(resource)).collect();
        Self {
            note: MemberNote::new(around.own().settings).with_hosted(&hosted),
            revision: 0,
            is_announced: false,
            announce_at: None,
        }
    }

    /// Returns whether the region lists this node with a record.
    pub(super) fn is_listed(&self, cx: &ManagerContext, around: &Surroundings) -> bool {
        self.is_announced && epoch(cx, around).is_some()
    }

    /// Handles a new epoch of the membership, for which the region has no record yet.
    pub(super) fn acquired(&mut self, now: Time) {
        (self.is_announced, self.announce_at) = (false, Some(now));
    }

    /// Publishes the problems that an operator should mend on this node.
    pub(super) fn set_problems(&mut self, now: Time, problems: Vec<String>) {
        if self.note.set_problems(problems.into_iter()) {
            self.record_changed(now);
        }
    }

    /// Publishes this node's access rules, and the digest of the revocations that it knows.
    pub(super) fn set_access(&mut self, now: Time, rules: AccessRules, revocations: u64) {
        if self.note.set_access(rules, revocations) {
            self.record_changed(now);
        }
    }

    pub(super) fn set_formats(&mut self, now: Time, formats: MemberFormats) {
        if self.note.set_formats(formats) {
            self.record_changed(now);
        }
    }

    pub(super) fn record_changed(&mut self, now: Time) {
        self.revision += 1;
        self.announce_at = Some(now);
    }

    pub(super) fn next_deadline(&self, cx: &ManagerContext, around: &Surroundings) -> Option<Time> {
        self.announce_at.filter(|_| epoch(cx, around).is_some())
    }

    pub(super) fn handle_timeout(&mut self, cx: &mut ManagerContext, around: &Surroundings) {
        if self.announce_at.is_some_and(|at| at <= cx.now())
            && let Some(epoch) = epoch(cx, around)
        {
            let own = around.own();
            self.announce_at = Some(cx.now().after(own.timing.retry_interval()));
            let announce = RequestKind::Announce(MemberRecord {
                node: own.name.node.clone(),
                addresses: vec![own.address.to_string()],
                weight: own.weight,
                draining: around.is_draining(),
                opaque: self.note.to_bytes(),
            });
            let requester = Requester::Record(epoch, self.revision);
            cx.ask(own.name.region.clone(), requester, announce);
        }
    }

    /// Handles the region's reply to the announcement of this `revision` of the record. `under` is
    /// the epoch of the membership under which the announcement was sent.
    pub(super) fn handle_reply(
        &mut self,
        cx: &ManagerContext,
        around: &Surroundings,
        under: Epoch,
        revision: u64,
        reply: &Reply,
    ) {
        if epoch(cx, around) == Some(under) && matches!(reply, Reply::Outcome(Outcome::Announced)) {
            self.is_announced = true;
            self.announce_at.take_if(|_| revision == self.revision);
        }
    }
}

fn epoch(cx: &ManagerContext, around: &Surroundings) -> Option<Epoch> {
    Some(cx.holder().validity(around.membership())?.epoch)
}
