//! Answers a request about a change of the cluster's regions, on the leader of a region.
//!
//! Such requests are rare, so each write is a log entry of its own.

use std::time::Duration;

use crate::lease::{ChangeDecision, ChangeReply, ChangeRequest};
use crate::replica::error::ProposeError;
use crate::replica::handle::Replica;
use crate::replica::raft::{Batch, quietly};

use super::proposals::propose_error;

impl Replica {
    /// Answers `request` as the region's leader.
    ///
    /// # Errors
    ///
    /// [`ProposeError`] says whether the request may still be applied.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the request may have reached the log or not.
    pub(crate) async fn handle_change(
        &self,
        request: ChangeRequest,
        timeout: Duration,
    ) -> Result<ChangeReply, ProposeError> {
        let inner = &self.inner;
        self.check_leads()?;
        // A replica may have lost log entries with a vote about the change or with saved states, so
        // answer nothing until the region has begun a recovery.
        if !self.doubted_starts().is_empty() {
            return Err(ProposeError::Doubtful);
        }
        let batch = match self.read(|acceptor, it, now| it.decide_change(acceptor, now, request)) {
            ChangeDecision::Answer(reply) => return Ok(reply),
            ChangeDecision::Propose(binding, op) => Batch::Change(binding, op),
        };
        let written = tokio::time::timeout(timeout, quietly(inner.raft.client_write(batch))).await;
        let written = written.map_err(|_| ProposeError::Unknown)?;
        let refusal = written.map_err(propose_error)?.data.refusal;
        Ok(refusal.map_or(ChangeReply::Done, ChangeReply::Refused))
    }
}
