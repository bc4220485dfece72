//! Pipes: a task whose result comes back to its actor as a message (S10, S11).

use std::sync::Arc;

use tracing::Instrument as _;

use super::{Context, TooManyTasks};
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::envelope::{Item, MessageExt};
use crate::actor::outputs;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::request::reply::ReplyPort;
use crate::actor::request::{Method, Request};
use crate::header::open_work::WorkKind;
use crate::runtime::erased::erased;
use crate::runtime::mailbox::MessageNode;
use crate::runtime::memory::pool_box::PoolBox;

impl<A: Actor> Context<A> {
    /// Runs a future beside the actor, and then sends its output to one of the actor's methods:
    /// `cx.pipe(download(url), |me, page| me.downloaded(page))`.
    ///
    /// The actor handles other messages meanwhile, so its state may have changed when that method
    /// runs. The message waits for room in the mailbox. An actor with a pipe does not end as idle,
    /// and a shutdown or a planned move waits for the pipe, within the actor's `shutdown` time. To
    /// read a socket, use [`attach`](Self::attach) instead, which delays no shutdown.
    ///
    /// A pipe is a [task](Self::spawn), and is dropped with a warning when its incarnation ends.
    /// For work that must finish, use an `Effect`, which is saved and repeated until it succeeds or
    /// is given up.
    ///
    /// # Errors
    /// [`TooManyTasks`]. The future was dropped.
    pub fn pipe<T: Send + 'static, M: Method<Actor = A>>(
        &mut self,
        future: impl Future<Output = T> + Send + 'static,
        message: impl FnOnce(&ActorRef<A>, T) -> Request<'_, M> + Send + 'static,
    ) -> Result<(), TooManyTasks> {
        self.pipe_reply(future, ReplyPort::none(), message)
    }

    /// Like [`pipe`](Self::pipe), but the method that gets the output also answers the caller that
    /// waits at `reply`.
    ///
    /// The method runs even after the caller's deadline, because the future has already done its
    /// work.
    ///
    /// In a call with [`once`](Request::once), the turn is undone if that method takes `&mut self`
    /// of an autosaved actor, because the idempotency key would be saved without the change.
    ///
    /// # Errors
    /// [`TooManyTasks`]. The future was dropped, and the caller gets
    /// [`NoReply`](crate::CallError::NoReply).
    pub fn pipe_reply<T: Send + 'static, M: Method<Actor = A>>(
        &mut self,
        future: impl Future<Output = T> + Send + 'static,
        reply: ReplyPort<M::Reply>,
        message: impl FnOnce(&ActorRef<A>, T) -> Request<'_, M> + Send + 'static,
    ) -> Result<(), TooManyTasks> {
        self.tasks_with_room()?;
        if let Some(durable) = self.durable() {
            durable
                .turn_mut()
                .note_pipe(const { outputs::changes_state::<M>() });
        }
        let (me, cell) = (self.me(), Arc::clone(&self.cell));
        let work = self.open_work(WorkKind::Pipe);
        let incarnation = cell.header.incarnation();
        let pipe = async move {
            let output = future.await;
            let envelope = message(&me, output).into_parts().1.into_envelope(reply);
            let room = cell.reserve().await;
            let ext = Some(PoolBox::new(MessageExt {
                token: cell.header.token(),
                stamp: cell.stamp(),
                incarnation,
                bounce: None,
                once: None,
                pipe: Some(Box::new(work)),
                ticket: None,
            }));
            ActorCell::send_granted(room, MessageNode::new(Item::Message { envelope, ext }));
        };
        self.spawn_watched(erased(pipe.in_current_span()), None)
            .map(drop)
    }
}
