//! The contacts of a region.
//!
//! A contact is an address to try, not a member: the region's group decides which nodes are
//! members. So a contact that DNS no longer names is kept for a while and marked as not listed
//! (L23).

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use crate::id::HostPort;

use super::error::DiscoveryError;

/// An address where a node of a region may be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// Target and port of an SRV record, or the entry of a fixed list. It identifies the contact.
    pub target: HostPort,
    /// Socket addresses to connect to, in any order. Empty until the target's name has been
    /// resolved. They are kept if a later lookup of the target fails.
    pub addrs: BTreeSet<SocketAddr>,
    /// Whether a recent answer named the contact; see
    /// [`UNLIST_AFTER_MIN`](super::UNLIST_AFTER_MIN). Formation counts only listed contacts.
    pub listed: bool,
}

/// The contacts of one region, joined from the last lookup of each method.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contacts {
    /// All contacts to try, ordered by target: the listed ones, and those that were listed
    /// recently.
    pub all: Vec<Contact>,
    /// Whether any lookup since the start was answered, even with an empty answer.
    pub answered: bool,
    /// Problem of the last lookup; `None` if it had none. With several methods, this is the problem
    /// of the first method that has any.
    pub last_error: Option<Arc<DiscoveryError>>,
}

impl Contacts {
    /// Joins the contacts of all methods.
    pub(super) fn join(methods: &[Self]) -> Self {
        let mut all: BTreeMap<&HostPort, Contact> = BTreeMap::new();
        for contact in methods.iter().flat_map(|method| &method.all) {
            match all.get_mut(&contact.target) {
                None => {
                    all.insert(&contact.target, contact.clone());
                }
                Some(known) => {
                    known.addrs.extend(&contact.addrs);
                    known.listed |= contact.listed;
                }
            }
        }
        Self {
            all: all.into_values().collect(),
            answered: methods.iter().any(|method| method.answered),
            last_error: methods.iter().find_map(|method| method.last_error.clone()),
        }
    }

    /// Returns the contacts that recent answers named.
    pub fn listed(&self) -> impl Iterator<Item = &Contact> {
        self.all.iter().filter(|contact| contact.listed)
    }

    /// Returns the target of each contact, listed or not.
    pub fn targets(&self) -> Vec<HostPort> {
        self.all
            .iter()
            .map(|contact| contact.target.clone())
            .collect()
    }
}
