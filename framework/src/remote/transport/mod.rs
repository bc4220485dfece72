//! The connection below a session, and who may have one.
//!
//! ```text
//! socket         a connection with or without TLS
//! tcp            sends and reads the frames of the handshake
//! tls, tls_name  certificates, and the names in them
//! peer_check     the decision who may connect
//! refusal_log    the log of refused peers
//! ```

pub(crate) mod peer_check;
pub(super) mod refusal_log;
pub(super) mod socket;
pub(super) mod tcp;
#[cfg(feature = "tls")]
pub(crate) mod tls;
#[cfg(feature = "tls")]
mod tls_name;
