//! [`Socket`]: a TCP connection that can move to another runtime; and [`Connection`], which is one
//! with or without TLS.
//!
//! A listener accepts on one runtime, and learns from the hello to which system the connection
//! belongs. TLS is in place by then and cannot be taken apart. So only the socket below it is taken
//! off the first runtime and registered with the second.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

use super::peer_check::PeerInfo;
#[cfg(feature = "tls")]
use super::tls::{Tls, TlsConnection};
use crate::remote::wire::handshake::Hello;
use crate::runtime::erased::BoxFuture;
#[cfg(feature = "test-util")]
use crate::world::{
    is_simulated,
    socket::{SimulatedListener, SimulatedStream},
};

/// The certificates of this end, if it has any. Without the feature `tls` there can be none.
#[cfg(feature = "tls")]
pub(crate) type OptionalTls = Option<Tls>;
#[cfg(not(feature = "tls"))]
pub(crate) type OptionalTls = Option<std::convert::Infallible>;

/// Returns the reason when TLS has failed, in words, and whether an issuer is unknown. `None` for
/// an error of the connection itself.
pub(crate) fn untrusted_reason(error: &io::Error) -> Option<(String, bool)> {
    #[cfg(feature = "tls")]
    return super::tls::explain_io(error).map(|it| (it, super::tls::is_unknown_issuer(error)));
    #[cfg(not(feature = "tls"))]
    {
        let _ = error;
        None
    }
}

/// A TCP connection that can move to another runtime.
pub(crate) struct Socket(State);

enum State {
    /// Registered with the runtime on which it was connected or [attached](Socket::attach).
    Attached(TcpStream),
    Detached(std::net::TcpStream),
    #[cfg(feature = "test-util")]
    Simulated(SimulatedStream),
    /// Moving failed, and the connection is closed.
    Closed,
}

/// A socket that accepts connections.
pub(crate) enum ListeningSocket {
    Tcp(TcpListener),
    #[cfg(feature = "test-util")]
    Simulated(SimulatedListener),
}

impl ListeningSocket {
    /// Returns the socket, and its address with the port that it has got.
    pub(crate) async fn bind(addr: SocketAddr) -> io::Result<(Self, SocketAddr)> {
        #[cfg(feature = "test-util")]
        if is_simulated() {
            let listener = SimulatedListener::bind(addr)?;
            let addr = listener.address;
            return Ok((Self::Simulated(listener), addr));
        }
        let listener = TcpListener::bind(addr).await?;
        let addr = listener.local_addr()?;
        Ok((Self::Tcp(listener), addr))
    }

    pub(crate) async fn accept(&self) -> io::Result<(Socket, SocketAddr)> {
        match self {
            Self::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                Ok((Socket(State::Attached(stream)), from))
            }
            #[cfg(feature = "test-util")]
            Self::Simulated(listener) => {
                let (stream, from) = listener.accept().await;
                Ok((Socket(State::Simulated(stream)), from))
            }
        }
    }
}

impl Socket {
    pub(crate) async fn connect(addr: SocketAddr) -> io::Result<Self> {
        #[cfg(feature = "test-util")]
        if is_simulated() {
            return Ok(Self(State::Simulated(
                SimulatedStream::connect(addr).await?,
            )));
        }
        Ok(Self(State::Attached(TcpStream::connect(addr).await?)))
    }

    fn set_nodelay(&self) -> io::Result<()> {
        match &self.0 {
            State::Attached(stream) => stream.set_nodelay(true),
            _ => Ok(()),
        }
    }

    /// Takes the socket off its runtime. Until it is attached again, reads and writes fail.
    fn detach(&mut self) -> io::Result<()> {
        self.0 = match std::mem::replace(&mut self.0, State::Closed) {
            State::Attached(stream) => State::Detached(stream.into_std()?),
            other => other,
        };
        Ok(())
    }

    /// Registers the socket with the present runtime.
    fn attach(&mut self) -> io::Result<()> {
        self.0 = match std::mem::replace(&mut self.0, State::Closed) {
            State::Detached(stream) => State::Attached(TcpStream::from_std(stream)?),
            other => other,
        };
        Ok(())
    }
}

/// Calls a method of the stream in a socket.
macro_rules! of_socket {
    ($socket:expr, $method:ident($($argument:expr),*)) => {
        match &mut $socket.0 {
            State::Attached(stream) => Pin::new(stream).$method($($argument),*),
            #[cfg(feature = "test-util")]
            State::Simulated(stream) => Pin::new(stream).$method($($argument),*),
            _ => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    };
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        of_socket!(self, poll_read(cx, buffer))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        of_socket!(self, poll_write(cx, bytes))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        of_socket!(self, poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        of_socket!(self, poll_shutdown(cx))
    }
}

/// A connection to another node, with or without TLS.
pub(crate) enum Connection {
    Plain(Socket),
    #[cfg(feature = "tls")]
    Tls(Box<TlsConnection>),
}

#[cfg_attr(
    not(feature = "tls"),
    expect(clippy::unused_async, reason = "TLS needs it")
)]
impl Connection {
    /// Accepts the connection: with certificates it does the handshake of TLS.
    pub(crate) async fn accept(socket: Socket, tls: &OptionalTls) -> io::Result<Self> {
        socket.set_nodelay()?;
        match tls {
            None => Ok(Self::Plain(socket)),
            #[cfg(feature = "tls")]
            Some(tls) => Ok(Self::Tls(Box::new(tls.accept(socket).await?))),
            #[cfg(not(feature = "tls"))]
            Some(never) => match *never {},
        }
    }

    /// As [`accept`](Self::accept), for the end that has connected.
    pub(crate) async fn connect(socket: Socket, tls: &OptionalTls) -> io::Result<Self> {
        socket.set_nodelay()?;
        match tls {
            None => Ok(Self::Plain(socket)),
            #[cfg(feature = "tls")]
            Some(tls) => Ok(Self::Tls(Box::new(tls.connect(socket).await?))),
            #[cfg(not(feature = "tls"))]
            Some(never) => match *never {},
        }
    }

    /// Whether TLS protects the bytes from damage.
    pub(crate) fn is_protected(&self) -> bool {
        !matches!(self, Self::Plain(_))
    }

    /// Describes the other end, which has named itself in this hello.
    pub(crate) fn peer_info(&self, hello: &Hello, address: SocketAddr) -> PeerInfo {
        let (certificate_names, certificate_end, certificate) = match self {
            Self::Plain(_) => (Vec::new(), None, Vec::new()),
            #[cfg(feature = "tls")]
            Self::Tls(connection) => {
                let trust = &connection.trust;
                (trust.names(), trust.end(), trust.certificate())
            }
        };
        PeerInfo {
            node: hello.node.clone(),
            system: hello.system.clone(),
            certificate_names,
            certificate_end,
            address,
            certificate,
        }
    }

    /// Returns a future that completes when this end's certificates are replaced, and the new
    /// authorities do not accept the other end.
    pub(crate) fn untrusted(&self) -> Option<BoxFuture<'static, ()>> {
        match self {
            Self::Plain(_) => None,
            #[cfg(feature = "tls")]
            Self::Tls(connection) => Some(Box::pin(connection.trust.clone().lost())),
        }
    }

    fn socket(&mut self) -> &mut Socket {
        match self {
            Self::Plain(socket) => socket,
            #[cfg(feature = "tls")]
            Self::Tls(connection) => connection.stream.get_mut().0,
        }
    }

    /// Takes the connection off its runtime.
    pub(crate) fn detach(&mut self) -> io::Result<()> {
        self.socket().detach()
    }

    /// Registers the connection with the present runtime.
    pub(crate) fn attach(&mut self) -> io::Result<()> {
        self.socket().attach()
    }
}

/// Calls a method of the stream, whichever it is.
macro_rules! of_stream {
    ($connection:expr, $method:ident($($argument:expr),*)) => {
        match $connection.get_mut() {
            Self::Plain(socket) => Pin::new(socket).$method($($argument),*),
            #[cfg(feature = "tls")]
            Self::Tls(connection) => Pin::new(&mut connection.stream).$method($($argument),*),
        }
    };
}

impl AsyncRead for Connection {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        of_stream!(self, poll_read(cx, buffer))
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        of_stream!(self, poll_write(cx, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        of_stream!(self, poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        of_stream!(self, poll_shutdown(cx))
    }
}
