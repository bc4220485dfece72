//! Makes this node's replica change to a newer format, when all regions know that format (K21).

use std::time::Duration;

use tokio::sync::watch;

use crate::format::FormatVersion;
use crate::id::RegionName;
use crate::lease::Time;
use crate::replica::Replica;
use crate::report::{MemberFormats, MemberNote, agreed_format};
use crate::singleton::answers::Answers;

/// The change of the format on one node.
pub(crate) struct FormatChange {
    region: RegionName,
    /// Becomes true when the node need not wait for its cluster to choose the first format.
    is_chosen: watch::Sender<bool>,
    /// The time at which this node first saw that its cluster has formed.
    formed_at: Option<Time>,
    /// The version that was logged last, or with which the node has begun.
    logged: Option<FormatVersion>,
}

impl FormatChange {
    pub(crate) fn new(region: RegionName) -> Self {
        Self {
            region,
            is_chosen: watch::Sender::new(false),
            formed_at: None,
            logged: None,
        }
    }

    /// Completes when a new cluster writes the newest format, or is known not to get it soon.
    pub(crate) fn until_chosen(&self) -> impl Future<Output = ()> + use<> {
        let mut is_chosen = self.is_chosen.subscribe();
        async move { drop(is_chosen.wait_for(|it| *it).await) }
    }

    pub(super) fn is_chosen(&self) -> bool {
        *self.is_chosen.borrow()
    }

    pub(super) fn awaits_notes(&self) -> bool {
        self.formed_at.is_some() && !self.is_chosen()
    }

    /// Changes the format if the members' notes allow that. A new cluster waits for at most `term`.
    pub(super) fn review(
        &mut self,
        (now, term): (Time, Duration),
        replica: &Replica,
        answers: &Answers<'_>,
    ) {
        let is_newest = || replica.writes_newest_format();
        let mut need_not_wait = false;
        if !is_newest()
            && let Some(notes) = answers.notes()
        {
            let has_old_node = notes.values().flatten().any(|it| it.formats().is_none());
            let formats = |notes: Vec<MemberNote>| notes.into_iter().filter_map(|it| it.formats());
            let regions = notes
                .into_iter()
                .map(|(at, it)| (at, formats(it).collect()));
            match agreed_format(&self.region, &regions.collect()) {
                Some(agreed) if !has_old_node => replica.change_format(agreed),
                _ => {}
            }
            let has_waited = now.since(*self.formed_at.get_or_insert(now)) >= term;
            need_not_wait = has_old_node || has_waited;
        }
        let has_data = replica.read(|acceptor, _, _| acceptor.with_states().next().is_some());
        if !self.is_chosen() && (need_not_wait || has_data || is_newest()) {
            self.is_chosen.send_replace(true);
        }
        let version = replica.format_version();
        if self.logged.replace(version).is_some_and(|it| it != version) && has_data {
            tracing::info!(
                "all nodes know format version {version}: the cluster writes it from now on, and a node with an older release cannot take part"
            );
        }
    }
}

/// Returns the formats that a node with this replica publishes.
pub(super) fn formats_of(replica: &Replica) -> MemberFormats {
    MemberFormats {
        written: replica.format_version(),
        of_region: replica.region_format(),
    }
}
