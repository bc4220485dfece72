//! [`Writer`]: writes the frames of a session to its connection, batch after batch.
//!
//! The session's writer task wakes when a frame is added to an empty batch, and writes all that is
//! there. But a sender that has filled a batch writes the batch itself. Otherwise a loop of casts
//! would fill the whole send buffer before the task runs, and the bytes would meanwhile drop out of
//! the processor's caches.
//!
//! Callers that were answered together tend to call again together. If all their calls left in one
//! write, each node would be idle while the other works. To avoid that, the first half of their
//! calls is written at once, and the peer handles those while this end makes the second half.
//!
//! A connection that has refused bytes wakes the task, whether the task or a sender was writing.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Instant;

use rkyv::util::AlignedVec;
use tokio::io::{AsyncWrite, WriteHalf};
use tokio::sync::Notify;
use tokio::task::coop;

use super::large_writes::{LargeWrites, SMALL_WRITE_BYTES};
use super::open_session::OpenSession;
use crate::remote::tick::{self, SharedTick};
use crate::remote::transport::socket::Connection;
use crate::runtime::lock::Mutex;

/// The fewest calls that are written early as a first half. Fewer are not worth an extra write.
const HALF_MIN: usize = 16;

/// The writing half of a session.
pub(super) struct Writer {
    /// `None` before the connection is open, and after its end.
    half: Mutex<Option<Half>>,
    /// Whether senders may write: the connection has taken all bytes so far.
    may_write: AtomicBool,
    /// Whether the last read had several frames, so that several tasks are about to send.
    expects_many: AtomicBool,
    /// Half the number of frames in the last read, if that read left no call waiting. Otherwise 0.
    first_half: AtomicUsize,
    work: Arc<Work>,
    waker: Waker,
}

/// Wakes the task: there are frames to write, or the connection takes bytes again.
#[derive(Default)]
struct Work(Notify);

impl Wake for Work {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.0.notify_one();
    }
}

struct Half {
    connection: WriteHalf<Connection>,
    batch: AlignedVec<16>,
    /// Length of the written part of `batch`.
    written: usize,
    large_writes: LargeWrites,
    tick: Option<SharedTick>,
    /// The last tick (value of the logical clock) that was sent to the peer.
    told_tick: u64,
}

impl Writer {
    pub(super) fn new() -> Self {
        let work = Arc::new(Work::default());
        Self {
            half: Mutex::new(None),
            may_write: AtomicBool::new(false),
            expects_many: AtomicBool::new(false),
            first_half: AtomicUsize::new(0),
            waker: Waker::from(Arc::clone(&work)),
            work,
        }
    }

    /// Tells the task that there are frames to write.
    pub(super) fn wake(&self) {
        self.work.0.notify_one();
    }

    /// Notes the number of frames in the last read, and whether calls still wait after it.
    pub(super) fn note_read(&self, frames: usize, has_calls: bool) {
        // Relaxed: a stale value costs only an extra write or an extra yield.
        self.expects_many.store(frames > 1, Ordering::Relaxed);
        let first_half = if has_calls { 0 } else { frames / 2 };
        self.first_half.store(first_half, Ordering::Relaxed);
    }

    /// Returns whether `calls`, the number of calls that await replies, has just reached half the
    /// number of callers that the last read has answered.
    pub(super) fn is_first_half(&self, calls: usize) -> bool {
        calls >= HALF_MIN && calls == self.first_half.load(Ordering::Relaxed)
    }

    /// Writes one batch on behalf of a sender, as far as the connection accepts it now. Does
    /// nothing while the connection accepts no bytes, or while another thread is writing.
    pub(super) fn write_batch(&self, session: &OpenSession) {
        // Relaxed: the lock orders the writes. A sender that reads an old value leaves its batch to
        // the task, or tries in vain.
        if !self.may_write.load(Ordering::Relaxed) {
            return;
        }
        let Some(mut half) = self.half.try_lock() else {
            return;
        };
        let Some(half) = &mut *half else { return };
        // Unconstrained, because a sender that never awaits soon uses up its task's coop budget.
        let write = coop::unconstrained(poll_fn(|_| self.poll(half, session, 1)));
        let written = pin!(write).poll(&mut Context::from_waker(&self.waker));
        if !matches!(written, Poll::Ready(Ok(()))) {
            // Leaves the rest to the writer task, which continues the write or gets the error.
            self.may_write.store(false, Ordering::Relaxed);
            self.wake();
        }
    }

    /// Writes until the session has ended, and then writes the remaining frames, up to a timeout.
    pub(super) async fn run(
        &self,
        session: &OpenSession,
        connection: WriteHalf<Connection>,
        tick: Option<SharedTick>,
    ) {
        *self.half.lock() = Some(Half {
            connection,
            batch: AlignedVec::new(),
            written: 0,
            large_writes: LargeWrites::default(),
            tick,
            told_tick: 0,
        });
        while session.is_open() && self.write_all(session).is_some() {
            self.work.0.notified().await;
            if self.expects_many.load(Ordering::Relaxed) {
                queue_again().await;
            }
        }
        tokio::select! {
            () = self.write_rest(session) => {}
            () = session.until_flushed() => {}
        }
        self.close();
    }

    /// Closes this half of the connection. Refs to the other node may outlive it.
    pub(super) fn close(&self) {
        *self.half.lock() = None;
    }

    /// Writes as much as the connection takes. `None` when it has failed or is closed.
    fn write_all(&self, session: &OpenSession) -> Option<Poll<()>> {
        let written = self.poll(self.half.lock().as_mut()?, session, usize::MAX);
        if let Poll::Ready(Err(error)) = written {
            tracing::debug!(
                target: "quorate::remote", peer = %session.peer(), error = error.to_string(), "a write failed"
            );
            // The reader ends the session, after the frames that have arrived.
            self.close();
            return None;
        }
        self.may_write.store(written.is_ready(), Ordering::Relaxed);
        Some(written.map(drop))
    }

    /// Writes the last frames of a session that has ended, and shuts the connection down.
    async fn write_rest(&self, session: &OpenSession) {
        while self.write_all(session) == Some(Poll::Pending) {
            self.work.0.notified().await;
        }
        let _ = poll_fn(|cx| match &mut *self.half.lock() {
            Some(half) => Pin::new(&mut half.connection).poll_shutdown(cx),
            None => Poll::Ready(Ok(())),
        })
        .await;
    }

    /// Writes what is left of a batch, and at most this number of further batches. When the
    /// connection takes no more, it will wake the task.
    fn poll(
        &self,
        half: &mut Half,
        session: &OpenSession,
        mut batches: usize,
    ) -> Poll<io::Result<()>> {
        let mut cx = Context::from_waker(&self.waker);
        let mut connection = Pin::new(&mut half.connection);
        loop {
            if half.written == half.batch.len() {
                // TLS keeps what did not fit into the socket until it is told to flush.
                ready!(connection.as_mut().poll_flush(&mut cx))?;
                if batches == 0 {
                    return Poll::Ready(Ok(()));
                }
                batches -= 1;
                half.batch = session.outgoing().take(std::mem::take(&mut half.batch));
                half.written = 0;
                if half.batch.len() > SMALL_WRITE_BYTES {
                    half.large_writes.handle_write(Instant::now());
                } else if half.batch.is_empty() {
                    if half.large_writes.handle_idle(Instant::now) {
                        half.batch = AlignedVec::new();
                        session.outgoing().free_buffer();
                    }
                    return Poll::Ready(Ok(()));
                }
                // The tick is read after the batch was taken, so it is at least as high as it was
                // when any of these frames was appended.
                let tick = half.tick.as_ref().map_or(0, SharedTick::get);
                if std::mem::replace(&mut half.told_tick, tick) != tick {
                    (session.outgoing()).put_before(&tick::frame_of(tick), &mut half.batch);
                }
            }
            let rest = &half.batch[half.written..];
            let count = ready!(connection.as_mut().poll_write(&mut cx, rest))?;
            if count == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            half.written += count;
            session.handle_written();
            {
                let mut outgoing = session.outgoing();
                outgoing.written(count);
                session.metrics.set_queued(outgoing.waiting_bytes());
            }
            session.metrics.sent.increment(count as u64);
            session.written.notify_waiters();
        }
    }
}

/// Lets the other ready tasks of this thread run first. Tokio runs a just-woken task next, so each
/// sender would otherwise cause a separate write. Unlike `yield_now`, this does not poll the
/// sockets.
async fn queue_again() {
    let mut is_queued = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut is_queued, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
