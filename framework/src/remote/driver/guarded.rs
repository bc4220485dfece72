//! Applies a session's *guard*, the check of what a peer with limited rights may do, to the peer's
//! requests and monitors (Z2, Z4).

use crate::actor::request::Refusal;
use crate::actor::request::guard::{AccessKind, GuardedPeer};
use crate::actor::request::node_link::Endpoint;
use crate::actor::system::System;
use crate::durable::once;
use crate::lease::fencing::FencingToken;
use crate::message::Body;
use crate::remote::wire::frame::RequestHead;

impl GuardedPeer {
    /// Decides about a request. A request for an unknown target passes, as it reaches no actor.
    #[cold]
    pub(super) fn check_request(
        &self,
        system: &System,
        head: &RequestHead,
        body: &Body,
    ) -> Result<(), Refusal> {
        let Some(to) = system.nodes().exported(head.target) else {
            return Ok(());
        };
        let kind = match head.request {
            0 => AccessKind::Cast(head.id),
            _ => AccessKind::Call(head.id),
        };
        let carried = once::carried_method(to.interface().name, head.id, body);
        self.check(&*to, kind, carried).map_err(Refusal::Denied)
    }

    pub(super) fn may_monitor(&self, to: &dyn Endpoint) -> bool {
        self.check(to, AccessKind::Monitor, None).is_ok()
    }

    /// Returns the fencing token to use for a message. The token of an untrusted peer is ignored,
    /// because by claiming a high epoch it could get all messages of a singleton rejected.
    #[cold]
    pub(in crate::remote) fn token(&self, sent: FencingToken) -> FencingToken {
        if self.guard.is_trusted() {
            sent
        } else {
            FencingToken::NONE
        }
    }
}
