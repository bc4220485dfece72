//! The driver's requests to other regions, and its proposals to the log of its own region. Each
//! request runs in a separate task. If the controller needs the answer, the task sends it back as
//! an event.

use std::time::Duration;

use quorate::host::erased;

use crate::id::RegionName;
use crate::lease::{
    Binding, ChangeOp, ChangeReply, ChangeRequest, CopyPage, Op, PageCopy, Request,
};
use crate::records::{ImportAnswer, ImportRequest};
use crate::replica::Replica;
use quorate_protocol::controller::RecoveryAnswer;
use quorate_protocol::controller::{ControllerEvent, ImportPurpose};

use super::{ControllerDriver, ControllerInput, REQUEST_TIMEOUT, deliver};

/// Time limit for the proposal of a configuration.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for a request of the import of records.
const IMPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for reading a page of data from another region, and for writing a `ChangeOp` to this
/// region's log.
const COPY_TIMEOUT: Duration = Duration::from_secs(2);

impl ControllerDriver {
    /// Proposes an operation without waiting for the result. The driver's next pass reads the
    /// outcome from the replica's state.
    pub(super) fn propose(&self, op: Op) {
        let Some(replica) = self.replica() else {
            return;
        };
        tokio::spawn(erased(async move {
            if let Err(error) = replica.propose(vec![op], PROPOSE_TIMEOUT).await {
                tracing::debug!(
                    "a formation proposal has no known outcome and may be repeated: {error}"
                );
            }
        }));
    }

    pub(super) fn settle(&self, binding: Binding) {
        if let Some(replica) = self.replica() {
            tokio::spawn(erased(write(replica, binding, ChangeOp::Settle)));
        }
    }

    pub(super) fn ask(&self, region: RegionName, request: Request) {
        let Some(remote) = self.regions.get(&region) else {
            return;
        };
        let sender = self.sender.clone();
        tokio::spawn(erased(async move {
            let answer = remote.call(request.clone(), REQUEST_TIMEOUT).await;
            if let Some(answer) = answer.and_then(|it| RecoveryAnswer::of(request, it.reply)) {
                deliver(&sender, ControllerEvent::Recovery(region, answer)).await;
            }
        }));
    }

    pub(super) fn ask_for_view(&self, region: RegionName) {
        let Some(remote) = self.regions.get(&region) else {
            return;
        };
        let sender = self.sender.clone();
        tokio::spawn(erased(async move {
            let view = remote.view(REQUEST_TIMEOUT).await;
            deliver(&sender, ControllerEvent::View(region, view)).await;
        }));
    }

    pub(super) fn ask_for_report(&self, region: RegionName) {
        let (remote, sender) = (self.regions.get(&region), self.sender.clone());
        tokio::spawn(erased(async move {
            let report = remote?.report(REQUEST_TIMEOUT).await?;
            let input = ControllerInput::Report(region, Box::new(report));
            sender.send(input).await.ok()
        }));
    }

    /// Sends one request of an import, with which this region copies records from the other regions
    /// (K5).
    pub(super) fn send_import(&self, purpose: ImportPurpose, import: ImportRequest) {
        let Some(replica) = self.replica() else {
            return;
        };
        let is_own = import.region == self.region;
        let remote = self.regions.get(&import.region);
        let sender = self.sender.clone();
        tokio::spawn(erased(async move {
            let answer = match remote {
                _ if is_own => replica
                    .handle_records(import.request, IMPORT_TIMEOUT)
                    .await
                    .ok(),
                Some(remote) => remote.records(&import.request, IMPORT_TIMEOUT).await,
                None => None,
            };
            let answer = answer.map_or(ImportAnswer::Silent, ImportAnswer::Answered);
            let event = ControllerEvent::Imported(purpose, import.tag, answer);
            deliver(&sender, event).await;
        }));
    }

    pub(super) fn copy_page(&self, copy: PageCopy) {
        let Some(replica) = self.replica() else {
            return;
        };
        let (remote, sender) = (self.regions.get(&copy.source), self.sender.clone());
        tokio::spawn(erased(async move {
            let copied = async {
                let request = ChangeRequest::Copy(copy.source_binding, copy.from);
                let ChangeReply::Page(page, next) = remote?.change(&request, COPY_TIMEOUT).await?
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
            let event = ControllerEvent::Copied(copy.number, copied.await);
            deliver(&sender, event).await;
        }));
    }
}

/// Proposes an operation in this region's log. Returns whether the operation was applied.
async fn write(replica: Replica, binding: Binding, op: ChangeOp) -> bool {
    let request = ChangeRequest::Write(binding, op);
    replica.handle_change(request, COPY_TIMEOUT).await == Ok(ChangeReply::Done)
}
