//! An actor's link to its supervisor: for its path in reports, and to tell of an expired lease.

use std::sync::Arc;

use tokio::sync::Notify;

use super::{Begun, Header, HeaderRef, WeakHeaderRef};
use crate::runtime::sync::Ordering;

/// A supervisor as its children know it.
#[derive(Debug)]
pub(crate) struct Parent {
    header: WeakHeaderRef,
    /// The root of a system, which has no part in paths.
    is_root: bool,
    /// Notified when the lease of a child expires: the supervisor may be waiting to restart that
    /// child.
    pub(crate) lease_expired: Notify,
}

impl Parent {
    pub(crate) fn new(header: &HeaderRef, is_root: bool) -> Arc<Self> {
        Arc::new(Self {
            header: header.downgrade(),
            is_root,
            lease_expired: Notify::new(),
        })
    }
}

impl Header {
    /// Sets the supervisor, and the number under which it knows the actor.
    pub(crate) fn set_parent(&self, parent: &Arc<Parent>, key: u64) {
        self.key.store(key, Ordering::Relaxed);
        self.record.lock().parent = Some(Arc::clone(parent));
    }

    /// Sets the supervisor of a new actor, and [begins](Self::begin) its first incarnation.
    #[inline]
    pub(crate) fn begin_below(&self, parent: &Arc<Parent>, key: u64) -> Begun {
        self.key.store(key, Ordering::Relaxed);
        let mut record = self.record.lock();
        record.parent = Some(Arc::clone(parent));
        self.signals.reset();
        self.life.begin();
        Begun(())
    }

    /// Tells the supervisor that a lease has expired.
    #[cold]
    pub(super) fn notify_parent(&self) {
        if let Some(parent) = &self.record.lock().parent {
            parent.lease_expired.notify_one();
        }
    }

    /// Returns the supervisor, unless that is the root of the system.
    pub(crate) fn supervisor(&self) -> Option<HeaderRef> {
        let record = self.record.lock();
        let parent = record.parent.as_ref().filter(|parent| !parent.is_root);
        parent?.header.upgrade()
    }

    /// Returns the names from the topmost supervisor to this actor, separated by `/`. The root of
    /// the system is left out.
    pub(crate) fn path(&self) -> String {
        match self.supervisor() {
            Some(parent) => format!("{}/{}", parent.path(), self.name()),
            None => self.name().to_owned(),
        }
    }
}
