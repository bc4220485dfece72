//! [`Peer`]: a session that this node has opened to another, and refs to the actors there.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use super::code;
use super::driver::session_link::SessionLink;
use super::frame::NAME_BYTES_MAX;
use super::refs::ActorAddress;
#[cfg(doc)]
use super::session::Heartbeat;
use super::session::{CloseReason, LOOKUPS_MAX, NotEntered};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::names::Name;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::request::node_link::{NodeLink, RemoteActor};
use crate::id::NodeId;

/// The time for which [`Peer::lookup`] waits for an answer.
pub const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// A lookup returned no ref.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LookupError {
    /// No actor of the peer's system has this name now.
    #[error("the peer has no actor named `{name}`")]
    NotFound {
        /// The name.
        name: String,
    },
    /// The name belongs to an actor of another type.
    #[error("`{name}` is a `{found}` there, not a `{wanted}`; use the same type in both programs")]
    OtherActor {
        /// The name.
        name: String,
        /// The wire name of the wanted type.
        wanted: &'static str,
        /// The wire name of the actor's type.
        found: String,
    },
    /// The actor type is `#[actor(local)]`: its messages do not travel.
    #[error("`{actor}` is `#[actor(local)]`: its messages do not travel")]
    Local {
        /// Its wire name.
        actor: &'static str,
    },
    /// The session has ended.
    #[error("the session has ended; connect again")]
    NodeDown,
    /// 1,024 lookups wait for their answers in this session, the most that it allows.
    #[error("{LOOKUPS_MAX} lookups of this session wait for their answers; try again later")]
    Overloaded,
    /// No answer within [`LOOKUP_TIMEOUT`].
    #[error("the peer did not answer in time")]
    Timeout,
    /// The name is longer than 512 bytes.
    #[error("a name has at most {NAME_BYTES_MAX} bytes")]
    NameTooLong,
}

/// A session to another node, opened by this one. A clone is the same session.
///
/// A session ends:
/// - when the other node or the connection ends,
/// - when either end is silent for [`Heartbeat::dead_after`],
/// - when it is [closed](Self::close), or the system of either end shuts down,
/// - when every `Peer`, ref and monitor that uses it is dropped.
///
/// From then on calls and casts to its actors fail with `NodeDown`, and monitors fire. A session
/// never resumes: connect and look up again.
#[derive(Clone)]
pub struct Peer {
    addr: SocketAddr,
    link: Arc<SessionLink>,
}

impl Peer {
    pub(super) fn new(addr: SocketAddr, link: Arc<SessionLink>) -> Self {
        Self { addr, link }
    }

    /// Returns the address through which the node was reached.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns the node at the other end.
    pub fn node(&self) -> &NodeId {
        self.link.session().peer()
    }

    /// Returns false once the session has ended.
    pub fn is_up(&self) -> bool {
        self.link.is_up()
    }

    /// Returns a ref to the actor that has this name on the other node now.
    ///
    /// The ref stays good when the actor restarts, but not when its node does.
    ///
    /// # Errors
    /// [`LookupError`].
    ///
    /// # Cancel safety
    /// The future may be dropped at any point.
    pub async fn lookup<A: Actor>(&self, name: Name<A>) -> Result<ActorRef<A>, LookupError> {
        if A::WIRE.is_none() {
            return Err(LookupError::Local { actor: A::NAME });
        }
        let name = name.as_str();
        if name.len() > NAME_BYTES_MAX {
            return Err(LookupError::NameTooLong);
        }
        let session = self.link.session();
        let (seeker, found) = oneshot::channel();
        let asked = session.session().lookup(name, A::NAME, seeker);
        match asked {
            Ok(frame) => session.send_frame(&frame),
            Err(NotEntered::Full) => return Err(LookupError::Overloaded),
            Err(NotEntered::Closed) => return Err(LookupError::NodeDown),
        }
        match tokio::time::timeout(LOOKUP_TIMEOUT, found).await {
            Err(_) => Err(LookupError::Timeout),
            Ok(Ok(Ok(target))) => Ok(self.actor(target)),
            Ok(Ok(Err(Some(outcome)))) => Err(match outcome.code {
                code::lookup::OTHER_ACTOR => LookupError::OtherActor {
                    name: name.to_owned(),
                    wanted: A::NAME,
                    found: outcome.detail,
                },
                _ => LookupError::NotFound {
                    name: name.to_owned(),
                },
            }),
            Ok(Ok(Err(None)) | Err(_)) => Err(LookupError::NodeDown),
        }
    }

    /// Waits until the session has room again, or has ended. This is for senders whose message came
    /// back as `Overloaded`: the outgoing buffer was full, or the other node had not yet taken the
    /// earlier casts. A full buffer has room again when half of it is written.
    ///
    /// # Cancel safety
    /// The future may be dropped at any point.
    pub async fn ready(&self) {
        self.link.session().ready().await;
    }

    /// Ends the session. Casts and replies that were sent before are still delivered, and a warning
    /// is logged if the other node does not confirm that within
    /// [`CLOSE_TIMEOUT`](super::CLOSE_TIMEOUT). Dropping the last `Peer` and ref does the same.
    ///
    /// This method does not wait for the delivery. [`System::shutdown`](crate::System::shutdown)
    /// does, so await it before the program ends.
    pub fn close(&self) {
        self.link.session().close(CloseReason::Closed);
    }

    /// Waits until the session has ended, and returns the reason.
    ///
    /// # Cancel safety
    /// The future may be dropped at any point.
    pub async fn closed(&self) -> CloseReason {
        let mut ended = self.link.session().ended();
        match ended.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or(CloseReason::Disconnected),
            Err(_) => CloseReason::Disconnected,
        }
    }
}

impl Peer {
    /// Returns a ref that uses this session, if the address is on the peer's node. The type of the
    /// actor is not checked.
    #[doc(hidden)]
    pub fn actor_at<A: Actor>(&self, address: &ActorAddress) -> Option<ActorRef<A>> {
        Some(self.actor(address.number_on(self.node())?))
    }

    fn actor<A: Actor>(&self, target: u64) -> ActorRef<A> {
        let link = Arc::clone(&self.link) as Arc<dyn NodeLink>;
        ActorRef::from_raw(RawRef::remote(RemoteActor {
            link,
            target,
            named: None,
        }))
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peer")
            .field("node", self.node())
            .field("is_up", &self.is_up())
            .finish()
    }
}
