//! Peer that sends arbitrary frames and bytes, valid or not.

use std::net::SocketAddr;
use std::slice;

use bytes::Bytes;
use quorate::remote::code;
use quorate::remote::frame::{Frame, Kind, RequestHead};
use quorate::remote::handshake::Hello;
use quorate::remote::incoming::Incoming;
use quorate::testing::wait_for;
use tests::frames::encode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Connection whose frames the test writes itself.
pub(crate) struct RawPeer {
    pub(crate) stream: TcpStream,
    incoming: Incoming,
}

impl RawPeer {
    pub(crate) async fn connect(addr: SocketAddr) -> Self {
        Self::new(TcpStream::connect(addr).await.expect("it listens"))
    }

    pub(crate) fn new(stream: TcpStream) -> Self {
        Self {
            stream,
            incoming: Incoming::new(),
        }
    }

    /// Connects and completes the handshake.
    pub(crate) async fn greeted(addr: SocketAddr) -> Self {
        let mut peer = Self::connect(addr).await;
        let body = Hello::new("shop", "app", "peer", 1).to_bytes();
        peer.send(&Frame::Hello {
            kind: Kind::Hello,
            body: body.into(),
        })
        .await;
        match peer.receive().await {
            Some(Frame::Hello {
                kind: Kind::HelloAck,
                ..
            }) => peer,
            other => panic!("expected an acknowledgement, got {other:?}"),
        }
    }

    pub(crate) async fn send(&mut self, frame: &Frame) {
        self.write(&encode(slice::from_ref(frame))).await;
    }

    pub(crate) async fn write(&mut self, bytes: &[u8]) {
        self.stream
            .write_all(bytes)
            .await
            .expect("the connection is open");
    }

    /// Returns the next frame, or `None` at the end of the stream.
    pub(crate) async fn receive(&mut self) -> Option<Frame> {
        let receive = async {
            loop {
                if let Some(frame) = self.incoming.poll().expect("the victim sends frames") {
                    return Some(frame);
                }
                match self.stream.read(self.incoming.space()).await {
                    Ok(count) if count > 0 => self.incoming.advance(count),
                    Ok(_) | Err(_) => return None,
                }
            }
        };
        wait_for(receive).await
    }

    /// Waits for the goodbye and the end of the stream. Returns the goodbye's text.
    pub(crate) async fn goodbye(&mut self) -> String {
        loop {
            match self.receive().await {
                Some(Frame::Goodbye { outcome }) => {
                    assert_eq!(outcome.code, code::goodbye::PROTOCOL);
                    assert_eq!(self.receive().await, None);
                    return outcome.detail;
                }
                Some(_) => {}
                None => panic!("the stream ended without a goodbye"),
            }
        }
    }

    pub(crate) async fn lookup(&mut self, name: &str, actor: &str) -> u64 {
        let actor = actor.to_owned();
        self.send(&Frame::Lookup {
            lookup: 1,
            name: name.to_owned(),
            actor,
        })
        .await;
        match self.receive().await {
            Some(Frame::LookupAnswer {
                lookup: 1, target, ..
            }) => target,
            other => panic!("expected an answer, got {other:?}"),
        }
    }

    /// Sends a request and returns the code of its refusal.
    pub(crate) async fn refusal(&mut self, head: RequestHead, archive: &'static [u8]) -> u32 {
        self.send(&Frame::Request {
            head,
            archive: Bytes::from_static(archive),
        })
        .await;
        match self.receive().await {
            Some(Frame::Refusal(refused)) if refused.request == head.request => {
                refused.outcome.code
            }
            other => panic!("expected a refusal, got {other:?}"),
        }
    }
}
