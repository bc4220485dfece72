//! Frames of the remote protocol: exact bytes, a stream that arrives in arbitrary pieces, invalid
//! input, and the bounds of the buffers.

use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use quorate::remote::frame::{
    BODY_BYTES_MAX, CONTROL_BYTES_MAX, Frame, FrameError, FrameHeader, HEADER_BYTES, Kind,
    REPLY_HEAD_BYTES, Refused, Reply, RequestHead, TRACE_BYTES, padded_bytes,
};
use quorate::remote::incoming::{Incoming, RECEIVE_BYTES};
use quorate::remote::outgoing::{AppendError, Outgoing};
use quorate::remote::{ANSWER_BYTES_MAX, OUTGOING_BYTES_MAX, code};
use quorate::trace::TraceParent;
use rkyv::util::AlignedVec;
use tests::frames::{cast_head, crc32, encode, feed, hex, outcome, reply};

#[test]
fn a_short_wait_arrives_with_and_without_a_trace() {
    let parent = TraceParent {
        trace: 1,
        span: 2,
        flags: 0xff,
    };
    for (has_short_wait, trace) in [(true, None), (true, Some(parent)), (false, Some(parent))] {
        let head = RequestHead {
            request: 1,
            has_short_wait,
            trace,
            ..cast_head(1)
        };
        let archive = Bytes::from_static(b"arguments");
        let (frame, mut incoming) = (Frame::Request { head, archive }, Incoming::new());
        feed(&mut incoming, &encode(std::slice::from_ref(&frame)));
        assert_eq!(incoming.poll(), Ok(Some(frame)));
    }
}

/// Returns one frame of each kind.
fn one_frame_of_each_kind() -> Vec<Frame> {
    let head = RequestHead {
        target: 1,
        id: 2,
        shape: 3,
        request: 4,
        singleton: 8,
        epoch: 5,
        timeout: Some(Duration::from_micros(6)),
        has_short_wait: false,
        trace: None,
    };
    vec![
        Frame::Hello {
            kind: Kind::Hello,
            body: Bytes::from_static(b"hello"),
        },
        Frame::Lookup {
            lookup: 7,
            name: "ledger".into(),
            actor: "shop::Ledger".into(),
        },
        Frame::LookupAnswer {
            lookup: 7,
            target: 1,
            outcome: outcome(code::lookup::FOUND, ""),
        },
        Frame::Request {
            head,
            archive: Bytes::from_static(b"arguments"),
        },
        Frame::Reply {
            head: Reply {
                request: 4,
                singleton: 8,
                epoch: 7,
            },
            archive: Bytes::from_static(b"a reply"),
        },
        Frame::Refusal(Refused {
            request: 4,
            target: 1,
            id: 2,
            value: 8,
            outcome: outcome(code::refusal::SCHEMA_MISMATCH, "shape"),
        }),
        Frame::Monitor {
            monitor: 9,
            target: 1,
            is_permit: false,
        },
        Frame::Monitor {
            monitor: 10,
            target: 1,
            is_permit: true,
        },
        Frame::Demonitor { monitor: 9 },
        Frame::Down {
            monitor: 9,
            outcome: outcome(code::exit::PANIC, "boom"),
        },
        Frame::Ping { nonce: 10 },
        Frame::Pong { nonce: 10 },
        Frame::Goodbye {
            outcome: outcome(code::goodbye::SHUTDOWN, "bye"),
        },
    ]
}

/// Feeds `bytes` in pieces of `step` bytes. Returns the frames up to the end or the first error.
fn decode(bytes: &[u8], step: usize) -> (Vec<Frame>, Result<(), FrameError>) {
    let mut incoming = Incoming::new();
    let mut frames = Vec::new();
    for piece in bytes.chunks(step) {
        feed(&mut incoming, piece);
        loop {
            match incoming.poll() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break,
                Err(error) => return (frames, Err(error)),
            }
        }
    }
    (frames, incoming.finish())
}

#[test]
fn the_bytes_of_each_frame_are_fixed() {
    let golden = include_str!("../../golden/frames.txt");
    let lines: Vec<String> = one_frame_of_each_kind()
        .iter()
        .map(|frame| hex(&encode(std::slice::from_ref(frame))))
        .collect();
    assert_eq!(
        lines,
        golden.lines().collect::<Vec<_>>(),
        "the wire format changed:\n{}",
        lines.join("\n")
    );
}

#[test]
fn frames_are_decoded_whatever_the_pieces_in_which_they_arrive() {
    let bytes = encode(&one_frame_of_each_kind());
    for step in [1, 7, 16, 100, bytes.len()] {
        let (frames, end) = decode(&bytes, step);
        assert_eq!(frames, one_frame_of_each_kind(), "in pieces of {step}");
        assert_eq!(end, Ok(()));
    }
}

#[test]
fn archives_are_16_byte_aligned_in_the_receive_buffer() {
    let body = |length: usize| reply(1, vec![7; length]);
    let frames: Vec<Frame> = (0..200).map(|n| body(n * 13)).collect();
    for step in [33, 4096, RECEIVE_BYTES] {
        let (received, end) = decode(&encode(&frames), step);
        assert_eq!((received.len(), end), (frames.len(), Ok(())));
        for frame in received {
            let Frame::Reply { archive, .. } = frame else {
                panic!("only replies were sent")
            };
            assert!(archive.is_empty() || archive.as_ptr().align_offset(16) == 0);
        }
    }
}

#[test]
fn a_body_longer_than_the_receive_buffer_arrives_whole() {
    let frame = reply(1, vec![9; 1 << 20]);
    let bytes = encode(&[frame.clone(), Frame::Ping { nonce: 1 }]);
    let (frames, end) = decode(&bytes, 10_000);
    assert_eq!(frames, [frame, Frame::Ping { nonce: 1 }]);
    assert_eq!(end, Ok(()));
}

#[test]
fn memory_is_reserved_for_arrived_bytes_and_not_for_the_announced_length() {
    let long = encode(&[reply(1, vec![0; BODY_BYTES_MAX - REPLY_HEAD_BYTES])]);
    let mut incoming = Incoming::new();
    feed(&mut incoming, &long[..100]);
    assert_eq!(incoming.poll(), Ok(None));
    assert!(
        incoming.reserved_bytes() <= 2 * RECEIVE_BYTES,
        "reserved {}",
        incoming.reserved_bytes()
    );
    assert_eq!(
        incoming.finish(),
        Err(FrameError::Truncated { arrived: 100 })
    );
}

/// Builds a ping whose header has these fields and a correct checksum.
fn forged_frame(kind: u8, flags: u8, length: u32) -> Vec<u8> {
    let mut bytes = FrameHeader::build(Kind::Ping, 16, &[0; 16]).to_vec();
    bytes[2] = kind;
    bytes[3] = flags;
    bytes[4..8].copy_from_slice(&length.to_le_bytes());
    let checksum = crc32(&bytes[..12]);
    bytes[12..16].copy_from_slice(&checksum.to_le_bytes());
    bytes.extend_from_slice(&[0; 16]);
    bytes
}

#[test]
fn a_request_within_a_trace_carries_its_context() {
    let head = RequestHead {
        trace: Some(TraceParent {
            trace: 0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c,
            span: 0xb7ad_6b71_6920_3331,
            flags: 1,
        }),
        ..cast_head(7)
    };
    let archive = Bytes::from_static(b"abc");
    let request = Frame::Request { head, archive };
    let bytes = encode(std::slice::from_ref(&request));
    assert_eq!(bytes.len(), HEADER_BYTES + 64 + TRACE_BYTES + 16);
    assert_eq!(decode(&bytes, 7), (vec![request], Ok(())));
    // The context is announced, and not there.
    let mut short = vec![0; 64];
    short[56] = 1;
    let header = FrameHeader::build(Kind::Request, 64, &short);
    let error = decode(&[&header[..], &short].concat(), 16).1;
    assert!(
        matches!(error, Err(FrameError::TooShort { .. })),
        "{error:?}"
    );
}

#[test]
fn each_kind_of_invalid_input_has_its_error() {
    let error = |bytes: &[u8]| decode(bytes, 16).1.expect_err("garbage");
    assert_eq!(
        error(b"GET / HTTP/1.1\r\n"),
        FrameError::Magic { found: *b"GE" }
    );
    assert_eq!(
        error(&forged_frame(99, 0, 16)),
        FrameError::UnknownKind { kind: 99 }
    );
    assert_eq!(
        error(&forged_frame(12, 1, 16)),
        FrameError::UnknownFlags { flags: 1 }
    );
    assert_eq!(
        error(&forged_frame(6, 0, u32::MAX)),
        FrameError::TooLong {
            kind: Kind::Request,
            length: u32::MAX as usize,
            length_max: BODY_BYTES_MAX + TRACE_BYTES
        }
    );
    assert_eq!(
        error(&forged_frame(12, 0, 5000)),
        FrameError::TooLong {
            kind: Kind::Ping,
            length: 5000,
            length_max: CONTROL_BYTES_MAX
        }
    );
    assert_eq!(
        error(&forged_frame(6, 0, 16)),
        FrameError::TooShort {
            kind: Kind::Request,
            length: 16,
            length_min: 64
        }
    );
    let mut other_body = forged_frame(12, 0, 16);
    other_body[HEADER_BYTES] = 1;
    assert_eq!(
        error(&other_body),
        FrameError::BodyChecksum { kind: Kind::Ping }
    );
    let mut flipped = encode(&[Frame::Ping { nonce: 1 }]);
    flipped[5] ^= 1;
    assert_eq!(error(&flipped), FrameError::HeaderChecksum);
    let text = FrameHeader::build(
        Kind::Goodbye,
        9,
        &[0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0, 0, 0, 0, 0, 0, 0],
    );
    let bytes = [
        &text[..],
        &[0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0, 0, 0, 0, 0, 0, 0],
    ]
    .concat();
    assert_eq!(
        error(&bytes),
        FrameError::Text {
            kind: Kind::Goodbye
        }
    );
}

#[test]
fn frames_before_invalid_bytes_are_decoded_and_the_error_is_permanent() {
    let mut bytes = encode(&[Frame::Ping { nonce: 1 }]);
    bytes.extend_from_slice(&[0xaa; 64]);
    let mut incoming = Incoming::new();
    feed(&mut incoming, &bytes);
    assert_eq!(incoming.poll(), Ok(Some(Frame::Ping { nonce: 1 })));
    let error = Err(FrameError::Magic {
        found: [0xaa, 0xaa],
    });
    assert_eq!(incoming.poll(), error);
    assert_eq!(incoming.poll(), error);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn arbitrary_bytes_cause_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..2000), step in 1_usize..300) {
        let (frames, _) = decode(&bytes, step);
        prop_assert!(frames.is_empty());
    }

    #[test]
    fn one_flipped_bit_is_never_accepted(at in 0_usize..2000, bit in 0_u8..8, step in 1_usize..300) {
        let mut bytes = encode(&one_frame_of_each_kind());
        let at = at % bytes.len();
        bytes[at] ^= 1 << bit;
        let (frames, end) = decode(&bytes, step);
        prop_assert!(end.is_err());
        prop_assert!(frames.len() < one_frame_of_each_kind().len());
        prop_assert_eq!(&frames[..], &one_frame_of_each_kind()[..frames.len()]);
    }

    #[test]
    fn a_stream_that_ends_inside_a_frame_is_reported_as_truncated(length in 0_usize..2000, step in 1_usize..300) {
        let bytes = encode(&one_frame_of_each_kind());
        let (frames, end) = decode(&bytes[..length % bytes.len()], step);
        let whole = encode(&frames).len();
        prop_assert_eq!(end.is_ok(), whole == length % bytes.len());
    }

    #[test]
    fn valid_headers_with_arbitrary_bodies_cause_no_panic(
        kind in 1_u8..15,
        body in prop::collection::vec(any::<u8>(), 0..500),
    ) {
        let mut bytes = forged_frame(kind, 0, body.len() as u32);
        let mut padded = body.clone();
        padded.resize(padded_bytes(body.len()), 0);
        bytes.truncate(HEADER_BYTES);
        bytes[8..12].copy_from_slice(&crc32(&padded).to_le_bytes());
        let checksum = crc32(&bytes[..12]);
        bytes[12..16].copy_from_slice(&checksum.to_le_bytes());
        bytes.extend_from_slice(&padded);
        let (frames, end) = decode(&bytes, 64);
        prop_assert_eq!(frames.len(), usize::from(end.is_ok()));
    }
}

#[test]
fn the_send_buffer_refuses_requests_beyond_its_bound_and_keeps_room_for_answers() {
    let mut outgoing = Outgoing::new();
    let body = vec![0_u8; 1 << 20];
    let request = |outgoing: &mut Outgoing| {
        outgoing.request::<()>(&cast_head(1), |buf| {
            buf.extend_from_slice(&body);
            Ok(())
        })
    };
    while request(&mut outgoing).is_ok() {}
    assert!(outgoing.waiting_bytes() >= OUTGOING_BYTES_MAX);
    assert!(outgoing.waiting_bytes() < OUTGOING_BYTES_MAX + (2 << 20));
    let before = outgoing.waiting_bytes();
    assert_eq!(request(&mut outgoing), Err(AppendError::Overloaded));
    assert_eq!(outgoing.waiting_bytes(), before);

    while outgoing.frame(&Frame::Pong { nonce: 1 }).is_ok() {}
    assert!(outgoing.waiting_bytes() <= before + ANSWER_BYTES_MAX + 64);

    // Bytes that were taken count towards the bound until they are reported as written.
    let batch = outgoing.take(AlignedVec::new());
    assert_eq!(request(&mut outgoing), Err(AppendError::Overloaded));
    outgoing.written(batch.len());
    assert_eq!(request(&mut outgoing), Ok(()));
}

#[test]
fn a_message_whose_encoding_fails_or_panics_leaves_no_bytes_behind() {
    let mut outgoing = Outgoing::new();
    outgoing.frame(&Frame::Ping { nonce: 1 }).expect("room");
    let half = |buf: &mut AlignedVec<16>| {
        buf.extend_from_slice(b"half a value");
        Err("no")
    };
    assert_eq!(
        outgoing.request(&cast_head(1), half),
        Err(AppendError::Encode("no"))
    );
    let panics = std::panic::AssertUnwindSafe(|| {
        outgoing.request::<()>(&cast_head(1), |_| panic!("a user's impl"))
    });
    assert!(std::panic::catch_unwind(panics).is_err());
    let long = |buf: &mut AlignedVec<16>| -> Result<(), ()> {
        buf.resize(buf.len() + BODY_BYTES_MAX, 0);
        Ok(())
    };
    assert!(matches!(
        outgoing.request(&cast_head(1), long),
        Err(AppendError::TooLong { .. })
    ));
    outgoing.frame(&Frame::Pong { nonce: 2 }).expect("room");
    let batch = outgoing.take(AlignedVec::new());
    assert_eq!(
        decode(&batch, 64),
        (
            vec![Frame::Ping { nonce: 1 }, Frame::Pong { nonce: 2 }],
            Ok(())
        )
    );
}
