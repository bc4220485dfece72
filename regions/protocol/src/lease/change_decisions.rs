//! The decisions of a region's leader about a [`ChangeRequest`].

use std::collections::BTreeMap;

use crate::id::{ResourceId, ResourceName};

use super::acceptor::Acceptor;
use super::apply_times::ApplyTimes;
use super::change::{ChangeOp, ChangeReply, ChangeRequest, NameReport};
use super::op::{Binding, ExpiryEvidence, Refusal};
use super::time::Time;

/// The leader's decision about a [`ChangeRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeDecision {
    /// Answer at once, without a log entry.
    Answer(ChangeReply),
    /// Propose this operation. The answer is the result of applying it.
    Propose(Binding, ChangeOp),
}

impl ApplyTimes {
    /// Decides from this replica's state and clock whether to answer `request` at once, or to
    /// propose an operation for it.
    pub fn decide_change(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        request: ChangeRequest,
    ) -> ChangeDecision {
        let reply = match request {
            ChangeRequest::Report => {
                let report = acceptor.report().ok_or(Refusal::NotFormed);
                report.map(|it| ChangeReply::Report(Box::new(it)))
            }
            ChangeRequest::Name(name) => {
                let expired = self.expired_grants(acceptor, now, &name);
                Ok(ChangeReply::Name(NameReport {
                    scopes: acceptor.scopes_of(&name),
                    closed_for: acceptor.closed_for(&name),
                    is_held: expired.len() < acceptor.granted_of(&name).len(),
                }))
            }
            ChangeRequest::Copy(binding, from) => {
                let page = acceptor.page(&binding, &from);
                page.map(|(page, next)| ChangeReply::Page(page, next))
            }
            ChangeRequest::Write(binding, mut op) => {
                if let ChangeOp::CloseName { name, expired, .. } = &mut op {
                    *expired = self.expired_grants(acceptor, now, name);
                }
                return ChangeDecision::Propose(binding, op);
            }
        };
        ChangeDecision::Answer(reply.unwrap_or_else(ChangeReply::Refused))
    }

    fn expired_grants(
        &mut self,
        acceptor: &Acceptor,
        now: Time,
        name: &ResourceName,
    ) -> BTreeMap<ResourceId, ExpiryEvidence> {
        let expired = acceptor.granted_of(name).into_iter().filter_map(|id| {
            let grant = acceptor.grant(&id)?;
            let has_expired = self.remaining(acceptor, now, &id, grant).is_zero();
            has_expired.then(|| (id, acceptor.evidence(grant)))
        });
        expired.collect()
    }
}
