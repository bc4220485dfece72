//! [`OpenSession`]: the state of one session that refs, reply ports and the session's tasks share.
//!
//! It has two locks: one for the pure [`Session`], one for the batch of outgoing frames. They are
//! never held together, nor across an await. An open session ends once, by [`OpenSession::close`],
//! from either side. When `close` returns, every caller, lookup and watcher has its answer.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock, Weak};
use std::task::Waker;
use std::time::{Duration, Instant};

use rkyv::util::AlignedVec;
use tokio::sync::{Notify, watch};

use super::handles::DriverHandles;
use super::writer::Writer;
use crate::actor::request::guard::{GuardedPeer, SessionGuard};
use crate::actor::request::node_link::{Answer, Encode, ReplySender, RequestId, SendError};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::header::exit::ExitReason;
use crate::header::monitor::Watcher;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::form::Form;
use crate::message::{EncodeError, FrameBuf, TooLong};
use crate::metrics::SessionMetrics;
use crate::remote::protocol::flow::{Credit, NoCredit};
use crate::remote::protocol::session::{NotEntered, Session};
use crate::remote::streams::{self, SessionStreams};
use crate::remote::wire::convert;
use crate::remote::wire::frame::{Frame, Outcome, Reply, RequestHead};
use crate::remote::wire::header::{ARCHIVE_BYTES_MAX, BODY_BYTES_MAX};
use crate::remote::wire::outgoing::{AppendError, BATCH_BYTES, OUTGOING_BYTES_MAX, Outgoing};
use crate::remote::{CloseReason, Heartbeat};
use crate::runtime::lock::Mutex;

/// The longest time that an end waits for a silent peer after writing its own last frame. If the
/// session has failed, it is also the longest time for writing the last frames.
pub const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest time for delivering the last frames of a session that this end closes in order.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest archive (encoded message) that is written straight into the batch. Encoding that
/// much keeps the batch locked for some microseconds.
const IN_BATCH_BYTES_MAX: usize = 4 * BATCH_BYTES;

/// One open session.
pub(crate) struct OpenSession {
    peer: NodeId,
    guarded: OnceLock<Arc<GuardedPeer>>,
    session: Mutex<Session<DriverHandles>>,
    outgoing: Mutex<Outgoing>,
    pub(super) writer: Writer,
    pub(crate) streams: SessionStreams,
    pub(super) metrics: SessionMetrics,
    /// Wakes senders that wait for room: bytes were written, or the session has got credit.
    pub(crate) written: Notify,
    /// Wakes the reader when the session or its system has ended. Also wakes it after a write to an
    /// idle session, because the next ping is then due sooner.
    pub(super) changed: Notify,
    has_system_ended: AtomicBool,
    has_failed_to_connect: AtomicBool,
    /// False from just before `ended` is set. Each message reads this, because reading `ended`
    /// takes a lock.
    is_open: AtomicBool,
    /// The reason for the end, once the session has ended.
    ended: watch::Sender<Option<CloseReason>>,
}

/// The fields of a frame that precede its archive (the encoded arguments or reply).
pub(super) enum Head {
    Request(RequestHead),
    Reply(Reply),
}

impl OpenSession {
    pub(crate) fn new(peer: NodeId, heartbeat: Heartbeat, now: Instant) -> Arc<Self> {
        Arc::new_cyclic(|session| Self {
            metrics: SessionMetrics::new(&peer.name),
            peer,
            guarded: OnceLock::new(),
            session: Mutex::new(Session::new(now, heartbeat)),
            outgoing: Mutex::new(Outgoing::new()),
            writer: Writer::new(),
            streams: SessionStreams::new(Weak::clone(session)),
            written: Notify::new(),
            changed: Notify::new(),
            has_system_ended: AtomicBool::new(false),
            has_failed_to_connect: AtomicBool::new(false),
            is_open: AtomicBool::new(true),
            ended: watch::Sender::new(None),
        })
    }

    pub(crate) fn peer(&self) -> &NodeId {
        &self.peer
    }

    /// Sets the guard, before the first frame is read.
    pub(super) fn set_guard(&self, guard: Option<Arc<dyn SessionGuard>>) {
        if let Some(guard) = guard {
            let node = self.peer.clone();
            (self.guarded).get_or_init(|| Arc::new(GuardedPeer { node, guard }));
        }
    }

    pub(crate) fn session(&self) -> MutexGuard<'_, Session<DriverHandles>> {
        self.session.lock()
    }

    /// Locks the batch. If a user's serialiser panics under this lock, the batch stays valid.
    pub(crate) fn outgoing(&self) -> MutexGuard<'_, Outgoing> {
        self.outgoing.lock()
    }

    pub(crate) fn is_open(&self) -> bool {
        // Relaxed: the flag changes under the lock of `outgoing`, where a cast reads it.
        self.is_open.load(Ordering::Relaxed)
    }

    pub(crate) fn ended(&self) -> watch::Receiver<Option<CloseReason>> {
        self.ended.subscribe()
    }

    /// Returns a future that completes when the session has ended.
    pub(crate) fn until_closed(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut ended = self.ended();
        async move {
            let _ = ended.wait_for(Option::is_some).await;
        }
    }

    /// Returns whether this end has closed the session in order, and so owes the peer the messages
    /// that it has accepted.
    pub(super) fn has_closed_itself(&self) -> bool {
        let reason = self.ended.borrow();
        matches!(*reason, Some(CloseReason::Closed | CloseReason::Shutdown))
    }

    /// Waits until the session has ended and the time for its last frames has passed.
    pub(super) async fn until_flushed(&self) {
        self.until_closed().await;
        let timeout = if self.has_closed_itself() {
            CLOSE_TIMEOUT
        } else {
            FLUSH_TIMEOUT
        };
        tokio::time::sleep(timeout).await;
    }

    /// Returns whether the session has ended, because either end has closed it in order.
    pub(super) fn has_ended_in_order(&self) -> bool {
        (self.ended.borrow().as_ref()).is_some_and(CloseReason::is_orderly)
    }

    /// Waits until the session has room for a cast: see
    /// [`Peer::ready`](crate::remote::Peer::ready).
    pub(crate) async fn ready(&self) {
        let mut waiting_bytes_max = OUTGOING_BYTES_MAX - 1;
        loop {
            let mut written = std::pin::pin!(self.written.notified());
            written.as_mut().enable();
            let has_room = {
                let outgoing = self.outgoing();
                outgoing.waiting_bytes() <= waiting_bytes_max
                    && outgoing.credits.has_session_credit()
            };
            if has_room || !self.is_open() {
                return;
            }
            // Having waited once, waits until the buffer is half empty. With room for only one
            // message, the sender would have to wait again at once.
            waiting_bytes_max = OUTGOING_BYTES_MAX / 2;
            written.await;
        }
    }

    /// Takes a credit of the peer, and wakes the senders that have waited for it.
    pub(super) fn handle_credit(&self, credit: Credit) {
        let waiters = self.outgoing().credits.handle_credit(credit);
        waiters.into_iter().for_each(Waker::wake);
        if let Credit::Session { .. } = credit {
            self.written.notify_waiters();
        }
    }

    /// Tells the reader to end the session with a goodbye.
    pub(super) fn end_with_system(&self) {
        // Relaxed: the notification orders the store before the reader's next load.
        self.has_system_ended.store(true, Ordering::Relaxed);
        self.changed.notify_one();
    }

    pub(super) fn has_system_ended(&self) -> bool {
        self.has_system_ended.load(Ordering::Relaxed)
    }

    /// Ends a session that will never have a connection.
    pub(super) fn close_unconnected(&self) {
        // Relaxed: a caller loads the flag after it gets its answer from `close`, and sending that
        // answer orders this store before the load.
        self.has_failed_to_connect.store(true, Ordering::Relaxed);
        self.close(CloseReason::Disconnected);
    }

    pub(super) fn has_failed_to_connect(&self) -> bool {
        self.has_failed_to_connect.load(Ordering::Relaxed)
    }

    /// Notes that the connection has taken bytes.
    pub(super) fn handle_written(&self) {
        let mut session = self.session();
        if session.is_idle() {
            self.changed.notify_one();
        }
        session.handle_written(Instant::now());
    }

    /// Appends a frame that the peer must not miss. Closes the session when there is no room: the
    /// peer does not read.
    pub(crate) fn send_frame(&self, frame: &Frame) {
        if self.append(|outgoing| outgoing.frame(frame)).is_err() {
            self.close(CloseReason::Overloaded);
        }
    }

    /// Ends the session, unless it has already ended; the first reason counts. When this returns,
    /// every waiting caller, lookup and watcher has its answer.
    pub(crate) fn close(&self, reason: CloseReason) {
        self.close_with(reason.goodbye(), reason);
    }

    /// As [`close`](Self::close), with this goodbye.
    pub(super) fn close_with(&self, goodbye: Option<Outcome>, reason: CloseReason) {
        for watcher in self.close_but_watchers(goodbye, reason) {
            watcher.fire(ExitReason::NodeDown);
        }
    }

    /// As [`close_with`](Self::close_with), but returns the watchers, which the caller must fire.
    pub(super) fn close_but_watchers(
        &self,
        goodbye: Option<Outcome>,
        reason: CloseReason,
    ) -> Vec<Watcher> {
        let (unread, left) = {
            let mut session = self.session();
            if session.is_closed() {
                return Vec::new();
            }
            let unread = reason.last_call().map(|last| session.take_unread(last));
            (unread.unwrap_or_default(), session.close())
        };
        tracing::debug!(target: "quorate::remote", peer = %self.peer, reason = reason.to_string(), "a session ended");
        let goodbye = goodbye.map(|outcome| Frame::Goodbye { outcome });
        let mut waiters = Vec::new();
        // Clears `is_open` and appends the goodbye under one lock, so that no cast is accepted
        // after the goodbye. If the goodbye does not fit, the peer is not reading, and would not
        // see it.
        let _ = self.append(|outgoing| {
            self.is_open.store(false, Ordering::Relaxed);
            waiters.extend(outgoing.credits.lift_all());
            goodbye.as_ref().map_or(Ok(()), |it| outgoing.frame(it))
        });
        waiters.into_iter().for_each(Waker::wake);
        self.ended.send_replace(Some(reason));
        self.written.notify_waiters();
        self.changed.notify_one();
        self.writer.wake();
        for caller in unread {
            let _ = caller.send(Err(Failure::Refused(Refusal::Gone)));
        }
        for caller in left.callers {
            let _ = caller.send(Err(Failure::Lost(CallError::NodeDown)));
        }
        for seeker in left.seekers {
            let _ = seeker.send(Err(None));
        }
        for watch in left.watches {
            watch.endpoint.demonitor(watch.id);
        }
        left.watchers.into_iter().map(|it| it.watcher).collect()
    }

    /// Sends the `Down` for a local actor that has ended.
    pub(crate) fn send_down(&self, monitor: u64, reason: &ExitReason) {
        let frame = self.session().downed(monitor, convert::outcome(reason));
        if let Some(frame) = frame {
            self.send_frame(&frame);
        }
    }

    /// Returns the number of a new call, and how many calls wait with it.
    pub(super) fn enter_call(&self, caller: ReplySender) -> Result<(u64, usize), SendError> {
        let mut session = self.session();
        match session.call(caller) {
            Ok(request) => Ok((request, session.waiting_calls())),
            Err((NotEntered::Full, _)) => Err(SendError::Overloaded),
            Err((NotEntered::Closed, _)) => Err(SendError::Down),
        }
    }

    /// Appends a request or a reply whose archive `encode` writes.
    ///
    /// A short archive is written straight into the batch, and so under its lock. A long one is
    /// written to a buffer of its own first, so that other senders do not wait for it.
    pub(super) fn send_archive(&self, head: &Head, encode: Encode<'_>) -> Result<(), SendError> {
        let in_batch =
            |bytes: &mut AlignedVec<16>| encode(&mut FrameBuf::new(bytes, IN_BATCH_BYTES_MAX));
        match self.append_archive(head, true, in_batch) {
            Err(SendError::Encode(error)) if error.too_long().is_some() => {}
            appended => return appended,
        }
        let mut archive = AlignedVec::new();
        Form::Message
            .scope(|| encode(&mut FrameBuf::new(&mut archive, ARCHIVE_BYTES_MAX)))
            .map_err(SendError::Encode)?;
        self.append_archive(head, false, |bytes| {
            bytes.extend_from_slice(&archive);
            Ok(())
        })
    }

    /// Appends a request or a reply, and charges a cast to the flow-control credit. A short cast
    /// may share a frame with the casts before it.
    #[inline]
    fn append_archive(
        &self,
        head: &Head,
        is_short: bool,
        mut write: impl FnMut(&mut AlignedVec<16>) -> Result<(), EncodeError>,
    ) -> Result<(), SendError> {
        self.append(|outgoing| {
            let head = match head {
                Head::Reply(head) => return Ok(outgoing.reply(head, &mut write)?),
                Head::Request(head) if head.request > 0 => {
                    return Ok(outgoing.request(head, &mut write)?);
                }
                Head::Request(cast) => cast,
            };
            if !self.is_open() {
                return Err(SendError::Down);
            }
            outgoing.credits.check(head.target)?;
            let mut length = 0;
            let measured = |bytes: &mut AlignedVec<16>| {
                let start = bytes.len();
                write(bytes).map(|()| length = bytes.len() - start)
            };
            if is_short {
                outgoing.short_request(head, measured)?;
            } else {
                outgoing.request(head, measured)?;
            }
            outgoing.credits.spend(head.target, length);
            Ok(())
        })
    }

    pub(crate) fn append<E>(
        &self,
        append: impl FnOnce(&mut Outgoing) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut outgoing = self.outgoing();
        let was_empty = outgoing.is_empty();
        Form::Message.scope(|| append(&mut outgoing))?;
        let is_batch = outgoing.has_batch();
        if is_batch {
            self.metrics.set_queued(outgoing.waiting_bytes());
        }
        drop(outgoing);
        if was_empty {
            self.writer.wake();
        }
        if is_batch {
            self.writer.write_batch(self);
        }
        Ok(())
    }
}

impl From<NoCredit> for SendError {
    fn from(no_credit: NoCredit) -> Self {
        match no_credit {
            NoCredit::Actor => Self::Full,
            NoCredit::Session => Self::Overloaded,
        }
    }
}

impl From<AppendError<EncodeError>> for SendError {
    fn from(error: AppendError<EncodeError>) -> Self {
        match error {
            AppendError::Overloaded => Self::Overloaded,
            AppendError::TooLong { length } => Self::Encode(EncodeError::from(TooLong {
                length,
                length_max: BODY_BYTES_MAX,
            })),
            AppendError::Encode(error) => Self::Encode(error),
        }
    }
}

impl Answer for OpenSession {
    fn node(&self) -> Option<&NodeId> {
        Some(&self.peer)
    }

    fn guarded(&self) -> Option<&Arc<GuardedPeer>> {
        self.guarded.get()
    }

    fn reply(&self, id: RequestId, token: FencingToken, encode: Encode<'_>) {
        let head = Head::Reply(Reply {
            request: id.0,
            singleton: token.singleton,
            epoch: token.epoch,
        });
        let error = match streams::with_copies(self, || self.send_archive(&head, encode)) {
            // A caller whose session has ended knows that already.
            Ok(()) | Err(SendError::Down | SendError::Gone) => return,
            Err(SendError::Full | SendError::Overloaded) => CallError::Overloaded,
            Err(SendError::Encode(error)) => CallError::reply_not_encoded(&error),
        };
        self.fail(id, Failure::Lost(error));
    }

    fn fail(&self, id: RequestId, failure: Failure) {
        if self.is_open() {
            self.send_frame(&Frame::Refusal(convert::refused(id.0, 0, 0, &failure)));
        }
    }
}
