//! The task that sends a stream's items from its actor's node to a remote reader. It starts when
//! the reader *claims* the stream, and sends as many bytes as the reader has given *credit* for.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};

use rkyv::util::AlignedVec;
use tokio::sync::watch;
use tokio::task::coop::consume_budget;

use super::batch::{self, ITEM_BYTES_MAX, Items, RUN_BYTES_MAX, RunLength};
use super::copies::Copying;
use super::offers::OfferedStream;
use super::{BATCH, LIMITED_BATCH, LIMITED_RUNS, RUNS, SESSION_STREAMS_MAX, cast_head, window};
use crate::actor::request::node_link::{Encode, RequestId, archived};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::stream::{StreamEnd, StreamError};
use crate::actor::system::System;
use crate::lease::fencing::FencingToken;
use crate::message::schema::{Conversion, Layout, Mismatch};
use crate::message::{Body, EncodeError};
use crate::remote::driver::open_session::OpenSession;
use crate::remote::wire::frame::{Reply, RequestHead};
use crate::remote::wire::outgoing::{AppendError, Outgoing};
use crate::runtime::erased::erased;
use crate::runtime::lock::Mutex;

/// Streams pause while the send buffer has this many bytes of stream items, because more would
/// delay the calls that queue behind them.
const BUFFERED_BYTES_MAX: usize = 512 << 10;

/// A producer that had this many items ready is likely to have more at once. Yielding once to wait
/// for them saves a write.
const BURST_ITEMS_MIN: usize = 16;

/// The streams that this end of a session sends.
#[derive(Default)]
pub(super) struct SentStreams {
    /// All credit that each stream has got so far. Removing an entry cancels its stream.
    granted: Mutex<BTreeMap<u64, watch::Sender<u64>>>,
    /// The lock is fair, so all streams get their share of the send buffer.
    buffered: tokio::sync::Mutex<Buffered>,
}

/// The frames of streams in the send buffer.
#[derive(Default)]
struct Buffered {
    /// The offset of each frame's end in the connection, and its length.
    frames: VecDeque<(u64, usize)>,
    bytes: usize,
}

/// A claimed stream. Dropping this cancels it.
struct Transfer {
    stream: Arc<dyn OfferedStream>,
    session: Arc<OpenSession>,
    number: u64,
    /// Set if the reader has another version of the items' type.
    conversion: Option<Conversion>,
    /// Set unless each item needs an archive of its own.
    runs: Option<RunLength>,
    /// The number of items at the head of the queue that were already sent ahead of the claim.
    copied: usize,
    /// The length of the last batch. The next one is likely to need as much memory.
    last_length: usize,
}

impl SentStreams {
    pub(super) fn grant(&self, number: u64, bytes: u32) {
        if let Some(granted) = self.granted.lock().get(&number) {
            granted.send_modify(|it| *it = it.saturating_add(bytes.into()));
        }
    }

    pub(super) fn remove(&self, number: u64) {
        self.granted.lock().remove(&number);
    }

    fn add(&self, number: u64) -> Option<watch::Receiver<u64>> {
        let (mut all, first) = (
            self.granted.lock(),
            watch::Sender::new(window::FIRST_BYTES as u64),
        );
        (all.len() < SESSION_STREAMS_MAX).then(|| all.entry(number).or_insert(first).subscribe())
    }
}

/// Handles a claim, which has the reader's schema of the items.
pub(super) fn begin(
    session: &Arc<OpenSession>,
    system: &System,
    head: &RequestHead,
    schema: &[u8],
) {
    let (number, request) = (head.target, head.request);
    let mut port = RemotePort::new(Arc::clone(session) as _, RequestId(request));
    let Some((stream, copying)) = system.nodes().offers.claim(number) else {
        return port.fail(Failure::Refused(Refusal::Gone));
    };
    let mut transfer = Transfer {
        stream,
        session: Arc::clone(session),
        number,
        conversion: None,
        runs: Some(RunLength::new()),
        copied: 0,
        last_length: 0,
    };
    let granted = transfer
        .compare(schema)
        .and_then(|()| session.streams.sent.add(number).ok_or(StreamError::TooMany));
    let mut granted = match granted {
        Ok(granted) => granted,
        Err(error) => return port.fail(failure(error)),
    };
    tokio::spawn(erased(async move {
        let closed = transfer.session.until_closed();
        let sending = transfer.run(request, granted.clone(), copying);
        tokio::select! {
            biased;
            _ = granted.wait_for(|_| false) => {}
            () = closed => {}
            end = sending => if let Err(error) = end {
                port.fail(failure(error));
            }
        }
        port.defuse();
    }));
}

impl Transfer {
    fn compare(&mut self, reader: &[u8]) -> Result<(), StreamError> {
        let own = self.stream.schema();
        if own.text.as_bytes() != reader {
            let reader = Layout::parse(&String::from_utf8_lossy(reader));
            let conversion = reader.and_then(|it| Conversion::between(&own.layout, &it));
            self.conversion = Some(conversion.map_err(|why| self.report(why))?);
            self.runs = None;
        }
        Ok(())
    }

    /// Sends all items, and the reply to the claim if the stream is complete.
    async fn run(
        &mut self,
        request: u64,
        mut granted: watch::Receiver<u64>,
        copying: Option<Copying>,
    ) -> StreamEnd {
        if let Some(copying) = copying {
            let copied = copying
                .end(&self.session)
                .await
                .ok_or(StreamError::Abandoned)?;
            // A reader of another type has ignored the copies.
            self.copied = if self.conversion.is_none() { copied } else { 0 };
        }
        let mut spent = 0;
        loop {
            granted
                .wait_for(|it| *it > spent)
                .await
                .map_err(|_| StreamError::Abandoned)?;
            let mut items = AlignedVec::new();
            let end = poll_fn(|task| {
                let length = (*granted.borrow() - spent).min(batch::FULL_BYTES as u64);
                self.poll_batch(&mut items, length as usize, task)
            })
            .await;
            if !items.is_empty() {
                spent += batch::cost(items.len()) as u64;
                self.last_length = items.len().min(2 * batch::FULL_BYTES);
                let kind = match (self.runs.is_some(), spent < *granted.borrow()) {
                    (true, true) => RUNS,
                    (true, false) => LIMITED_RUNS,
                    (false, true) => BATCH,
                    (false, false) => LIMITED_BATCH,
                };
                send_items(&self.session, &*self.stream, (kind, self.number), &items).await;
            }
            if let Some(end) = end {
                end?;
                let FencingToken { singleton, epoch } =
                    self.stream.producer().actor.header().token();
                let head = Reply {
                    request,
                    singleton,
                    epoch,
                };
                append(&self.session, |outgoing| outgoing.reply(&head, |_| Ok(()))).await;
                return Ok(());
            }
            consume_budget().await;
        }
    }

    /// Adds items until the batch has `length` bytes. Returns `Ready` as soon as there is an item
    /// or the stream has ended. During a burst it yields first, so that the producer can refill its
    /// queue.
    fn poll_batch(
        &mut self,
        items: &mut AlignedVec<16>,
        length: usize,
        task: &mut Context<'_>,
    ) -> Poll<Option<StreamEnd>> {
        let (stream, mut added) = (Arc::clone(&self.stream), 0);
        while items.len() < length {
            let mut failure = None;
            let polled = stream.poll_write(task, &mut |waiting| {
                items.reserve(std::mem::take(&mut self.last_length));
                let mut at = std::mem::take(&mut self.copied).min(waiting.count());
                while at < waiting.count() && items.len() < length && failure.is_none() {
                    match self.write((waiting, at), items) {
                        Ok(count) => at += count,
                        Err(error) => failure = Some(error),
                    }
                }
                at
            });
            if let Some(error) = failure {
                return Poll::Ready(Some(Err(error)));
            }
            match polled {
                Poll::Ready(Ok(Some(count))) => added += count,
                Poll::Ready(end) => return Poll::Ready(Some(end.map(drop))),
                Poll::Pending if items.is_empty() => return Poll::Pending,
                Poll::Pending if added >= BURST_ITEMS_MIN => {
                    task.waker().wake_by_ref();
                    return Poll::Pending;
                }
                Poll::Pending => break,
            }
        }
        Poll::Ready(None)
    }

    /// Appends the next archive, and returns the number of its items.
    fn write(
        &mut self,
        (waiting, at): (&dyn Items, usize),
        items: &mut AlignedVec<16>,
    ) -> Result<usize, StreamError> {
        let failed = |error: EncodeError| StreamError::Failed(CallError::reply_not_encoded(&error));
        if let Some(runs) = &mut self.runs {
            return runs
                .push(items, (waiting, at), RUN_BYTES_MAX)
                .map_err(failed);
        }
        let item: Encode<'_> = &mut |buf| waiting.write_item(at, buf);
        let Some(conversion) = &self.conversion else {
            return batch::push(items, ITEM_BYTES_MAX, item)
                .map(|()| 1)
                .map_err(failed);
        };
        let own = Body::from_buf(archived(item).map_err(failed)?);
        let converted = conversion.apply(&own).map_err(|why| self.report(why))?;
        let pushed = batch::push(items, ITEM_BYTES_MAX, |buf| buf.append_archive(&converted));
        pushed.map(|()| 1).map_err(failed)
    }

    fn report(&self, why: Mismatch) -> StreamError {
        let (producer, why) = (self.stream.producer(), why.in_reply());
        producer.system.report_mismatch(
            producer.actor.header().type_name(),
            self.stream.method(),
            &why,
        );
        let text = format!("an item comes from another version of the program: {why}");
        StreamError::Failed(CallError::Unencodable(text.into()))
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        self.session.streams.sent.remove(self.number);
        self.stream.cancel();
    }
}

impl Buffered {
    fn add<E>(
        &mut self,
        outgoing: &mut Outgoing,
        frame: impl Fn(&mut Outgoing) -> Result<(), AppendError<E>>,
    ) -> Result<(), AppendError<E>> {
        let (written, before) = (outgoing.written_bytes(), outgoing.waiting_bytes());
        while let Some((_, length)) = self.frames.pop_front_if(|(end, _)| *end <= written) {
            self.bytes -= length;
        }
        if self.bytes >= BUFFERED_BYTES_MAX {
            return Err(AppendError::Overloaded);
        }
        frame(outgoing)?;
        let after = outgoing.waiting_bytes();
        self.frames
            .push_back((written + after as u64, after - before));
        self.bytes += after - before;
        Ok(())
    }
}

/// Sends a message of this kind and stream number, with the fencing token of the stream's actor.
pub(super) async fn send_items(
    session: &OpenSession,
    stream: &dyn OfferedStream,
    (kind, number): (u64, u64),
    items: &[u8],
) {
    let FencingToken { singleton, epoch } = stream.producer().actor.header().token();
    let head = RequestHead {
        singleton,
        epoch,
        ..cast_head(kind, number)
    };
    let frame = |outgoing: &mut Outgoing| {
        outgoing.request(&head, |frame| {
            frame.extend_from_slice(items);
            Ok(())
        })
    };
    append(session, frame).await;
}

/// Appends a frame to the send buffer, as soon as that has room for streams.
async fn append(
    session: &OpenSession,
    frame: impl Fn(&mut Outgoing) -> Result<(), AppendError<Infallible>>,
) {
    let mut buffered = session.streams.sent.buffered.lock().await;
    loop {
        let written = session.written.notified();
        if session
            .append(|outgoing| buffered.add(outgoing, &frame))
            .is_ok()
        {
            return;
        }
        written.await;
    }
}

/// Returns the answer to the claim of a stream that is cut off.
fn failure(error: StreamError) -> Failure {
    match error {
        StreamError::Interrupted(reason) => Failure::Lost(CallError::Exited(reason)),
        StreamError::Abandoned => Failure::Lost(CallError::NoReply),
        StreamError::TooMany => Failure::Refused(Refusal::Full),
        StreamError::Failed(error) => Failure::Lost(error),
    }
}
