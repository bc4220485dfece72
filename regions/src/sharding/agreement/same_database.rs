//! Proves that the name of a database leads this node and the others to one database (P7).
//!
//! A copy of a database has its id and its owners, so comparing those would not do. A node writes a
//! fresh random *token*, and asks the others to find it. If two nodes differ, the one that came
//! later refuses the database, so the saves of a name are never scattered over two.

use std::collections::BTreeSet;
use std::sync::Weak;
use std::time::Duration;

use futures_util::future::join_all;
use quorate::durable::SaveError;
use quorate::host::Mutex;

use crate::config::StoreName;
use crate::id::{MemberName, ProcessId};
use crate::os::random;
use crate::report::OtherNode;
use crate::sharding::name::NodeStores;
use crate::sharding::store_rules::Homes;

use super::StoreAgreement;
use super::reporter::TokenSearch;
use super::shared_check::SharedCheck;
use super::up_to_date::UpToDate;

/// The time between two tests of a database.
const PROBE_PAUSE: Duration = Duration::from_secs(5);

/// The results of the checks of one database on this node.
#[derive(Default)]
pub(super) struct DatabaseUse {
    state: Mutex<UseState>,
    comparison: SharedCheck<Homes>,
    pub(super) up_to_date: UpToDate,
}

#[derive(Default)]
struct UseState {
    /// The homes for which the comparison has passed.
    passed: BTreeSet<Homes>,
    /// The processes that have found a token of this node, and so need not be asked again.
    agreeing: BTreeSet<ProcessId>,
    /// The failure of the last probe.
    problem: Option<String>,
}

impl StoreAgreement {
    /// Fails if this node may not begin to use a database for a name with these homes.
    pub(in crate::sharding) async fn check_same(
        &self,
        store: &StoreName,
        homes: &Homes,
    ) -> Result<(), SaveError> {
        let database = self.databases.get(store);
        let Some(database) = database.filter(|it| !it.state.lock().passed.contains(homes)) else {
            return Ok(());
        };
        let comparing = self.compare(store, database, homes);
        database.comparison.run(homes.clone(), comparing).await
    }

    /// Returns the reason why a database cannot be used, as the last probe has found it.
    pub(in crate::sharding) fn problem(&self, store: &StoreName) -> Option<String> {
        self.databases.get(store)?.state.lock().problem.clone()
    }

    /// Tests a database for as long as a name of this node uses it, also while no request needs it.
    /// Compares it with each node that joins, so that a fail-over need not wait for that.
    pub(crate) async fn probe(&self, store: StoreName, node: Weak<NodeStores>) {
        let database = &self.databases[&store];
        while self.all_others().await.is_ok() {
            let Some(all_homes) = node.upgrade().map(|it| it.homes_in(&store)) else {
                return;
            };
            let probing = async {
                if !all_homes.is_empty() {
                    self.stores.database(&store)?.check().await?;
                }
                for homes in &all_homes {
                    self.compare(&store, database, homes).await?;
                }
                Ok(())
            };
            let problem = probing.await.err().map(|error| match error {
                SaveError::Failed(why) => why,
                error => format!("the database {store} fails: {error}"),
            });
            database.state.lock().problem = problem;
            tokio::time::sleep(PROBE_PAUSE).await;
        }
    }

    /// Compares a database with each node of `homes` that has not agreed yet. A node that does not
    /// answer is left out, because it may be dead.
    async fn compare(
        &self,
        store: &StoreName,
        database: &DatabaseUse,
        homes: &Homes,
    ) -> Result<(), SaveError> {
        let mut nodes = self.others.borrow().nodes.clone();
        let is_in_use = {
            let mut state = database.state.lock();
            let is_live = |process: &ProcessId| nodes.iter().any(|it| it.process == *process);
            state.agreeing.retain(is_live);
            let is_in_use = state.passed.contains(homes);
            // Until the check has passed, it matters whether an agreeing node uses the database.
            let has_agreed = |it: &OtherNode| is_in_use && state.agreeing.contains(&it.process);
            nodes.retain(|it| homes.contains(&it.name.region) && !has_agreed(it));
            is_in_use
        };
        let searches = self.show_token(store, nodes).await?;
        let mut state = database.state.lock();
        let agreeing = searches.iter().filter(|(_, it)| it.is_found);
        state.agreeing.extend(agreeing.map(|(it, _)| it.process));
        let searches = searches.iter().map(|(node, it)| (&node.name, it));
        if let Some(other) = conflict(is_in_use, &searches.collect::<Vec<_>>()) {
            return Err(SaveError::Failed(format!(
                "{store} leads the nodes {} and {other} to different databases, of which one may be \
                 an outdated copy; correct {}.url_file, and restart that node",
                self.stores.node,
                store.section()
            )));
        }
        state.passed.insert(homes.clone());
        Ok(())
    }

    /// Writes a token, and returns the answers of the nodes that have searched for it.
    async fn show_token(
        &self,
        store: &StoreName,
        nodes: Vec<OtherNode>,
    ) -> Result<Vec<(OtherNode, TokenSearch)>, SaveError> {
        if nodes.is_empty() {
            return Ok(Vec::new());
        }
        let (database, token) = (self.stores.database(store)?, random::u64());
        database.set_token(token, true).await?;
        let searches = nodes.into_iter().map(|node| async move {
            let search = self.ask(&node, |reporter| async move {
                reporter.search_token(store.to_string(), token).await
            });
            let search = search.await.ok().flatten().flatten()?;
            Some((node, search))
        });
        let searches = join_all(searches).await;
        // If the database has failed over meanwhile and lost the token, the searches prove nothing.
        let is_kept = database.has_token(token).await?;
        drop(database.set_token(token, false).await);
        is_kept
            .then(|| searches.into_iter().flatten().collect())
            .ok_or(SaveError::InDoubt)
    }

    pub(super) async fn search_token(&self, store: &str, token: u64) -> Option<TokenSearch> {
        let store = store.parse().ok()?;
        let found = self.stores.database(&store).ok()?.has_token(token).await;
        Some(TokenSearch {
            is_found: found.ok()?,
            is_in_use: !self.databases.get(&store)?.state.lock().passed.is_empty(),
        })
    }
}

/// Returns a node because of which this node must not use its database. A node that differs counts
/// if it uses its own database, or if nobody uses this node's database yet.
fn conflict<'a>(
    is_in_use: bool,
    searches: &[(&'a MemberName, &TokenSearch)],
) -> Option<&'a MemberName> {
    let is_in_use = is_in_use || searches.iter().any(|(_, it)| it.is_found && it.is_in_use);
    let mut differing = searches.iter().filter(|(_, it)| !it.is_found);
    Some(differing.find(|(_, it)| it.is_in_use || !is_in_use)?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_nodes_that_differ_the_later_one_refuses_and_both_do_if_neither_has_begun() {
        let name: MemberName = "eu/a".parse().unwrap();
        let search = |is_found, is_in_use| TokenSearch {
            is_found,
            is_in_use,
        };
        let refuses = |is_in_use, searches: &[TokenSearch]| {
            let searches: Vec<_> = searches.iter().map(|it| (&name, it)).collect();
            conflict(is_in_use, &searches).is_some()
        };
        assert!(refuses(false, &[search(false, true)]));
        assert!(!refuses(true, &[search(false, false)]));
        assert!(refuses(false, &[search(false, false), search(true, false)]));
        assert!(!refuses(false, &[search(false, false), search(true, true)]));
        assert!(refuses(true, &[search(false, true)]));
    }
}
