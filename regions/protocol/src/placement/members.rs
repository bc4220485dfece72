//! The member table of each region, as this node last received it from the region itself.
//!
//! Pure code. A table is valid for one lease term. After that the region counts as empty, because
//! its memberships have expired too. This node believes that a region is empty only after it has
//! been asking that region for a whole term, because shortly after a start the other nodes may not
//! have joined yet.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{HostPort, MemberName, ProcessId, RegionName, Scope};
use crate::lease::{MemberRecord, MemberRow, Seq, Time, members_digest};

use super::rank::EligibleNode;

/// The member tables of all regions.
#[derive(Debug)]
pub struct MemberTables {
    term: Duration,
    started_at: Time,
    tables: BTreeMap<RegionName, Table>,
    /// When this node first asked each region.
    first_asked: BTreeMap<RegionName, Time>,
}

/// A fingerprint of all member tables at one moment, used to detect changes. It is cheap to make
/// and to compare.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TablesSummary(Vec<RegionSummary>);

#[derive(Debug, PartialEq, Eq)]
struct RegionSummary {
    digest: Option<Seq>,
    /// The number of listed processes that were reported dead.
    dead: usize,
    is_silent: bool,
    is_lost: bool,
}

#[derive(Debug)]
struct Table {
    heard_at: Time,
    /// The digest of the members as the region lists them.
    digest: Seq,
    /// Whether the region lists a live member.
    is_live: bool,
    /// When the region last had a live member; `None` if it has not had one yet.
    live_at: Option<Time>,
    members: Vec<MemberRow>,
    /// Processes that were reported dead, but that the region still lists. If there are any, an
    /// empty `members` means that the region has no live node, and not that its nodes have yet to
    /// join.
    dead: Vec<ProcessId>,
}

impl MemberTables {
    pub fn new(now: Time, term: Duration) -> Self {
        Self {
            term,
            started_at: now,
            tables: BTreeMap::new(),
            first_asked: BTreeMap::new(),
        }
    }

    /// Notes that this node asks a region for its table.
    pub fn record_request(&mut self, now: Time, region: &RegionName) {
        if !self.first_asked.contains_key(region) {
            self.first_asked.insert(region.clone(), now);
        }
    }

    /// Records the table that `region` returned to a request sent at `asked_at`.
    pub fn refresh(&mut self, asked_at: Time, region: RegionName, mut members: Vec<MemberRow>) {
        let known = self.tables.get(&region);
        if known.is_none_or(|table| table.heard_at <= asked_at) {
            let is_live = members.iter().any(|member| member.live);
            let digest = members_digest(&members);
            let live_before = known.and_then(|table| table.live_at);
            // A region may still list a process for a moment after that process was reported dead.
            let mut dead = known.map_or_else(Vec::new, |table| table.dead.clone());
            dead.retain(|dead| members.iter().any(|member| member.process == *dead));
            members.retain(|member| !dead.contains(&member.process));
            self.tables.insert(
                region,
                Table {
                    heard_at: asked_at,
                    digest,
                    is_live,
                    live_at: is_live.then_some(asked_at).or(live_before),
                    members,
                    dead,
                },
            );
        }
    }

    /// Returns the digest of the table that `region` has sent last.
    pub fn digest(&self, region: &RegionName) -> Option<Seq> {
        self.tables.get(region).map(|table| table.digest)
    }

    /// Records that the table of `region` still had this `digest` for a request sent at `asked_at`.
    pub fn confirm(&mut self, asked_at: Time, region: &RegionName, digest: Seq) {
        if let Some(table) = self.tables.get_mut(region)
            && table.digest == digest
            && table.heard_at <= asked_at
        {
            table.heard_at = asked_at;
            table.live_at = table.is_live.then_some(asked_at).or(table.live_at);
        }
    }

    /// Returns a value that changes whenever the live members change, or the result of `is_silent`
    /// or `is_lost` changes for a region.
    pub fn summary(&self, now: Time) -> TablesSummary {
        let summarise = |region| RegionSummary {
            digest: self.digest(region),
            dead: self.tables.get(region).map_or(0, |table| table.dead.len()),
            is_silent: self.is_silent(now, region),
            is_lost: self.is_lost(now, region),
        };
        TablesSummary(self.first_asked.keys().map(summarise).collect())
    }

    /// Removes a process that was reported dead, so that this node does not wait for it to try
    /// first.
    pub fn remove(&mut self, dead: ProcessId) {
        for table in self.tables.values_mut() {
            let count = table.members.len();
            table.members.retain(|member| member.process != dead);
            if table.members.len() < count {
                table.dead.push(dead);
            }
        }
    }

    /// Returns whether the region has not answered for a lease term.
    pub fn is_silent(&self, now: Time, region: &RegionName) -> bool {
        let heard_at = self.tables.get(region).map(|table| table.heard_at);
        self.term_passed_since(now, heard_at, region)
    }

    /// Returns whether the region has had no live member for a lease term, as seen from here.
    pub fn is_lost(&self, now: Time, region: &RegionName) -> bool {
        let live_at = self.tables.get(region).and_then(|table| table.live_at);
        self.term_passed_since(now, live_at, region)
    }

    /// Returns whether a term has passed since `last`, or since this node first asked the region.
    fn term_passed_since(&self, now: Time, last: Option<Time>, region: &RegionName) -> bool {
        let since = last.or(self.first_asked.get(region).copied());
        since.is_some_and(|since| now.since(since) >= self.term)
    }

    /// Returns the live members of `region`, or none if its table is older than a lease term.
    pub fn live(&self, now: Time, region: &RegionName) -> impl Iterator<Item = &MemberRow> {
        let table = self
            .tables
            .get(region)
            .filter(|table| now.since(table.heard_at) < self.term);
        table
            .into_iter()
            .flat_map(|table| &table.members)
            .filter(|member| member.live)
    }

    /// Whether a decision may be based on [`Self::live`]. It may if the region is known to have
    /// members, and each live member has announced its record. It also may once this node has been
    /// asking the region for a lease term.
    pub fn is_reliable(&self, now: Time, region: &RegionName) -> bool {
        let mut live = self.live(now, region).peekable();
        let has_lost = self
            .tables
            .get(region)
            .is_some_and(|table| !table.dead.is_empty());
        let is_known = live.peek().is_some() || has_lost;
        let known = is_known && live.all(|member| member.record.is_some());
        let asked_at = self.first_asked.get(region).unwrap_or(&self.started_at);
        known || now.since(*asked_at) >= self.term
    }

    /// Returns the member with this process id, in any region, live or not. Its record has the last
    /// known address.
    pub fn find(&self, process: ProcessId) -> Option<(&RegionName, &MemberRow)> {
        let all = self
            .tables
            .iter()
            .flat_map(|(region, table)| table.members.iter().map(move |member| (region, member)));
        all.into_iter()
            .find(|(_, member)| member.process == process)
    }

    /// Returns the name and the last known address of a process, if it has announced itself.
    pub fn locate(&self, process: ProcessId) -> Option<(MemberName, HostPort)> {
        let (region, member) = self.find(process)?;
        let record = member.record.as_ref()?;
        let (region, node) = (region.clone(), record.node.clone());
        Some((MemberName { region, node }, address(record)?))
    }

    /// Returns the live nodes of `homes` that may host a singleton.
    pub fn eligible(&self, now: Time, homes: &[RegionName]) -> Vec<EligibleNode> {
        let members = self.all(now).filter(|(region, _)| homes.contains(region));
        let nodes = members.filter_map(|(region, member)| {
            let record = member.record.as_ref()?;
            (!record.draining && record.weight > 0).then(|| EligibleNode {
                process: member.process,
                region: region.clone(),
                name: record.node.clone(),
                weight: record.weight,
            })
        });
        nodes.collect()
    }

    /// Returns all live members, each with its region.
    pub fn all(&self, now: Time) -> impl Iterator<Item = (&RegionName, &MemberRow)> {
        self.tables
            .keys()
            .flat_map(move |region| self.live(now, region).map(move |member| (region, member)))
    }

    /// Returns the live members that may run a singleton of this scope: those of its region, or
    /// all.
    pub fn in_scope(&self, now: Time, scope: &Scope) -> impl Iterator<Item = &MemberRow> {
        let only = scope.region().cloned();
        let all = self.all(now);
        all.filter(move |(region, _)| only.as_ref().is_none_or(|only| only == *region))
            .map(|(_, member)| member)
    }
}

/// Returns the address that the member advertises.
pub fn address(record: &MemberRecord) -> Option<HostPort> {
    HostPort::parse(record.addresses.first()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Epoch, NodeName, ResourceId};

    fn member(region: &RegionName, node: &str, live: bool) -> MemberRow {
        let membership = ResourceId::membership(region.clone(), &NodeName::new(node).unwrap());
        let record = MemberRecord {
            node: NodeName::new(node).unwrap(),
            addresses: Vec::new(),
            weight: 1,
            draining: false,
            opaque: Vec::new(),
        };
        MemberRow {
            process: ProcessId(node.len() as u128),
            membership,
            epoch: Epoch(1),
            record: Some(record),
            live,
        }
    }

    #[test]
    fn a_table_that_was_not_heard_for_a_term_counts_as_empty() {
        let term = Duration::from_secs(4);
        let east = RegionName::new("east").unwrap();
        let mut members = MemberTables::new(Time(0), term);
        members.refresh(
            Time(5),
            east.clone(),
            vec![member(&east, "n", true), member(&east, "nn", false)],
        );
        assert_eq!(members.live(Time(6), &east).count(), 1);
        assert_eq!(members.live(Time(5).after(term), &east).count(), 0);
        assert!(
            members.find(ProcessId(2)).is_some(),
            "where it was is still known"
        );
    }

    #[test]
    fn a_regions_own_singleton_is_about_its_members_and_a_global_one_about_all() {
        let [east, west] = ["east", "west"].map(|name| RegionName::new(name).unwrap());
        let mut members = MemberTables::new(Time(0), Duration::from_secs(4));
        for region in [&east, &west] {
            members.refresh(
                Time(1),
                region.clone(),
                vec![member(region, "n", true), member(region, "nn", false)],
            );
        }
        for (scope, expected) in [
            (Scope::Global, vec![&east, &west]),
            (Scope::Region(east.clone()), vec![&east]),
            (Scope::Region(RegionName::new("north").unwrap()), vec![]),
        ] {
            let in_scope = members.in_scope(Time(2), &scope);
            let regions: Vec<_> = in_scope
                .map(|member| member.membership.scope.region())
                .collect();
            assert_eq!(
                regions,
                expected.into_iter().map(Some).collect::<Vec<_>>(),
                "{scope}"
            );
        }
    }

    #[test]
    fn a_process_that_was_reported_dead_stays_away_while_its_region_still_lists_it() {
        let east = RegionName::new("east").unwrap();
        let mut members = MemberTables::new(Time(0), Duration::from_secs(4));
        let listed = || vec![member(&east, "n", true), member(&east, "nn", true)];
        members.refresh(Time(1), east.clone(), listed());
        members.remove(ProcessId(2));
        members.refresh(Time(2), east.clone(), listed());
        assert_eq!(members.live(Time(3), &east).count(), 1);
    }

    #[test]
    fn a_table_stays_valid_while_its_region_confirms_it() {
        let term = Duration::from_secs(4);
        let east = RegionName::new("east").unwrap();
        let mut members = MemberTables::new(Time(0), term);
        members.record_request(Time(0), &east);
        members.refresh(Time(0), east.clone(), vec![member(&east, "n", true)]);
        let (valid, later) = (members.summary(Time(0)), Time(0).after(term));
        members.confirm(later, &east, members_digest(&[]));
        assert_eq!(members.live(later, &east).count(), 0, "another table");
        assert_ne!(members.summary(later), valid);

        members.confirm(later, &east, members.digest(&east).unwrap());
        assert_eq!(members.live(later, &east).count(), 1);
        assert_eq!(members.summary(later), valid);
        members.remove(ProcessId(1));
        assert_ne!(members.summary(later), valid);
    }

    #[test]
    fn an_older_answer_never_replaces_a_newer_one() {
        let east = RegionName::new("east").unwrap();
        let mut members = MemberTables::new(Time(0), Duration::from_secs(4));
        members.refresh(Time(9), east.clone(), vec![member(&east, "n", true)]);
        members.refresh(Time(5), east.clone(), Vec::new());
        assert_eq!(members.live(Time(10), &east).count(), 1);
    }

    #[test]
    fn an_empty_region_is_believed_after_a_term_of_listening() {
        let term = Duration::from_secs(4);
        let east = RegionName::new("east").unwrap();
        let mut members = MemberTables::new(Time(0), term);
        assert!(!members.is_reliable(Time(1), &east));
        let silent = MemberRow {
            record: None,
            ..member(&east, "n", true)
        };
        members.refresh(Time(1), east.clone(), vec![silent]);
        assert!(
            !members.is_reliable(Time(1), &east),
            "who has not said who it is may be the first in rank"
        );
        members.refresh(Time(2), east.clone(), vec![member(&east, "n", true)]);
        assert!(members.is_reliable(Time(3), &east));
        assert!(members.is_reliable(Time(0).after(term), &RegionName::new("west").unwrap()));
    }
}
