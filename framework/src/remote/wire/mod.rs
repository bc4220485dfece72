//! The bytes of a session. Pure code; `docs/internals/wire-format.md` is its specification.
//!
//! ```text
//! frame, header        the kinds of frames, and their bytes
//! code, convert        failures as codes
//! handshake            the first frames, in which two nodes introduce themselves
//! incoming, outgoing   the receive buffer and the send buffer
//! series               casts that share a frame
//! ```

pub mod code;
pub(super) mod convert;
pub mod frame;
pub mod handshake;
pub(super) mod header;
pub mod incoming;
pub mod outgoing;
mod series;
#[cfg(test)]
mod specification_tests;

pub(crate) use self::series::SERIES_BYTES;
