//! Follows a leader of 0.1.4 that writes a format before the baseline, and makes it change.
//!
//! A region that 0.1.4 forms begins with format 1, and stays there while a voter is down.

use std::time::Duration;

use quorate::host::{Mutex, erased};
use tokio::time::Instant;

use crate::format::{self, FormatVersion};
use crate::records::{RecordAnswer, RecordRequest};
use crate::replica::handle::Replica;
use crate::replica::raft::incoming::SnapshotChunk;
use crate::replica::raft::rpc_server::{Relayed, RpcRefusal, RpcServer};
use crate::replica::transport::RpcKind;

/// The time limit of a nudge, and the least time between two.
const NUDGE_TIME: Duration = Duration::from_millis(200);

/// The time at which this replica has last made its leader read a message in the baseline.
#[derive(Default)]
pub(in crate::replica) struct FormatNudge(Mutex<Option<Instant>>);

impl Replica {
    /// Sends an empty request to a leader that writes an old format. By itself, that leader changes
    /// only when all voters answer, but it adopts the format of any message from a replica.
    pub(in crate::replica) fn notice_old_leader(&self, kind: RpcKind, bytes: &[u8]) {
        let is_old = format::version(bytes).is_ok_and(|it| it < FormatVersion::BASELINE);
        if kind != RpcKind::Append || !is_old {
            return;
        }
        let mut sent_at = self.inner.nudge.0.lock();
        if sent_at.is_none_or(|it| it.elapsed() >= NUDGE_TIME)
            && let Some(leader) = self.leader()
            && let Some(binding) = self.read(|acceptor, _, _| acceptor.binding())
        {
            *sent_at = Some(Instant::now());
            let ops = Vec::new();
            let request = Relayed::Records(RecordRequest { binding, ops });
            tokio::spawn(erased(async move {
                drop(leader.relay::<RecordAnswer>(&request, NUDGE_TIME).await);
            }));
        }
    }
}

impl RpcServer {
    /// Answers a call that has another form in format 1. Returns `None` for any other call.
    pub(in crate::replica) async fn handle_format_1(
        &self,
        version: FormatVersion,
        kind: RpcKind,
        bytes: &[u8],
    ) -> Option<Vec<u8>> {
        match kind {
            _ if version >= FormatVersion::RECORDS => None,
            RpcKind::Append => Some(self.encode(version, Box::pin(self.append(bytes)).await)),
            RpcKind::Snapshot => {
                let part = self.open::<SnapshotChunk>(bytes).map(Into::into);
                Some(self.encode(version, Box::pin(self.snapshot_part(part)).await))
            }
            _ => None,
        }
    }

    /// Decodes a request that a follower has passed on in format 1, which has only lease requests.
    /// Returns `None` for any other format.
    pub(in crate::replica) fn open_bare_request(
        &self,
        version: FormatVersion,
        bytes: &[u8],
    ) -> Option<Result<Relayed, RpcRefusal>> {
        (version < FormatVersion::RECORDS).then(|| self.open(bytes).map(Relayed::Lease))
    }
}
