//! Sends *copies* of a stream's first items right behind the reply that contains the stream. The
//! reader then gets them without waiting for the round trip of its *claim*, the request with which
//! it starts to read (S17).
//!
//! The items also stay in their queue. If the claim comes through the same session, the copied
//! items are skipped. Any other reader gets all items.

use std::cell::Cell;
use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rkyv::util::AlignedVec;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::batch::{self, RunLength};
use super::offers::OfferedStream;
use super::{COPIES_END, COPY, cast, sending};
use crate::message::schema::OwnSchema;
use crate::message::shape;
use crate::remote::driver::open_session::OpenSession;
use crate::runtime::erased::erased;

/// The limit on the *cost* of one stream's copies: their size in bytes, plus an overhead for each.
pub(super) const STREAM_BYTES_MAX: usize = 64 << 10;
/// The most that the copies of all unclaimed streams of a session may cost.
pub(super) const SESSION_BYTES_MAX: usize = 4 << 20;
/// The number of bytes that precede the items in a copy: the hash of the items' schema, padded with
/// zeros.
pub(super) const HEAD_BYTES: usize = 16;

thread_local! {
    /// Says whether this thread is archiving a reply. It is a thread-local because rkyv's traits
    /// have no parameter through which a stream could report that it is part of a reply.
    static REPLY: Cell<Reply> = const { Cell::new(Reply::None) };
    /// The stream of [`Reply::WithStream`]. It is kept apart from `REPLY`, so that replies without
    /// a stream do not pay for a thread-local with a destructor.
    static STREAM: Cell<Option<(u64, Arc<dyn OfferedStream>)>> = const { Cell::new(None) };
}

/// The reply that this thread archives.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reply {
    None,
    Plain,
    WithStream,
}

/// The cost of the copies that a session's peer keeps.
#[derive(Default)]
pub(super) struct CopiedBytes(AtomicUsize);

/// The task that copies the items of one stream. Dropping this ends the task.
pub(super) struct Copying {
    session: Arc<OpenSession>,
    stop: oneshot::Sender<()>,
    /// Returns the number of items that it has sent.
    task: JoinHandle<usize>,
}

/// The state of the task that sends copies. Dropping it tells the peer to drop unclaimed copies.
struct Copier {
    stream: Arc<dyn OfferedStream>,
    session: Arc<OpenSession>,
    number: u64,
    items: usize,
    cost: usize,
}

/// Sends a reply by calling `send`. If the reply contains streams, starts to send copies for the
/// first of them.
#[inline]
pub(in crate::remote) fn with_copies<E>(
    session: &OpenSession,
    send: impl FnOnce() -> Result<(), E>,
) -> Result<(), E> {
    REPLY.set(Reply::Plain);
    let sent = send();
    if REPLY.replace(Reply::None) == Reply::WithStream {
        begin(session, sent.is_ok());
    }
    sent
}

/// Notes that a stream is being archived.
pub(super) fn note_offer(number: u64, stream: Arc<dyn OfferedStream>) {
    if REPLY.get() == Reply::Plain && STREAM.try_with(|it| it.set(Some((number, stream)))).is_ok() {
        REPLY.set(Reply::WithStream);
    }
}

/// Returns the hash by which a reader recognises whether copies have its own item type.
pub(super) fn hash_of(schema: &OwnSchema) -> u64 {
    shape::start(&schema.text)
}

#[cold]
fn begin(session: &OpenSession, is_sent: bool) {
    let (stream, streams) = (STREAM.take(), &session.streams);
    let session = streams.session.upgrade().filter(|_| is_sent);
    let Some(((number, stream), session)) = stream.zip(session) else {
        return;
    };
    let system = stream.producer().system.clone();
    system.nodes().offers.copy(number, || {
        let (stop, stopped) = oneshot::channel();
        let copier = Copier {
            stream,
            session: Arc::clone(&session),
            number,
            items: 0,
            cost: 0,
        };
        let task = system.runtime().spawn(erased(copier.run(stopped)));
        Copying {
            session,
            stop,
            task,
        }
    });
}

impl Copying {
    /// Ends the task, and returns the number of items that it has sent through `session`. `None` if
    /// the archiving of an item has panicked.
    pub(super) async fn end(self, session: &Arc<OpenSession>) -> Option<usize> {
        drop(self.stop);
        let items = self.task.await.ok()?;
        Some(if Arc::ptr_eq(&self.session, session) {
            items
        } else {
            0
        })
    }
}

impl Copier {
    async fn run(mut self, stopped: oneshot::Receiver<()>) -> usize {
        let closed = self.session.until_closed();
        // Stays pending after the last copy, because ending would tell the peer to drop its copies
        // while the stream can still be claimed.
        let copying = async {
            while self.send_next().await {}
            pending::<()>().await;
        };
        tokio::select! {
            biased;
            _ = stopped => {}
            () = closed => {}
            () = copying => {}
        }
        self.items
    }

    /// Sends the next items as soon as there are any. Returns false if no further copy may follow.
    async fn send_next(&mut self) -> bool {
        let mut copy = AlignedVec::new();
        copy.extend_from_slice(&u128::from(hash_of(self.stream.schema())).to_le_bytes());
        let room = (STREAM_BYTES_MAX - self.cost).saturating_sub(batch::cost(2 * HEAD_BYTES));
        let count = poll_fn(|task| {
            self.stream.poll_copy(task, self.items, &mut |items| {
                RunLength::new()
                    .push(&mut copy, (items, 0), room)
                    .unwrap_or(0)
            })
        });
        let count = count.await;
        let cost = batch::cost(copy.len());
        if count == 0 || !self.session.streams.copied.take(cost) {
            return false;
        }
        self.cost += cost;
        sending::send_items(&self.session, &*self.stream, (COPY, self.number), &copy).await;
        self.items += count;
        true
    }
}

impl Drop for Copier {
    fn drop(&mut self) {
        if self.cost > 0 {
            cast(&self.session, COPIES_END, self.number, &[]);
            // Release: pairs with the Acquire in `take`, so that no copy that uses the freed room
            // is sent before the `COPIES_END` above.
            (self.session.streams.copied.0).fetch_sub(self.cost, Ordering::Release);
        }
    }
}

impl CopiedBytes {
    fn take(&self, cost: usize) -> bool {
        let added = |used: usize| Some(used + cost).filter(|it| *it <= SESSION_BYTES_MAX);
        self.0
            .fetch_update(Ordering::Acquire, Ordering::Relaxed, added)
            .is_ok()
    }
}
