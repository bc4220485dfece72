//! Forwarding a call: another actor answers a reply port that this one holds.

use tokio::time::Instant;

use super::{Failure, Method, Request};
use crate::actor::Actor;
use crate::actor::durable::pipeline;
use crate::actor::request::reply::{Port, ReplyPort};
use crate::actor::turn::sends;
use crate::header::current;
use crate::runtime::erased::erased;

impl<M: Method> Request<'_, M> {
    /// Makes this call for the caller that waits at `reply`, and sends the reply there.
    ///
    /// The call has the deadline of that caller. If it fails, the caller gets
    /// [`CallError::NoReply`](crate::CallError::NoReply), and the error is an event (target
    /// `quorate::forward`). For the port of a cast, the message is cast.
    ///
    /// The actor that forwards does not wait: the call is a task of its own.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    ///
    /// # Examples
    /// ```
    /// use quorate::prelude::*;
    ///
    /// #[actor]
    /// #[derive(Default)]
    /// pub struct Worker;
    ///
    /// #[actor]
    /// impl Worker {
    ///     pub fn square(&mut self, n: u64) -> u64 {
    ///         n * n
    ///     }
    /// }
    ///
    /// #[actor]
    /// pub struct Front {
    ///     worker: ActorRef<Worker>,
    /// }
    ///
    /// #[actor]
    /// impl Front {
    ///     #[init]
    ///     fn new(worker: ActorRef<Worker>) -> Self {
    ///         Self { worker }
    ///     }
    ///
    ///     pub fn square(&mut self, n: u64, reply: ReplyPort<u64>) {
    ///         self.worker.square(n).forward(reply);
    ///     }
    /// }
    /// ```
    pub fn forward(self, mut reply: ReplyPort<M::Reply>) {
        let Some(deadline) = Port::deadline(&reply) else {
            if let Err(error) = self.cast() {
                failed::<M>(&error);
            }
            return;
        };
        sends::note();
        let (to, method) = (self.to.clone(), self.method);
        let (sender, permission) = (current::get(), pipeline::permission_to_send(&to));
        tokio::spawn(erased(async move {
            if let Err(error) = permission.await {
                return reply.answer_failure(Failure::Lost(error));
            }
            let timeout = deadline.saturating_duration_since(Instant::now());
            let call = Request::new(&to, method).timeout(timeout).into_future();
            let result = match &sender {
                Some(sender) => sender.scope_beside(call).await,
                None => call.await,
            };
            match result {
                Ok(answer) => reply.send(answer),
                Err(error) => failed::<M>(&error),
            }
        }));
    }
}

fn failed<M: Method>(error: &dyn std::error::Error) {
    let (actor, method) = (<M::Actor as Actor>::NAME, M::NAME);
    tracing::warn!(target: "quorate::forward", actor, method, %error, "a forwarded message failed");
}
