//! [`SessionLink`]: the reference-counted handle through which refs and `Peer`s use a session.
//!
//! When the last handle of a session is dropped, no ref can reach the peer any more, so the session
//! closes.

use std::any::Any;
use std::future::poll_fn;
use std::sync::{Arc, Weak};

use tokio::sync::oneshot;

use super::handles::LinkedWatcher;
use super::open_session::{Head, OpenSession};
use super::schemas::Announced;
use crate::actor::request::Interface;
use crate::actor::request::node_link::{
    Encode, MessageHead, NodeLink, ReplySender, RequestId, Reservation, SendError, WaitForRoom,
};
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::id::NodeId;
use crate::remote::CloseReason;
use crate::remote::protocol::session::NotEntered;
use crate::remote::wire::frame::{Frame, RequestHead};
use crate::runtime::erased::BoxFuture;
use crate::trace;

/// A reference-counted handle on a session. Dropping the last handle closes the session.
pub(crate) struct SessionLink {
    session: Arc<OpenSession>,
    /// Each monitor keeps the session open, so it needs a counted handle too.
    this: Weak<SessionLink>,
    announced: Announced,
}

impl SessionLink {
    pub(crate) fn new(session: Arc<OpenSession>) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            session,
            this: this.clone(),
            announced: Announced::default(),
        })
    }

    pub(crate) fn session(&self) -> &Arc<OpenSession> {
        &self.session
    }

    /// Returns the number of a monitor, and its watcher with a handle on the session.
    fn linked(&self, watcher: Watcher) -> (u64, LinkedWatcher) {
        let (number, link) = (watcher.id().as_u64(), self.this.upgrade());
        (
            number,
            LinkedWatcher {
                watcher,
                _link: link,
            },
        )
    }

    /// Sends the frames of a monitor, or fires its watcher if the session has not taken it.
    fn send_monitor<const N: usize>(
        &self,
        entered: Result<[Frame; N], (NotEntered, LinkedWatcher)>,
    ) {
        match entered {
            Ok(frames) => frames.iter().for_each(|it| self.session.send_frame(it)),
            Err((NotEntered::Full, linked)) => linked.watcher.fire(ExitReason::MonitorsFull),
            Err((NotEntered::Closed, linked)) => linked.watcher.fire(ExitReason::NodeDown),
        }
    }
}

impl Drop for SessionLink {
    fn drop(&mut self) {
        self.session.close(CloseReason::Closed);
    }
}

impl NodeLink for SessionLink {
    fn send(
        &self,
        head: MessageHead,
        encode: Encode<'_>,
        reply: Option<ReplySender>,
    ) -> Result<Option<RequestId>, SendError> {
        let session = &self.session;
        let (request, calls) = match reply {
            Some(sender) => session.enter_call(sender)?,
            None => (0, 0),
        };
        let state = head
            .trace
            .and_then(|parent| Some((parent, trace::current_state()?)));
        let head = Head::Request(RequestHead {
            target: head.target,
            id: head.id,
            shape: head.shape,
            request,
            singleton: head.token.singleton,
            epoch: head.token.epoch,
            timeout: head.deadline,
            has_short_wait: head.has_short_wait,
            trace: head.trace,
        });
        let sent = match state {
            None => session.send_archive(&head, encode),
            Some((parent, state)) => session.send_archive(&head, &mut |buf| {
                trace::state::write(parent, &state, buf)?;
                encode(buf)
            }),
        };
        if let Err(error) = sent {
            if request > 0 {
                session.session().forget(request);
            }
            return Err(error);
        }
        if session.writer.is_first_half(calls) {
            session.writer.write_batch(session);
        }
        Ok((request > 0).then_some(RequestId(request)))
    }

    fn announce(&self, interface: &Interface) {
        self.announced.announce(&self.session, interface);
    }

    fn wait_for_room(&self, target: u64) -> WaitForRoom {
        let session = Arc::clone(&self.session);
        Box::pin(async move {
            session.ready().await;
            let ticket = session.outgoing().credits.ticket();
            let waiter = Waiter {
                session,
                target,
                ticket,
            };
            poll_fn(|cx| {
                let credits = &mut waiter.session.outgoing().credits;
                credits.poll_permit(target, ticket, cx.waker())
            })
            .await;
            Box::new(waiter) as Reservation
        })
    }

    fn session_handle(&self) -> Option<Arc<dyn Any + Send + Sync>> {
        Some(self.this.upgrade()?)
    }

    fn forget(&self, id: RequestId) {
        self.session.session().forget(id.0);
    }

    fn monitor(&self, target: u64, watcher: Watcher) {
        let (number, linked) = self.linked(watcher);
        let entered = self.session.session().monitor(number, target, linked);
        self.send_monitor(entered.map(|frame| [frame]));
    }

    fn demonitor(&self, _target: u64, id: MonitorId) {
        let removed = self.session.session().demonitor(id.as_u64());
        if let Some((_, frame)) = removed {
            self.session.send_frame(&frame);
        }
    }

    fn ask_for_permit(&self, target: u64, watcher: Watcher) -> BoxFuture<'static, ()> {
        let ((number, linked), (seeker, answer)) = (self.linked(watcher), oneshot::channel());
        let entered = (self.session.session()).ask_for_permit(number, target, linked, seeker);
        self.send_monitor(entered);
        Box::pin(async { drop(answer.await) })
    }

    fn has_room_for_permit(&self) -> bool {
        self.session.session().has_room_for_permit()
    }

    fn return_permit(&self, id: MonitorId) {
        let monitor = id.as_u64();
        // The frame is sent after a `Down` too, because the actor waits for it.
        let _removed = self.session.session().demonitor(monitor);
        if self.session.is_open() {
            self.session.send_frame(&Frame::Demonitor { monitor });
        }
    }

    fn node(&self) -> &NodeId {
        self.session.peer()
    }

    fn is_up(&self) -> bool {
        self.session.is_open()
    }

    fn has_failed_to_connect(&self) -> bool {
        self.session.has_failed_to_connect()
    }
}

/// A sender in the queue for the credit of an actor. Dropping it lets the next sender move up.
struct Waiter {
    session: Arc<OpenSession>,
    target: u64,
    ticket: u64,
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let next = (self.session.outgoing().credits).leave(self.target, self.ticket);
        if let Some(next) = next {
            next.wake();
        }
    }
}
