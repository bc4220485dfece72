//! Communication between nodes: sessions over TCP, through which refs reach actors on other nodes.
//!
//! A node listens with a [`Listener`] and serves its systems there. Another node
//! [connects](crate::System::connect) and looks up actors through the [`Peer`]. Their refs are used
//! like any other.
//!
//! ```
//! # use quorate::prelude::*;
//! use quorate::remote::{ConnectOptions, ListenOptions, Listener};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), quorate::Error> {
//! let server = System::new("server");
//! let options = ListenOptions::cluster("shop");
//! let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), options).await?;
//! listener.serve("app", &server)?;
//!
//! let client = System::new("client");
//! let peer = client.connect(listener.local_addr(), ConnectOptions::new("shop", "app")).await?;
//! assert_eq!(&*peer.node().name, "server");
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees
//!
//! - The messages of one sender to one actor arrive in the order in which they were sent, and so do
//!   the replies of a session. A `Down` arrives after the earlier casts to its recipient. Two open
//!   sessions are not ordered with each other.
//! - Each message arrives at most once. A call ends in a reply or an error by its deadline.
//! - Buffers and tables are bounded; the [wire format][wire] lists the bounds. A sender beyond a
//!   bound gets an error.
//! - Bytes of a peer are checked before they are used, and never cause a panic.
//!
//! # Full mailboxes
//!
//! A full mailbox delays only the messages for its own actor. They wait on the actor's node, in
//! their order: a call until its deadline, and a cast indefinitely. When more than 256 KiB wait for
//! one actor, its node tells the sender. Further casts then fail with
//! [`Full`](crate::CastError::Full), and [`cast_when_room`](crate::Request::cast_when_room) waits,
//! until the actor has made room. If the actor ends for good, or the connection is lost, the
//! actor's `#[undelivered]` hook gets the casts that were waiting.
//!
//! The casts that are on their way meanwhile are kept too, up to 32 MiB. So a burst of casts can
//! leave a slow actor with much more work than its mailbox holds, and later calls wait behind it.
//! When 128 MiB of one session's casts wait, all its casts fail with
//! [`Overloaded`](crate::CastError::Overloaded), and its calls still pass.
//!
//! Calls have bounds too. Beyond 32 MiB of waiting calls for one actor, they fail with `Full`. A
//! session has at most 65,536 open calls for all actors together, and refuses further ones.
//!
//! # Processor time
//!
//! While calls or replies follow each other within [`BUSY_POLL`], a session polls its socket, and
//! its worker thread does not sleep. [`System::set_busy_poll`](crate::System::set_busy_poll) can
//! turn this polling off.
//!
//! # Virtual time
//!
//! The heartbeat of a session uses the real clock, so advancing tokio's paused clock does not end
//! an open session. But the paused clock does not wait for sockets: a call to another node may
//! reach its deadline before its reply comes. Test such calls in real time.
//!
//! # Security
//!
//! With the feature `tls`, both ends prove their identity by certificates, and all traffic is
//! encrypted: see `Tls`, `ListenOptions::tls` and `ConnectOptions::tls`. A [`PeerCheck`] decides
//! which nodes may connect. A listener without certificates binds to a loopback address only.
//!
//! # Implementation
//!
//! ```text
//! connect, listener   connecting and accepting
//! peer                looking up actors on another node
//! refs, node_table    refs in messages, and the sessions through which they reach their actors
//! streams/            the items of streams, and their flow control
//! by_key/             calls to a keyed actor, sent right behind the request that starts it
//! tick                a logical clock that sessions carry, for the cluster's archive of saves
//! driver/             the tasks of an open session, which deliver requests to mailboxes
//! transport/          the connection below a session: sockets, certificates, who may connect
//! protocol/           the rules of an open session                                       (pure)
//! wire/               frames and the handshake as bytes                                  (pure)
//! ```
//!
//! The pure modules read no clock and no socket. Programs do not need them, so they have no pages
//! here. The manual specifies the [wire format][wire].
//!
//! [wire]: https://docs.rs/crate/quorate/latest/source/docs/internals/wire-format.md

pub(crate) mod by_key;
mod connect;
mod driver;
mod listener;
pub(crate) mod node_table;
mod peer;
#[cfg_attr(not(feature = "mutations"), allow(unreachable_pub))]
mod protocol;
pub(crate) mod refs;
mod streams;
pub(crate) mod tick;
pub(crate) mod transport;
#[cfg_attr(not(feature = "mutations"), allow(unreachable_pub))]
pub(crate) mod wire;
pub use self::connect::{ConnectError, ConnectOptions};
pub use self::driver::busy_poll::BUSY_POLL;
pub use self::driver::open_session::{CLOSE_TIMEOUT, FLUSH_TIMEOUT};
pub use self::listener::{BindError, HANDSHAKES_MAX, ListenOptions, Listener, ServeError};
pub use self::node_table::SESSIONS_MAX;
pub use self::peer::{LOOKUP_TIMEOUT, LookupError, Peer};
pub use self::protocol::session::{CALLS_MAX, CloseReason, Heartbeat, LOOKUPS_MAX, MONITORS_MAX};
pub use self::transport::peer_check::{PeerCheck, PeerInfo};
#[cfg(feature = "tls")]
pub use self::transport::tls::{Pem, Tls, TlsError};
pub use self::wire::frame::{ARCHIVE_BYTES_MAX, DETAIL_BYTES_MAX, NAME_BYTES_MAX};
pub use self::wire::handshake::{HelloError, LABEL_BYTES_MAX};
pub use self::wire::outgoing::{ANSWER_BYTES_MAX, OUTGOING_BYTES_MAX};
#[cfg(not(feature = "mutations"))]
use self::{
    protocol::session,
    wire::{code, frame, handshake, incoming},
};
// The tests of the repository speak the protocol themselves.
#[cfg(feature = "mutations")]
#[doc(hidden)]
pub use self::{
    protocol::session,
    wire::{code, frame, handshake, incoming, outgoing},
};
