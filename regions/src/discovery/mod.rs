//! Finds the nodes of a region: contact addresses from SRV records, from A and AAAA records, or
//! from a fixed list.
//!
//! [`Discovery::spawn`] looks a region up whenever the TTL of the last answer has passed, and
//! publishes the result as [`Contacts`]. It promises the following (L23 of
//! `docs/internals/lease-protocol.md`):
//!
//! - DNS only adds contacts. A contact that later lookups lack is still tried for
//!   [`FORGET_AFTER`]. A missing contact does not mean that the node is dead.
//! - Some servers name only a part of the nodes in each answer. To merge such answers, a contact
//!   stays [`listed`](Contact::listed) for [`UNLIST_REFRESHES`] refreshes, and at least for
//!   [`UNLIST_AFTER_MIN`].
//! - After a failed lookup (SERVFAIL, a timeout, an invalid answer, no server) the last good answer
//!   stays in use. [`Contacts::last_error`] has the reason. The lookup is retried after
//!   [`RETRY_MIN`], and then after longer pauses up to [`RETRY_MAX`].
//! - A TTL of 0 causes no busy loop ([`REFRESH_MIN`]), and a long one does not hide a change for
//!   long ([`REFRESH_MAX`]).
//!
//! A region can have several discovery methods, whose contacts are merged. Each method is looked up
//! in a separate task, so that a slow server delays only its own method.
//!
//! Discovery does not decide which nodes are members; the region's Raft group does. The pure code
//! in `cache` decides which contacts to keep and when to look up again. `dns` and `fixed` do the
//! lookups, and this file runs the tasks that connect them to the cache. `contact` and `error` have
//! the types of the results.

mod cache;
mod contact;
mod dns;
mod error;
mod fixed;

use std::sync::Arc;
use std::time::Instant;

use quorate::host::{Mutex, erased};
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use crate::config::{DiscoveryConfig, RegionName};

#[cfg(feature = "mutations")]
pub use self::cache::{
    CONTACTS_MAX, EMPTY_REFRESH_MAX, FORGET_AFTER, REFRESH_MAX, REFRESH_MIN, RETRY_MAX, RETRY_MIN,
    UNLIST_AFTER_MIN, UNLIST_REFRESHES,
};
use self::cache::{Cache, DiscoveryEvent, Lookup};
#[cfg(feature = "mutations")]
pub use self::contact::Contact;
pub use self::contact::Contacts;
use self::dns::{DnsQuery, Records};
#[cfg(feature = "mutations")]
pub use self::error::DiscoveryError;

/// The running discovery of one region's nodes. Dropping it stops the lookups.
#[derive(Debug)]
pub struct Discovery {
    contacts: watch::Receiver<Contacts>,
    /// The task of each method, and a notification that requests a lookup.
    methods: Vec<(AbortHandle, Arc<Notify>)>,
}

impl Discovery {
    /// Starts to look up the nodes of `region` by all `methods`, now and repeatedly.
    ///
    /// # Panics
    ///
    /// Panics outside of a tokio runtime with time and I/O enabled.
    pub fn spawn(region: &RegionName, methods: &[DiscoveryConfig]) -> Self {
        let (sender, contacts) = watch::channel(Contacts::default());
        let publisher = Arc::new(Publisher {
            methods: Mutex::new(vec![Contacts::default(); methods.len()]),
            joined: sender,
        });
        let spawn = |(index, config)| {
            let refresh = Arc::new(Notify::new());
            let method = Method {
                region: region.clone(),
                index,
                publisher: Arc::clone(&publisher),
                refresh: Arc::clone(&refresh),
            };
            (
                tokio::spawn(erased(method.run(config))).abort_handle(),
                refresh,
            )
        };
        let methods = methods.iter().cloned().enumerate().map(spawn).collect();
        Self { contacts, methods }
    }

    /// Returns a receiver of the known contacts, which is notified of each change.
    pub fn contacts(&self) -> watch::Receiver<Contacts> {
        self.contacts.clone()
    }

    /// Requests a lookup before the TTL has passed, for example when no node can be reached.
    /// Frequent calls are harmless: two lookups are at least [`RETRY_MIN`] apart.
    #[cfg(feature = "mutations")]
    pub fn refresh(&self) {
        self.methods
            .iter()
            .for_each(|(_, refresh)| refresh.notify_one());
    }
}

impl Drop for Discovery {
    fn drop(&mut self) {
        self.methods.iter().for_each(|(task, _)| task.abort());
    }
}

/// One method of a region's discovery.
struct Method {
    region: RegionName,
    /// Position among the region's methods.
    index: usize,
    publisher: Arc<Publisher>,
    refresh: Arc<Notify>,
}

impl Method {
    /// Repeats the lookup that `config` describes.
    async fn run(self, config: DiscoveryConfig) {
        match config {
            DiscoveryConfig::DnsSrv { name, resolvers } => {
                let query = DnsQuery::new(Records::Srv, &name, &resolvers);
                self.repeat(|| query.lookup()).await;
            }
            DiscoveryConfig::DnsA {
                name,
                port,
                resolvers,
            } => {
                let query = DnsQuery::new(Records::Addresses { port }, &name, &resolvers);
                self.repeat(|| query.lookup()).await;
            }
            DiscoveryConfig::Fixed { nodes } => self.repeat(|| fixed::lookup(&nodes)).await,
        }
    }

    /// Runs a lookup whenever the cache says that one is due, and publishes the contacts. This goes
    /// on until the task is aborted.
    async fn repeat<F: Future<Output = Lookup>>(self, lookup: impl Fn() -> F) {
        let mut cache = Cache::new(Instant::now());
        loop {
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(cache.next_deadline().into()) => {
                    let lookup = lookup().await;
                    for event in cache.handle_lookup(Instant::now(), lookup) {
                        log(&self.region, &event);
                    }
                    self.publisher.publish(self.index, cache.contacts());
                }
                () = self.refresh.notified() => cache.handle_refresh(Instant::now()),
            }
        }
    }
}

/// Joins the contacts of a region's methods.
struct Publisher {
    methods: Mutex<Vec<Contacts>>,
    joined: watch::Sender<Contacts>,
}

impl Publisher {
    /// Replaces the contacts of the method at `index`. Notifies the receivers only if the merged
    /// contacts have changed.
    fn publish(&self, index: usize, contacts: Contacts) {
        let mut methods = self.methods.lock();
        if let Some(method) = methods.get_mut(index) {
            *method = contacts;
        }
        let joined = Contacts::join(&methods);
        self.joined.send_if_modified(|last| {
            let changed = *last != joined;
            if changed {
                *last = joined;
            }
            changed
        });
    }
}

fn log(region: &RegionName, event: &DiscoveryEvent) {
    match event {
        DiscoveryEvent::Listed(target) => {
            tracing::info!(%region, %target, "discovery found a contact");
        }
        DiscoveryEvent::Unlisted(target) => {
            tracing::info!(%region, %target, "discovery no longer lists a contact; it is still tried");
        }
        DiscoveryEvent::Forgotten(target) => {
            tracing::info!(%region, %target, "discovery removed a contact that has been unlisted for long");
        }
        DiscoveryEvent::Problem(error) => tracing::warn!(%region, "discovery: {error}"),
        DiscoveryEvent::Recovered => tracing::info!(%region, "discovery has recovered"),
    }
}
