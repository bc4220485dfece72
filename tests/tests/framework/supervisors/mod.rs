//! The rules of supervision, mostly under the names of OTP's `supervisor_SUITE`.
//!
//! - `start`, `stop`, `significant`, `stuck`, `lease`: starts and ends.
//! - `restart`, `restart_loop`, `limits`: strategies, intensity and escalation.
//! - `children`, `dynamic`, `scale`: children that come and go at run time.
//! - `events`, `log`, `subscriber_panic`: the log.

pub mod children;
pub mod dynamic;
pub mod events;
pub mod lease;
pub mod limits;
pub mod log;
pub mod restart;
pub mod restart_loop;
pub mod scale;
pub mod significant;
pub mod start;
pub mod stop;
pub mod stuck;
pub mod subscriber_panic;
