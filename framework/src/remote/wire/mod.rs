//! The bytes of a session. Pure code; `docs/internals/wire-format.md` is its specification.
//!
//! ```text
//! frame, header        the kinds of frames, and their bytes
//! code, convert        failures as codes
//! handshake            the first frames, in which two nodes introduce themselves
//! incoming, outgoing   the receive buffer and the send buffer
//! series               casts that share a frame
//! upgrade              the part of the handshake that only the previous release needs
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
mod upgrade;

pub(crate) use self::series::SERIES_BYTES;
