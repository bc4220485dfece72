//! The rules of an open session. Pure code.
//!
//! ```text
//! session, action   the state machine, and its commands to the driver
//! liveness          heartbeats, and the end of a silent session
//! number_map        a hash map for numbers that this node has chosen
//! flow/             credit for casts, and messages that wait for room
//! ```

pub(super) mod action;
pub(super) mod flow;
pub(super) mod liveness;
mod number_map;
pub mod session;

pub(crate) use self::number_map::NumberMap;
