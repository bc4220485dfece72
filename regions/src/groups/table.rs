//! The members of all groups that one node knows.
//!
//! Each member comes from a *source*: this node, or one stream of changes from another node. When a
//! stream ends, all its members leave. A new stream from the same node names them again.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use quorate::host::ActorAddress;
use quorate::message;

/// The source of this node's own members.
pub(super) const OWN: u64 = 0;
/// The most members that one node has in one group. Further ones are left out.
pub(super) const MEMBERS_MAX: usize = 1 << 20;

/// The source of a member, and the member's number within that source. No id is used twice.
pub(super) type MemberId = (u64, u64);

/// The join or the loss of a member.
#[message]
#[derive(Clone)]
pub(crate) struct MemberChange {
    /// The name of the group, with the type of its actors.
    pub(super) group: String,
    pub(super) number: u64,
    /// `None` if the member has left.
    pub(super) address: Option<ActorAddress>,
}

pub(super) struct GroupTable {
    sources: BTreeMap<u64, MemberSource>,
    last_source: u64,
}

struct MemberSource {
    region: String,
    /// The shortest round trip to the node.
    distance: Duration,
    groups: HashMap<String, SourceMembers>,
}

/// The members of one group from one source. They are in a vector, so that choosing a random member
/// takes constant time.
#[derive(Default)]
struct SourceMembers {
    members: Vec<(u64, ActorAddress)>,
    places: HashMap<u64, usize>,
}

impl GroupTable {
    pub(super) fn new(own_region: String) -> Self {
        Self {
            sources: [(OWN, MemberSource::new(own_region, Duration::ZERO))].into(),
            last_source: OWN,
        }
    }

    pub(super) fn open(&mut self, region: String) -> u64 {
        self.last_source += 1;
        let source = MemberSource::new(region, Duration::MAX);
        self.sources.insert(self.last_source, source);
        self.last_source
    }

    /// Removes a source, and returns a change for each of its members that says that it has left.
    pub(super) fn close(&mut self, source: u64) -> Vec<MemberChange> {
        let closed = self.sources.remove(&source);
        let joins = closed.iter().flat_map(|it| it.joins(None));
        let loss = |join| MemberChange {
            address: None,
            ..join
        };
        joins.map(loss).collect()
    }

    /// Notes a round trip to another node. Returns false if the source is closed.
    pub(super) fn measure(&mut self, source: u64, round_trip: Duration) -> bool {
        let found = self.sources.get_mut(&source).filter(|_| source != OWN);
        found
            .map(|it| it.distance = it.distance.min(round_trip))
            .is_some()
    }

    /// Applies a member's join or departure. Returns whether the table has changed.
    pub(super) fn apply(&mut self, source: u64, change: &MemberChange) -> bool {
        let Some(groups) = self.sources.get_mut(&source).map(|it| &mut it.groups) else {
            return false;
        };
        let group = groups.entry(change.group.clone()).or_default();
        match &change.address {
            Some(address) => group.insert(change.number, address.clone()),
            None => group.remove(change.number),
        }
    }

    /// Returns a join for each present member of `group`, with the member's source. With `None`,
    /// returns a join for each of this node's own members, in all groups.
    pub(super) fn joins(&self, group: Option<&str>) -> impl Iterator<Item = (u64, MemberChange)> {
        let sources = self.sources.iter();
        let sources = sources.filter(move |(id, _)| group.is_some() || **id == OWN);
        sources.flat_map(move |(id, source)| source.joins(group).map(|join| (*id, join)))
    }

    pub(super) fn members(&self, group: &str) -> impl Iterator<Item = &[(u64, ActorAddress)]> {
        self.parts(group).map(|(_, members)| members)
    }

    /// Chooses a member in the nearest region that has one. All members there are equally likely.
    pub(super) fn choose(&self, group: &str, random: u64) -> Option<&ActorAddress> {
        let own = &self.sources.get(&OWN)?.region;
        let sources = self.parts(group).map(|(source, _)| source);
        let nearest = sources.min_by_key(|it| (it.region != *own, it.distance))?;
        let near = || {
            let parts = self
                .parts(group)
                .filter(|(it, _)| it.region == nearest.region);
            parts.map(|(_, members)| members)
        };
        let count: usize = near().map(<[_]>::len).sum();
        // This is cheap, because `nth` on a flattened iterator skips whole slices.
        let chosen = near().flatten().nth((random % count as u64) as usize);
        chosen.map(|(_, address)| address)
    }

    /// Returns the sources that have members in a group, with those members.
    fn parts(&self, group: &str) -> impl Iterator<Item = (&MemberSource, &[(u64, ActorAddress)])> {
        let parts = self.sources.values();
        let parts = parts.filter_map(move |it| Some((it, &it.groups.get(group)?.members[..])));
        parts.filter(|(_, members)| !members.is_empty())
    }
}

impl MemberSource {
    fn new(region: String, distance: Duration) -> Self {
        Self {
            region,
            distance,
            groups: HashMap::new(),
        }
    }

    fn joins(&self, wanted: Option<&str>) -> impl Iterator<Item = MemberChange> {
        let groups = self.groups.iter();
        let groups = groups.filter(move |(group, _)| wanted.is_none_or(|it| it == *group));
        groups.flat_map(|(group, of_group)| {
            of_group
                .members
                .iter()
                .map(|(number, address)| MemberChange {
                    group: group.clone(),
                    number: *number,
                    address: Some(address.clone()),
                })
        })
    }
}

impl SourceMembers {
    fn insert(&mut self, number: u64, address: ActorAddress) -> bool {
        let is_new = self.members.len() < MEMBERS_MAX && !self.places.contains_key(&number);
        if is_new {
            self.places.insert(number, self.members.len());
            self.members.push((number, address));
        }
        is_new
    }

    fn remove(&mut self, number: u64) -> bool {
        let Some(place) = self.places.remove(&number) else {
            return false;
        };
        self.members.swap_remove(place);
        if let Some((moved, _)) = self.members.get(place) {
            self.places.insert(*moved, place);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use quorate::{System, actor};

    use super::*;

    #[actor]
    #[derive(Default)]
    struct Member;

    #[actor]
    impl Member {}

    #[tokio::test]
    async fn a_choice_takes_the_own_region_and_else_the_shortest_round_trip() {
        let (system, mut table) = (System::new("a"), GroupTable::new("east".into()));
        let mut members = Vec::new();
        for (region, millis) in [("far", 90), ("near", 20), ("east", 500)] {
            let actor = system.spawn(Member::spec()).await.expect("it starts");
            let join = MemberChange {
                group: "all".into(),
                number: 1,
                address: ActorAddress::of(&actor),
            };
            let source = table.open(region.into());
            assert!(table.measure(source, Duration::from_millis(millis)));
            assert!(table.measure(source, Duration::from_secs(1)) && table.apply(source, &join));
            members.push((source, join.address));
        }
        for (source, address) in members.iter().rev() {
            assert_eq!(table.choose("all", 7), address.as_ref());
            assert_eq!(table.close(*source).len(), 1);
        }
        assert_eq!(table.choose("all", 7), None);
    }
}
