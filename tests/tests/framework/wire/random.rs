//! Long streams of random frames, which arrive in random pieces.

use bytes::Bytes;
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate::remote::frame::{Frame, FrameHeader, HEADER_BYTES, Kind, padded_bytes};
use quorate::remote::incoming::{Incoming, RECEIVE_BYTES};
use tests::frames::{cast_head, encode};

const KINDS: [Kind; 14] = [
    Kind::Hello,
    Kind::HelloAck,
    Kind::HelloRefused,
    Kind::Lookup,
    Kind::LookupAnswer,
    Kind::Request,
    Kind::Reply,
    Kind::Refusal,
    Kind::Monitor,
    Kind::Demonitor,
    Kind::Down,
    Kind::Ping,
    Kind::Pong,
    Kind::Goodbye,
];

struct Dice(TestRng);

impl Dice {
    fn new() -> Self {
        Self(TestRng::from_seed(RngAlgorithm::XorShift, &[7; 16]))
    }

    fn below(&mut self, bound: usize) -> usize {
        self.0.next_u32() as usize % bound
    }

    fn bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.0.fill_bytes(&mut bytes);
        bytes
    }
}

/// Puts at most `piece` bytes into the buffer, as one read does.
fn read(incoming: &mut Incoming, rest: &mut &[u8], piece: usize) {
    let space = incoming.space();
    let count = space.len().min(piece).min(rest.len());
    space[..count].copy_from_slice(rest.split_off(..count).expect("there are as many"));
    incoming.advance(count);
}

#[test]
fn random_frames_cause_no_panic_and_no_damaged_one_is_accepted() {
    const FRAMES: u64 = tests::round_count(1_000_000);
    let (mut dice, mut incoming) = (Dice::new(), Incoming::new());
    // Small numbers and ASCII reach further into the parser than any bytes do.
    let noise = dice.bytes(4096);
    let noises =
        [0, 1, 0x7f, 0xff].map(|mask| noise.iter().map(|it| it & mask).collect::<Vec<_>>());
    let (mut accepted, mut refused) = (0, 0);
    for _ in 0..FRAMES {
        let (kind, length) = (KINDS[dice.below(KINDS.len())], dice.below(128));
        let body = &noises[dice.below(4)][dice.below(2048)..][..padded_bytes(length)];
        let mut bytes = [&FrameHeader::build(kind, length, body), body].concat();
        let is_damaged = dice.below(16) == 0;
        if is_damaged {
            bytes[dice.below(HEADER_BYTES + body.len())] ^= 1 << dice.below(8);
        }
        let (mut rest, mut polled) = (&bytes[..], Ok(None));
        while matches!(polled, Ok(None)) {
            assert!(!rest.is_empty(), "a whole frame is taken or refused");
            read(&mut incoming, &mut rest, 1 + dice.below(512));
            polled = incoming.poll();
        }
        if polled.is_ok() {
            assert!(!is_damaged, "{polled:?}");
            accepted += 1;
        } else {
            (incoming, refused) = (Incoming::new(), refused + 1);
        }
    }
    assert!(
        accepted > FRAMES * 3 / 10 && refused > FRAMES / 10,
        "{accepted}, {refused}"
    );
}

#[test]
fn a_frame_that_is_kept_stays_whole_while_later_ones_reuse_buffers() {
    let mut dice = Dice::new();
    let noise = Bytes::from(dice.bytes(8 * RECEIVE_BYTES));
    let request = |number| {
        let longest = [100, 5_000, RECEIVE_BYTES * 2, RECEIVE_BYTES * 6][dice.below(7) / 2];
        Frame::Request {
            head: cast_head(number),
            archive: noise.slice(dice.below(1000)..).slice(..dice.below(longest)),
        }
    };
    let sent: Vec<_> = (0..1000).map(request).collect();
    let bytes = sent.chunks(10).map(encode).collect::<Vec<_>>().concat();
    let mut incoming = Incoming::new();
    let (mut rest, mut expected, mut kept) = (&bytes[..], sent.iter(), Vec::new());
    while !rest.is_empty() {
        let piece = [1 + dice.below(RECEIVE_BYTES), usize::MAX][dice.below(2)];
        read(&mut incoming, &mut rest, piece);
        while let Some(frame) = incoming.poll().expect("the frames are valid") {
            let pair = (frame, expected.next().expect("it was sent"));
            assert!(pair.0 == *pair.1);
            kept.extend((dice.below(8) == 0).then_some(pair));
        }
    }
    assert_eq!((expected.len(), incoming.finish()), (0, Ok(())));
    assert!(kept.len() > 50 && kept.iter().all(|(frame, sent)| frame == *sent));
}
