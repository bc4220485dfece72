//! Carries Raft messages between the replicas of a region, by calls to their [`Voter`] actors.

use std::sync::Arc;
use std::time::Duration;

use quorate::CallError;
use tokio::sync::watch;

use crate::discovery::Contacts;
use crate::id::{HostPort, MemberName, RaftId, RaftNode, RegionName};
use crate::replica::{RaftTransport, RpcFuture, RpcKind, TransportError};

use super::remote_actors::RemoteActors;
use super::voter::{RaftReply, Voter};

/// The transport between the replicas of one region.
pub(crate) struct VoterTransport {
    pub(crate) region: RegionName,
    pub(crate) actors: Arc<RemoteActors<Voter>>,
    pub(crate) contacts: watch::Receiver<Contacts>,
}

impl RaftTransport for VoterTransport {
    fn rpc(
        &self,
        _: RaftId,
        node: &RaftNode,
        kind: RpcKind,
        body: Vec<u8>,
        timeout: Duration,
    ) -> RpcFuture {
        let name = MemberName {
            region: self.region.clone(),
            node: node.name.clone(),
        };
        let last = HostPort::parse(&node.address);
        let (actors, contacts) = (Arc::clone(&self.actors), self.contacts.clone());
        Box::pin(async move {
            let call = async {
                let contacts = || contacts.borrow().targets();
                let voter = actors
                    .get_named(&name, last, contacts, timeout)
                    .await
                    .map_err(|_| TransportError::Unreachable)?;
                match voter.raft(kind.code(), body).timeout(timeout).await {
                    Ok(RaftReply::Answer(answer)) => Ok(answer),
                    Ok(RaftReply::Unavailable | RaftReply::Malformed | RaftReply::Denied) => {
                        Err(TransportError::Unreachable)
                    }
                    Err(CallError::Timeout) => Err(TransportError::TimedOut),
                    Err(_) => Err(TransportError::Broken),
                }
            };
            tokio::time::timeout(timeout, call)
                .await
                .unwrap_or(Err(TransportError::TimedOut))
        })
    }
}
