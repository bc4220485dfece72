//! [`RawSockets`]: frames of 64 bytes on one connection, which the far end only counts.
//!
//! This is the lower bound: it has no ids, checks, deadlines or typed replies. Its callers are not
//! even tasks. One loop keeps as many calls under way as there are callers.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

use super::{END_WORKERS, LONG_BYTES, Load, Transfer, timed};
use crate::runtime;

/// The size of a frame. A long message is as many frames as fit into it.
const FRAME_BYTES: usize = 64;
/// The most bytes that an end writes and reads at a time.
const BATCH_BYTES: usize = 64 << 10;

/// A far end that counts frames, and a near end that connects to it for each run.
pub struct RawSockets {
    near: Runtime,
    _far: Runtime,
    addr: SocketAddr,
}

impl RawSockets {
    /// Starts both ends.
    pub fn open() -> Self {
        let far = runtime(END_WORKERS);
        let listener = far.block_on(TcpListener::bind(("127.0.0.1", 0)));
        let listener = listener.expect("a port is free");
        let addr = listener.local_addr().expect("it is bound");
        far.spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(count_frames(socket));
            }
        });
        Self {
            near: runtime(END_WORKERS),
            _far: far,
            addr,
        }
    }

    /// Sends this many messages, and returns the time until the last one was counted.
    pub fn run(&self, load: Load, messages: u64) -> Duration {
        let addr = self.addr;
        timed(&self.near, async move {
            let mut socket = TcpStream::connect(addr).await.expect("the far end listens");
            socket.set_nodelay(true).expect("TCP has this option");
            let start = Instant::now();
            let counted = match load {
                Load::Casts => cast(&mut socket, messages).await,
                Load::LongCasts => cast_long(&mut socket, messages).await,
                Load::Calls { callers } => call(&mut socket, messages, callers).await,
            };
            let took = start.elapsed();
            assert_eq!(counted, messages, "every message is counted");
            took
        })
    }
}

async fn cast(socket: &mut TcpStream, messages: u64) -> u64 {
    let mut batch = Vec::with_capacity(BATCH_BYTES);
    for id in 0..messages {
        batch.extend_from_slice(&frame(id, false));
        if batch.len() == BATCH_BYTES {
            socket.write_all(&batch).await.expect("the far end reads");
            batch.clear();
        }
    }
    socket.write_all(&batch).await.expect("the far end reads");
    ask_count(socket).await
}

async fn cast_long(socket: &mut TcpStream, messages: u64) -> u64 {
    let message = vec![0; LONG_BYTES];
    for _ in 0..messages {
        socket.write_all(&message).await.expect("the far end reads");
    }
    ask_count(socket).await / (LONG_BYTES / FRAME_BYTES) as u64
}

async fn call(socket: &mut TcpStream, calls: u64, callers: u64) -> u64 {
    let (mut batch, mut replies) = (Vec::new(), vec![0; BATCH_BYTES]);
    let (mut sent, mut reply_bytes) = (0, 0);
    loop {
        let answered = (reply_bytes / FRAME_BYTES) as u64;
        if answered == calls {
            return answered;
        }
        batch.clear();
        while sent < calls.min(answered + callers) {
            batch.extend_from_slice(&frame(sent, true));
            sent += 1;
        }
        socket.write_all(&batch).await.expect("the far end reads");
        let count = socket.read(&mut replies).await.expect("the far end lives");
        assert!(count > 0, "the far end answers every call");
        reply_bytes += count;
    }
}

/// Returns the number of frames before this question.
async fn ask_count(socket: &mut TcpStream) -> u64 {
    let question = frame(0, true);
    socket
        .write_all(&question)
        .await
        .expect("the far end reads");
    let mut reply = [0; FRAME_BYTES];
    let read = socket.read_exact(&mut reply).await;
    read.expect("the far end answers");
    u64_at(&reply, 0) - 1
}

/// Returns the frame of a transfer. Its first byte asks for a reply when it is 1.
fn frame(id: u64, is_call: bool) -> [u8; FRAME_BYTES] {
    let mut frame = [0; FRAME_BYTES];
    frame[0] = u8::from(is_call);
    let transfer = Transfer::new(id);
    frame[16..24].copy_from_slice(&transfer.id.to_le_bytes());
    frame[24..32].copy_from_slice(&transfer.account.to_le_bytes());
    frame[32..40].copy_from_slice(&transfer.amount.to_le_bytes());
    frame[40..56].copy_from_slice(&transfer.memo);
    frame
}

/// Counts frames, and replies to each call with the count. The replies to one read are one write.
async fn count_frames(mut socket: TcpStream) {
    socket.set_nodelay(true).expect("TCP has this option");
    let (mut buffer, mut replies) = (vec![0; BATCH_BYTES], Vec::new());
    let (mut filled, mut count, mut total) = (0, 0_u64, 0_u64);
    while let Ok(read @ 1..) = socket.read(&mut buffer[filled..]).await {
        filled += read;
        let (frames, rest) = buffer[..filled].as_chunks::<FRAME_BYTES>();
        for frame in frames {
            count += 1;
            total = total.wrapping_add(u64_at(frame, 32));
            if frame[0] == 1 {
                let mut reply = [0; FRAME_BYTES];
                reply[..8].copy_from_slice(&count.to_le_bytes());
                reply[8..16].copy_from_slice(&total.to_le_bytes());
                replies.extend_from_slice(&reply);
            }
        }
        let whole = filled - rest.len();
        buffer.copy_within(whole..filled, 0);
        filled -= whole;
        if socket.write_all(&replies).await.is_err() {
            return;
        }
        replies.clear();
    }
}

fn u64_at(frame: &[u8; FRAME_BYTES], at: usize) -> u64 {
    u64::from_le_bytes(frame[at..at + 8].try_into().expect("8 bytes"))
}
