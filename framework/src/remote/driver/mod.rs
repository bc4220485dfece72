//! Drives one open session over a TCP connection: one task reads, one task writes. Decides nothing.
//!
//! ```text
//! receiving   socket -> Incoming -> Session -> Action -> a mailbox, a waiting caller or a watcher
//! sending     refs, reply ports and the reader task -> Outgoing -> socket
//! ```
//!
//! ```text
//! reader, writer               the two tasks
//! open_session, session_link   the parts of a session that refs share with these tasks
//! handles                      the types of the callers and watchers that a `Session` stores
//! watches                      the peer's monitors, and its permits to cast
//! delivery, ended_sessions     requests on their way to mailboxes, also after a session's end
//! behind_casts                 the `Down`s and permits that wait behind such requests
//! guarded                      checks the requests of a peer with limited rights
//! schemas                      the signatures of methods, which the two ends tell each other
//! busy_poll                    whether a reader polls before its thread sleeps             (pure)
//! large_writes                 when the send buffers that a large write has grown are freed
//! ```

mod behind_casts;
pub(super) mod busy_poll;
pub(super) mod delivery;
pub(super) mod ended_sessions;
mod guarded;
mod handles;
mod large_writes;
pub(super) mod open_session;
pub(super) mod reader;
pub(super) mod schemas;
pub(super) mod session_link;
pub(super) mod watches;
mod writer;

use std::io;
use std::sync::Arc;
use std::task::Poll;
use std::time::Instant;

use tokio::io::{AsyncReadExt, ReadHalf};
use tokio::task::JoinHandle;

use self::open_session::{FLUSH_TIMEOUT, OpenSession};
use self::reader::Reader;
use super::incoming::Incoming;
use super::session::{CloseReason, Heartbeat};
use super::transport::peer_check::SessionTerms;
use super::transport::socket::Connection;
use crate::actor::system::System;
use crate::header::monitor::{MonitorId, Watcher};
use crate::id::NodeId;
use crate::runtime::erased::{BoxFuture, erased};

/// A connection after its handshake, with the terms of its session.
pub(super) type Handshaken = (Connection, SessionTerms);

/// Opens a session on the system's runtime. Frames that are sent before there is a `connection`
/// wait in the session's buffer.
///
/// The session ends with the system at the latest. `permit` is dropped when the connection is
/// closed.
pub(crate) fn open<P: Send + 'static>(
    system: &System,
    peer: NodeId,
    heartbeat: Heartbeat,
    connection: impl Future<Output = io::Result<Handshaken>> + Send + 'static,
    permit: P,
) -> Arc<OpenSession> {
    let session = OpenSession::new(peer, heartbeat, Instant::now());
    let opened = Arc::clone(&session);
    let (system, running) = (system.clone(), system.nodes().count_driver());
    system.runtime().clone().spawn(erased(async move {
        // Closes the session even if the runtime drops this task. Otherwise callers would wait on a
        // session that nothing drives.
        let _closes = CloseOnDrop(Arc::clone(&session));
        let connected = tokio::select! {
            connected = connection => connected,
            () = session.until_flushed() => {
                log_unconfirmed(&session);
                Err(io::ErrorKind::TimedOut.into())
            }
        };
        let attached = connected.and_then(|(mut connection, terms)| {
            session.set_guard(terms.guard);
            connection.attach()?;
            Ok((connection, terms.withdrawn))
        });
        match attached {
            Ok((connection, withdrawn)) => {
                session.session().handle_bytes(Instant::now());
                let ends = [connection.untrusted(), withdrawn];
                let close_untrusted = async {
                    first_of(ends).await;
                    session.close(CloseReason::Untrusted);
                    // Stays pending, so that `drive` can write the goodbye and end the `select!`.
                    std::future::pending::<()>().await;
                };
                tokio::select! {
                    () = drive(Arc::clone(&session), connection, system) => {}
                    () = close_untrusted => {}
                }
            }
            Err(_) => session.close_unconnected(),
        }
        drop((permit, running));
    }));
    opened
}

/// Completes when any of the given futures does, and never if both are `None`.
fn first_of(mut ends: [Option<BoxFuture<'static, ()>>; 2]) -> impl Future<Output = ()> {
    std::future::poll_fn(move |task| {
        let mut polled = ends.iter_mut().flatten().map(|it| it.as_mut().poll(task));
        polled.find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
}

/// Reads and writes until the session ends, then flushes what is left.
async fn drive(session: Arc<OpenSession>, connection: Connection, system: System) {
    let mut incoming = Incoming::new();
    if connection.is_protected() {
        session.outgoing().protect();
        incoming.protect();
    }
    let (reading, writing) = tokio::io::split(connection);
    let (written, tick) = (Arc::clone(&session), system.nodes().tick.get().cloned());
    let writer = tokio::spawn(erased(async move {
        written.writer.run(&written, writing, tick).await;
    }));
    let (monitor, watcher) = (MonitorId::next(), Arc::clone(&session));
    let root = system.root().header();
    root.monitor(Watcher::new(monitor, move |_| watcher.end_with_system()));
    let mut reader = Reader::new(Arc::clone(&session), system.clone(), incoming);
    let _demonitors = DemonitorOnDrop(system.clone(), monitor);
    let reading = system.receiving(reader.read(reading)).await;
    // Another thread may be closing the session, and may not have set the reason yet. `reader.end`
    // needs the reason to know whether the end is orderly.
    session.until_closed().await;
    reader.end();
    let is_confirmed = tokio::select! {
        is_confirmed = flush(reading, writer) => is_confirmed,
        () = session.until_flushed() => false,
    };
    if !is_confirmed {
        log_unconfirmed(&session);
    }
}

/// Waits for the writer, and returns whether the peer has closed its half of the connection too,
/// which it does when it has read the goodbye.
///
/// Reads and drops what the peer still sends. A socket that is closed with unread bytes resets the
/// connection, and the peer would not see the last frames.
async fn flush(mut reading: ReadHalf<Connection>, mut writer: JoinHandle<()>) -> bool {
    // On the heap, because an array would enlarge the task of every session for its whole life.
    let mut scratch = vec![0; 4096];
    let mut is_written = false;
    let is_confirmed = loop {
        tokio::select! {
            biased;
            read = reading.read(&mut scratch) => match read {
                Ok(1..) => {}
                end => break end.is_ok(),
            },
            // The result is ignored: if the writer has panicked, the panic hook has reported it.
            _ = &mut writer, if !is_written => is_written = true,
            () = tokio::time::sleep(FLUSH_TIMEOUT), if is_written => break false,
        }
    };
    if !is_written {
        let _ = writer.await;
    }
    is_confirmed
}

/// Warns that the last messages may be lost, if this end has closed the session. Any other end of a
/// session needs no warning, because callers and monitors learn that the node is down.
fn log_unconfirmed(session: &OpenSession) {
    if session.has_closed_itself() {
        let unwritten_bytes = session.outgoing().waiting_bytes();
        tracing::warn!(
            target: "quorate::remote", peer = %session.peer(), unwritten_bytes,
            "the other node did not confirm the end of a session in time, so the last casts and \
             replies to it may be lost; check that node and the network"
        );
    }
}

struct CloseOnDrop(Arc<OpenSession>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close(CloseReason::Disconnected);
        self.0.writer.close();
    }
}

/// Removes the monitor on the system's root supervisor when dropped.
struct DemonitorOnDrop(System, MonitorId);

impl Drop for DemonitorOnDrop {
    fn drop(&mut self) {
        self.0.root().header().demonitor(self.1);
    }
}
