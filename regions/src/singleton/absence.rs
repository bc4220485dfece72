//! Notices the names that do not run for longer than a start takes, and says why.

use std::collections::BTreeMap;

use crate::hosting::START_MAX;
use crate::id::{ResourceId, name_of};
use crate::lease::Time;
use crate::singleton::leases::ManagedSingleton;
use crate::singleton::manager::SingletonManager;

/// The present time in which a singleton does not run, as this node sees it.
#[derive(Default)]
pub(in crate::singleton) struct Absence {
    since: Option<Time>,
    pub(super) is_overdue: bool,
    /// The reason why the actor last failed on this node.
    pub(in crate::singleton) failure: Option<String>,
}

impl SingletonManager {
    /// Returns a sentence for each name that is overdue. Called once in a renew interval.
    pub(in crate::singleton) fn review_absences(&mut self, now: Time) -> Vec<String> {
        let mut overdue = BTreeMap::new();
        for (resource, singleton) in &mut self.singletons {
            let runs = match (&singleton.lease, &singleton.location) {
                (Some(lease), _) => lease.has_started,
                (None, Some(at)) => at.is_reached && !self.campaign.is_free(resource),
                (None, None) => false,
            };
            let absence = &mut singleton.absence;
            if runs || singleton.is_retired || singleton.homes.is_empty() {
                *absence = Absence::default();
                continue;
            }
            let holder = self.campaign.holder(now, resource, self.holder.config());
            let mut allowed = 2 * self.timing.term + singleton.config.lock_delay;
            if holder.is_some() || singleton.lease.is_some() {
                allowed += START_MAX;
            }
            absence.is_overdue |= now.since(*absence.since.get_or_insert(now)) > allowed;
            if absence.is_overdue {
                overdue.entry(name_of(resource)).or_insert(resource.clone());
            }
        }
        let sentence = |(name, resource)| {
            let cause = self.cause_of_absence(now, &resource, &self.singletons[&resource]);
            format!("{name} does not run: {cause}")
        };
        overdue.into_iter().map(sentence).collect()
    }

    fn cause_of_absence(
        &self,
        now: Time,
        resource: &ResourceId,
        singleton: &ManagedSingleton,
    ) -> String {
        let cause = if !singleton.scope_conflicts.is_empty() {
            "the regions know its name under another scope"
        } else if resource.scope.region().is_none() && !self.hears_majority(now) {
            "no majority of the regions answers"
        } else if let Some(failure) = &singleton.absence.failure {
            return format!("it failed on this node: {failure}");
        } else if self.holder_of(now, resource).is_some() {
            "its holder has not started it, or cannot be reached; see the holder's log"
        } else if !singleton.host.can_host() || !singleton.homes.contains(&self.region) {
            "this node only calls it, and no node of its home regions takes it; start one whose program runs it"
        } else if self.draining.is_some() {
            "this node is drained, and no other node takes it; start this node again, or another one"
        } else {
            "no node wins its lease; check the processor time of the nodes, and the network"
        };
        cause.to_owned()
    }
}
