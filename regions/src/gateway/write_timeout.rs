//! Drops the client of a long answer if that client stops reading.
//!
//! A router has no access to the socket, and hyper stops polling a body once its own buffer is
//! full. So this body hands over only a few small pieces at a time, and learns that a piece is
//! written when hyper drops it. If that takes too long, the body fails, and hyper closes the
//! connection.

use std::io;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, Bytes};
use futures_util::stream::{self, StreamExt as _};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::node::Stopping;

const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// The shorter time limit while the node stops, because a planned stop waits for each connection.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// The limits of the unwritten pieces. They stay well below the buffer of hyper, which takes 16
/// pieces and 400 KB.
const PIECES_MAX: usize = 8;
const PIECE_BYTES_MAX: usize = 16 << 10;

struct TimedBody {
    chunks: BodyDataStream,
    /// The part of the last chunk that is not handed over yet.
    rest: Bytes,
    pieces: watch::Sender<PieceCounts>,
    stopping: Stopping,
}

#[derive(Default)]
struct PieceCounts {
    unwritten: usize,
    /// Whether any piece was dropped. A reader that collects the whole body, as a test may, drops
    /// none, and must not be waited for.
    has_written: bool,
}

struct Piece(Bytes, watch::Sender<PieceCounts>);

pub(super) fn with_write_timeout(body: Body, stopping: Stopping) -> Body {
    let body = TimedBody {
        chunks: body.into_data_stream(),
        rest: Bytes::new(),
        pieces: watch::Sender::default(),
        stopping,
    };
    Body::from_stream(stream::try_unfold(body, async |mut body| {
        io::Result::Ok(body.next_piece().await?.map(|it| (it, body)))
    }))
}

impl TimedBody {
    async fn next_piece(&mut self) -> io::Result<Option<Bytes>> {
        self.until_unwritten(PIECES_MAX - 1).await?;
        if self.rest.is_empty() {
            let Some(chunk) = self.chunks.next().await else {
                // After the end of a body, hyper would wait for the client for ever. One piece may
                // stay, because a reader often keeps the last piece while it asks for the next.
                return self.until_unwritten(1).await.map(|()| None);
            };
            self.rest = chunk.map_err(io::Error::other)?;
        }
        let bytes = self.rest.split_to(self.rest.len().min(PIECE_BYTES_MAX));
        self.pieces.send_modify(|it| it.unwritten += 1);
        Ok(Some(Bytes::from_owner(Piece(bytes, self.pieces.clone()))))
    }

    /// Waits until at most so many pieces are unwritten.
    async fn until_unwritten(&mut self, most: usize) -> io::Result<()> {
        let mut pieces = self.pieces.subscribe();
        let stop = async {
            (&mut self.stopping).await;
            sleep(STOP_TIMEOUT).await;
        };
        tokio::select! {
            biased;
            _ = pieces.wait_for(|it| it.unwritten <= most || !it.has_written) => return Ok(()),
            () = sleep(WRITE_TIMEOUT) => {}
            () = stop => {}
        }
        let why = "the client has stopped reading";
        Err(io::Error::new(io::ErrorKind::TimedOut, why))
    }
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        self.1.send_modify(|it| {
            it.unwritten -= 1;
            it.has_written = true;
        });
    }
}
