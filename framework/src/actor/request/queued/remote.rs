//! A queued call that was sent to another node.

use std::sync::Arc;

use tokio::sync::oneshot as remote_reply;
use tokio::time::Instant;

use crate::actor::request::Failure;
use crate::actor::request::node_link::{
    Encode, MessageHead, NodeLink, ReceivedReply, RemoteActor, RequestId, SendError,
};
use crate::admission::has_short_wait;
use crate::lease::fencing::FencingToken;
use crate::trace;

/// A call to another node. When it is dropped without an answer, its session forgets it.
pub(super) struct RemoteCall {
    pub(super) reply: remote_reply::Receiver<Result<ReceivedReply, Failure>>,
    pub(super) link: Arc<dyn NodeLink>,
    pub(super) id: Option<RequestId>,
}

impl RemoteCall {
    #[inline]
    pub(super) fn send(
        remote: &RemoteActor,
        (id, shape): (u64, u64),
        token: FencingToken,
        deadline: Instant,
        encode: Encode<'_>,
    ) -> Result<Self, SendError> {
        let head = MessageHead {
            target: remote.target,
            id,
            shape,
            token,
            deadline: Some(deadline.saturating_duration_since(Instant::now())),
            has_short_wait: has_short_wait(),
            trace: trace::current(),
        };
        let (sender, reply) = remote_reply::channel();
        let id = remote.link.send(head, encode, Some(sender))?;
        let link = Arc::clone(&remote.link);
        Ok(Self { reply, link, id })
    }
}

impl Drop for RemoteCall {
    fn drop(&mut self) {
        if let Some(id) = self.id {
            self.link.forget(id);
        }
    }
}
