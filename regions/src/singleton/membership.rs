//! This node's membership of its region, its record there, and the member tables of all regions.
//!
//! The membership is a lease on the node's own name, granted by its region.

use std::time::Duration;

use tokio::sync::watch;

use crate::id::{ConfigVersion, RegionName, ResourceId};
use crate::lease::{MemberRecord, Outcome, Reply, Request, RequestKind, Time};
use crate::report::{ClusterView, MemberNote, RegionTable};
use crate::store::Role;

use super::event::Requester;
use super::manager::SingletonManager;

/// This node's membership and its record in the region's member table.
pub(super) struct Membership {
    pub(super) resource: ResourceId,
    pub(super) record: MemberRecord,
    note: MemberNote,
    /// Counts the changes of the record.
    revision: u64,
    /// When to try for the membership; `None` while it is held or an attempt is under way.
    pub(super) retry_at: Option<Time>,
    /// Whether the region has a record of the current epoch.
    is_announced: bool,
    /// Whether the region has the newest record.
    is_current: bool,
    announce_at: Time,
    refresh_at: Time,
    joined: watch::Sender<bool>,
    view: watch::Sender<ClusterView>,
}

impl Membership {
    pub(super) fn new(
        now: Time,
        resource: ResourceId,
        mut record: MemberRecord,
        note: MemberNote,
        (joined, view): (watch::Sender<bool>, watch::Sender<ClusterView>),
    ) -> Self {
        let (announce_at, refresh_at) = (now, now);
        record.opaque = note.to_bytes();
        Self {
            resource,
            record,
            note,
            revision: 0,
            retry_at: Some(now),
            is_announced: false,
            is_current: false,
            announce_at,
            refresh_at,
            joined,
            view,
        }
    }

    /// Handles the region's answer to the announcement of this revision of the record.
    pub(super) fn announced(&mut self, revision: u64, reply: &Reply) {
        if matches!(reply, Reply::Outcome(Outcome::Announced)) {
            self.is_announced = true;
            self.is_current |= revision == self.revision;
        }
    }

    /// The membership has a new epoch, for which the region has no record yet.
    pub(super) fn acquired(&mut self, now: Time) {
        (self.is_announced, self.is_current) = (false, false);
        (self.announce_at, self.refresh_at) = (now, now);
    }

    /// Asks for the member tables at this time.
    pub(super) fn refresh_from(&mut self, at: Time) {
        self.refresh_at = at;
    }

    /// Marks the record as draining, so that the region shows this node as one that takes no
    /// singletons.
    pub(super) fn drain(&mut self, now: Time) {
        self.record.draining = true;
        self.record_changed(now);
    }

    /// Publishes what an operator should mend on this node.
    fn set_problems(&mut self, now: Time, problems: impl Iterator<Item = String>) {
        if self.note.set_problems(problems) {
            self.record.opaque = self.note.to_bytes();
            self.record_changed(now);
        }
    }

    fn record_changed(&mut self, now: Time) {
        self.revision += 1;
        (self.is_current, self.announce_at) = (false, now);
    }

    pub(super) fn next_deadline(&self, is_held: bool, is_leaving: bool) -> Option<Time> {
        let announce = (is_held && !self.is_current).then_some(self.announce_at);
        let retry = self.retry_at.filter(|_| !is_leaving);
        [retry, announce, Some(self.refresh_at)]
            .into_iter()
            .flatten()
            .min()
    }
}

impl SingletonManager {
    /// Tries for the membership when this node does not hold it. Otherwise announces the record
    /// when the region does not have it yet.
    pub(super) fn keep_membership(&mut self, now: Time) {
        let membership = self.membership.resource.clone();
        let epoch = self
            .holder
            .validity(&membership)
            .map(|membership| membership.epoch);
        if self.membership.retry_at.is_some_and(|at| at <= now) && !self.is_leaving() {
            self.membership.retry_at = None;
            self.begin_attempt(now, &membership);
        } else if let Some(epoch) = epoch
            && !self.membership.is_current
            && self.membership.announce_at <= now
        {
            self.membership.announce_at = now.after(self.timing.retry_interval());
            let (region, record) = (self.region.clone(), self.membership.record.clone());
            if let Some(request) = self.holder.request(&region, RequestKind::Announce(record)) {
                let revision = self.membership.revision;
                self.outbox
                    .add(region, Requester::Record(epoch, revision), request);
            }
        }
        let is_common = self.holder.config().version >= ConfigVersion::FIRST;
        let joined = epoch.is_some()
            && self.membership.is_announced
            && is_common
            && self.trust.allows_readiness();
        self.membership
            .joined
            .send_if_modified(|known| std::mem::replace(known, joined) != joined);
    }

    /// Handles a region's answer to a request for its members that was sent at `asked`.
    pub(super) fn members_answered(
        &mut self,
        now: Time,
        asked: Time,
        region: RegionName,
        answer: Reply,
    ) {
        let Reply::Members {
            members,
            voters,
            saved_bytes,
        } = answer
        else {
            return;
        };
        let table = RegionTable {
            voters,
            saved_bytes,
        };
        let is_own = region == self.region;
        self.regions.refresh(now, region.clone(), table);
        self.members.refresh(asked, region, members);
        if self.hears_majority(now) {
            self.trust.confirm();
        }
        let own = (&self.region, &self.membership.record.node);
        for warning in self.regions.warnings(now, own.0, own.1) {
            tracing::warn!("{warning}");
        }
        self.publish_view(now);
        self.update_ranks(now);
        if is_own {
            self.spread_shards(now);
        }
        self.history.review(now, &self.members, self.timing.term);
    }

    /// Tells the program which nodes and regions this node sees.
    pub(super) fn publish_view(&self, now: Time) {
        let view = ClusterView::of(now, &self.members, self.holder.config());
        self.membership.view.send_if_modified(|known| {
            let has_changed = *known != view;
            *known = view;
            has_changed
        });
    }

    /// Names the cause when this node gets too little processor time.
    pub(super) fn note_lateness(&mut self, late: Duration) {
        let now = self.read_clock();
        if let Some(late) = self.lateness.note(now, late) {
            let late = Duration::from_millis(u64::try_from(late.as_millis()).unwrap_or(u64::MAX));
            tracing::warn!(
                "this node gets too little processor time: its timers are up to {late:?} late, and it may lose its leases; give it more, or set a longer timings.lease"
            );
        }
    }

    /// Says what an operator should mend on this node.
    fn own_problems(&mut self, now: Time) -> Vec<String> {
        let (certificates, absent) = (self.review_trust(now), self.review_absences(now));
        let replica = self.replica.borrow();
        let role = replica.as_ref().map(|replica| replica.status().role);
        let stopped = match role {
            Some(Role::Stopped(cause)) => Some(cause.to_string()),
            _ => None,
        };
        let discovery = self.contacts.keys().filter_map(|region| {
            let problem = self.discovery_problem(region)?;
            Some(format!(
                "not all nodes of the region {region} are found: {problem}"
            ))
        });
        let starved = self.lateness.is_starved(now).then(|| {
            "it gets too little processor time; give it more, or set a longer timings.lease"
                .to_owned()
        });
        let own = stopped.into_iter().chain(starved);
        own.chain(certificates)
            .chain(discovery)
            .chain(absent)
            .chain(self.nearly_full())
            .collect()
    }

    /// Says why this node cannot find all nodes of a region.
    fn discovery_problem(&self, region: &RegionName) -> Option<String> {
        let contacts = self.contacts.get(region)?.borrow();
        contacts.last_error.as_ref().map(ToString::to_string)
    }

    /// Adopts the newest set of regions that this node's own replica knows.
    pub(super) fn update_config(&mut self, now: Time) {
        let known = self.holder.config().version;
        let replica = self.replica.borrow().clone();
        let newer_config =
            replica.and_then(|replica| replica.read(|acceptor, _, _| acceptor.config().cloned()));
        if let Some(newer_config) = newer_config.filter(|newer_config| newer_config.version > known)
        {
            self.holder.adopt_config(now, newer_config);
        }
    }

    /// Asks for the member tables together with a renewal, if that is due soon.
    pub(super) fn join_renewal(&mut self, now: Time, request: &Request) {
        let soon = now.after(self.timing.renew_interval() / 2);
        if matches!(request.kind, RequestKind::Renew) && self.membership.refresh_at <= soon {
            self.membership.refresh_at = now;
            self.refresh_members(now);
        }
    }

    /// Asks each region for its member table, when that is due.
    pub(super) fn refresh_members(&mut self, now: Time) {
        if self.membership.refresh_at > now {
            return;
        }
        self.membership.refresh_at = now.after(self.timing.renew_interval());
        self.update_config(now);
        self.publish_view(now);
        let problems = self.own_problems(now);
        self.membership.set_problems(now, problems.into_iter());
        let regions: Vec<_> = self.holder.config().regions.keys().cloned().collect();
        for region in regions {
            self.members.record_request(now, &region);
            if let Some(request) = self.holder.request(&region, RequestKind::Members) {
                self.outbox.add(region, Requester::Members(now), request);
            }
        }
    }
}
