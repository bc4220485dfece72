//! The ways to send a message, with their futures and limits.
//!
//! A method of an [`ActorRef`](crate::ActorRef) sends nothing yet. It returns a
//! [`Request`](crate::Request), and the next step decides how the message travels:
//!
//! | Step | The sender | Its type |
//! | --- | --- | --- |
//! | `.await` | waits for the reply, by default for [`DEFAULT_CALL_TIMEOUT`] | [`Call`] |
//! | [`.cast()`](crate::Request::cast) | does not wait, and gets an error if the mailbox is full | |
//! | [`.cast_when_room()`](crate::Request::cast_when_room) | waits for room in the mailbox, and for no reply | `CastWhenRoom` |
//! | [`.after(..)`](crate::Request::after) | has the cast sent later | [`Delayed`] |
//! | [`.once(key)`](crate::Request::once) | waits for the reply, and may repeat the call safely | [`OnceCall`](crate::durable::OnceCall) |
//!
//! A message that must arrive even after a crash is [durable](crate::Context::send). The manual
//! [compares all the ways][manual].
//!
//! A caller may run an idle actor on its own thread, as [`InlineCalls`] explains. When calls wait
//! for each other in a circle, the error lists a [`WaitStep`] for each of them.
//!
//! `#[actor]` implements [`Method`], so a program names that trait only in generic code.
//! A [`Redirector`] serves libraries whose actors move.
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/concepts/ways-to-send.md

pub use crate::actor::refs::redirect::Redirector;
pub use crate::actor::request::{Call, DEFAULT_CALL_TIMEOUT, Delayed, Method};
pub use crate::header::deadlock::WaitStep;
pub use crate::runtime::inline::{InlineCalls, InlinePolicy};
pub use crate::runtime::mailbox::MAILBOX_MAX;
