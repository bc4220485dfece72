//! [`UnregisteredNames`]: finds stored data whose name no node has registered, for example after a
//! program has renamed an actor. Pure code.
//!
//! A node knows only the names that its own program registers. It takes any other name to be
//! unregistered if no node has held a lease of that name for some time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{ResourceId, name_of};
use crate::lease::{Acceptor, ApplyTimes, Time};

/// The time without a lease after which a name is reported. It is longer than a fail-over takes.
const REPORTED_AFTER: Duration = Duration::from_secs(20);
/// The most names in the sentence.
const NAMED_MAX: usize = 3;

#[derive(Default)]
pub(crate) struct UnregisteredNames {
    /// The time since which each name has had no lease.
    since: BTreeMap<String, Time>,
    logged: Option<String>,
}

/// Returns the names that have stored data, that this node has not registered, and of which no node
/// holds a lease.
pub(crate) fn unheld_names(
    (acceptor, times, now): (&Acceptor, &mut ApplyTimes, Time),
    is_own: impl Fn(&ResourceId) -> bool,
) -> BTreeSet<String> {
    let (mut stored, mut held) = (BTreeSet::new(), BTreeSet::new());
    for resource in acceptor.with_states().filter(|it| !is_own(it)) {
        let grant = acceptor.grant(resource);
        if grant.is_some_and(|it| !times.remaining(acceptor, now, resource, it).is_zero()) {
            held.insert(name_of(resource));
        } else {
            stored.insert(name_of(resource));
        }
    }
    &stored - &held
}

/// Returns whether the setting `node.retired` covers a name, which begins with its scope.
pub(crate) fn is_retired(name: &str, retired: &[String]) -> bool {
    let bare = name.split(['/', '@']).nth(1).unwrap_or(name);
    retired.iter().any(|it| it == "*" || it == bare)
}

impl UnregisteredNames {
    /// Returns the sentence for the status, and logs it if it has changed. `retired` is the setting
    /// `node.retired`, whose names are not reported.
    pub(crate) fn review(
        &mut self,
        now: Time,
        mut unheld: BTreeSet<String>,
        retired: &[String],
    ) -> Option<String> {
        unheld.retain(|name| !is_retired(name, retired));
        self.since.retain(|name, _| unheld.contains(name));
        unheld
            .retain(|it| now.since(*self.since.entry(it.clone()).or_insert(now)) >= REPORTED_AFTER);
        let others = if unheld.len() > NAMED_MAX {
            " and others"
        } else {
            ""
        };
        let names = unheld
            .into_iter()
            .take(NAMED_MAX)
            .collect::<Vec<_>>()
            .join(", ");
        let sentence = (!names.is_empty()).then(|| format!(
            "no node runs {names}{others}, whose stored data is kept but hidden; register the name as before, or list it in node.retired"
        ));
        if std::mem::replace(&mut self.logged, sentence.clone()) != sentence
            && let Some(sentence) = &sentence
        {
            tracing::warn!("{sentence}");
        }
        sentence
    }
}
