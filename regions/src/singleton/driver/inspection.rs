//! Collects the facts that the pure singleton manager cannot see: the state of the replica,
//! discovery, certificates and late timers. Also tells the program whether this node is ready, and
//! which nodes it sees.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate::remote::Tls;
use tokio::sync::watch;

use crate::access::WatchedAccess;
use crate::cluster_time::ClusterTime;
use crate::config::SurvivalGoal;
use crate::hosting::StartNotes;
use crate::id::RegionName;
use crate::journal::NodeJournal;
use crate::lease::{RegionSet, Time, Timing};
use crate::persistence::{Gate, QuorumStore};
use crate::replica::Replica;
use crate::report::{
    ClusterView, Lateness, OtherNodes, Status, Trust, UnregisteredNames, absent_revocations,
    catching_up, metrics, unheld_names,
};
use crate::rpc::{KnownRegions, OwnDisk};
use crate::sharding::NamedRecords;
use crate::singleton::answers::Answers;
use crate::singleton::message::ManagerInput;

use super::calls::NodeCalls;
use super::format_change::{FormatChange, formats_of};
use super::revocations::RevocationExchange;

/// The values that the driver shares with the rest of its node.
pub(crate) struct NodeWatches {
    /// The names in the setting `node.paused`: first those that the node's program has registered,
    /// then those that it has not.
    pub(crate) paused: (Vec<String>, Vec<String>),
    /// The names in the setting `node.retired`.
    pub(crate) retired: Vec<String>,
    pub(crate) names: Vec<NamedRecords>,
    pub(crate) records: QuorumStore,
    pub(crate) gates: Vec<Arc<Gate>>,
    pub(crate) format: FormatChange,
    pub(crate) starts: Arc<StartNotes>,
    pub(crate) clock: ClusterTime,
    pub(crate) journal: Arc<NodeJournal>,
    pub(crate) disk: OwnDisk,
    pub(crate) regions: KnownRegions,
    pub(crate) tls: Option<Tls>,
    pub(crate) access: WatchedAccess,
    /// True while this node is a member, and its region belongs to the cluster.
    pub(crate) joined: watch::Sender<bool>,
    pub(crate) view: watch::Sender<ClusterView>,
    pub(crate) others: watch::Sender<OtherNodes>,
    /// The reason, if a problem with certificates keeps this node from reaching its cluster.
    pub(crate) rejection: watch::Sender<Option<String>>,
}

pub(crate) struct Inspection {
    node: NodeWatches,
    term: Duration,
    survive: Option<SurvivalGoal>,
    trust: Trust,
    lateness: Lateness,
    unregistered: UnregisteredNames,
    revocations: RevocationExchange,
    /// The warning about disk space that was logged last, so that it is not logged again.
    disk_warning: Option<&'static str>,
}

impl Inspection {
    pub(crate) fn new(
        now: Time,
        node: NodeWatches,
        timing: Timing,
        survive: Option<SurvivalGoal>,
        was_member: bool,
    ) -> Self {
        let probation = (was_member && node.tls.is_some()).then(|| now.after(timing.term));
        Self {
            revocations: RevocationExchange::new(node.access.clone()),
            node,
            term: timing.term,
            survive,
            trust: Trust::new(probation),
            lateness: Lateness::new(&timing),
            unregistered: UnregisteredNames::default(),
            disk_warning: None,
        }
    }

    /// Returns the newest set of regions that this node's own replica knows.
    pub(super) fn region_set(&self) -> Option<RegionSet> {
        let replica = self.node.disk.replica.borrow().clone()?;
        replica.read(|acceptor, _, _| acceptor.config().cloned())
    }

    /// Returns the regions that can run singletons, or `None` until this node's replica knows the
    /// cluster's set of regions.
    pub(super) fn hosts(&self) -> Option<Vec<RegionName>> {
        let list = self.node.regions.borrow();
        list.set.is_some().then(|| list.hosts())
    }

    pub(super) fn status(&self, answers: &Answers<'_>) -> Status {
        let role = self.node.disk.role();
        let replica = self.node.disk.replica.borrow();
        let mut status = answers.status();
        let members = status.members.iter().map(|it| (&it.region, &it.node));
        let live = members.chain([(&status.region, &status.node)]);
        let live = live.map(|(region, node)| format!("{region}/{node}"));
        let absent = absent_revocations(&self.node.access.revocations().table, &live.collect());
        status.other_settings.extend(absent);
        if self.node.journal.has_archive {
            status.other_settings.extend(self.node.journal.problems());
        }
        let databases = self.node.names.iter().flat_map(NamedRecords::databases);
        let databases: BTreeSet<_> = databases.map(|it| it.to_string()).collect();
        Status {
            databases: databases.into_iter().collect(),
            role,
            unapplied: replica.as_ref().map_or(0, Replica::unapplied),
            format: replica.as_ref().map(Replica::format_version),
            survive: self.survive,
            ..status
        }
    }

    /// Returns this node's access rules and the digest of its revocations, for the manager to
    /// publish in the node's member record.
    pub(super) fn access(&self) -> ManagerInput {
        let access = &self.node.access;
        ManagerInput::Access(access.rules(), access.revocations().digest)
    }

    /// Returns what the manager must know about the formats.
    pub(super) fn formats(&self) -> impl Iterator<Item = ManagerInput> + use<> {
        let own = self.node.disk.replica.borrow().as_ref().map(formats_of);
        let awaits = self.node.format.awaits_notes();
        let awaits = awaits.then_some(ManagerInput::AwaitsNotes);
        own.map(ManagerInput::Formats).into_iter().chain(awaits)
    }

    pub(super) fn review_format(&mut self, now: Time, answers: &Answers<'_>) {
        let replica = self.node.disk.replica.borrow().clone();
        if let Some(replica) = replica {
            (self.node.format).review((now, self.term), &replica, answers);
        }
    }

    /// Returns the encoded table of revocations.
    pub(super) fn revocations(&self) -> Vec<u8> {
        self.node.access.revocations().bytes.clone()
    }

    pub(super) fn exchange_revocations(&mut self, answers: &Answers<'_>, calls: &NodeCalls) {
        self.revocations.review(answers.revocation_digests(), calls);
    }

    pub(super) fn publish_readiness(&self, is_member: bool) {
        publish(&self.node.rejection, self.trust.rejection());
        publish(
            &self.node.joined,
            is_member && self.trust.allows_readiness() && self.node.format.is_chosen(),
        );
    }

    /// Publishes this node's view of the cluster. If a majority of the regions answers, that also
    /// proves that they accept this node's certificate.
    pub(super) fn publish_view(&mut self, answers: &Answers<'_>) {
        if answers.hears_majority() {
            self.trust.confirm();
        }
        publish(&self.node.view, answers.view());
        publish(&self.node.others, answers.other_nodes());
    }

    /// Records how late a timer has fired, and logs a warning if this node gets too little
    /// processor time.
    pub(super) fn note_lateness(&mut self, now: Time, late: Duration) {
        if let Some(late) = self.lateness.note(now, late) {
            let late = Duration::from_millis(u64::try_from(late.as_millis()).unwrap_or(u64::MAX));
            tracing::warn!(
                "this node gets too little processor time: its timers are up to {late:?} late, and it may lose its leases; give it more, or set a longer timings.lease"
            );
        }
    }

    /// Returns the problems that an operator should mend on this node, the worst first.
    pub(super) fn problems(
        &mut self,
        now: Time,
        answers: &Answers<'_>,
        calls: &NodeCalls,
    ) -> Vec<String> {
        let mut problems = self.node.disk.problems();
        let warning = self.node.disk.room_warning();
        if std::mem::replace(&mut self.disk_warning, warning) != warning
            && let Some(warning) = warning
        {
            tracing::warn!("this node needs room: {warning}");
        }
        problems.extend(self.node.gates.iter().find_map(|it| it.problem()));
        let replica = self.node.disk.replica.borrow().clone();
        problems.extend(replica.and_then(|it| it.missing_spare()).map(str::to_owned));
        if self.lateness.is_starved(now) {
            let starved =
                "it gets too little processor time; give it more, or set a longer timings.lease";
            problems.push(starved.to_owned());
        }
        let regions = calls.rejections(2 * self.term);
        let regions = regions.iter();
        let regions = regions.map(|(it, why)| (it, why.clone().filter(|_| !answers.hears(it))));
        let regions: Vec<_> = regions.collect();
        let valid_for = self.node.tls.as_ref().and_then(Tls::valid_for);
        self.record_ends(valid_for);
        problems.extend(
            self.trust
                .review(now, &regions, answers.hears_majority(), valid_for),
        );
        for (region, known) in self.node.regions.borrow().voting() {
            if let Some(error) = &known.contacts.borrow().last_error {
                problems.push(format!(
                    "not all nodes of the region {region} are found: {error}"
                ));
            }
        }
        problems.extend(self.node.access.problems());
        let (paused, unknown) = &self.node.paused;
        if !unknown.is_empty() {
            problems.push(format!("it has {unknown:?} in `paused`, but its program has no such name, so that pauses nothing; correct the key and restart it"));
        }
        if !paused.is_empty() {
            problems.push(format!("it has `paused = {paused:?}`, and runs none of those actors; after the restore, remove that key and restart it"));
        }
        if *self.node.joined.borrow() {
            problems.extend(self.node.clock.problems());
        }
        problems.extend(self.node.starts.problems());
        for problem in self.node.names.iter().flat_map(NamedRecords::review) {
            // Several names may wait for one database.
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
        problems.extend(catching_up(self.node.records.backlog()));
        problems
    }

    /// Sets the metrics that say how soon certificates and credentials expire. `valid_for` is the
    /// remaining validity of the certificate in `[tls]`.
    fn record_ends(&self, valid_for: Option<Duration>) {
        let access = &self.node.access;
        if let Some(first) = valid_for.into_iter().chain(access.http_valid_for()).min() {
            metrics::certificate_is_valid_for(first);
        }
        if self.node.tls.is_some() {
            for (role, left) in access.credential_ends() {
                metrics::credential_is_valid_for(role.as_str(), left);
            }
        }
    }

    /// Returns a problem text for the names that have stored data, but that no node runs. The check
    /// is skipped while no majority of the regions answers, because then no name can have a lease.
    pub(super) fn unregistered(&mut self, now: Time, answers: &Answers<'_>) -> Option<String> {
        let replica = self.node.disk.replica.borrow().clone();
        let unheld = replica.filter(|_| answers.hears_majority()).map(|replica| {
            replica.read(|acceptor, times, now| {
                unheld_names((acceptor, times, now), |it| answers.is_registered(it))
            })
        });
        (self.unregistered).review(now, unheld.unwrap_or_default(), &self.node.retired)
    }
}

/// Sets a value, and wakes its readers only if it has changed.
fn publish<T: PartialEq>(to: &watch::Sender<T>, value: T) {
    to.send_if_modified(|known| std::mem::replace(known, value) != *known);
}
