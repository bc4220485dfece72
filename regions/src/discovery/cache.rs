//! The known contacts of a region, and when to look them up again. Pure code.
//!
//! ```text
//!            an answer arrives, with or without records
//!           +--------------------------------------------+
//!           v                                            |
//!       [ fresh ] --failed--> [ stale: contacts kept ] --+
//!                                 |      ^ failed again
//!                                 +------+
//! ```
//!
//! After an answer, the next lookup (a *refresh*) is due when the TTL has passed, but within the
//! range from `REFRESH_MIN` to `REFRESH_MAX`. After a failed lookup, the wait begins at `RETRY_MIN`
//! and doubles with each further failure, up to `RETRY_MAX`.
//!
//! Promises (L23 of `docs/internals/lease-protocol.md`):
//!
//! - A failed lookup changes no contact.
//! - A contact stays *listed* until no answer has named it for [`UNLIST_REFRESHES`] refreshes, and
//!   at least for [`UNLIST_AFTER_MIN`]. An unlisted contact is still tried. It is removed
//!   [`FORGET_AFTER`] after the last answer that named it, and only when an answer names other
//!   contacts.
//! - An answer without records removes no contact. Otherwise a DNS zone emptied by mistake would
//!   cut a region off.
//!
//! This module does no lookups, reads no clock and does not judge which nodes are alive.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::backoff::Backoff;
use crate::id::HostPort;

use super::contact::{Contact, Contacts};
use super::error::DiscoveryError;

/// Shortest time between two successful lookups. A lower TTL, such as 0, is raised to it.
pub const REFRESH_MIN: Duration = Duration::from_secs(1);
/// Longest time between two successful lookups. A higher TTL is lowered to it, so that a change is
/// seen within a minute.
pub const REFRESH_MAX: Duration = Duration::from_mins(1);
/// Longest wait after an answer without records, because they may be added soon.
pub const EMPTY_REFRESH_MAX: Duration = Duration::from_secs(10);
/// The number of refreshes for which a contact stays listed after the last answer that named it.
/// Some servers name only a part of the nodes in each answer: Consul names three over UDP, and AWS
/// Cloud Map names one or eight.
pub const UNLIST_REFRESHES: u32 = 3;
/// The shortest time for which a contact stays listed after the last answer that named it. With a
/// TTL of 0, 15 answers arrive in this time. Together they name all nodes, even if each answer
/// names only a third of the nodes.
///
/// A node that is replaced under a new name before its region has formed delays the formation by
/// this time. A rolling restart under the same names changes nothing.
pub const UNLIST_AFTER_MIN: Duration = Duration::from_secs(15);
/// Wait after the first failure. It doubles with each further failure.
pub const RETRY_MIN: Duration = Duration::from_millis(250);
/// Longest wait after a failure.
pub const RETRY_MAX: Duration = Duration::from_secs(10);
/// How long a contact is kept after the last answer that named it.
pub const FORGET_AFTER: Duration = Duration::from_mins(10);
/// Maximum number of contacts. The region's voters and a few other nodes are enough to find the
/// rest.
pub const CONTACTS_MAX: usize = 256;

/// Result of a lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    /// Targets, each with its addresses if they were found.
    Found {
        targets: BTreeMap<HostPort, BTreeSet<SocketAddr>>,
        ttl: Duration,
    },
    /// The name has no records. The answer is valid for `ttl`.
    Empty {
        error: DiscoveryError,
        ttl: Duration,
    },
    /// There was no usable answer.
    Failed(DiscoveryError),
}

/// A change to log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DiscoveryEvent {
    /// An answer names a contact that was not listed.
    Listed(HostPort),
    /// No recent answer names the contact.
    Unlisted(HostPort),
    /// The contact is removed and no longer tried.
    Forgotten(HostPort),
    /// The last lookup had a problem that the one before did not have.
    Problem(Arc<DiscoveryError>),
    /// The last lookup had no problem, but the lookup before it had one.
    Recovered,
}

/// The contacts of one region.
#[derive(Debug)]
pub(super) struct Cache {
    entries: BTreeMap<HostPort, Entry>,
    answered: bool,
    last_error: Option<Arc<DiscoveryError>>,
    /// The waits after consecutive failures.
    backoff: Backoff,
    asked: Option<Instant>,
    next: Instant,
}

#[derive(Debug)]
struct Entry {
    addrs: BTreeSet<SocketAddr>,
    listed: bool,
    named: Instant,
}

impl Cache {
    /// Creates an empty cache whose first lookup is due now.
    pub(super) fn new(now: Instant) -> Self {
        Self {
            entries: BTreeMap::new(),
            answered: false,
            last_error: None,
            backoff: Backoff::new(RETRY_MIN, RETRY_MAX),
            asked: None,
            next: now,
        }
    }

    /// Returns when the next lookup is due.
    pub(super) fn next_deadline(&self) -> Instant {
        self.next
    }

    /// Returns the known contacts.
    pub(super) fn contacts(&self) -> Contacts {
        let contact = |(target, entry): (&HostPort, &Entry)| Contact {
            target: target.clone(),
            addrs: entry.addrs.clone(),
            listed: entry.listed,
        };
        Contacts {
            all: self.entries.iter().map(contact).collect(),
            answered: self.answered,
            last_error: self.last_error.clone(),
        }
    }

    /// Makes a lookup due now, or [`RETRY_MIN`] after the last one if that is later.
    pub(super) fn handle_refresh(&mut self, now: Instant) {
        let soonest = self.asked.map_or(now, |asked| asked + RETRY_MIN);
        self.next = self.next.min(soonest.max(now));
    }

    /// Handles the result of a lookup that ended at `now`.
    pub(super) fn handle_lookup(&mut self, now: Instant, lookup: Lookup) -> Vec<DiscoveryEvent> {
        let mut events = Vec::new();
        self.asked = Some(now);
        let (wait, error) = match lookup {
            Lookup::Found { targets, ttl } => {
                let error = problem(&targets);
                // If addresses are missing, look up again before the TTL has passed.
                let longest = if error.is_some() {
                    RETRY_MAX
                } else {
                    REFRESH_MAX
                };
                self.take_targets(now, targets, &mut events);
                (ttl.clamp(REFRESH_MIN, longest), error)
            }
            Lookup::Empty { error, ttl } => {
                (ttl.clamp(REFRESH_MIN, EMPTY_REFRESH_MAX), Some(error))
            }
            Lookup::Failed(error) => {
                self.next = now + self.backoff.next_pause();
                self.note(Some(error), &mut events);
                return events;
            }
        };
        self.unlist(
            now,
            UNLIST_AFTER_MIN.max(wait * UNLIST_REFRESHES),
            &mut events,
        );
        self.backoff = Backoff::new(RETRY_MIN, RETRY_MAX);
        self.answered = true;
        self.next = now + wait;
        self.note(error, &mut events);
        events
    }

    fn take_targets(
        &mut self,
        now: Instant,
        targets: BTreeMap<HostPort, BTreeSet<SocketAddr>>,
        events: &mut Vec<DiscoveryEvent>,
    ) {
        for (target, addrs) in targets.into_iter().take(CONTACTS_MAX) {
            let unknown = || Entry {
                addrs: BTreeSet::new(),
                listed: false,
                named: now,
            };
            let entry = self.entries.entry(target.clone()).or_insert_with(unknown);
            if !addrs.is_empty() {
                entry.addrs = addrs;
            }
            entry.named = now;
            if !std::mem::replace(&mut entry.listed, true) {
                events.push(DiscoveryEvent::Listed(target));
            }
        }
        self.forget(now, events);
    }

    /// Marks as unlisted each contact that no answer has named within `window`.
    fn unlist(&mut self, now: Instant, window: Duration, events: &mut Vec<DiscoveryEvent>) {
        for (target, entry) in &mut self.entries {
            if entry.listed && now.saturating_duration_since(entry.named) >= window {
                entry.listed = false;
                events.push(DiscoveryEvent::Unlisted(target.clone()));
            }
        }
    }

    /// Removes the contacts that no answer has named for `FORGET_AFTER`. If there are too many
    /// contacts, also removes those that were named longest ago.
    fn forget(&mut self, now: Instant, events: &mut Vec<DiscoveryEvent>) {
        let mut by_age: Vec<(Instant, HostPort)> = self
            .entries
            .iter()
            .map(|(target, entry)| (entry.named, target.clone()))
            .collect();
        by_age.sort();
        let excess = by_age.len().saturating_sub(CONTACTS_MAX);
        for (index, (named, target)) in by_age.into_iter().enumerate() {
            if index < excess || now.saturating_duration_since(named) >= FORGET_AFTER {
                self.entries.remove(&target);
                events.push(DiscoveryEvent::Forgotten(target));
            }
        }
    }

    fn note(&mut self, error: Option<DiscoveryError>, events: &mut Vec<DiscoveryEvent>) {
        match (&self.last_error, error) {
            (Some(last), Some(error)) if **last == error => {}
            (_, Some(error)) => {
                let error = Arc::new(error);
                events.push(DiscoveryEvent::Problem(Arc::clone(&error)));
                self.last_error = Some(error);
            }
            (Some(_), None) => {
                events.push(DiscoveryEvent::Recovered);
                self.last_error = None;
            }
            (None, None) => {}
        }
    }
}

/// Returns the problem of a usable answer, if it has one.
fn problem(targets: &BTreeMap<HostPort, BTreeSet<SocketAddr>>) -> Option<DiscoveryError> {
    if targets.len() > CONTACTS_MAX {
        return Some(DiscoveryError::TooMany {
            named: targets.len(),
            used: CONTACTS_MAX,
        });
    }
    let mut bare = targets
        .iter()
        .filter(|(_, addrs)| addrs.is_empty())
        .map(|(target, _)| target);
    let target = bare.next()?.clone();
    Some(DiscoveryError::Unresolved {
        target,
        more: bare.count(),
    })
}

#[cfg(test)]
#[path = "cache_tests.rs"]
mod tests;
