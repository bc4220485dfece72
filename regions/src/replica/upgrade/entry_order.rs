//! [`EntryOrdering`]: makes a leader order the entries that its region has stored by bucket (K22).

use std::sync::Arc;
use std::time::Duration;

use quorate::host::erased;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::format::FormatVersion;
use crate::lease::Binding;
use crate::records::{RecordOp, RecordReply, RecordRequest, ShardRead};
use crate::replica::disk::Fullness;
use crate::replica::raft::rpc_server::RpcServer;
use crate::replica::raft::{Batch, Raft, quietly};

/// The pause between two steps, which leaves the log and the disks to the saves.
const STEP_PAUSE: Duration = Duration::from_millis(5);

/// The handle of the task that proposes the steps. The task ends when all entries are ordered.
pub(in crate::replica) struct EntryOrdering(mpsc::Sender<Binding>);

impl EntryOrdering {
    pub(in crate::replica) fn start(
        raft: Raft,
        server: Arc<RpcServer>,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (sender, mut bindings) = mpsc::channel(1);
        tasks.spawn(erased(async move {
            while let Some(binding) = bindings.recv().await {
                if order_all(&raft, &server, binding).await {
                    return;
                }
            }
        }));
        Self(sender)
    }

    /// Begins the ordering when a holder reads a range. An earlier start would give a region
    /// without records a `records.redb`. `written` is the format that this leader writes.
    pub(in crate::replica) fn note_read(&self, request: &RecordRequest, written: FormatVersion) {
        let is_range = |op| matches!(op, &RecordOp::Read(_, Some(_), ShardRead::Range(_)));
        if crate::upgrade::is_complete(written) && request.ops.iter().any(is_range) {
            let _ = self.0.try_send(request.binding);
        }
    }
}

/// Proposes steps until one is refused, or the disks are nearly full. Returns whether all entries
/// are ordered.
async fn order_all(raft: &Raft, server: &RpcServer, binding: Binding) -> bool {
    while server.region_load().fullness < Fullness::Low {
        if !server.region_load().is_behind {
            let ops = vec![RecordOp::OrderEntries];
            let step = Batch::Records([RecordRequest { binding, ops }].into());
            let written = quietly(raft.client_write(step)).await.ok();
            let answer = written.and_then(|mut it| it.data.records.pop());
            match answer.and_then(|it| it.replies.ok()?.pop()) {
                Some(RecordReply::Postponed) => {}
                reply => return reply == Some(RecordReply::Done),
            }
        }
        tokio::time::sleep(STEP_PAUSE).await;
    }
    false
}
