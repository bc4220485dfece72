//! The protocol and the sessions between nodes.
//!
//! - `frames`, `series`, `random`: the encoding of frames.
//! - `handshake`, `tls`: the start of a session.
//! - `session`, `idle`, `busy_poll`, `paused`: open sessions and their timers.
//! - `limits`, `hostile`: excessive and invalid input.

mod busy_poll;
pub mod frames;
pub mod handshake;
pub mod hostile;
pub mod idle;
pub mod limits;
mod paused;
pub mod random;
mod series;
pub mod session;
mod streams;
pub mod tls;
