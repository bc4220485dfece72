//! [`PeerCheck`]: decides whether another node may open a session.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::SystemTime;

use crate::actor::request::guard::SessionGuard;
use crate::remote::wire::handshake::HelloError;
use crate::runtime::erased::BoxFuture;

/// The other end of a connection, as a [check](PeerCheck) sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerInfo {
    /// The node's name, as the node itself states it. Your check must compare it with the
    /// certificate, because nothing else does.
    pub node: String,
    /// The label of the system that the connecting end asks for.
    pub system: String,
    /// The DNS names in the node's certificate, which TLS has verified. Without TLS there are none.
    pub certificate_names: Vec<String>,
    /// The time at which that certificate expires.
    pub certificate_end: Option<SystemTime>,
    /// The address of the other end.
    pub address: SocketAddr,
    /// The certificate as DER. It also has the names that are no valid DNS names.
    #[doc(hidden)]
    pub certificate: Vec<u8>,
}

/// The terms on which a peer has a session. By default it may do everything, for ever.
#[derive(Default)]
pub struct SessionTerms {
    /// Decides about each request of the peer.
    pub guard: Option<Arc<dyn SessionGuard>>,
    /// Completes when the peer's rights end, which closes the session.
    pub withdrawn: Option<BoxFuture<'static, ()>>,
}

type Check = dyn Fn(&PeerInfo) -> Result<SessionTerms, HelloError> + Send + Sync;

/// Decides whether another node may open a session. By default all nodes may.
///
/// An error is the reason of the refusal, which both ends log. After the check, the name of the
/// node is what [`Peer::node`](crate::remote::Peer::node) and
/// [`ReplyPort::peer`](crate::ReplyPort::peer) return.
#[derive(Clone, Default)]
pub struct PeerCheck(Option<Arc<Check>>);

impl PeerCheck {
    /// Creates a check. It must not block.
    pub fn new(check: impl Fn(&PeerInfo) -> Result<(), String> + Send + Sync + 'static) -> Self {
        Self::with_terms(move |peer| match check(peer) {
            Ok(()) => Ok(SessionTerms::default()),
            Err(reason) => Err(HelloError::Denied { reason }),
        })
    }

    /// Creates a check that also sets the terms of each session.
    #[doc(hidden)]
    pub fn with_terms(
        check: impl Fn(&PeerInfo) -> Result<SessionTerms, HelloError> + Send + Sync + 'static,
    ) -> Self {
        Self(Some(Arc::new(check)))
    }

    pub(crate) fn check(&self, peer: &PeerInfo) -> Result<SessionTerms, HelloError> {
        let unchecked = || Ok(SessionTerms::default());
        self.0.as_ref().map_or_else(unchecked, |check| check(peer))
    }
}

impl fmt::Debug for PeerCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() {
            "PeerCheck"
        } else {
            "PeerCheck(none)"
        })
    }
}
