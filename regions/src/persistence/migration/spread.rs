//! Chooses the database of each shard, for a new shard (P4) and in a move (P3). Pure code.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::config::StoreName;
use crate::id::SHARDS;

/// The suffix of a `MoveOrder` in text form, if the move may take data out of its confinement.
const LEAVES: &str = " --leave-confinement";

/// The stores to which an operator moves shards. Its text travels between nodes.
#[derive(Clone)]
pub(crate) struct MoveOrder {
    /// At least one store, and none twice.
    pub(crate) stores: Vec<StoreName>,
    pub(crate) leaves_confinement: bool,
}

/// Whether a shard exists in a database and has records there, no matter which cluster wrote them.
#[derive(Clone, Copy, PartialEq, Eq)]
#[cfg_attr(
    not(any(feature = "postgres", feature = "test-util")),
    allow(dead_code, reason = "only a database makes them")
)]
pub(crate) enum ShardPresence {
    /// The shard was never opened there, or has moved away.
    Absent,
    Empty,
    HasRecords,
}

/// A random number that identifies a database. It is stored there when a node first asks for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct DatabaseId(pub(crate) i64);

impl MoveOrder {
    /// Returns the store of each shard after the move. A shard stays in its store if that store is
    /// among `stores` and has no more than an equal share of the shards. So a repeated call gives
    /// the same result, even after some shards have moved.
    pub(crate) fn targets(&self, present: &[Option<StoreName>]) -> Vec<StoreName> {
        let mut free: Vec<_> = self.stores.iter().cycle().take(present.len()).collect();
        free.sort();
        let mut keep = |store: &Option<StoreName>| {
            let index = free.iter().position(|it| Some(*it) == store.as_ref());
            index.map(|it| free.remove(it))
        };
        let kept: Vec<_> = present.iter().map(&mut keep).collect();
        let targets = kept.into_iter().filter_map(|it| it.or_else(|| free.pop()));
        targets.cloned().collect()
    }
}

/// Fails if two names lead to one database.
pub(crate) fn check_distinct(ids: BTreeMap<&StoreName, DatabaseId>) -> Result<(), String> {
    let mut names = BTreeMap::new();
    for (name, id) in ids {
        if let Some(other) = names.insert(id, name) {
            return Err(same_database(other, name));
        }
    }
    Ok(())
}

pub(super) fn same_database(one: &StoreName, other: &StoreName) -> String {
    format!(
        "{one} and {other} are the same database, or one is a copy of the other; give the newer of \
         them the URL of an empty database"
    )
}

/// Chooses the database for the shard `number`, which has no marker yet; `None` if `listed` is
/// empty. `found` has the shard's presence in each database, including unlisted ones.
pub(in crate::persistence) fn first_database(
    number: usize,
    listed: &[StoreName],
    found: &[(&StoreName, ShardPresence)],
) -> Result<Option<StoreName>, String> {
    let with = |wanted| found.iter().filter(move |it| it.1 == wanted).map(|it| it.0);
    match with(ShardPresence::HasRecords).collect::<Vec<_>>()[..] {
        [] => {
            let used = with(ShardPresence::Empty).find(|it| listed.contains(it));
            Ok(used.or(listed.iter().cycle().nth(number)).cloned())
        }
        [only] if listed.contains(only) => Ok(Some(only.clone())),
        [only] => Err(format!(
            "the database {only} has records of the shard {number}, and `databases` does not list \
             it; add it to the list, or delete those records"
        )),
        [one, other, ..] => Err(format!(
            "the databases {one} and {other} both have records of the shard {number}; if they are \
             one database, remove one name. The page `databases` says what to do if a cluster was \
             lost during a move"
        )),
    }
}

impl FromStr for MoveOrder {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut stores = Vec::new();
        for name in text.trim_end_matches(LEAVES).split(',').map(str::trim) {
            let store = name.parse().map_err(|why| format!("{name:?} is {why}"))?;
            if stores.contains(&store) {
                return Err(format!("{name} is listed twice"));
            }
            stores.push(store);
            if stores.len() as u64 > SHARDS {
                return Err(format!("a name has at most {SHARDS} databases"));
            }
        }
        if stores.len() > 1 && stores.contains(&StoreName::Regions) {
            return Err("the regions cannot share a name with databases".to_owned());
        }
        Ok(Self {
            stores,
            leaves_confinement: text.ends_with(LEAVES),
        })
    }
}

impl fmt::Display for MoveOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stores: Vec<_> = self.stores.iter().map(ToString::to_string).collect();
        let option = if self.leaves_confinement { LEAVES } else { "" };
        write!(f, "{}{option}", stores.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_takes_the_fewest_shards_and_keeps_its_plan_while_they_arrive() {
        let mut present = vec![None; 64];
        for (order, moves) in [("a", 64), ("a,b,c", 42), ("a,b,c,d", 16), ("b,d", 32)] {
            let order: MoveOrder = order.parse().expect("an order");
            let (plan, mut moved) = (order.targets(&present), 0);
            for shard in (0..64).map(|it| it * 37 % 64) {
                let before = present[shard].replace(plan[shard].clone());
                moved += usize::from(before != present[shard]);
                assert_eq!(order.targets(&present), plan, "{order}");
            }
            assert_eq!(moved, moves, "{order}");
            for store in &order.stores {
                let count = plan.iter().filter(|it| *it == store).count();
                assert!(count.abs_diff(64 / order.stores.len()) <= 1, "{order}");
            }
        }
    }
}
