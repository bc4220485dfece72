//! Work that goes on beside the methods of an actor: tasks, attached streams and threads.
//!
//! An actor takes no message while one of its methods waits. To stay responsive, the method hands
//! the waiting to its [`Context`](crate::Context):
//!
//! | To | Use | See also |
//! | --- | --- | --- |
//! | run a future | [`cx.spawn`](crate::Context::spawn) | [`TASKS_MAX`], [`TooManyTasks`] |
//! | get the output of a future as a message | [`cx.pipe`](crate::Context::pipe) | |
//! | answer a caller when a future has ended | [`cx.pipe_reply`](crate::Context::pipe_reply) | [`ReplyPort`](crate::ReplyPort) |
//! | get a message for each item of a stream, or in each period | [`cx.attach`](crate::Context::attach), [`cx.every`](crate::Context::every) | [`Attachment`] |
//! | use a value that blocks, or is not `Send` | [`cx.on_thread`](crate::Context::on_thread) | [`OnThread`] |
//!
//! None of this work is saved. Work that must outlive a crash is an
//! [`Effect`](crate::durable::Effect) or a [reminder](crate::Context::remind).

pub use crate::actor::context::{Attachment, OnThread, TASKS_MAX, TooManyTasks};
