//! Collects the failures of all shards of a node, so that an outage is one line in the log.

use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::host::Mutex;
use tokio::time::Instant;

use super::error::DatabaseError;
use crate::config::StoreName;

/// The shortest time between two warnings of one kind.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// The present failures of a node's shards in one database.
pub(super) struct DatabaseHealth {
    database: StoreName,
    failures: Mutex<DatabaseFailures>,
}

#[derive(Default)]
struct DatabaseFailures {
    present: Vec<Weak<DatabaseError>>,
    warned_of_failure: Option<Instant>,
    warned_of_view: Option<Instant>,
}

impl DatabaseHealth {
    pub(super) fn new(database: StoreName) -> Self {
        let failures = Mutex::default();
        Self { database, failures }
    }

    /// Reports a failure, which counts as a problem of the node until the returned `Arc` is
    /// dropped.
    pub(super) fn report(&self, error: &DatabaseError) -> Arc<DatabaseError> {
        let (mut failures, error) = (self.failures.lock(), Arc::new(error.clone()));
        failures.present.retain(|it| it.strong_count() > 0);
        failures.present.push(Arc::downgrade(&error));
        if may_warn(&mut failures.warned_of_failure) {
            tracing::warn!(
                "{}",
                crate::report::printable(&error.describe(&self.database))
            );
        }
        error
    }

    pub(super) fn report_view(&self, name: &str, key: &str, reason: &str) {
        if may_warn(&mut self.failures.lock().warned_of_view) {
            tracing::warn!(
                name,
                key,
                reason,
                "PostgreSQL rejects a record with its view, so the view is left out; check the function of `ChildSpec::view`"
            );
        }
    }

    pub(super) fn problem(&self) -> Option<String> {
        let failures = self.failures.lock();
        let latest = failures.present.iter().rev().find_map(Weak::upgrade)?;
        Some(latest.describe(&self.database))
    }
}

fn may_warn(warned: &mut Option<Instant>) -> bool {
    let may_warn = warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
    if may_warn {
        *warned = Some(Instant::now());
    }
    may_warn
}
