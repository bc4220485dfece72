//! The group's task when the set of regions changes: the region forms for a running cluster,
//! settles, or ends because it was removed (L38 to L40).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::watch;

use crate::config::Config;
use crate::format::FormatVersion;
use crate::formation::{RegionReports, RegionView, newest};
use crate::id::{ConfigVersion, RegionName};
use crate::lease::{
    Binding, ChangeOp, ChangeReply, ChangeRequest, CopyCursor, CopyPage, PageCopy, RegionReport,
    SettleCommand, SettleProgress, Settling, Time,
};
use crate::records::{ImportAnswer, ImportTag, RecordImport};
use crate::replica::Replica;

use super::calls::REQUEST_TIMEOUT;
use super::driver::{RaftGroup, RaftGroupEvent};
use super::removal::note_removal;

/// Time limit for reading a page, and for a log entry.
const COPY_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of a request that the group's task has made for a change.
pub(crate) enum ChangeEvent {
    /// The copy with this number has ended: with so many states and the next page, or not at all.
    Copied(u64, Option<(usize, Option<CopyCursor>)>),
    Imported(ImportTag, ImportAnswer),
    /// Another region has told this removed one how far it is.
    Reported(RegionName, Box<RegionReport>),
}

/// The part of the group's task that changes of the set need.
pub(crate) struct GroupChanges {
    settling: Settling,
    import: RecordImport,
    /// The time at which this leader has begun to settle.
    began: Option<Time>,
    progress: watch::Sender<Option<SettleProgress>>,
    /// Whether the node may form its region only for a running cluster that lacks it.
    pub(super) forms_if_lacking: bool,
    /// The time of the next questions of a region that has not formed, or was removed.
    next_poll: Option<Time>,
    reports: RegionReports,
    data_dir: PathBuf,
    /// The version that has removed this region, once the others need its data no more.
    removed: watch::Sender<Option<ConfigVersion>>,
}

impl GroupChanges {
    pub(crate) fn new(
        config: &Config,
        progress: watch::Sender<Option<SettleProgress>>,
        removed: watch::Sender<Option<ConfigVersion>>,
    ) -> Self {
        Self {
            settling: Settling::default(),
            import: RecordImport::for_settling(),
            began: None,
            progress,
            forms_if_lacking: !config.cluster.form,
            next_poll: None,
            reports: BTreeMap::new(),
            data_dir: config.node.data_dir.clone(),
            removed,
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.settling.next_deadline().or(self.next_poll)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.removed.borrow().is_some()
    }

    /// Forgets the progress, because this replica does not lead.
    pub(super) fn reset(&mut self) {
        self.settling.reset();
        self.import.reset();
        self.began = None;
        self.progress.send_replace(None);
    }
}

impl RaftGroup {
    /// Takes the next steps of a change.
    pub(super) fn run_changes(&mut self) {
        let (now, replica) = (self.clock.now(), self.replica.borrow().clone());
        // Only a pass that asks the other regions sets it again.
        let next_poll = self.changes.next_poll.take();
        let Some(replica) = replica else {
            if self.changes.forms_if_lacking {
                for region in self.due_regions(now, next_poll) {
                    self.query_region(&region);
                }
            }
            return;
        };
        let (is_removed, is_settling) = replica.read(|acceptor, _, now| {
            self.changes.settling.observe(now, acceptor);
            (acceptor.is_removed(), acceptor.settling().is_some())
        });
        let may_settle = replica.format_version() >= FormatVersion::CHANGES;
        if is_settling && may_settle && replica.status().is_leader() {
            return self.settle(&replica);
        }
        if self.changes.began.is_some() {
            if !is_settling && !is_removed {
                tracing::info!("this region has settled in the set of regions");
            }
            self.changes.reset();
        }
        if is_removed {
            for region in self.due_regions(now, next_poll) {
                self.ask_for_report(region);
            }
        }
    }

    /// Lets the node form its region if a running cluster lacks it.
    pub(super) fn form_if_lacking(&mut self, view: &RegionView) {
        let is_lacking = !view
            .current
            .regions
            .contains_key(&self.settings.cluster.region);
        if view.is_active() && is_lacking && std::mem::take(&mut self.changes.forms_if_lacking) {
            tracing::info!("a running cluster lacks this region, so the region may form");
            self.formation.allow_forming();
        }
    }

    pub(super) fn handle_change(&mut self, now: Time, event: ChangeEvent) {
        let changes = &mut self.changes;
        match event {
            ChangeEvent::Copied(number, Some((states, next))) => {
                changes.settling.handle_copied(number, states, next);
            }
            ChangeEvent::Copied(number, None) => changes.settling.handle_failed(now, number),
            ChangeEvent::Imported(tag, answer) => changes.import.handle_answer(now, tag, answer),
            ChangeEvent::Reported(region, report) => {
                changes.reports.insert(region, *report);
                self.end_if_not_needed();
            }
        }
    }

    fn settle(&mut self, replica: &Replica) {
        let GroupChanges {
            settling,
            import,
            began,
            progress,
            ..
        } = &mut self.changes;
        let (commands, imports) = replica.read(|acceptor, _, now| {
            let mut commands = settling.advance(now, acceptor);
            let imports = import.advance(now, acceptor, Duration::ZERO);
            let (shards_copied, shards) = import.shards();
            let spent = now.since(*began.get_or_insert(now));
            let copying = if import.is_complete(acceptor) {
                Some(Duration::ZERO)
            } else {
                commands.retain(|it| !matches!(it, SettleCommand::Settle(_)));
                let rest = (shards - shards_copied) as f64;
                (shards_copied > 0).then(|| spent.mul_f64(rest / shards_copied as f64))
            };
            let copying = copying.filter(|_| settling.has_copied(acceptor));
            progress.send_replace(Some(SettleProgress {
                states: settling.states(),
                shards_copied,
                shards,
                remaining: copying.map(|it| it.max(settling.wait_left(now, acceptor))),
            }));
            (commands, imports)
        });
        let imported = |tag, answer| RaftGroupEvent::Change(ChangeEvent::Imported(tag, answer));
        for request in imports {
            self.send_import(replica, request, imported);
        }
        for command in commands {
            match command {
                SettleCommand::Copy(copy) => self.copy_page(replica.clone(), copy),
                SettleCommand::Settle(binding) => {
                    tokio::spawn(write(replica.clone(), binding, ChangeOp::Settle));
                }
            }
        }
    }

    fn copy_page(&self, replica: Replica, copy: PageCopy) {
        let (remote, sender) = (self.regions.get(&copy.source), self.sender.clone());
        tokio::spawn(async move {
            let copied = async {
                let request = ChangeRequest::Copy(copy.source_binding, copy.from);
                let ChangeReply::Page(page, next) =
                    remote?.change(&request, COPY_TIMEOUT).await.ok()?
                else {
                    return None;
                };
                let states = match &page {
                    CopyPage::States(states) => states.len(),
                    CopyPage::Scopes(..) => 0,
                };
                let is_written = write(replica, copy.own_binding, ChangeOp::Import(page)).await;
                is_written.then_some((states, next))
            };
            let event = ChangeEvent::Copied(copy.number, copied.await);
            drop(sender.send(RaftGroupEvent::Change(event)).await);
        });
    }

    /// Returns the other regions, once in a poll interval.
    fn due_regions(&mut self, now: Time, next_poll: Option<Time>) -> Vec<RegionName> {
        if next_poll.is_some_and(|at| now < at) {
            self.changes.next_poll = next_poll;
            return Vec::new();
        }
        let cluster = &self.settings.cluster;
        self.changes.next_poll = Some(now.after(cluster.poll_interval));
        let others = cluster.regions.iter().filter(|it| **it != cluster.region);
        others.cloned().collect()
    }

    fn ask_for_report(&self, region: RegionName) {
        let (remote, sender) = (self.regions.get(&region), self.sender.clone());
        tokio::spawn(async move {
            let report = remote?.report(REQUEST_TIMEOUT).await.ok()?;
            let event = ChangeEvent::Reported(region, Box::new(report));
            sender.send(RaftGroupEvent::Change(event)).await.ok()
        });
    }

    /// Ends this removed region when a majority of the others has settled without it.
    fn end_if_not_needed(&mut self) {
        let (reports, replica) = (&self.changes.reports, self.replica.borrow().clone());
        let own = replica.and_then(|it| it.read(|acceptor, _, _| acceptor.config().cloned()));
        let Some(own) = own else { return };
        let set = newest(&own, reports);
        let has_settled = |region: &RegionName| {
            let report = reports.get(region);
            report.is_some_and(|it| it.uses(region, set) && it.is_settled)
        };
        // A later version was decided only after a majority had settled.
        let is_needed = set.version == own.version && !set.has_majority(has_settled);
        if !is_needed && !self.changes.has_ended() {
            note_removal(&self.changes.data_dir, own.version);
            self.changes.removed.send_replace(Some(own.version));
        }
    }
}

/// Proposes an operation in the own log. Returns whether it is applied.
async fn write(replica: Replica, binding: Binding, op: ChangeOp) -> bool {
    let request = ChangeRequest::Write(binding, op);
    replica.handle_change(request, COPY_TIMEOUT).await == Ok(ChangeReply::Done)
}
