//! Frames: the units that travel between two nodes, as types and as bytes.
//!
//! The body of a request or a reply consists of a *head* (fixed fields) and an *archive* (the
//! arguments or the reply, encoded by rkyv). The layout, byte for byte, is in
//! `docs/internals/wire-format.md`.
//!
//! Pure: parses and builds bytes, keeps no state and reads no socket. [`super::incoming`] cuts a
//! stream into frames, and [`super::outgoing`] builds the stream. The bodies of the three `Hello`
//! kinds belong to [`super::handshake`].

use std::time::Duration;

use bytes::Bytes;

use super::header::{
    ANSWER_HEAD_BYTES, DOWN_HEAD_BYTES, GOODBYE_HEAD_BYTES, LOOKUP_HEAD_BYTES, REFUSAL_HEAD_BYTES,
    u32_at,
};
pub use super::header::{
    ARCHIVE_BYTES_MAX, DETAIL_BYTES_MAX, FRAME_ALIGN, FrameError, FrameHeader, HEADER_BYTES, Kind,
    NAME_BYTES_MAX, REPLY_HEAD_BYTES, REQUEST_HEAD_BYTES, TRACE_BYTES, padded_bytes,
};
#[cfg(feature = "mutations")]
pub use super::header::{BODY_BYTES_MAX, CONTROL_BYTES_MAX};
use crate::trace::TraceParent;

/// The values in the last field of a request's head. A series has 2.
const TRACED: u64 = 1;
const SHORT_WAIT: u64 = 3;
/// The flag of a trace context that takes the place of [`SHORT_WAIT`].
const SHORT_WAIT_FLAG: u64 = 1 << 8;

/// The head of a call or a cast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestHead {
    /// The receiving actor: a number from a lookup's answer.
    pub target: u64,
    /// The message: the hash of the actor's wire name and the method's name.
    pub id: u64,
    /// The hash of the shapes of arguments and reply.
    pub shape: u64,
    /// The call's number, chosen by the caller and never used again in the session; 0 for a cast.
    pub request: u64,
    /// The hash of the caller's singleton name; 0 for a caller without a lease.
    pub singleton: u64,
    /// The epoch of the caller's lease; 0 for a caller without a lease.
    pub epoch: u64,
    /// Time left until the caller's deadline, sent in microseconds. `None` for a cast.
    pub timeout: Option<Duration>,
    /// Whether the call is admitted only to a short queue.
    pub has_short_wait: bool,
    /// The trace within which the message was sent.
    pub trace: Option<TraceParent>,
}

/// The bytes before the archive of a request.
#[derive(Clone, Copy, Debug)]
pub struct RequestHeadBytes {
    bytes: [u8; REQUEST_HEAD_BYTES + TRACE_BYTES],
    length: usize,
}

impl std::ops::Deref for RequestHeadBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

impl RequestHead {
    /// Returns the bytes before the archive.
    #[inline]
    pub fn to_bytes(self) -> RequestHeadBytes {
        // 0 means "no deadline", so a deadline that has nearly passed is sent as one microsecond.
        let timeout_us = self.timeout.map_or(0, |left| {
            u64::try_from(left.as_micros()).unwrap_or(u64::MAX).max(1)
        });
        let trace = self.trace.map_or([0; 4], |parent| {
            let [high, low] = [parent.trace >> 64, parent.trace].map(|half| half as u64);
            let short_wait = u64::from(self.has_short_wait) * SHORT_WAIT_FLAG;
            [low, high, parent.span, u64::from(parent.flags) | short_wait]
        });
        let form = match self.trace {
            Some(_) => TRACED,
            None => u64::from(self.has_short_wait) * SHORT_WAIT,
        };
        let [low, high, span, flags] = trace;
        let bytes = head([
            self.target,
            self.id,
            self.shape,
            self.request,
            timeout_us,
            self.singleton,
            self.epoch,
            form,
            low,
            high,
            span,
            flags,
        ]);
        let trace_bytes = if self.trace.is_some() { TRACE_BYTES } else { 0 };
        RequestHeadBytes {
            bytes,
            length: REQUEST_HEAD_BYTES + trace_bytes,
        }
    }
}

/// The head of a call's reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The call's number.
    pub request: u64,
    /// The hash of the name of the singleton that answers; 0 for an actor without a lease.
    pub singleton: u64,
    /// The epoch of the answering actor's lease; 0 for an actor without a lease.
    pub epoch: u64,
}

impl Reply {
    /// Returns the bytes before the archive.
    pub fn to_bytes(self) -> [u8; REPLY_HEAD_BYTES] {
        head([self.request, self.singleton, self.epoch])
    }
}

/// Writes `fields` one behind the other, and zeros behind them.
fn head<const FIELDS: usize, const BYTES: usize>(fields: [u64; FIELDS]) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    for (bytes, field) in bytes.chunks_exact_mut(8).zip(fields) {
        bytes.copy_from_slice(&field.to_le_bytes());
    }
    bytes
}

/// A code and a text for people, as refusals, answers, `Down`s and goodbyes carry them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// A number of [`super::code`].
    pub code: u32,
    /// The text. It is cut to [`DETAIL_BYTES_MAX`] bytes when it is sent.
    pub detail: String,
}

/// The body of a refusal: a request gets no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The call's number; 0 for a cast.
    pub request: u64,
    /// The request's target. 0 when the request had reached its actor.
    pub target: u64,
    /// The request's message id. 0 when the request had reached its actor.
    pub id: u64,
    /// A value whose meaning depends on the code, and that is otherwise 0:
    ///
    /// - for [`super::code::refusal::DRAINED`] and [`super::code::refusal::EXITED`], a number of
    ///   [`super::code::exit`];
    /// - for [`super::code::refusal::REPLY_TOO_LONG`], the reply's length in bytes;
    /// - for a cast, the number of further casts that are refused with it.
    pub value: u64,
    /// The reason: a number of [`super::code::refusal`].
    pub outcome: Outcome,
}

/// One frame. Its archive, if it has one, shares the memory of the receive buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Frame {
    /// Asks for the actor of this name and this wire name.
    Lookup {
        lookup: u64,
        name: String,
        actor: String,
    },
    /// Answers a lookup: a target for requests and monitors, or the reason why there is none.
    LookupAnswer {
        lookup: u64,
        target: u64,
        outcome: Outcome,
    },
    /// A call or a cast, with the archive of the argument tuple.
    Request { head: RequestHead, archive: Bytes },
    /// A call's reply.
    Reply { head: Reply, archive: Bytes },
    /// A call or a cast that was not handled, or ended without a reply.
    Refusal(Refused),
    /// Asks for a `Down` when the target's present incarnation ends. With `is_permit`, also asks
    /// the target to wait for the sender's casts before it ends in order.
    Monitor {
        monitor: u64,
        target: u64,
        is_permit: bool,
    },
    /// Withdraws a monitor.
    Demonitor { monitor: u64 },
    /// The monitored actor ended.
    Down { monitor: u64, outcome: Outcome },
    /// Asks for a pong.
    Ping { nonce: u64 },
    /// Answers a ping.
    Pong { nonce: u64 },
    /// The last frame of a stream.
    Goodbye { outcome: Outcome },
    /// A frame of the handshake, whose body [`super::handshake`] reads.
    Hello { kind: Kind, body: Bytes },
}

impl Frame {
    /// Reads a body, without its padding. An archive shares the memory of `buffer`, in which the
    /// body lies.
    ///
    /// # Errors
    /// [`FrameError::Text`], [`FrameError::TooShort`].
    #[inline]
    pub fn parse(kind: Kind, body: &[u8], buffer: &Bytes) -> Result<Self, FrameError> {
        if body.len() < kind.body_bytes_min() {
            return Err(FrameError::TooShort {
                kind,
                length: body.len(),
                length_min: kind.body_bytes_min(),
            });
        }
        let outcome = |code_at: usize, text_at: usize| -> Result<Outcome, FrameError> {
            Ok(Outcome {
                code: u32_at(body, code_at),
                detail: text(kind, &body[text_at..])?,
            })
        };
        Ok(match kind {
            Kind::Hello | Kind::HelloAck | Kind::HelloRefused => Self::Hello {
                kind,
                body: buffer.slice_ref(body),
            },
            Kind::Lookup => {
                let name_length = u32_at(body, 8) as usize;
                let texts = &body[LOOKUP_HEAD_BYTES..];
                let (name, actor) = texts
                    .split_at_checked(name_length)
                    .ok_or(FrameError::Text { kind })?;
                Self::Lookup {
                    lookup: u64_at(body, 0),
                    name: text(kind, name)?,
                    actor: text(kind, actor)?,
                }
            }
            Kind::LookupAnswer => Self::LookupAnswer {
                lookup: u64_at(body, 0),
                target: u64_at(body, 8),
                outcome: outcome(16, ANSWER_HEAD_BYTES)?,
            },
            Kind::Request => {
                let timeout_us = u64_at(body, 32);
                let form = u64_at(body, 56);
                let (trace, archive_at) = match form {
                    TRACED if body.len() < REQUEST_HEAD_BYTES + TRACE_BYTES => {
                        return Err(FrameError::TooShort {
                            kind,
                            length: body.len(),
                            length_min: REQUEST_HEAD_BYTES + TRACE_BYTES,
                        });
                    }
                    TRACED => {
                        let [low, high] = [64, 72].map(|at| u128::from(u64_at(body, at)));
                        let parent = TraceParent {
                            trace: high << 64 | low,
                            span: u64_at(body, 80),
                            flags: u64_at(body, 88) as u8,
                        };
                        let is_valid = parent.trace != 0 && parent.span != 0;
                        (is_valid.then_some(parent), REQUEST_HEAD_BYTES + TRACE_BYTES)
                    }
                    _ => (None, REQUEST_HEAD_BYTES),
                };
                let head = RequestHead {
                    target: u64_at(body, 0),
                    id: u64_at(body, 8),
                    shape: u64_at(body, 16),
                    request: u64_at(body, 24),
                    singleton: u64_at(body, 40),
                    epoch: u64_at(body, 48),
                    timeout: (timeout_us > 0).then(|| Duration::from_micros(timeout_us)),
                    has_short_wait: form == SHORT_WAIT
                        || (form == TRACED && u64_at(body, 88) & SHORT_WAIT_FLAG != 0),
                    trace,
                };
                Self::Request {
                    head,
                    archive: buffer.slice_ref(&body[archive_at..]),
                }
            }
            Kind::Reply => Self::Reply {
                head: Reply {
                    request: u64_at(body, 0),
                    singleton: u64_at(body, 8),
                    epoch: u64_at(body, 16),
                },
                archive: buffer.slice_ref(&body[REPLY_HEAD_BYTES..]),
            },
            Kind::Refusal => Self::Refusal(Refused {
                request: u64_at(body, 0),
                target: u64_at(body, 8),
                id: u64_at(body, 16),
                value: u64_at(body, 24),
                outcome: outcome(32, REFUSAL_HEAD_BYTES)?,
            }),
            Kind::Monitor => Self::Monitor {
                monitor: u64_at(body, 0),
                target: u64_at(body, 8),
                is_permit: body.get(16) == Some(&1),
            },
            Kind::Demonitor => Self::Demonitor {
                monitor: u64_at(body, 0),
            },
            Kind::Down => Self::Down {
                monitor: u64_at(body, 0),
                outcome: outcome(8, DOWN_HEAD_BYTES)?,
            },
            Kind::Ping => Self::Ping {
                nonce: u64_at(body, 0),
            },
            Kind::Pong => Self::Pong {
                nonce: u64_at(body, 0),
            },
            Kind::Goodbye => Self::Goodbye {
                outcome: outcome(0, GOODBYE_HEAD_BYTES)?,
            },
        })
    }

    /// Returns the frame's kind and its body, without padding.
    ///
    /// Copies the archive. [`super::outgoing::Outgoing`] builds requests and replies in place
    /// instead.
    pub fn to_body(&self) -> (Kind, Vec<u8>) {
        let mut body = Vec::new();
        let kind = match self {
            Self::Hello { kind, body: bytes } => {
                body.extend_from_slice(bytes);
                *kind
            }
            Self::Lookup {
                lookup,
                name,
                actor,
            } => {
                let (name, actor) = (cut(name, NAME_BYTES_MAX), cut(actor, NAME_BYTES_MAX));
                put(&mut body, &[*lookup]);
                body.extend_from_slice(&(name.len() as u32).to_le_bytes());
                body.extend_from_slice(name.as_bytes());
                body.extend_from_slice(actor.as_bytes());
                Kind::Lookup
            }
            Self::LookupAnswer {
                lookup,
                target,
                outcome,
            } => {
                put(&mut body, &[*lookup, *target, u64::from(outcome.code)]);
                put_text(&mut body, outcome);
                Kind::LookupAnswer
            }
            Self::Request { head, archive } => {
                body.extend_from_slice(&head.to_bytes());
                body.extend_from_slice(archive);
                Kind::Request
            }
            Self::Reply { head, archive } => {
                body.extend_from_slice(&head.to_bytes());
                body.extend_from_slice(archive);
                Kind::Reply
            }
            Self::Refusal(refused) => {
                let Refused {
                    request,
                    target,
                    id,
                    value,
                    outcome,
                } = refused;
                put(
                    &mut body,
                    &[*request, *target, *id, *value, u64::from(outcome.code)],
                );
                put_text(&mut body, outcome);
                Kind::Refusal
            }
            Self::Monitor {
                monitor,
                target,
                is_permit,
            } => {
                put(&mut body, &[*monitor, *target]);
                body.extend(is_permit.then_some(1));
                Kind::Monitor
            }
            Self::Demonitor { monitor } => {
                put(&mut body, &[*monitor, 0]);
                Kind::Demonitor
            }
            Self::Down { monitor, outcome } => {
                put(&mut body, &[*monitor, u64::from(outcome.code)]);
                put_text(&mut body, outcome);
                Kind::Down
            }
            Self::Ping { nonce } => {
                put(&mut body, &[*nonce, 0]);
                Kind::Ping
            }
            Self::Pong { nonce } => {
                put(&mut body, &[*nonce, 0]);
                Kind::Pong
            }
            Self::Goodbye { outcome } => {
                put(&mut body, &[u64::from(outcome.code)]);
                put_text(&mut body, outcome);
                Kind::Goodbye
            }
        };
        (kind, body)
    }
}

fn put(body: &mut Vec<u8>, fields: &[u64]) {
    for field in fields {
        body.extend_from_slice(&field.to_le_bytes());
    }
}

fn put_text(body: &mut Vec<u8>, outcome: &Outcome) {
    body.extend_from_slice(cut(&outcome.detail, DETAIL_BYTES_MAX).as_bytes());
}

/// Returns the longest start of `text` that has at most `bytes_max` bytes and whole characters.
fn cut(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

fn text(kind: Kind, bytes: &[u8]) -> Result<String, FrameError> {
    std::str::from_utf8(bytes)
        .map(str::to_owned)
        .map_err(|_| FrameError::Text { kind })
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    let mut field = [0; 8];
    field.copy_from_slice(&bytes[at..at + 8]);
    u64::from_le_bytes(field)
}
