//! [`PeerCheck`]: decides whether another node may open a session.

use std::fmt;
use std::sync::Arc;

/// The other end of a connection, as a [check](PeerCheck) sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerInfo {
    /// The node's name, as it gives it itself. Compare it with the certificate: nothing else does.
    pub node: String,
    /// The label of the system that the connecting end asks for.
    pub system: String,
    /// The DNS names in the node's certificate, which TLS has verified. Without TLS there are none.
    pub certificate_names: Vec<String>,
}

type Check = dyn Fn(&PeerInfo) -> Result<(), String> + Send + Sync;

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
        Self(Some(Arc::new(check)))
    }

    pub(crate) fn check(&self, peer: &PeerInfo) -> Result<(), String> {
        self.0.as_ref().map_or(Ok(()), |check| check(peer))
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
