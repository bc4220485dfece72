//! The state of the cluster as metrics, for alerts.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{describe_gauge, gauge};

use crate::id::name_of;
use crate::report::Status;
use quorate_protocol::controller::Role;

use super::node::AdminNode;

/// The time between two updates.
const UPDATE_EVERY: Duration = Duration::from_secs(5);

const ANSWERS: &str = "quorate_region_answers";
const LOSSES_SURVIVED: &str = "quorate_region_losses_survived";
const SAVED_BYTES: &str = "quorate_region_saved_bytes";
const WITHOUT_HOLDER: &str = "quorate_singletons_without_holder";
const HELD: &str = "quorate_leases_held";
const LEADS: &str = "quorate_replica_leads";
const STOPPED: &str = "quorate_replica_stopped";
const UNAPPLIED: &str = "quorate_replica_unapplied";
const DISK: &str = "quorate_replica_disk_used_ratio";
const SCRUB_AGE: &str = "quorate_replica_scrub_age_seconds";
const ARCHIVE_AGE: &str = "quorate_archive_age_seconds";
const PROBLEMS: &str = "quorate_problems";

/// Updates the gauges as long as this is polled.
pub(crate) async fn update(node: AdminNode) {
    describe_gauge!(ANSWERS, "Whether the region answers this node.");
    describe_gauge!(LOSSES_SURVIVED, "How many more voters the region can lose.");
    describe_gauge!(SAVED_BYTES, "The size of all saved states of the region.");
    describe_gauge!(
        WITHOUT_HOLDER,
        "Singletons, or shards, of this name that no known node runs."
    );
    describe_gauge!(HELD, "Singletons and shards that this node runs.");
    describe_gauge!(LEADS, "Whether this node leads its region.");
    describe_gauge!(
        STOPPED,
        "Whether this node's replica of its region has stopped, as after a disk error."
    );
    describe_gauge!(
        UNAPPLIED,
        "Log entries that this node's replica has and has not applied."
    );
    describe_gauge!(
        PROBLEMS,
        "Things that need an operator, as /status lists them."
    );
    describe_gauge!(
        DISK,
        "The share of its room on disk that this node's replica has used."
    );
    describe_gauge!(
        SCRUB_AGE,
        "Time since all pages of this node's replica were last found whole."
    );
    describe_gauge!(
        ARCHIVE_AGE,
        "The age of the newest moment that the archive can restore."
    );
    loop {
        if let Some(journal) = node
            .parts()
            .ok()
            .and_then(|it| it.backups.archive_journal().ok())
        {
            gauge!(ARCHIVE_AGE).set(journal.alert_age());
        }
        if let Some(replica) = node.replica() {
            gauge!(SCRUB_AGE).set(replica.unchecked_for());
        }
        if let Some(disk) = node.disk() {
            gauge!(DISK).set(disk.percent as f64 / 100.0);
        }
        if let Ok(status) = node.shared_status().await {
            set(&status);
        }
        tokio::time::sleep(UPDATE_EVERY).await;
    }
}

fn set(status: &Status) {
    let number = |is_true: bool| f64::from(u8::from(is_true));
    for region in &status.regions {
        let name = region.region.to_string();
        gauge!(ANSWERS, "region" => name.clone()).set(number(region.answers));
        let losses = if region.answers {
            region.losses_survived()
        } else {
            0
        };
        gauge!(LOSSES_SURVIVED, "region" => name.clone()).set(losses as f64);
        gauge!(SAVED_BYTES, "region" => name).set(region.saved_bytes as f64);
    }
    let (mut without_holder, mut held) = (BTreeMap::new(), 0_u32);
    for singleton in &status.singletons {
        let missing: &mut u32 = without_holder
            .entry(name_of(&singleton.resource))
            .or_default();
        match &singleton.holder {
            // A regional singleton outside of its home regions is not meant to run.
            None => *missing += u32::from(!singleton.home.is_empty()),
            Some(holder) => {
                let is_own = holder.node.as_ref() == Some(&status.node)
                    && holder.region.as_ref() == Some(&status.region);
                held += u32::from(is_own);
            }
        }
    }
    for (name, missing) in without_holder {
        gauge!(WITHOUT_HOLDER, "name" => name).set(f64::from(missing));
    }
    gauge!(HELD).set(f64::from(held));
    gauge!(LEADS).set(number(status.role == Some(Role::Leader)));
    gauge!(STOPPED).set(number(matches!(status.role, Some(Role::Stopped(_)))));
    gauge!(UNAPPLIED).set(status.unapplied as f64);
    gauge!(PROBLEMS).set(status.problems().len() as f64);
}
