//! [`Readiness`]: whether a node should get requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::watch;

/// Answers a readiness probe. [`Cluster::readiness`](crate::Cluster::readiness) returns it, and
/// clones share their answer.
#[derive(Debug, Clone)]
pub struct Readiness {
    /// Closed when the manager has ended.
    is_member: watch::Receiver<bool>,
    is_stopping: Arc<AtomicBool>,
}

impl Readiness {
    pub(crate) fn new(is_member: watch::Receiver<bool>) -> Self {
        Self {
            is_member,
            is_stopping: Arc::default(),
        }
    }

    /// Returns the same as [`Cluster::is_ready`](crate::Cluster::is_ready); false once the node has
    /// stopped.
    pub fn is_ready(&self) -> bool {
        !self.is_stopping() && self.is_member.has_changed().is_ok() && *self.is_member.borrow()
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    pub(crate) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Waits until the node is a member. Returns false if its manager ends before.
    pub(crate) async fn joined(&mut self) -> bool {
        self.is_member
            .wait_for(|is_member| *is_member)
            .await
            .is_ok()
    }
}
