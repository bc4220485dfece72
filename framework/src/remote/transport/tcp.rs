//! Sends and reads the frames of the handshake.
//!
//! Reads exactly one frame and not a byte more. So the socket can still be moved to the runtime of
//! the system that the peer asked for, with nothing of the session in a buffer here.

use std::fmt;
use std::io;

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::socket::{Connection, untrusted_reason};
use crate::remote::wire::frame::Frame;
use crate::remote::wire::header::{FrameError, FrameHeader, HEADER_BYTES, Kind};
use crate::remote::wire::outgoing::Outgoing;

/// No hello was exchanged.
#[derive(Debug)]
pub(crate) enum HelloIoError {
    Io(io::Error),
    /// The other end closed the connection without a hello.
    Closed,
    Garbage(FrameError),
    /// The other end sent a valid frame of another kind.
    Unexpected(Kind),
}

impl From<io::Error> for HelloIoError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            Self::Closed
        } else {
            Self::Io(error)
        }
    }
}

impl fmt::Display for HelloIoError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => match untrusted_reason(error) {
                Some((reason, _)) => f.write_str(&reason),
                None => error.fmt(f),
            },
            Self::Closed => f.write_str("the other end closed the connection without a hello"),
            Self::Garbage(error) => error.fmt(f),
            Self::Unexpected(kind) => write!(
                f,
                "the other end began with a {kind:?} frame instead of a hello"
            ),
        }
    }
}

/// Sends a frame of the handshake.
pub(crate) async fn send_hello(
    stream: &mut Connection,
    kind: Kind,
    body: Vec<u8>,
) -> io::Result<()> {
    let mut outgoing = Outgoing::new();
    let frame = Frame::Hello {
        kind,
        body: Bytes::from(body),
    };
    outgoing
        .frame(&frame)
        .map_err(|_| io::Error::other("a hello is shorter than a control frame may be"))?;
    stream
        .write_all(&outgoing.take(rkyv::util::AlignedVec::new()))
        .await?;
    stream.flush().await
}

/// Reads a frame of the handshake, whose body has at most
/// [`CONTROL_BYTES_MAX`](crate::remote::wire::header::CONTROL_BYTES_MAX) bytes.
pub(crate) async fn read_hello(stream: &mut Connection) -> Result<(Kind, Bytes), HelloIoError> {
    let mut header = [0; HEADER_BYTES];
    stream.read_exact(&mut header).await?;
    let header = FrameHeader::parse(&header).map_err(HelloIoError::Garbage)?;
    if !matches!(
        header.kind,
        Kind::Hello | Kind::HelloAck | Kind::HelloRefused
    ) {
        return Err(HelloIoError::Unexpected(header.kind));
    }
    let mut body = vec![0; header.frame_bytes() - HEADER_BYTES];
    stream.read_exact(&mut body).await?;
    header.check_body(&body).map_err(HelloIoError::Garbage)?;
    body.truncate(header.length);
    Ok((header.kind, Bytes::from(body)))
}
