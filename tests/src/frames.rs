//! Frames and their bytes, as a peer without a lease builds them.

use std::fmt::Write as _;
use std::time::Duration;

use bytes::Bytes;
use quorate::remote::frame::{Frame, Outcome, Reply, RequestHead};
use quorate::remote::incoming::Incoming;
use quorate::remote::outgoing::Outgoing;
use rkyv::util::AlignedVec;

/// Returns the head of a cast.
pub const fn cast_head(target: u64) -> RequestHead {
    RequestHead {
        target,
        id: 2,
        shape: 3,
        request: 0,
        singleton: 0,
        epoch: 0,
        timeout: None,
        has_short_wait: false,
        trace: None,
    }
}

/// Returns the head of a call with a timeout of 5 s.
pub const fn call_head(target: u64, id: u64, shape: u64, request: u64) -> RequestHead {
    RequestHead {
        id,
        shape,
        request,
        timeout: Some(Duration::from_secs(5)),
        ..cast_head(target)
    }
}

/// Returns the reply to the call with this request number.
pub fn reply(request: u64, archive: impl Into<Bytes>) -> Frame {
    Frame::Reply {
        head: Reply {
            request,
            singleton: 0,
            epoch: 0,
        },
        archive: archive.into(),
    }
}

/// Returns an outcome with this code and text.
pub fn outcome(code: u32, detail: &str) -> Outcome {
    Outcome {
        code,
        detail: detail.to_owned(),
    }
}

/// Encodes frames as one stream.
///
/// # Panics
/// When the frames exceed the bound of the send buffer.
pub fn encode(frames: &[Frame]) -> Vec<u8> {
    let mut outgoing = Outgoing::new();
    for frame in frames {
        outgoing.frame(frame).expect("an empty batch has room");
    }
    outgoing.take(AlignedVec::new()).to_vec()
}

/// Feeds bytes to a receive buffer, in pieces as large as its free space.
pub fn feed(incoming: &mut Incoming, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        let space = incoming.space();
        let count = space.len().min(bytes.len());
        space[..count].copy_from_slice(&bytes[..count]);
        incoming.advance(count);
        bytes = &bytes[count..];
    }
}

/// Computes the CRC-32 of IEEE 802.3 bit by bit: independent of the implementation under test.
pub fn crc32(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| {
            (crc >> 1) ^ (0xedb8_8320 & (crc & 1).wrapping_neg())
        })
    })
}

/// Returns the bytes as hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a string has room");
        text
    })
}
